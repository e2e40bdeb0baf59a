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

// reinstall gives the word for one machine that it may be installed and join again. The controller of machines does the rest, with the
// guards of that.
func (p *pass) reinstall(ctx context.Context, id facts.MachineID) (reconcile.Result, error) {
	f, err := p.survey.Cluster(ctx, clusterOf(p.op), id) // Workers are asked only if they are what a survey is for.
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
		p.running(m.Name + " has joined again")
		return reconcile.Result{RequeueAfter: p.wait}, p.write(ctx, func() {})
	case operation.NotInMaintenance:
		p.blocked(refusal)
	case operation.NeedsConfirmation:
		if err := p.beginAnew(ctx, m); err != nil { // Without the record, a reinstalled machine looks like one that was never lost.
			return reconcile.Result{}, err
		}
		if err := optimistic.Annotate(ctx, p.kube, mg, map[string]string{v1alpha1.AnnotationRejoin: rejoin.Life(m)}); err != nil {
			return reconcile.Result{}, fmt.Errorf("cannot have %q installed again: %w", m.Name, err)
		}
		p.planned(nil)
		p.running(fmt.Sprintf("Installing %s on %s", m.Name, m.Disk))
	case operation.Reinstalling:
		p.planned(nil)
		p.running(fmt.Sprintf("%s: %s", m.Name, ready.Message))
	}
	return reconcile.Result{RequeueAfter: p.wait}, nil
}

// withdraw takes back the word for machines that are still blank. Without a boot nothing else shows that they had their turn.
func (p *pass) withdraw(ctx context.Context) error {
	for _, mg := range p.machines {
		turn := p.record.Turn(mg.GetName())
		if _, given := mg.GetAnnotations()[v1alpha1.AnnotationRejoin]; !given || turn == nil || turn.Ended != nil ||
			p.asked.Down != step.Install {
			continue
		}
		if err := optimistic.Annotate(ctx, p.kube, mg, map[string]string{v1alpha1.AnnotationRejoin: ""}); err != nil {
			return fmt.Errorf("cannot call off that %q is installed again: %w", mg.GetName(), err)
		}
	}
	return nil
}
