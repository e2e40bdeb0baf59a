package survey

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/versions"
)

// preflight runs the reads for the upgrade checks of the machine with index i. It returns its Blocked and TalosBlocked.
func (o *objects) preflight(ctx context.Context, a Access, f facts.Cluster, nodes []*corev1.Node, i int) (string, string) {
	changesSchematic := spec.Installer(o.cluster, o.declared[i], "").ChangesSchematic(o.declared[i].Status.AtProvider.Schematic)
	step := versions.Step(o.cluster)
	p, required := upgrade.PreflightFor(f, f.Machines[i], versions.Pinned(step, o.declared[i]), changesSchematic,
		o.cluster.Status.AtProvider.Versions.Kubernetes)
	if !required {
		return "", ""
	}
	ctx, cancel := context.WithTimeout(ctx, nodeBudget)
	defer cancel()
	found := upgrade.Findings{OtherManager: known(otherManager(ctx, a, nodes, f.Machines[i].Address))}
	for k := range f.Machines {
		if found.ImageErr == nil && slices.Contains(p.Followers, f.Machines[k].ID) {
			found.ImageErr = spec.CheckImage(o.cluster, o.declared[k], step)
		}
	}
	if p.NeedsFeatures(found) {
		found.RemovedFeatures = known(removedFeatures(ctx, a, p.Machines, p.From, p.To))
	}
	return p.Blocked(found), p.TalosBlocked(found)
}
