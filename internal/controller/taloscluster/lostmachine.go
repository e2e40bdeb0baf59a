package taloscluster

import (
	"context"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/restore"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/disruption"
)

// lostMachineWorkflow wipes the old etcd data of a machine that a restore has listed as lost.
type lostMachineWorkflow struct{}

// Exempt always exempts the wipe, because the guards refuse every way to correct an even control plane count while etcd is split.
func (lostMachineWorkflow) Exempt(bool) disruption.Exemption   { return disruption.Restore }
func (lostMachineWorkflow) Next(f facts.Cluster) step.Decision { return restore.NextLost(f) }

// lostMachineTask returns a task that wipes the next lost machine that has returned, or nil.
func (e *external) lostMachineTask(f facts.Cluster) task {
	if _, isDue := restore.NextLost(f).(step.Act); !isDue {
		return nil
	}
	return func(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
		o, err := e.runStep(ctx, c, "wipe of old etcd data", lostMachineWorkflow{})
		if e.hints.Set(name(c)); o.Result == step.Acted && err == nil {
			e.record.Event(c, event.Normal("WipedOldData", o.Message))
			e.hints.SetSoon(name(c)) // The other lost machines must follow before this one has booted, or it could rejoin them.
		}
		return managed.ExternalUpdate{}, err
	}
}
