package talosoperation

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/restore"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/etcdcopy"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/talos"
)

// purposeCopy is the purpose of the background call that copies etcd data.
const purposeCopy = "copy"

func (p *reconcileState) copyKey() string {
	return facts.Disruption{Kind: v1alpha1.TalosOperationKind, UID: string(p.op.GetUID()), Purpose: purposeCopy}.String()
}

func (p *reconcileState) transfer(clients wiring.Clients) etcdcopy.Transfer {
	return etcdcopy.Transfer{
		Store: p.keeper, Clients: clients, Clock: p.clock, Name: snapshotName(p.op), ClusterID: meta.GetExternalName(p.cluster),
	}
}

// observeCopies adds the copies that this restore has saved.
func (p *reconcileState) observeCopies(ctx context.Context, clients wiring.Clients, f facts.Cluster, r *restore.Restore) error {
	// Check this before listing the store. Otherwise, a copy that finishes in between would be made twice.
	p.copyRuns = p.background.Running(p.copyKey())
	return p.transfer(clients).Observe(ctx, f, r)
}

// saveNext starts to copy the etcd data of the next unsaved machine in the background, and reports the previous failure if there is one.
func (p *reconcileState) saveNext(
	ctx context.Context, clients wiring.Clients, f facts.Cluster, r restore.Restore, message string,
) (reconcile.Result, error) {
	if r.Named == "" && r.Snapshot != "" && !r.HasStarted(f) { // The new copy may be more recent than the selected snapshot.
		p.record.Restore = v1alpha1.RestoreRecord{}
		if err := p.write(ctx, func() {}); err != nil {
			return reconcile.Result{}, err
		}
	}
	source, _ := restore.Unsaved(f, r)
	call := act.Call{Step: step.Snapshot, With: source.Machine.Name}
	last, failure := p.background.Last(p.copyKey())
	if !p.copyRuns {
		transfer := p.transfer(clients)
		save := func(ctx context.Context) error {
			return explainCopy(transfer.Save(ctx, f, source, len(r.Copies)+1), source.Machine)
		}
		if !p.startTransfer(act.Restores, p.copyKey(), call, save) && (failure == nil || last != call) {
			return reconcile.Result{RequeueAfter: p.wait}, nil
		}
	}
	if failure != nil && last == call {
		return p.markStepFailed(failure), p.releaseUnusedLocks(ctx)
	}
	p.markPlanned(nil)
	p.markRunning(message)
	if p.copyRuns {
		return reconcile.Result{RequeueAfter: p.wait}, nil
	}
	return reconcile.Result{RequeueAfter: min(requeue.Soon, p.wait)}, nil
}

// explainCopy adds the next steps to the error of a machine that has not delivered its data.
func explainCopy(err error, m facts.Machine) error {
	if _, isFetch := errors.AsType[etcdcopy.FetchError](err); !isFetch {
		return err
	}
	live, _ := m.Live.Get()
	version, _ := live.TalosVersion.Get()
	return fmt.Errorf("cannot copy the etcd data of %s, so the machine is not wiped: %w. Repair the cause; the provider retries "+
		"automatically. If etcd is not running there, reboot the machine. To discard its data instead, run: talosctl -n %s reset "+
		"--graceful=false --reboot --system-labels-to-wipe=%s", m.Name, err, m.Address, strings.Join(talos.DataLabels(version), ","))
}
