package talosoperation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/restore"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
)

// purposeVerify is the purpose of the background call that verifies a snapshot.
const purposeVerify = "verification"

// selectSnapshot selects the snapshot, verifies its content and records it.
func (p *reconcileState) selectSnapshot(ctx context.Context) (reconcile.Result, error) {
	s, refusal := p.findUsableSnapshot(ctx)
	if refusal != nil {
		p.markBlocked(refusal)
		return reconcile.Result{RequeueAfter: p.wait}, nil
	}
	switch verified, err := p.verifySnapshot(s); {
	case err != nil:
		p.markBlocked(restore.Unusable(err))
		return reconcile.Result{RequeueAfter: p.wait}, nil
	case !verified:
		return reconcile.Result{RequeueAfter: min(requeue.Soon, p.wait)}, nil
	}
	p.record.Restore.Snapshot, p.record.Restore.Revision, p.record.Restore.TakenAt = s.Name, s.Revision, metav1.NewTime(s.TakenAt)
	p.record.Restore.WrittenAt = metav1.NewTime(s.Candidate().WrittenAt)
	p.markPlanned(nil)
	p.markRunning("Verified snapshot " + s.Name)
	return reconcile.Result{RequeueAfter: time.Second}, p.write(ctx, func() { meta.AddFinalizer(p.op, v1alpha1.FinalizerOperation) })
}

// verifySnapshot prepares a snapshot for its upload in the background, which can take minutes, and discards the result. It reports whether
// this process has verified the snapshot.
func (p *reconcileState) verifySnapshot(s snapshotstore.Snapshot) (bool, error) {
	by := facts.Disruption{Kind: v1alpha1.TalosOperationKind, UID: string(p.op.GetUID()), Purpose: purposeVerify}.String()
	call, now := act.Call{Step: step.Snapshot, With: s.Name}, p.clock.Now()
	verify := func(ctx context.Context) error {
		db, err := p.keeper.Prepare(ctx, s, now)
		if err == nil {
			db.Close()
		}
		return err
	}
	last, failure := p.background.Last(by)
	switch {
	case p.background.Running(by):
	case last == call && failure == nil:
		return true, nil
	case failure != nil:
		p.background.Forget(by) // The next reconcile retries.
		return false, failure
	case !p.startTransfer(act.Restores, by, call, verify):
		return false, nil
	}
	if plan := p.op.Status.Plan; plan == nil || plan.Reason != reasons.SnapshotUnusable { // A failure stays visible during the retry.
		p.markRunning("Verifying snapshot " + s.Name)
	}
	return false, nil
}

// findUsableSnapshot returns the snapshot to restore, and a refusal if its description or its key rules it out.
func (p *reconcileState) findUsableSnapshot(ctx context.Context) (snapshotstore.Snapshot, *guard.Refusal) {
	s, err := p.findSnapshot(ctx)
	if refusal, ok := errors.AsType[*guard.Refusal](err); ok {
		return s, refusal
	}
	if err == nil {
		err = restore.CheckSnapshot(s.Candidate(), meta.GetExternalName(p.cluster))
	}
	if err == nil {
		err = p.keeper.CheckKey(ctx, s)
	}
	if errors.Is(err, snapshotstore.ErrNoKey) {
		err = fmt.Errorf("%w. Set spec.snapshots.encryption.identitySecretRef of the provider config to the matching age identity", err)
	}
	if err != nil {
		return s, restore.Unusable(err)
	}
	return s, nil
}

// findSnapshot returns the snapshot that the operation has selected or names, or else the snapshot with the newest data.
func (p *reconcileState) findSnapshot(ctx context.Context) (snapshotstore.Snapshot, error) {
	if name := cmp.Or(p.record.Restore.Snapshot, p.op.Spec.Restore.Snapshot); name != "" {
		return p.keeper.Get(ctx, name)
	}
	stored, err := p.keeper.List(ctx)
	if err != nil {
		return snapshotstore.Snapshot{}, err
	}
	if warning := stored.Warning(); warning != nil {
		p.events.Event(p.op, event.Warning(eventStep, warning))
	}
	all := stored.Of(meta.GetExternalName(p.cluster))
	switch newest, refusal := restore.Select(p.clock.Now(), snapshotstore.Candidates(all)); {
	case refusal != nil:
		return snapshotstore.Snapshot{}, refusal
	case newest.Name != "":
		return p.keeper.Get(ctx, newest.Name)
	}
	return snapshotstore.Snapshot{}, guard.Refuse(reasons.SnapshotUnusable,
		"Set spec.snapshots of the ProviderConfig to a store that has a snapshot of this cluster",
		"The snapshot store has no usable snapshot with the ID of this cluster%s", describeUnusable(all, snapshotName(p.op)))
}

// describeUnusable lists the copies of a restore that cannot be selected, in parentheses. It is empty if there are none.
func describeUnusable(all []snapshotstore.Snapshot, savedBy string) string {
	var found []string
	for _, s := range all {
		switch {
		case s.Copy.SavedBy != savedBy:
		case s.Copy.Damage != "":
			found = append(found, fmt.Sprintf("the database of %s, saved as %s, is damaged: %s", s.Machine, s.Name, s.Copy.Damage))
		case s.Copy.Foreign:
			found = append(found, fmt.Sprintf("the database of %s, saved as %s, belongs to another etcd cluster", s.Machine, s.Name))
		}
	}
	if len(found) == 0 {
		return ""
	}
	return " (" + strings.Join(found, "; ") + ")"
}
