package taloscluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/deleteguard"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/metrics"
)

// These are the teardown steps in the status. The provider may not delete objects of its own kinds, so each machine is torn down by the
// reconcile of its own TalosMachine. The PKI is deleted last, because the machines are inaccessible without it.
const (
	stepMachines = "TakeDownMachines"
	stepPKI      = "DeletePKI"
)

// observeTeardown reports whether the PKI or any machine remains. It reads as few objects as possible, because any object that the
// teardown does not need may already be deleted.
func (e *external) observeTeardown(ctx context.Context, c *v1alpha1.TalosCluster, p *clusterPKI) (managed.ExternalObservation, error) {
	f, err := e.survey.Objects(ctx, name(c))
	if err != nil {
		return managed.ExternalObservation{}, fmt.Errorf("cannot list the machines of the cluster: %w", err)
	}
	e.pki, e.remaining = p, remainingMachines(f)
	// The metrics are deleted with the PKI, so they are set only while machines remain. The teardown does not depend on this read.
	if lock, err := e.locks.Peek(ctx, name(c)); err == nil && len(e.remaining) > 0 {
		recordLockMetric(c, lock, e.clock.Now())
	}
	return managed.ExternalObservation{ResourceExists: p != nil || len(e.remaining) > 0, ResourceUpToDate: true}, nil
}

// remainingMachines returns the machines that must still be torn down: approved machines, which may have been configured, whose removal
// is not complete.
func remainingMachines(f facts.Cluster) []facts.Machine {
	return slices.DeleteFunc(slices.Clone(f.Machines), func(m facts.Machine) bool { return !m.Approved || m.Removed })
}

// Delete advances the teardown of a cluster. It deletes the PKI once no machine needs it.
func (e *external) Delete(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalDelete, error) {
	allowed := c.GetAnnotations()[v1alpha1.AnnotationAllowDelete] == "true"
	if refusal := deleteguard.CheckDeleteCluster(c.GetName(), allowed, c.Status.AtProvider.SelfManaged); refusal != nil {
		e.hints.Set(name(c))
		e.markRemoval(c, "", corev1.ConditionFalse, xpv2.ConditionReason(refusal.Reason), refusal.Error())
		return managed.ExternalDelete{}, refusal
	}
	if err := e.locks.Release(ctx, name(c), holderOf(c)); err != nil {
		return managed.ExternalDelete{}, err
	}
	switch {
	case len(e.remaining) > 0 && e.pki == nil:
		e.hints.Set(name(c))
		e.markRemoval(c, stepMachines, corev1.ConditionFalse, reasons.PKIMissing, pkiMissingMessage(c, e.remaining))
		return managed.ExternalDelete{}, nil
	case len(e.remaining) > 0:
		e.hints.Set(name(c))
		e.markRemoval(c, stepMachines, corev1.ConditionTrue, reasons.AwaitingMachines, remainingMessage(e.remaining))
		return managed.ExternalDelete{}, nil
	case e.pki == nil:
		return managed.ExternalDelete{}, nil
	}
	e.markRemoval(c, stepPKI, corev1.ConditionTrue, reasons.Teardown, "All machines are torn down; deleting the PKI")
	if err := e.pkiStore.remove(ctx, e.pki); err != nil {
		return managed.ExternalDelete{}, err
	}
	metrics.Forget(c.GetNamespace(), c.GetName())
	return managed.ExternalDelete{}, nil
}

// markRemoval reports the teardown progress in the Removal condition, because Crossplane overwrites Ready during a deletion.
func (e *external) markRemoval(c *v1alpha1.TalosCluster, step string, s corev1.ConditionStatus, r xpv2.ConditionReason, message string) {
	if before := c.GetCondition(v1alpha1.TypeRemoval); s == corev1.ConditionFalse && before.Reason != r {
		metrics.Refusal(string(r))
	}
	e.setConditions(c, conditions.New(v1alpha1.TypeRemoval, s, r, message))
	if step == "" {
		c.Status.AtProvider.Removal = nil
		return
	}
	since := metav1.NewTime(e.clock.Now()).Rfc3339Copy()
	if before := c.Status.AtProvider.Removal; before != nil && before.Step == step {
		since = before.Since
	}
	c.Status.AtProvider.Removal = &v1alpha1.RemovalObservation{
		Step: step, Since: since, Irreversible: step == stepPKI, Message: message,
	}
}

// remainingMessage lists the remaining machines in teardown order.
func remainingMessage(left []facts.Machine) string {
	workers, controlPlanes := byRole(left)
	var parts []string
	if len(workers) > 0 {
		parts = append(parts, fmt.Sprintf("workers %s (first)", strings.Join(workers, ", ")))
	}
	if len(controlPlanes) > 0 {
		parts = append(parts, fmt.Sprintf("control planes %s (one at a time)", strings.Join(controlPlanes, ", ")))
	}
	message := "Waiting until these machines are torn down: " + strings.Join(parts, "; ") + ". The Removal condition of each " +
		"TalosMachine reports its progress"
	if canOrphanAll(left) {
		message += ". To orphan a machine, remove Delete from its spec.managementPolicies and delete it"
	}
	return message
}

func canOrphanAll(machines []facts.Machine) bool {
	return !slices.ContainsFunc(machines, func(m facts.Machine) bool { return !m.CanOrphan() })
}

// pkiMissingMessage explains that a missing PKI blocks the teardown, and lists the next steps.
func pkiMissingMessage(c *v1alpha1.TalosCluster, left []facts.Machine) string {
	workers, controlPlanes := byRole(left)
	message := fmt.Sprintf("The PKI Secret does not exist, so the provider cannot connect to %s. Restore the PKI Secret from a backup",
		strings.Join(append(workers, controlPlanes...), ", "))
	if canOrphanAll(left) {
		message += fmt.Sprintf(". Or, to orphan these machines, remove Delete from spec.managementPolicies of TalosCluster %s", c.GetName())
	}
	return message
}

func byRole(machines []facts.Machine) (workers, controlPlanes []string) {
	for _, m := range machines {
		if m.Role == facts.Worker {
			workers = append(workers, m.Name)
		} else {
			controlPlanes = append(controlPlanes, m.Name)
		}
	}
	return workers, controlPlanes
}
