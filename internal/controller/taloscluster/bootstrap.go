package taloscluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/decide/bootstrap"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/metrics"
)

// purposeBootstrap is the lock purpose of a bootstrap.
const purposeBootstrap = "bootstrap"

// holderOf returns the lock holder for the bootstrap of a cluster.
func holderOf(c *v1alpha1.TalosCluster) clusterlock.Holder {
	return clusterlock.Holder{Kind: v1alpha1.TalosClusterKind, Name: c.GetName(), UID: c.GetUID(), Purpose: purposeBootstrap}
}

// readiness returns the Ready condition, which reports the bootstrap progress until the cluster is bootstrapped.
func (e *external) readiness(f facts.Cluster, h etcdHealth, d step.Decision) xpv2.Condition {
	no := func(message string) xpv2.Condition {
		var r xpv2.ConditionReason = reasons.AwaitingControlPlanes
		if f.Bootstrapped != "" {
			r = reasons.Bootstrapping
		}
		return conditions.New(xpv2.TypeReady, corev1.ConditionFalse, r, message)
	}
	switch d := d.(type) {
	case step.Done:
		return readyCondition(f, h)
	case step.Act:
		return no("Bootstrap is pending: " + d.Message)
	case step.Wait:
		return no(d.Message)
	case step.Refuse:
		return conditions.New(xpv2.TypeReady, corev1.ConditionFalse, xpv2.ConditionReason(d.Refusal.Reason), d.Refusal.Error())
	}
	return no("Cannot determine whether the cluster needs a bootstrap")
}

// nextBootstrap returns the next bootstrap decision. Before it allows an empty etcd, it checks the store for snapshots of the cluster ID.
// A PKI that was generated for this object cannot have any before its first snapshot.
func (e *external) nextBootstrap(ctx context.Context, c *v1alpha1.TalosCluster, f facts.Cluster, p *clusterPKI) step.Decision {
	d := bootstrap.Next(f)
	_, isDue := d.(step.Act)
	isNewPKI := c.Spec.ForProvider.SecretsRef == nil && p.secret.GetAnnotations()[v1alpha1.AnnotationClusterUID] == string(c.GetUID()) &&
		c.GetAnnotations()[v1alpha1.AnnotationSnapshot] == ""
	if !isDue || isNewPKI || c.Spec.ForProvider.RestoreFrom != nil {
		return d
	}
	latest, err := e.latestSnapshot(ctx, c, p.bundle.ClusterID())
	if err != nil {
		return step.Refuse{Refusal: guard.Refuse(reasons.BackupUnknown, "Correct spec.snapshots of the provider config",
			"etcd is not bootstrapped, because it is unknown whether this cluster ID has snapshots: %s", err)}
	}
	if refusal := bootstrap.CheckEmpty(latest, c.Spec.ForProvider.SkipRestoreOf); refusal != nil {
		return step.Refuse{Refusal: refusal}
	}
	return d
}

// latestSnapshot returns the name of the latest snapshot with a cluster ID. It is empty if there is no store or no such snapshot.
func (e *external) latestSnapshot(ctx context.Context, c *v1alpha1.TalosCluster, clusterID string) (string, error) {
	store, err := e.snapshots(ctx, c)
	if errors.Is(err, connect.ErrNoSnapshotStore) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	l, err := store.List(ctx)
	if all := l.Of(clusterID); len(all) > 0 {
		return all[0].Name, nil
	}
	return "", err
}

// bootstrapTask returns the task that bootstraps etcd, or nil if the last survey shows no need for it. That survey may be several seconds
// old, so the bootstrap repeats the checks under the lock.
func (e *external) bootstrapTask(c *v1alpha1.TalosCluster, d step.Decision) task {
	if _, due := d.(step.Act); !due {
		return nil
	}
	if c.Spec.ForProvider.RestoreFrom != nil {
		return e.bootstrapFromSnapshot
	}
	return e.bootstrap
}

// bootstrapFromSnapshot creates an EtcdRestore operation that starts etcd from a snapshot. It never also bootstraps an empty etcd.
func (e *external) bootstrapFromSnapshot(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
	op := &v1alpha1.TalosOperation{
		Namespace: c.GetNamespace(), Name: c.RestoreOperationName(),
		Spec: v1alpha1.TalosOperationSpec{
			Kind: v1alpha1.OperationRestore, ClusterRef: v1alpha1.ClusterReference{Name: c.GetName()},
			Restore: &v1alpha1.RestoreParameters{ClusterID: meta.GetExternalName(c), Snapshot: c.Spec.ForProvider.RestoreFrom.Snapshot},
		},
	}
	err := e.uncached.Get(ctx, client.ObjectKeyFromObject(op), &v1alpha1.TalosOperation{})
	if kerrors.IsNotFound(err) {
		err = e.kube.Create(ctx, op)
	}
	if err != nil {
		return managed.ExternalUpdate{}, fmt.Errorf("cannot create the TalosOperation that restores etcd from a snapshot: %w", err)
	}
	e.hints.Set(name(c))
	e.setConditions(c, conditions.New(xpv2.TypeReady, corev1.ConditionFalse, reasons.Bootstrapping,
		fmt.Sprintf("etcd is being restored from a snapshot. TalosOperation %s reports the progress", op.GetName())))
	return managed.ExternalUpdate{}, nil
}

// clusterWorkflow is a workflow that concerns the whole cluster and waits while the control plane count is even.
type clusterWorkflow func(facts.Cluster) step.Decision

func (clusterWorkflow) Exempt(bool) disruption.Exemption     { return disruption.NotExempt }
func (w clusterWorkflow) Next(f facts.Cluster) step.Decision { return w(f) }

// runStep runs one step under the lock, and releases the lock in the same reconcile.
func (e *external) runStep(ctx context.Context, c *v1alpha1.TalosCluster, purpose string, w disruption.Workflow) (step.Outcome, error) {
	work := disruption.Work{
		Cluster: name(c), By: holderOf(c), SingleStep: true, TalosCluster: c, Clients: e.access,
		ConnectErr: errors.New("the cluster has no credentials"),
	}
	work.By.Purpose = purpose
	return e.runner.Run(ctx, work, w)
}

// bootstrap records the machine in one reconcile and sends Bootstrap in the next. Only a later survey shows whether it succeeded.
func (e *external) bootstrap(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
	o, err := e.runStep(ctx, c, purposeBootstrap, clusterWorkflow(bootstrap.Next))
	switch {
	case o.Result == step.Acted, o.Reason == reasons.OutcomeUnknown, errors.Is(err, act.ErrBootNotRecorded):
		e.reportBootstrap(c, o)
	case o.Result == step.Failed, o.Result == step.Rejected:
		return managed.ExternalUpdate{}, err
	case o.Result == step.Waits && o.Cause != nil: // The lock is not available.
		var reason xpv2.ConditionReason = reasons.AwaitingControlPlanes
		if o.Reason == reasons.ClusterTransitioning {
			reason = reasons.EvenControlPlaneCount
		}
		e.setConditions(c, conditions.New(xpv2.TypeReady, corev1.ConditionFalse, reason, "Bootstrap is blocked: "+o.Cause.Error()))
	default:
		e.setConditions(c, e.readiness(o.Observed, healthOf(o.Observed), bootstrap.Next(o.Observed)))
		if errors.Is(err, o.Cause) {
			err = nil // The Ready condition reports the refusal.
		}
	}
	e.hints.Set(name(c))
	if err == nil {
		e.pollIfStarting(c, o.Observed, o.Observed.ApprovedControlPlanes())
	}
	return managed.ExternalUpdate{}, err
}

func (e *external) reportBootstrap(c *v1alpha1.TalosCluster, o step.Outcome) {
	m, _ := o.Observed.Machine(o.Machine)
	if o.Observed.Bootstrapped == "" {
		e.setConditions(c, bootstrappingCondition(m, "Bootstrap is about to be sent to"))
		return
	}
	metrics.Bootstrap(c.GetNamespace(), c.GetName())
	e.record.Event(c, event.Normal("SentBootstrap", fmt.Sprintf("Sent Bootstrap to machine %q (SMBIOS UUID %s)", m.Name, m.UUID)))
	e.setConditions(c, bootstrappingCondition(m, "Bootstrap was sent to"))
}

func bootstrappingCondition(m facts.Machine, prefix string) xpv2.Condition {
	message := fmt.Sprintf("%s %s; waiting until its etcd is up", prefix, m.Name)
	return conditions.New(xpv2.TypeReady, corev1.ConditionFalse, reasons.Bootstrapping, message)
}
