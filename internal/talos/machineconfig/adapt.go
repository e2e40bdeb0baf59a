package machineconfig

import (
	"errors"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/configdiff"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
)

// unpatchable are the places that no patch may change, or where one would be in the way later: of an upgrade, or of a rotation.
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
	{mainDocument, "cluster", "controlPlane", "endpoint"},
	{"HostnameConfig"},
	{"DiscoveryIdentityConfig"},
	{"KubeAPIServerCAConfig"},
	{"KubeAggregatorCAConfig"},
	{"KubeServiceAccountConfig"},
	{"KubeEtcdEncryptionConfig"},
	{"KubeClusterConfig", "endpoint"},
	{"UnattendedInstallConfig", "installer", "image"},
}

// AdaptTo returns what has to be patched for the rendered configuration to be the one that the machine runs. What no patch can say is left
// out, and Compare tells it.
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
	passes, err := configdiff.Patch(from, to)
	if err != nil {
		return Adaptation{}, errors.New("cannot say in patches what the machine runs")
	}
	var all Adaptation
	for i, p := range passes {
		if all[i], err = patchable(p); err != nil {
			return Adaptation{}, err
		}
	}
	return in.fitting(all), nil
}

// patchable is what a patch says, without what it may not.
func patchable(p configpatcher.Patch) (map[string]any, error) {
	merge, ok := p.(configpatcher.StrategicMergePatch)
	if !ok {
		return nil, errors.New("cannot say in patches what the machine runs")
	}
	data, err := merge.Bytes()
	if err != nil {
		return nil, errors.New("cannot write the patches for what the machine runs")
	}
	documents, err := parse(data)
	if err != nil {
		return nil, err
	}
	tree := map[string]any{}
	for _, d := range documents {
		if d.body != nil {
			tree[d.id] = d.body
		}
	}
	for _, at := range unpatchable {
		prune(tree, at)
	}
	for _, c := range components {
		prune(tree, append(path{mainDocument}, c.main...))
		prune(tree, path{c.document, "image"})
	}
	for id, body := range tree { // Where nothing is left but a name, there was more.
		if b, _ := body.(map[string]any); id != mainDocument && len(b) == len(identityFields(b)) {
			delete(tree, id)
		}
	}
	return tree, nil
}

// fitting leaves out what Talos, or the provider, would refuse as a patch.
func (in *Input) fitting(a Adaptation) Adaptation {
	fits := func(a Adaptation) bool {
		try := *in
		for _, p := range a.Patches() {
			try.Patches = append(try.Patches, Patch{Name: "patch", Data: p.Data})
		}
		_, err := Render(try)
		return err == nil
	}
	if fits(a) {
		return a
	}
	var kept Adaptation
	for _, at := range a.sections() {
		next := kept
		for pass := range a {
			next[pass] = joinedTrees(kept[pass], only(a[pass], at))
		}
		if fits(next) {
			kept = next
		}
	}
	return kept
}

// sections are the parts that are kept or left out as a whole: other documents, and what is two steps into the main one.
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
