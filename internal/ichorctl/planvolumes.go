package ichorctl

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/survey"
)

// withLocalVolumes adds the local volumes of the machines that have a Node. If they cannot be read, it returns f and a sentence with the
// cause.
func (c *Call) withLocalVolumes(
	ctx context.Context, key types.NamespacedName, f facts.Cluster, machines ...facts.Machine,
) (_ facts.Cluster, unchecked string) {
	const prefix = "Local PersistentVolumes were not checked: "
	withNode := slices.DeleteFunc(slices.Clone(machines), func(m facts.Machine) bool { return !m.Node.IsKnown() })
	if len(withNode) == 0 {
		return f, ""
	}
	cluster := &v1alpha1.TalosCluster{}
	if err := c.kube.Get(ctx, key, cluster); err != nil {
		return f, prefix + formatError(err)
	}
	w, err := c.openWorkload(ctx, cluster)
	if err != nil {
		return f, prefix + formatError(err)
	}
	with := survey.WithLocalVolumes(ctx, w, f, withNode...)
	if m, _ := with.Machine(withNode[0].ID); !m.LocalVolumes.IsKnown() && !f.Teardown {
		return f, prefix + m.LocalVolumes.Why()
	}
	return with, ""
}
