package talosmachine

import (
	"context"
	"fmt"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/controller/talosmachine/status"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/rejoin"
	"github.com/maesh/provider-ichor/internal/eviction"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/survey"
)

// withLocalVolumes adds the local volumes of a machine that may be removed next. No event reports a change to them.
func (e *external) withLocalVolumes(ctx context.Context, mg *v1alpha1.TalosMachine, f facts.Cluster) facts.Cluster {
	notes := mg.GetAnnotations()
	check := notes[topology.AnnotationCheckVolumes]
	m, ok := f.Machine(idOf(mg))
	if !ok || (check == "" && notes[v1alpha1.AnnotationAllowDelete] != "true") || e.observed.Live.Mode == facts.Maintenance {
		return f
	}
	if check == topology.CheckRequested {
		e.requeueAfterWait(mg)
	}
	survey.SetSpecFacts(&m, mg)
	return survey.WithLocalVolumes(ctx, e.clients, f, m)
}

// checkOverwrite refuses the reinstall of a former member that needs consent for its local volumes.
func (e *external) checkOverwrite(ctx context.Context, mg *v1alpha1.TalosMachine, f facts.Cluster) *guard.Refusal {
	f = f.WithMachine(idOf(mg), func(m *facts.Machine) { survey.SetSpecFacts(m, mg) })
	m, _ := f.Machine(idOf(mg))
	f = survey.WithLocalVolumes(ctx, e.clients, f, m)
	m, _ = f.Machine(idOf(mg))
	return rejoin.CheckVolumes(f, m)
}

// markUnprovenReplacement keeps a new machine from counting as ready while it lacks a DaemonSet of the machine that it replaces.
func (e *external) markUnprovenReplacement(ctx context.Context, mg *v1alpha1.TalosMachine) {
	old := mg.GetAnnotations()[topology.AnnotationReplaces]
	if old == "" || e.observed.phase != phaseConfigured || mg.GetCondition(xpv2.TypeReady).Status != corev1.ConditionTrue {
		return
	}
	message, err := e.compareDaemonSets(ctx, old, mg.Status.AtProvider.NodeName)
	if err != nil {
		message = conditions.Sentence(err)
	}
	if message != "" {
		status.SetCondition(mg, xpv2.TypeReady, corev1.ConditionFalse, xpv2.ReasonUnavailable, message)
		e.requeueAfterWait(mg)
	}
}

func (e *external) compareDaemonSets(ctx context.Context, old, node string) (string, error) {
	kube, err := e.clients.Kubernetes()
	if err != nil {
		return "", err
	}
	d, isUnready, err := survey.DaemonSetReader{
		Kube: kube, Ignored: e.cluster.Spec.ForProvider.Rollout.IgnoreDaemonSets, Settle: wiring.PodSettle(e.hints), Now: e.marker.clock.Now(),
	}.Compare(ctx, old, node)
	if !isUnready {
		return "", err
	}
	return fmt.Sprintf("DaemonSet %s is ready on the outdated Node %s, but on Node %s it %s. Correct the class, or add the DaemonSet to "+
		"spec.rollout.ignoreDaemonSets of the topology", d.Name, old, node, d.Problem), nil
}

// blockersRemain reports whether a pod that has blocked the postponed drain of a machine may still do so.
func (e *external) blockersRemain(ctx context.Context, mg *v1alpha1.TalosMachine, o eviction.Options) bool {
	kube, err := e.clients.Kubernetes()
	if err != nil {
		return true
	}
	remain, err := eviction.BlockersRemain(ctx, kube, mg.Status.AtProvider.NodeName, o)
	return remain || err != nil
}
