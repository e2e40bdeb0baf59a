package e2etalos

import (
	"context"
	"errors"
	"strings"

	"github.com/cosi-project/runtime/pkg/safe"
	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// doubleWait doubles the wait interval, as the manual advises for slow machines. Under emulation, the start of a new API server can outlast
// the default try mode.
const doubleWait = "PROVIDER_ICHOR_WAIT=30s"

// kubernetesUpgrade returns the check of a Kubernetes patch upgrade.
func (s *suite) kubernetesUpgrade(version string) probe.Check {
	return probe.Check{
		Name: "the API server, the kubelet and kube-proxy run Kubernetes " + version + " after the upgrade",
		Run: steps(
			s.edit(func(p *v1alpha1.TalosClusterParameters) { p.Versions.Kubernetes = version }),
			s.eventually(2*rolloutLimit, s.settled),
			s.eventually(queryTimeout, s.runsKubernetes(version)), s.eventually(bootLimit, s.runsProxy(version)),
		),
	}
}

// runsKubernetes is met when the API server and all kubelets report a version.
func (s *suite) runsKubernetes(want string) condition {
	return func(ctx context.Context) error {
		c, err := s.workload(ctx)
		if err != nil {
			return err
		}
		server, err := c.ServerVersion()
		if err != nil {
			return err
		}
		nodes, err := c.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		errs := []error{
			expect("the API server version", server.GitVersion, want), expect("the number of Nodes", len(nodes.Items), len(s.guests)),
		}
		for _, node := range nodes.Items {
			errs = append(errs, expect("the kubelet version of "+node.Name, node.Status.NodeInfo.KubeletVersion, want))
		}
		return errors.Join(errs...)
	}
}

// runsProxy is met when all pods of kube-proxy are ready and have the image of a version.
func (s *suite) runsProxy(want string) condition {
	return func(ctx context.Context) error {
		pods, err := s.pods(ctx, metav1.NamespaceSystem, "k8s-app=kube-proxy")
		errs := []error{err, s.hasReadyDaemonSets(ctx)}
		for _, pod := range pods {
			errs = append(errs, probe.ContainsAll(pod.Spec.Containers[0].Image, ":"+want))
		}
		return errors.Join(errs...)
	}
}

func hasKubeletImage(version string) machineCheck {
	return func(ctx context.Context, c *talosclient.Client) error {
		spec, err := safe.StateGetByID[*k8s.KubeletSpec](ctx, c.COSI, k8s.KubeletID)
		if err != nil {
			return err
		}
		_, tag, _ := strings.Cut(spec.TypedSpec().Image, ":")
		return expect("the tag of the kubelet image", tag, version)
	}
}
