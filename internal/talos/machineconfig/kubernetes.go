package machineconfig

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"

	"github.com/maesh/provider-ichor/internal/compat"
)

// components of Kubernetes whose images a configuration names, by where it does: in the main document, or in one of their own.
var components = []struct {
	main     path
	document string
}{
	{path{"machine", "kubelet", "image"}, k8s.KubeletConfig},
	{path{"cluster", "apiServer", "image"}, k8s.KubeAPIServerConfig},
	{path{"cluster", "controllerManager", "image"}, k8s.KubeControllerManagerConfig},
	{path{"cluster", "scheduler", "image"}, k8s.KubeSchedulerConfig},
	{path{"cluster", "proxy", "image"}, k8s.KubeProxyConfig},
}

// KubernetesVersions are the versions of Kubernetes that a configuration names, each once: more than one while an upgrade of the
// cluster is half done. The error shows nothing of the configuration.
func KubernetesVersions(data []byte) ([]string, error) {
	images, err := imagesOf(data)
	if err != nil {
		return nil, err
	}
	var all []string
	for _, image := range images {
		if v := versionOf(image); v != "" && !slices.Contains(all, v) {
			all = append(all, v)
		}
	}
	return all, nil
}

// checkStep returns an error if the machine would go further than one minor version at once, or to a Kubernetes that the Talos that it runs
// does not run. What it runs and is newer than the declared version is no error: it is kept.
func (in *Input) checkStep() error {
	if in.Running == nil {
		return nil
	}
	runs, err := KubernetesVersions(in.Running)
	if err != nil {
		return err
	}
	newer := func(v string) bool { return compat.Newer(v, in.KubernetesVersion) }
	older := func(v string) bool { return compat.Newer(in.KubernetesVersion, v) }
	if slices.ContainsFunc(runs, newer) || !slices.ContainsFunc(runs, older) {
		return nil
	}
	talos := []string{in.ContractVersion}
	err = cmp.Or(compat.CheckStep(runs, in.KubernetesVersion), compat.CheckKubernetesOn(talos, in.KubernetesVersion))
	if err != nil {
		return bad("versions.kubernetes", in.KubernetesVersion, err.Error())
	}
	return nil
}

// holdKubelet leaves the kubelet behind the declared version as long as an API server does not run that. One that the machine's Talos does
// not run it would not take.
func (in *Input) holdKubelet(documents []config.Document) error {
	newest := in.KubeletVersion
	if newest == "" && in.Running != nil {
		images, err := imagesOf(in.Running)
		if err != nil {
			return err
		}
		newest = versionOf(images[0])
	}
	runs := in.ContractVersion == "" || compat.CheckKubernetes(in.ContractVersion, newest) == nil
	if image := imagesIn(documents)[0]; image != nil && newest != "" && runs && compat.Newer(in.KubernetesVersion, newest) {
		*image = strings.TrimSuffix(*image, in.KubernetesVersion) + newest
	}
	return nil
}

// APIServerVersion is the version of the API server that a configuration names; empty for a worker, or if it names none.
func APIServerVersion(data []byte) string {
	images, err := imagesOf(data)
	if err != nil {
		return "" // It was read and compared before.
	}
	return versionOf(images[1])
}

// KubeletVersion is the version of the kubelet that a configuration names; empty if it names none.
func KubeletVersion(data []byte) string {
	images, err := imagesOf(data)
	if err != nil {
		return "" // It was read and compared before.
	}
	return versionOf(images[0])
}

// NextImages are those of another version of Kubernetes that a machine will need and does not run yet: of static pods, and of its kubelet.
// A kubelet may still be held back in what is desired.
func NextImages(desired, running []byte, version string) (pods, kubelet []string, err error) {
	to, err := imagesOf(desired)
	if err != nil {
		return nil, nil, err
	}
	from, err := imagesOf(running)
	if err != nil {
		return nil, nil, err
	}
	if held := versionOf(to[0]); held != "" {
		to[0] = strings.Replace(to[0], ":"+held, ":"+version, 1)
	}
	if to[0] != from[0] {
		kubelet = to[:1]
	}
	for i := 1; i < len(components)-1; i++ { // The last one, kube-proxy, is a pod like any other.
		if to[i] != "" && to[i] != from[i] {
			pods = append(pods, to[i])
		}
	}
	return pods, kubelet, nil
}

// ReplacesKubelet reports whether a machine gets a kubelet of another minor version. Kubernetes wants it drained for that.
func ReplacesKubelet(desired, running []byte) bool {
	to, err := imagesOf(desired)
	from, also := imagesOf(running)
	return err == nil && also == nil && compat.Minor(versionOf(to[0])) != compat.Minor(versionOf(from[0]))
}

// rememberedImages bounds how many configurations are remembered: two for each machine of a large estate.
const rememberedImages = 32768

// known are the images in configurations that were asked about before, by the hash of those. Each pass over a machine asks half a dozen
// questions about the same two, and to read them is most of its work.
var known = struct {
	sync.Mutex

	images map[[sha256.Size]byte][]string
}{images: map[[sha256.Size]byte][]string{}}

// imagesOf Kubernetes in a configuration, in the order of components; empty where it names none.
func imagesOf(data []byte) ([]string, error) {
	sum := sha256.Sum256(data)
	known.Lock()
	images, ok := known.images[sum]
	known.Unlock()
	if ok {
		return slices.Clone(images), nil
	}
	images, err := readImages(data)
	if err != nil {
		return nil, err
	}
	known.Lock()
	defer known.Unlock()
	if len(known.images) >= rememberedImages {
		clear(known.images)
	}
	known.images[sum] = slices.Clone(images)
	return images, nil
}

func readImages(data []byte) ([]string, error) {
	all, err := parse(data)
	if err != nil {
		return nil, fmt.Errorf("cannot read the machine configuration: %w", err)
	}
	main := find(all, mainDocument)
	images := make([]string, len(components))
	for i, c := range components {
		images[i] = cmp.Or(text(main, c.main...), text(find(all, c.document), "image"))
	}
	return images, nil
}

// versionOf an image is its tag, without the flavour that Talos's images of kubelet can have; empty if it has none.
func versionOf(image string) string {
	name, _, _ := strings.Cut(image, "@")
	colon := strings.LastIndexByte(name, ':')
	if colon < strings.LastIndexByte(name, '/') || colon < 0 {
		return ""
	}
	return strings.TrimSuffix(strings.TrimSuffix(name[colon+1:], "-fat"), "-slim")
}

// keepNewer leaves every image of Kubernetes as the machine runs it where that is newer than the declared one: somebody has
// upgraded it by hand, and an older API server may not read what the newer one has written to etcd.
func (in *Input) keepNewer(c coreconfig.Provider) (coreconfig.Provider, error) {
	if in.Running == nil {
		return c, nil
	}
	running, err := imagesOf(in.Running)
	if err != nil {
		return nil, err
	}
	documents := c.Clone().Documents()
	for i, image := range imagesIn(documents) {
		runs := versionOf(running[i])
		back := runs == in.Given && compat.Minor(runs) == compat.Minor(in.KubernetesVersion)
		if image != nil && !back && compat.Newer(runs, versionOf(*image)) {
			*image = running[i]
		}
	}
	kept, err := container.New(documents...)
	if err != nil {
		return nil, fmt.Errorf("cannot render the configuration of %q: %w", in.Hostname, err)
	}
	return kept, nil
}

// imagesIn is where the images of components are in some documents; nil where they have no place for one.
func imagesIn(documents []config.Document) []*string {
	all := make([]*string, len(components))
	for _, d := range documents {
		switch d := d.(type) {
		case *v1alpha1.Config:
			imagesInMain(d, all)
		case *k8s.KubeletConfigV1Alpha1:
			all[0] = &d.KubeletImage
		case *k8s.KubeAPIServerConfigV1Alpha1:
			all[1] = &d.PodImage
		case *k8s.KubeControllerManagerConfigV1Alpha1:
			all[2] = &d.PodImage
		case *k8s.KubeSchedulerConfigV1Alpha1:
			all[3] = &d.PodImage
		case *k8s.KubeProxyConfigV1Alpha1:
			all[4] = &d.ProxyImage
		}
	}
	return all
}

func imagesInMain(c *v1alpha1.Config, all []*string) {
	if k := c.MachineConfig.MachineKubelet; k != nil {
		all[0] = &k.KubeletImage
	}
	if a := c.ClusterConfig.APIServerConfig; a != nil {
		all[1] = &a.ContainerImage
	}
	if m := c.ClusterConfig.ControllerManagerConfig; m != nil {
		all[2] = &m.ContainerImage
	}
	if s := c.ClusterConfig.SchedulerConfig; s != nil {
		all[3] = &s.ContainerImage
	}
	if p := c.ClusterConfig.ProxyConfig; p != nil {
		all[4] = &p.ContainerImage
	}
}
