package machineconfig

import (
	"cmp"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/talos/doctree"
)

// components lists where a configuration specifies the image of each Kubernetes component: in the main document or in a separate
// document. repository is the default.
var components = []struct {
	main       doctree.Path
	document   string
	repository string
}{
	{doctree.Path{"machine", "kubelet", "image"}, k8s.KubeletConfig, constants.KubeletImage},
	{doctree.Path{"cluster", "apiServer", "image"}, k8s.KubeAPIServerConfig, constants.KubernetesAPIServerImage},
	{doctree.Path{"cluster", "controllerManager", "image"}, k8s.KubeControllerManagerConfig, constants.KubernetesControllerManagerImage},
	{doctree.Path{"cluster", "scheduler", "image"}, k8s.KubeSchedulerConfig, constants.KubernetesSchedulerImage},
	{doctree.Path{"cluster", "proxy", "image"}, k8s.KubeProxyConfig, constants.KubeProxyImage},
}

// KubernetesVersions returns the distinct Kubernetes versions. There is more than one during an upgrade.
func (c *Config) KubernetesVersions() []string {
	var all []string
	for _, image := range c.images {
		if v := versionOf(image); v != "" && !slices.Contains(all, v) {
			all = append(all, v)
		}
	}
	return all
}

// checkVersionStep returns an error if the upgrade would skip a Kubernetes minor version, or if the running Talos version does not
// support the desired Kubernetes version. A running version that is newer than the desired one is not an error, and is kept.
func (in *Input) checkVersionStep() error {
	if in.Running == nil {
		return nil
	}
	runs := in.Running.KubernetesVersions()
	newer := func(v string) bool { return compat.Newer(v, in.KubernetesVersion) }
	older := func(v string) bool { return compat.Newer(in.KubernetesVersion, v) }
	if slices.ContainsFunc(runs, newer) || !slices.ContainsFunc(runs, older) {
		return nil
	}
	talos := []string{in.ContractVersion}
	err := cmp.Or(compat.CheckStep(runs, in.KubernetesVersion), compat.CheckKubernetesOn(talos, in.KubernetesVersion))
	if err != nil {
		return newFieldError("versions.kubernetes", in.KubernetesVersion, err.Error())
	}
	return nil
}

// apiClients are the indexes in components of the kubelet, the controller manager and the scheduler. Each may connect to any API server,
// and the version skew policy forbids it to be newer than that server.
var apiClients = []int{0, 2, 3}

// holdAPIClients keeps the apiClients on an older version until all API servers run the desired version. It does not do so if the
// machine's Talos version would reject the older version.
func (in *Input) holdAPIClients(documents []config.Document) {
	newest := in.KubeletVersion
	if newest == "" && in.Running != nil {
		newest = in.Running.KubeletVersion()
	}
	isSupported := in.ContractVersion == "" || compat.CheckKubernetes(in.ContractVersion, newest) == nil
	if !isSupported || !compat.Newer(in.KubernetesVersion, newest) {
		return
	}
	images := imageFields(documents)
	for _, i := range apiClients {
		if image := images[i]; image != nil && *image != "" {
			*image = strings.TrimSuffix(*image, in.KubernetesVersion) + newest
		}
	}
}

// APIServerVersion returns the API server version. It returns an empty string for a worker, or if no version is set.
func (c *Config) APIServerVersion() string { return versionOf(c.images[1]) }

// KubeletVersion returns the kubelet version, or an empty string if no version is set.
func (c *Config) KubeletVersion() string { return versionOf(c.images[0]) }

// NextImages returns the static pod and kubelet images of a desired configuration that a machine does not run yet. running may be nil.
func NextImages(desired, running *Config) (pods, kubelet []string) {
	to, from := desired.images, make([]string, len(components))
	if running != nil {
		from = running.images
	}
	if to[0] != from[0] {
		kubelet = []string{to[0]}
	}
	for i := 1; i < len(components)-1; i++ { // Skip the last component, kube-proxy, which is a regular pod.
		if to[i] != "" && to[i] != from[i] {
			pods = append(pods, to[i])
		}
	}
	return pods, kubelet
}

// versionOf returns the tag of an image without the -fat or -slim suffix of Talos kubelet images. It returns an empty string if there is
// no tag.
func versionOf(image string) string {
	name, _, _ := strings.Cut(image, "@")
	_, tag, _ := strings.CutLast(name, ":")
	if strings.Contains(tag, "/") {
		return ""
	}
	return strings.TrimSuffix(strings.TrimSuffix(tag, "-fat"), "-slim")
}

// keepNewerImages keeps each running Kubernetes image that is newer than the desired one, as after a manual upgrade. An older API server
// may be unable to read the data that a newer one has written to etcd.
func (in *Input) keepNewerImages(documents []config.Document) {
	if in.Running == nil {
		return
	}
	running := in.Running.images
	for i, image := range imageFields(documents) {
		runs := versionOf(running[i])
		back := runs == in.Given && runs != in.KubernetesVersion && compat.Minor(runs) == compat.Minor(in.KubernetesVersion)
		if image != nil && !back && compat.Newer(runs, versionOf(*image)) {
			*image = running[i]
		}
	}
}

// imageFields returns pointers to the image fields of the components. An entry is nil if the documents have no field for that component.
func imageFields(documents []config.Document) []*string {
	all := make([]*string, len(components))
	for _, d := range documents {
		switch d := d.(type) {
		case *v1alpha1.Config:
			mainImageFields(d, all)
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

func mainImageFields(c *v1alpha1.Config, all []*string) {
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
