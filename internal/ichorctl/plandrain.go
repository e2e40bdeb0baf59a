package ichorctl

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/eviction"
)

// A DrainPreview lists the pods that would block the drain of the machines in a plan.
type DrainPreview struct {
	// Blockers describes each blocking pod and the cause.
	Blockers []string `json:"blockers,omitempty"`
	// Unknown is the reason why the pods could not be checked. It is empty if the check succeeded.
	Unknown string `json:"unknown,omitempty"`
}

// previewDrains reads the pods and budgets of the workload cluster with the kubeconfig from its connection Secret.
func (c *Call) previewDrains(ctx context.Context, cluster types.NamespacedName, machines ...*v1alpha1.TalosMachine) *DrainPreview {
	machines = slices.DeleteFunc(slices.Clone(machines), func(m *v1alpha1.TalosMachine) bool { return m.Status.AtProvider.NodeName == "" })
	if len(machines) == 0 {
		return nil
	}
	blockers, err := c.drainBlockers(ctx, cluster, machines)
	switch {
	case err != nil:
		return &DrainPreview{Blockers: blockers, Unknown: err.Error()}
	case len(blockers) > 0:
		return &DrainPreview{Blockers: blockers}
	}
	return nil
}

func (c *Call) drainBlockers(ctx context.Context, key types.NamespacedName, machines []*v1alpha1.TalosMachine) ([]string, error) {
	kube, err := c.open()
	if err != nil {
		return nil, err
	}
	cluster := &v1alpha1.TalosCluster{}
	if err := kube.Get(ctx, key, cluster); err != nil {
		return nil, fmt.Errorf("cannot get TalosCluster %q: %w", key.Name, err)
	}
	workload, err := c.openWorkload(ctx, cluster)
	if err != nil {
		return nil, err
	}
	config, _, err := c.connector(kube).ConfigSpec(ctx, cluster)
	if err != nil {
		return nil, fmt.Errorf("cannot get the drain settings of the provider config: %w", err)
	}
	var all []string
	for _, m := range machines {
		blockers, err := eviction.Preview(ctx, workload, m.Status.AtProvider.NodeName, eviction.OptionsOf(m.Spec.ForProvider.Drain, config.Drain))
		if err != nil {
			return all, err
		}
		for _, b := range blockers {
			all = append(all, m.GetName()+": "+b)
		}
	}
	return all, nil
}

func (p *printer) drainPreview(d *DrainPreview) {
	if d == nil {
		return
	}
	if len(d.Blockers) > 0 {
		p.linef("%s", p.colorize(red, "pods that currently block the drain"))
	}
	for _, b := range d.Blockers {
		p.wrap("  ", b)
	}
	if d.Unknown != "" {
		p.wrap("", "Pods and disruption budgets were not checked: "+d.Unknown)
	}
}
