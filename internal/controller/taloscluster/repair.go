package taloscluster

import (
	"context"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/disruption"
)

// A repair is a workflow that lets a control plane join etcd.
type repair func(facts.Cluster) step.Decision

// Exempt always exempts a repair, because the guards refuse every way to correct an even control plane count until the machine has joined.
func (repair) Exempt(bool) disruption.Exemption     { return disruption.Restore }
func (r repair) Next(f facts.Cluster) step.Decision { return r(f) }

// repairTask returns a task that runs the next step of a repair, or nil.
func (e *external) repairTask(f facts.Cluster, next repair, purpose string, done event.Reason) task {
	if _, isDue := next(f).(step.Act); !isDue {
		return nil
	}
	return func(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
		o, err := e.runStep(ctx, c, purpose, next)
		if e.hints.Set(name(c)); o.Result == step.Acted && err == nil {
			e.record.Event(c, event.Normal(done, o.Message))
			e.hints.SetSoon(name(c)) // Other lost machines must be wiped before this one has booted, or it could rejoin them.
		}
		return managed.ExternalUpdate{}, err
	}
}
