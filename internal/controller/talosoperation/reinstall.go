package talosoperation

import (
	"context"
	"fmt"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/operation"
	"github.com/maesh/provider-ichor/internal/decide/rejoin"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
)

// reinstall sets the rejoin annotation, which confirms that a machine may be reinstalled. The TalosMachine controller performs the
// install and applies its own guards.
func (p *reconcileState) reinstall(ctx context.Context, id facts.MachineID) (reconcile.Result, error) {
	f, err := p.survey.Cluster(ctx, clusterOf(p.op), id) // A survey queries a worker only if it is the target.
	if err != nil {
		return reconcile.Result{}, fmt.Errorf("cannot survey the cluster: %w", err)
	}
	m, _ := f.Machine(id)
	mg, turn := p.machines[id], p.record.Turn(m.Name)
	ready := mg.GetCondition(xpv2.TypeReady)
	m.Rejoin = mg.GetAnnotations()[v1alpha1.AnnotationRejoin]
	switch state, refusal := operation.Reinstall(f, m, turn != nil, ready.Status == corev1.ConditionTrue); state {
	case operation.Rejoined:
		turn.Ended = new(metav1.NewTime(p.clock.Now()))
		p.markRunning(m.Name + " has rejoined the cluster")
		return reconcile.Result{RequeueAfter: p.wait}, p.write(ctx, func() {})
	case operation.NotInMaintenance:
		p.markBlocked(refusal)
	case operation.NeedsConfirmation:
		if err := p.recordMachineRestart(ctx, m); err != nil { // Without the record, a reinstalled machine appears never to have been lost.
			return reconcile.Result{}, err
		}
		if err := optimistic.Annotate(ctx, p.kube, mg, map[string]string{v1alpha1.AnnotationRejoin: rejoin.MembershipID(m)}); err != nil {
			return reconcile.Result{}, fmt.Errorf("cannot request the reinstall of %q: %w", m.Name, err)
		}
		p.markPlanned(nil)
		p.markRunning(fmt.Sprintf("Installing %s on %s", m.Name, m.Disk))
	case operation.Reinstalling:
		p.markPlanned(nil)
		p.markRunning(fmt.Sprintf("%s: %s", m.Name, ready.Message))
	}
	return reconcile.Result{RequeueAfter: p.wait}, nil
}

// cancelReinstalls removes the rejoin annotation from the machines whose reinstall has started and is not finished.
func (p *reconcileState) cancelReinstalls(ctx context.Context) error {
	for _, mg := range p.machines {
		turn := p.record.Turn(mg.GetName())
		if _, given := mg.GetAnnotations()[v1alpha1.AnnotationRejoin]; !given || turn == nil || turn.Ended != nil ||
			p.request.Down != step.Install {
			continue
		}
		if err := optimistic.Annotate(ctx, p.kube, mg, map[string]string{v1alpha1.AnnotationRejoin: ""}); err != nil {
			return fmt.Errorf("cannot cancel the reinstall of %q: %w", mg.GetName(), err)
		}
	}
	return nil
}
