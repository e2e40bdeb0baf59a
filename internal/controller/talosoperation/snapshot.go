package talosoperation

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/operation"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
)

// snapshotName is the same in each pass, so that the store tells whether the snapshot of this operation was kept: a process may end right
// after that.
func snapshotName(op *v1alpha1.TalosOperation) string {
	return op.GetCreationTimestamp().UTC().Format("20060102T150405Z") + "-" + op.GetName()
}

// snapshot takes one of etcd. It disturbs nobody, so it needs no lock and waits for no odd number of control planes.
func (p *pass) snapshot(ctx context.Context, cluster *v1alpha1.TalosCluster, f facts.Cluster) (reconcile.Result, error) {
	if f.Gone || p.over() {
		return reconcile.Result{}, p.stop(ctx)
	}
	keeper, err := p.snapshots(ctx, cluster)
	if err != nil {
		return p.stuck(err), nil
	}
	s, result, err := p.taken(ctx, cluster, f, keeper)
	if s == nil {
		return result, err
	}
	return reconcile.Result{}, p.kept(ctx, cluster, keeper, *s)
}

// taken is the snapshot that this operation takes, once the store has it. It is nil until then.
func (p *pass) taken(
	ctx context.Context, cluster *v1alpha1.TalosCluster, f facts.Cluster, keeper *snapshotstore.Keeper,
) (*snapshotstore.Snapshot, reconcile.Result, error) {
	s, err := keeper.Get(ctx, snapshotName(p.op))
	by := facts.Disruption{Kind: v1alpha1.TalosOperationKind, UID: string(p.op.GetUID()), Purpose: string(step.Snapshot)}.String()
	call, failure := p.background.Last(by)
	switch {
	case err == nil:
		p.background.Forget(by)
		return &s, reconcile.Result{}, nil
	case !errors.Is(err, fs.ErrNotExist):
		return nil, p.stuck(err), nil
	case p.background.Running(by):
		p.running("Taking a snapshot of etcd")
	case p.isPaused():
		_, refusal := operation.Source(f)
		p.paused(refusal)
	case failure != nil:
		p.background.Forget(by) // It is tried again in the next pass.
		return nil, p.stuck(fmt.Errorf("the snapshot from %s failed: %w", call.With, failure)), p.noteFailedSource(ctx, call.With)
	default:
		result, err := p.take(ctx, cluster, f, keeper, by)
		return nil, result, err
	}
	return nil, reconcile.Result{RequeueAfter: p.wait}, nil
}

// noteFailedSource records that a machine did not deliver the snapshot, so that the next attempt prefers another etcd member.
func (p *pass) noteFailedSource(ctx context.Context, machine string) error {
	others := slices.DeleteFunc(slices.Clone(p.record.FailedSources), func(name string) bool { return name == machine })
	failed := slices.Concat(others, []string{machine})
	if slices.Equal(failed, p.record.FailedSources) {
		return nil
	}
	p.record.FailedSources = failed
	return p.write(ctx, func() {})
}

// take begins to take the snapshot, which can take minutes.
func (p *pass) take(
	ctx context.Context, cluster *v1alpha1.TalosCluster, f facts.Cluster, keeper *snapshotstore.Keeper, by string,
) (reconcile.Result, error) {
	m, refusal := operation.Source(f, p.record.FailedSources...)
	if refusal != nil {
		p.blocked(refusal)
		return reconcile.Result{RequeueAfter: p.wait}, nil
	}
	clients, err := p.open(ctx, cluster, false)
	if err != nil {
		return reconcile.Result{}, err
	}
	live, _ := m.Live.Get()
	version, _ := live.TalosVersion.Get()
	s := snapshotstore.Snapshot{
		Name: snapshotName(p.op), ClusterID: meta.GetExternalName(cluster), TakenAt: p.clock.Now().UTC(), Machine: m.Name,
		Revision: max(revision(ctx, clients), 0), TalosVersion: version, Rotates: p.op.Spec.Snapshot != nil && p.op.Spec.Snapshot.Keep > 0,
	}
	p.background.Go(by, act.Call{Step: step.Snapshot, With: m.Name}, func(ctx context.Context) error {
		_, err := keeper.Take(ctx, s, clients.Machine(m.Address).Snapshot)
		return err
	})
	p.planned(nil)
	p.running("Taking a snapshot of the etcd of " + m.Name)
	return reconcile.Result{RequeueAfter: p.wait}, nil
}

// revision that etcd is at, as the Kubernetes API tells it; negative if that does not answer. Whoever restores a snapshot sees by it that
// etcd has what it had.
func revision(ctx context.Context, c wiring.Clients) int64 {
	kube, err := c.Kubernetes()
	if err != nil {
		return -1
	}
	l, err := kube.CoreV1().Namespaces().List(ctx, metav1.ListOptions{Limit: 1})
	if err != nil {
		return -1
	}
	r, _ := strconv.ParseInt(l.ResourceVersion, 10, 64) // Zero says nothing.
	return r
}

// kept writes down which snapshot there is. That older ones cannot be deleted keeps nobody from taking the next one.
func (p *pass) kept(ctx context.Context, cluster *v1alpha1.TalosCluster, keeper *snapshotstore.Keeper, s snapshotstore.Snapshot) error {
	o := v1alpha1.SnapshotObservation{
		Name: s.Name, TakenAt: metav1.NewTime(s.TakenAt), Machine: s.Machine, Revision: s.Revision, Size: s.Size, SHA256: s.SHA256,
	}
	last, err := cluster.LastSnapshot()
	if err != nil || last == nil || last.TakenAt.Before(&o.TakenAt) {
		after := cluster.DeepCopy()
		if err := after.SetLastSnapshot(o); err != nil {
			return err
		}
		if err := optimistic.Patch(ctx, p.kube, cluster, after); err != nil {
			return fmt.Errorf("cannot write down that a snapshot of TalosCluster %q was kept: %w", cluster.GetName(), err)
		}
	}
	if of := p.op.Spec.Snapshot; of != nil && of.Keep > 0 {
		if err := keeper.Prune(ctx, of.Keep); err != nil {
			p.events.Event(p.op, event.Warning(eventStep, err))
		}
	}
	p.record.Snapshot = &o
	return p.end(ctx, v1alpha1.OperationSucceeded)
}

// stuck shows what keeps a step from being done. It is tried again.
func (p *pass) stuck(err error) reconcile.Result {
	p.waits(v1alpha1.OperationPaused, reasons.StepFailed, err.Error())
	return reconcile.Result{RequeueAfter: p.wait}
}
