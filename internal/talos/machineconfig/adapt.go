package machineconfig

import (
	"errors"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/configdiff"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
)

// unpatchable lists the paths that a patch must not change, or at which a patch would later interfere with an upgrade or a CA rotation.
var unpatchable = []path{
	{mainDocument, "version"},
	{mainDocument, "machine", "type"},
	{mainDocument, "machine", "token"},
	{mainDocument, "machine", "ca"},
	{mainDocument, "machine", "acceptedCAs"},
	{mainDocument, "machine", "network", "hostname"},
	{mainDocument, "machine", "install", "image"},
	{mainDocument, "cluster", "id"},
	{mainDocument, "cluster", "secret"},
	{mainDocument, "cluster", "token"},
	{mainDocument, "cluster", "ca"},
	{mainDocument, "cluster", "acceptedCAs"},
	{mainDocument, "cluster", "aggregatorCA"},
	{mainDocument, "cluster", "serviceAccount"},
	{mainDocument, "cluster", "secretboxEncryptionSecret"},
	{mainDocument, "cluster", "aescbcEncryptionSecret"},
	{mainDocument, "cluster", "etcd", "ca"},
	{"HostnameConfig", "hostname"},
	{"DiscoveryIdentityConfig"},
	{"KubeAPIServerCAConfig"},
	{"KubeAggregatorCAConfig"},
	{"KubeServiceAccountConfig"},
	{"KubeEtcdEncryptionConfig"},
	{"UnattendedInstallConfig", "installer", "image"},
}

// AdaptTo computes the patches that turn the rendered configuration into the running one. It omits differences that a patch cannot
// express; Compare reports those differences.
func AdaptTo(in Input) (Adaptation, error) {
	in.Patches = nil
	rendered, err := Render(in)
	if err != nil {
		return Adaptation{}, err
	}
	from, err := configloader.NewFromBytes(rendered)
	if err != nil {
		return Adaptation{}, errUnreadable
	}
	to, err := configloader.NewFromBytes(in.Running)
	if err != nil {
		return Adaptation{}, errUnreadable
	}
	stages, err := configdiff.Patch(from, to)
	if err != nil {
		return Adaptation{}, errors.New("cannot express the running configuration as patches")
	}
	var all Adaptation
	for i, p := range stages {
		if all[i], err = in.patchableDocuments(p); err != nil {
			return Adaptation{}, err
		}
	}
	return in.repair(in.dropRejected(all), rendered), nil
}

// patchableDocuments returns the documents of a patch, without the paths that a patch must not change.
func (in *Input) patchableDocuments(p configpatcher.Patch) (map[string]any, error) {
	merge, ok := p.(configpatcher.StrategicMergePatch)
	if !ok {
		return nil, errors.New("cannot express the running configuration as patches")
	}
	data, err := merge.Bytes()
	if err != nil {
		return nil, errors.New("cannot encode the patches for the running configuration")
	}
	documents, err := parseDocuments(data)
	if err != nil {
		return nil, err
	}
	tree := map[string]any{}
	for _, d := range documents {
		if d.body != nil {
			tree[d.id] = d.body
		}
	}
	for _, at := range in.unpatchablePaths() {
		prune(tree, at)
		if b, _ := tree[at[0]].(map[string]any); at[0] != mainDocument && len(b) == len(identityFields(b)) {
			delete(tree, at[0]) // Only the identity of the document is left. Any other document may consist of its identity alone.
		}
	}
	return tree, nil
}

// unpatchablePaths returns the paths that no generated patch may have. An official Kubernetes image in a patch would pin its version.
func (in *Input) unpatchablePaths() []path {
	all := slices.Clone(unpatchable)
	if in.Role == RoleControlPlane {
		all = append(all, path{mainDocument, "cluster", "controlPlane", "endpoint"}, path{"KubeClusterConfig", "endpoint"})
	}
	images, _ := imagesOf(in.Running) // AdaptTo has already parsed this configuration.
	for i, image := range images {
		if image == "" || isOfficialImage(i, image) {
			all = append(all, append(path{mainDocument}, components[i].main...), path{components[i].document, "image"})
		}
	}
	return all
}

// renderWith renders the configuration with the patches of an adaptation.
func (in *Input) renderWith(a Adaptation) ([]byte, error) {
	try := *in
	for _, p := range a.Patches() {
		try.Patches = append(try.Patches, Patch{Name: "patch", Data: p.Data})
	}
	return Render(try)
}

// dropRejected removes the sections of an adaptation that Talos or the provider would reject in a patch.
func (in *Input) dropRejected(a Adaptation) Adaptation {
	fits := func(a Adaptation) bool {
		_, err := in.renderWith(a)
		return err == nil
	}
	if fits(a) {
		return a
	}
	var kept Adaptation
	for _, at := range a.sections() {
		next := kept
		for stage := range a {
			next[stage] = mergeTrees(kept[stage], extractPath(a[stage], at))
		}
		if fits(next) {
			kept = next
		}
	}
	return kept
}

// sections returns the paths that are kept or dropped as a unit: the second-level fields of the main document, and each other document.
func (a Adaptation) sections() []path {
	var all []path
	for _, documents := range a {
		for id, body := range documents {
			main, _ := body.(map[string]any)
			if id != mainDocument {
				all = append(all, path{id})
				continue
			}
			for top, below := range main {
				inner, ok := below.(map[string]any)
				if !ok || isDeletion(inner) {
					all = append(all, path{id, top})
					continue
				}
				for key := range inner {
					all = append(all, path{id, top, key})
				}
			}
		}
	}
	slices.SortFunc(all, slices.Compare[path])
	return slices.CompactFunc(all, slices.Equal[path])
}
