package talos

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
)

// A StaticPod is a control plane component that the machine's kubelet runs as a static pod.
type StaticPod struct {
	// Name is the component name, such as kube-apiserver. The name of the mirror pod has the Node name as a suffix.
	Name string
	// Version identifies the configuration of the component. See PodVersion.
	Version string
	// Port is the secure port of an API server. It is empty for other components.
	Port string
	// Command holds the executable and its arguments.
	Command []string
}

// PodVersion derives a configuration version from the annotations of a pod. A static pod on the machine and its mirror pod in Kubernetes
// have the same version.
func PodVersion(annotations map[string]string) string {
	return strings.Join([]string{
		annotations[constants.AnnotationStaticPodConfigVersion],
		annotations[constants.AnnotationStaticPodConfigFileVersion],
		annotations[constants.AnnotationStaticPodSecretsVersion],
	}, "/")
}

// StaticPods reads the control plane static pods that the machine's kubelet should run. A worker has none.
func (c *Client) StaticPods(ctx context.Context) ([]StaticPod, error) {
	return read(ctx, c, "read the static pods", func(ctx context.Context, n *conn) (out []StaticPod, _ error) {
		list, err := listResources[*k8s.StaticPod](ctx, n, k8s.NamespaceName, k8s.StaticPodType)
		if err != nil {
			return out, err
		}
		for _, p := range list {
			if version := PodVersion(annotationsOf(p.TypedSpec().Pod)); strings.Trim(version, "/") != "" { // User-defined pods have no version.
				command := commandOf(p.TypedSpec().Pod)
				out = append(out, StaticPod{Name: p.Metadata().ID(), Version: version, Port: portOf(command), Command: command})
			}
		}
		return out, nil
	})
}

// annotationsOf returns the annotations of an unstructured pod.
func annotationsOf(pod map[string]any) map[string]string {
	metadata, _ := pod["metadata"].(map[string]any)
	annotations, _ := metadata["annotations"].(map[string]any)
	out := map[string]string{}
	for key, value := range annotations {
		out[key] = fmt.Sprint(value)
	}
	return out
}

// commandOf returns the command of a pod's first container. Talos static pods have only one container.
func commandOf(pod map[string]any) []string {
	spec, _ := pod["spec"].(map[string]any)
	containers, _ := spec["containers"].([]any)
	if len(containers) == 0 {
		return nil
	}
	container, _ := containers[0].(map[string]any)
	words, _ := container["command"].([]any)
	var out []string
	for _, word := range words {
		out = append(out, fmt.Sprint(word))
	}
	return out
}

// portOf returns the --secure-port argument of an API server command, or an empty string.
func portOf(command []string) string {
	if len(command) == 0 || !strings.HasSuffix(command[0], "/"+k8s.APIServerID) {
		return ""
	}
	for _, arg := range command[1:] {
		if port, ok := strings.CutPrefix(arg, "--secure-port="); ok {
			return port
		}
	}
	return ""
}

// A Kubelet describes how a machine starts its kubelet.
type Kubelet struct {
	// Image is the kubelet image.
	Image string
	// Args holds the arguments, without the executable.
	Args []string
	// FeatureGates holds the sorted names of the feature gates that the kubelet configuration enables or disables.
	FeatureGates []string
}

// Kubelet reads the image, arguments and feature gates of the machine's kubelet.
func (c *Client) Kubelet(ctx context.Context) (Kubelet, error) {
	return read(ctx, c, "read the kubelet spec", func(ctx context.Context, n *conn) (out Kubelet, _ error) {
		r, err := getResource[*k8s.KubeletSpec](ctx, n, k8s.NamespaceName, k8s.KubeletSpecType, k8s.KubeletID)
		if err != nil {
			return out, err
		}
		spec := r.TypedSpec()
		gates, _ := spec.Config["featureGates"].(map[string]any)
		return Kubelet{Image: spec.Image, Args: spec.Args, FeatureGates: slices.Sorted(maps.Keys(gates))}, nil
	})
}
