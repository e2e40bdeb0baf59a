// Package adapt computes the input and the patches that reproduce a running machine configuration. It must never contact a machine.
package adapt

import (
	"errors"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/configdiff"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"

	"github.com/maesh/provider-ichor/internal/talos/doctree"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// unpatchable lists the paths that a patch must not change, or at which a patch would later interfere with an upgrade or a CA rotation.
var unpatchable = []doctree.Path{
	{doctree.Main, "version"},
	{doctree.Main, "machine", "type"},
	{doctree.Main, "machine", "token"},
	{doctree.Main, "machine", "ca"},
	{doctree.Main, "machine", "acceptedCAs"},
	{doctree.Main, "machine", "network", "hostname"},
	{doctree.Main, "machine", "install", "image"},
	{doctree.Main, "cluster", "id"},
	{doctree.Main, "cluster", "secret"},
	{doctree.Main, "cluster", "token"},
	{doctree.Main, "cluster", "ca"},
	{doctree.Main, "cluster", "acceptedCAs"},
	{doctree.Main, "cluster", "aggregatorCA"},
	{doctree.Main, "cluster", "serviceAccount"},
	{doctree.Main, "cluster", "secretboxEncryptionSecret"},
	{doctree.Main, "cluster", "aescbcEncryptionSecret"},
	{doctree.Main, "cluster", "etcd", "ca"},
	{"HostnameConfig", "hostname"},
	{"DiscoveryIdentityConfig"},
	{"KubeAPIServerCAConfig"},
	{"KubeAggregatorCAConfig"},
	{"KubeServiceAccountConfig", "issuer", "privateKey"},
	{"UnattendedInstallConfig", "installer", "image"},
}

// To computes the patches that turn the rendered configuration into the running one. It omits differences that a patch cannot
// express; Compare reports those differences.
func To(in machineconfig.Input) (Adaptation, error) {
	in.Patches, in.IsDraft = nil, true
	rendered, err := machineconfig.Build(in)
	if err != nil {
		return Adaptation{}, err
	}
	from, err := rendered.Typed()
	if err != nil {
		return Adaptation{}, err
	}
	to, err := in.Running.Typed()
	if err != nil {
		return Adaptation{}, err
	}
	stages, err := configdiff.Patch(from, to)
	if err != nil {
		return Adaptation{}, errors.New("cannot express the running configuration as patches")
	}
	var all Adaptation
	for i, p := range stages {
		if all[i], err = patchableDocuments(&in, p); err != nil {
			return Adaptation{}, err
		}
	}
	return repair(&in, dropRejected(&in, all), rendered), nil
}

// patchableDocuments returns the documents of a patch, without the paths that a patch must not change.
func patchableDocuments(in *machineconfig.Input, p configpatcher.Patch) (map[string]any, error) {
	merge, ok := p.(configpatcher.StrategicMergePatch)
	if !ok {
		return nil, errors.New("cannot express the running configuration as patches")
	}
	data, err := merge.Bytes()
	if err != nil {
		return nil, errors.New("cannot encode the patches for the running configuration")
	}
	documents, err := doctree.Parse(data)
	if err != nil {
		return nil, err
	}
	tree := map[string]any{}
	for _, d := range documents {
		if d.Body != nil {
			tree[d.ID] = d.Body
		}
	}
	for _, at := range unpatchablePaths(in) {
		doctree.Prune(tree, at)
		if b, _ := tree[at[0]].(map[string]any); at[0] != doctree.Main && len(b) == len(identityFields(b)) {
			delete(tree, at[0]) // Only the identity of the document is left. Any other document may consist of its identity alone.
		}
	}
	return tree, nil
}

// unpatchablePaths returns the paths that no generated patch may have. An official Kubernetes image in a patch would pin its version.
func unpatchablePaths(in *machineconfig.Input) []doctree.Path {
	all := slices.Clone(unpatchable)
	if in.Role == machineconfig.RoleControlPlane {
		all = append(all, doctree.Path{doctree.Main, "cluster", "controlPlane", "endpoint"}, doctree.Path{"KubeClusterConfig", "endpoint"})
	}
	return append(all, in.Running.UnpinnedImages()...)
}

// renderWith renders the configuration with the patches of an adaptation.
func renderWith(in *machineconfig.Input, a Adaptation) (*machineconfig.Config, error) {
	try := *in
	for _, p := range a.Patches() {
		try.Patches = append(try.Patches, machineconfig.Patch{Name: "patch", Data: p.Data})
	}
	return machineconfig.Build(try)
}

// dropRejected removes the sections of an adaptation that Talos or the provider would reject in a patch.
func dropRejected(in *machineconfig.Input, a Adaptation) Adaptation {
	fits := func(a Adaptation) bool {
		_, err := renderWith(in, a)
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
func (a Adaptation) sections() []doctree.Path {
	var all []doctree.Path
	for _, documents := range a {
		for id, body := range documents {
			main, _ := body.(map[string]any)
			if id != doctree.Main {
				all = append(all, doctree.Path{id})
				continue
			}
			for top, below := range main {
				inner, ok := below.(map[string]any)
				if !ok || isDeletion(inner) {
					all = append(all, doctree.Path{id, top})
					continue
				}
				for key := range inner {
					all = append(all, doctree.Path{id, top, key})
				}
			}
		}
	}
	slices.SortFunc(all, slices.Compare[doctree.Path])
	return slices.CompactFunc(all, slices.Equal[doctree.Path])
}
