package taloscluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/controller/idle"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/metrics"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/spec"
)

const (
	// maxSnapshotDelay is how late a scheduled snapshot may be before the backup counts as stale.
	maxSnapshotDelay = time.Hour
	// storeTimeout keeps a stalled store from occupying a worker.
	storeTimeout = 10 * time.Second
)

// A snapshotJob requests the scheduled etcd snapshots of a cluster, and reports the condition BackedUp.
type snapshotJob struct {
	kube     client.Client
	uncached client.Reader
	pkiStore *pkiStore
	open     wiring.StoreOpener
	clock    clock.PassiveClock
	poll     time.Duration
}

// A backup is the observed state of the two things that a rebuild needs.
type backup struct {
	// recorded is when the latest snapshot was taken, or else when the cluster was created. isStored is true if that snapshot can be read.
	recorded time.Time
	isStored bool
	// due is when the next snapshot is due. It is zero if there is no store or no etcd.
	due        time.Time
	isPKISaved bool
	// err is why the store, the schedule or the PKI cannot be read.
	err error
}

func (j snapshotJob) run(ctx context.Context, c *v1alpha1.TalosCluster) (time.Duration, error) {
	b, now := j.observe(ctx, c), j.clock.Now()
	backedUp := b.condition(c, now)
	c.SetConditions(conditions.Stamp(backedUp, c, now))
	metrics.Snapshot(c.GetNamespace(), c.GetName(), b.recorded, b.due)
	metrics.BackedUp(c.GetNamespace(), c.GetName(), backedUp.Status == corev1.ConditionTrue, string(backedUp.Reason))
	interval := idle.Factor * j.poll
	if backedUp.Status == corev1.ConditionUnknown {
		interval = j.poll
	}
	switch {
	case b.due.IsZero():
		return interval, nil
	case b.due.After(now):
		return min(interval, b.due.Sub(now)), nil
	case !allowsUpdates(c):
		return j.poll, nil
	}
	return j.poll, j.request(ctx, c, b)
}

func (j snapshotJob) observe(ctx context.Context, c *v1alpha1.TalosCluster) backup {
	b := backup{recorded: c.GetCreationTimestamp().Time}
	store, err := j.open(ctx, c)
	if b.err = err; errors.Is(err, connect.ErrNoSnapshotStore) {
		return b
	}
	last, _ := c.LastSnapshot() // An unreadable record causes a new snapshot.
	if last != nil {
		b.recorded = last.TakenAt.Time
	}
	if last != nil && b.err == nil {
		ctx, cancel := context.WithTimeout(ctx, storeTimeout)
		defer cancel()
		s, err := store.Get(ctx, last.Name)
		if err == nil {
			err = store.CheckKey(ctx, s)
		}
		if b.isStored = err == nil; !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, snapshotstore.ErrNoKey) {
			b.err = err
		}
	}
	switch isReady := c.GetCondition(xpv2.TypeReady).Status == corev1.ConditionTrue; {
	case isReady && !b.isStored && b.err == nil:
		b.due = b.recorded
	case last != nil || len(c.Status.AtProvider.Etcd.Members) > 0:
		b.due, err = spec.NextSnapshot(c.SnapshotSchedule(), b.recorded)
		b.err = cmp.Or(err, b.err)
	}
	p, err := j.pkiStore.get(ctx, c)
	b.isPKISaved, b.err = p != nil && p.isSaved(), cmp.Or(b.err, err)
	return b
}

func (b backup) condition(c *v1alpha1.TalosCluster, now time.Time) xpv2.Condition {
	no := func(r xpv2.ConditionReason, message string) xpv2.Condition {
		return conditions.New(v1alpha1.TypeBackedUp, corev1.ConditionFalse, r, message)
	}
	switch {
	case errors.Is(b.err, connect.ErrNoSnapshotStore):
		return no(reasons.NoSnapshotStore, conditions.Sentence(b.err))
	case b.err != nil:
		return conditions.New(v1alpha1.TypeBackedUp, corev1.ConditionUnknown, reasons.BackupUnknown, conditions.Sentence(b.err))
	case !b.isStored && c.GetCondition(xpv2.TypeReady).Status != corev1.ConditionTrue:
		return no(reasons.NoSnapshot, "The provider takes an etcd snapshot when the cluster is ready")
	case !b.isStored:
		return no(reasons.NoSnapshot, "The store has no current etcd snapshot, so the provider is taking one. If this persists, check "+
			"the latest TalosOperation of kind EtcdSnapshot")
	case now.Sub(b.due) > maxSnapshotDelay:
		return no(reasons.SnapshotStale, fmt.Sprintf("The latest etcd snapshot is from %s, and the next one is more than an hour late. "+
			"Check the latest TalosOperation of kind EtcdSnapshot", b.recorded.UTC().Format(time.RFC3339)))
	case !b.isPKISaved:
		return no(reasons.PKINotSaved, "The etcd snapshots are useless without the PKI. "+exportAdvice(c))
	}
	return conditions.New(v1alpha1.TypeBackedUp, corev1.ConditionTrue, reasons.SnapshotCurrent, "")
}

// request creates the TalosOperation for a due snapshot, unless an automatic one is in progress. After one that was canceled or has failed,
// it waits for the next scheduled time. Snapshots that were missed during an outage of the provider result in a single one.
func (j snapshotJob) request(ctx context.Context, c *v1alpha1.TalosCluster, b backup) error {
	l := &v1alpha1.TalosOperationList{}
	if err := j.uncached.List(ctx, l, client.InNamespace(c.GetNamespace()), client.HasLabels{v1alpha1.LabelAutomatic}); err != nil {
		return fmt.Errorf("cannot check whether an etcd snapshot is in progress: %w", err)
	}
	for i := range l.Items {
		o := &l.Items[i]
		if o.Spec.ClusterRef.Name != c.GetName() {
			continue
		}
		record, err := o.OperationRecord()
		if err != nil {
			continue // The operation cannot continue, and it must not stop the schedule.
		}
		next, err := spec.NextSnapshot(c.SnapshotSchedule(), o.GetCreationTimestamp().Time)
		isAccountedFor := record.Snapshot != nil && !record.Snapshot.TakenAt.After(b.recorded) // The cached cluster may be older.
		isOwn := !o.GetCreationTimestamp().Time.Before(c.GetCreationTimestamp().Time)
		if err != nil || record.Phase == "" || (isOwn && !isAccountedFor && next.After(j.clock.Now())) {
			return err
		}
	}
	if err := resource.Ignore(kerrors.IsAlreadyExists, j.kube.Create(ctx, v1alpha1.SnapshotOperation(name(c), j.clock.Now()))); err != nil {
		return fmt.Errorf("cannot create the TalosOperation for a scheduled etcd snapshot: %w", err)
	}
	return nil
}
