package machineconfig

import (
	"bytes"
	"cmp"
	"path"
	"regexp"
	"slices"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos/doctree"
)

// releaseImage matches the repository, the Kubernetes release and the kubelet flavor of an image without a digest.
var releaseImage = regexp.MustCompile(`^([^@]+):(v\d+\.\d+\.\d+)(-fat|-slim)?$`)

// isOfficialImage reports whether an image is the one that Talos uses by default for a component, in any version.
func isOfficialImage(component int, image string) bool {
	return image == components[component].repository+":"+versionOf(image)
}

// retagPatchedImages gives the desired Kubernetes version to each image that a patch takes from another repository or in another flavor.
// Such a patch selects a mirror. Any other patched image is a pin and stays unchanged: an official image, a digest, a custom tag, or a
// version that is newer than the desired one.
func (in *Input) retagPatchedImages(generated coreconfig.Provider, documents []config.Document) {
	if len(in.Patches) == 0 {
		return
	}
	defaults := imageFields(generated.Documents())
	for i, image := range imageFields(documents) {
		if image == nil || !in.isMirrored(i, *image) {
			continue
		}
		parts, version := releaseImage.FindStringSubmatch(*image), ""
		if defaults[i] != nil {
			version = versionOf(*defaults[i]) // The component may still be held at an older version.
		}
		*image = parts[1] + ":" + cmp.Or(version, in.KubernetesVersion) + parts[3]
	}
}

func (in *Input) isMirrored(component int, image string) bool {
	parts := releaseImage.FindStringSubmatch(image)
	return parts != nil && !isOfficialImage(component, image) && !compat.Newer(parts[2], in.KubernetesVersion)
}

// PinnedImages returns the images of the components on the machine that a patch pins.
func (in *Input) PinnedImages(c *Config) (all []facts.PinnedImage) {
	for i, image := range c.images {
		if image == "" || in.isMirrored(i, image) || (i > 0 && in.Role == RoleWorker) || c.lacksProxy(i) {
			continue
		}
		for _, p := range slices.Backward(in.Patches) {
			if bytes.Contains(p.Data, []byte(image)) {
				pin := facts.PinnedImage{Patch: p.Name, Component: path.Base(components[i].repository)}
				pin.Version = releaseTag.FindString(versionOf(image))
				all = append(all, pin)
				break
			}
		}
	}
	return all
}

// lacksProxy reports whether a component is a disabled kube-proxy.
func (c *Config) lacksProxy(component int) bool {
	typed, err := c.Typed()
	return err == nil && components[component].document == k8s.KubeProxyConfig &&
		(typed.K8sProxyConfig() == nil || !typed.K8sProxyConfig().Enabled())
}

var releaseTag = regexp.MustCompile(`^v\d+\.\d+\.\d+`)

// UnpinnedImages returns the paths of the Kubernetes images that are official or not set.
func (c *Config) UnpinnedImages() []doctree.Path {
	var all []doctree.Path
	for i, image := range c.images {
		if image == "" || isOfficialImage(i, image) {
			all = append(all, append(doctree.Path{doctree.Main}, components[i].main...), doctree.Path{components[i].document, "image"})
		}
	}
	return all
}
