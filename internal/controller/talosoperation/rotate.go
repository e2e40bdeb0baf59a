package talosoperation

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/rotation"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// rotate advances a CA rotation to its next phase once every machine has applied the current phase.
func (p *reconcileState) rotate(ctx context.Context, f facts.Cluster) (reconcile.Result, error) {
	soon := reconcile.Result{RequeueAfter: min(requeue.Soon, p.wait)}
	started := p.record.Replaces != ""
	if f.Gone || (p.isEnding() && !started) {
		return reconcile.Result{}, p.stop(ctx)
	}
	clients, err := p.open(ctx, p.cluster, false)
	if err != nil {
		return reconcile.Result{}, err
	}
	if clients.Bundle() == nil {
		return p.markStepFailed(errors.New("the provider does not have the PKI of the cluster")), nil
	}
	if recorded, err := p.recordPhase(ctx, clients.Bundle().Rotation()); err != nil || !recorded {
		return soon, err
	}
	r := p.observeRotation(ctx, f, clients)
	p.steps = r.Steps()
	if !started {
		others, err := survey.Operations(ctx, p.reader, clusterOf(p.op), p.op)
		if err != nil {
			return reconcile.Result{}, err
		}
		if held, err := p.reportIfBlocked(ctx, rotation.Validate(f, r, others)); held || err != nil {
			return reconcile.Result{RequeueAfter: p.wait}, err
		}
		p.record.Replaces = fingerprint(clients.Bundle(), p.op.Spec.Authority)
		return soon, p.write(ctx, func() { meta.AddFinalizer(p.op, v1alpha1.FinalizerOperation) })
	}
	return p.continueRotation(ctx, f, clients, r)
}

// continueRotation reverts, pauses or advances a rotation that has started.
func (p *reconcileState) continueRotation(
	ctx context.Context, f facts.Cluster, clients wiring.Clients, r rotation.Rotation,
) (reconcile.Result, error) {
	soon, bundle := reconcile.Result{RequeueAfter: min(requeue.Soon, p.wait)}, clients.Bundle()
	switch isOpen := r.Phase != "" && p.record.Rotation == ""; {
	case isOpen && (bundle.Rotation().HasSwapped() || !rotation.CanRevert(r)): // Another operation has advanced this rotation.
		if err := p.recordMilestone(ctx, v1alpha1.RotationCommitted); err != nil {
			return soon, err
		}
	case isOpen && p.isEnding(): // This needs no lock, like a revert of the spec. A machine that is stuck in the phase may hold it.
		return soon, p.editPKI(ctx, func(data map[string][]byte) error { return connect.Revert(data, bundle) })
	}
	if p.isPaused() && !r.Ended && !p.isEnding() {
		p.markPaused(nil)
		return reconcile.Result{RequeueAfter: p.wait}, nil
	}
	return p.runRotation(ctx, f, clients, r)
}

// recordMilestone fails if the operation has changed since it was read, so that no cancellation is lost.
func (p *reconcileState) recordMilestone(ctx context.Context, m v1alpha1.RotationProgress) error {
	p.record.Rotation = m
	return p.write(ctx, func() {})
}

// observeRotation returns the progress of the rotation.
func (p *reconcileState) observeRotation(ctx context.Context, f facts.Cluster, c wiring.Clients) rotation.Rotation {
	r := rotation.Rotation{Of: string(p.op.Spec.Authority), Stopped: p.isEnding(), UserCredentials: c.GivenCredentials()}
	r.Missing, r.Progress = survey.ProbeRotation(ctx, f, c, func(address string) survey.RotationMachine { return c.Machine(address) })
	switch is := c.Bundle().Rotation(); {
	case is == nil:
		isReverted := p.isEnding() && p.record.Rotation == ""
		r.Ended = !isReverted && p.record.Replaces != "" && p.record.Replaces != fingerprint(c.Bundle(), p.op.Spec.Authority)
	case string(is.Of) != r.Of:
		r.Other = string(is.Of)
	default:
		r.Phase, r.Unpublished = string(is.Phase), p.checkConnectionSecret(ctx, c.Bundle())
		r.Unverified = is.IsUnverified()
	}
	if r.AffectsPods() {
		r.Pods.HasNewCA = survey.PodsTrust(ctx, c.Kubernetes, c.Bundle().Rotation().CA.Crt)
		if r.Pods.IsRestarted = p.record.Rotation == v1alpha1.RotationRestarted; p.op.Spec.Confirm != string(p.op.GetUID()) {
			r.Pods.Confirmation = string(p.op.GetUID())
		}
	}
	return r
}

// fingerprint returns a hash of the CAs that clients of the given API trust.
func fingerprint(b *pki.Bundle, of v1alpha1.Authority) string {
	trusted := b.OSCA()
	if pki.CAKind(of) == pki.KubernetesCA {
		trusted = b.K8sCA()
	}
	sum := sha256.Sum256(trusted)
	return hex.EncodeToString(sum[:8])
}

// checkConnectionSecret returns why the connection Secret, or a Secret with limited credentials, lacks the credentials of the current
// phase. It is empty if all have them.
func (p *reconcileState) checkConnectionSecret(ctx context.Context, b *pki.Bundle) string {
	key := xpv2.CredentialsSecretCAKey
	if b.Rotation().Of == pki.TalosCA {
		key = "talosconfig"
	}
	for _, name := range p.cluster.Status.AtProvider.CredentialSecrets {
		s := &corev1.Secret{}
		err := p.reader.Get(ctx, types.NamespacedName{Namespace: p.cluster.GetNamespace(), Name: name}, s)
		if err == nil && metav1.IsControlledBy(s, p.cluster) && len(s.Data[key]) > 0 {
			err = connect.CheckPublished(s.Data, b)
		}
		if client.IgnoreNotFound(err) != nil {
			return fmt.Sprintf("Secret %s: %s", name, err)
		}
	}
	ref := p.cluster.GetWriteConnectionSecretToReference()
	if ref == nil {
		return ""
	}
	s := &corev1.Secret{}
	err := p.reader.Get(ctx, types.NamespacedName{Namespace: p.cluster.GetNamespace(), Name: ref.Name}, s)
	if err == nil {
		err = connect.CheckPublished(s.Data, b)
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

// recordPhase annotates the TalosCluster with the current phase, which makes its machines compare their configurations again. It reports
// whether the annotation was already up to date.
func (p *reconcileState) recordPhase(ctx context.Context, r *pki.Rotation) (bool, error) {
	phase := r.Label()
	if p.cluster.GetAnnotations()[v1alpha1.AnnotationRotation] == phase {
		return true, nil
	}
	if err := optimistic.Annotate(ctx, p.kube, p.cluster, map[string]string{v1alpha1.AnnotationRotation: phase}); err != nil {
		return false, fmt.Errorf("cannot record the rotation phase on TalosCluster %q: %w", p.cluster.GetName(), err)
	}
	return false, nil
}

// runRotation records the next phase under the lock, if the current phase is complete.
func (p *reconcileState) runRotation(
	ctx context.Context, f facts.Cluster, clients wiring.Clients, r rotation.Rotation,
) (reconcile.Result, error) {
	if len(rotation.Targets(f)) == 0 {
		return p.markStepFailed(errors.New("the cluster has no machines")), nil
	}
	w := disruption.Work{Cluster: clusterOf(p.op), By: p.holder(string(p.op.Spec.Kind)), Clients: clients}
	o, err := p.runner.Run(ctx, w, rotationWorkflow{p, clients, r})
	if o.Result == step.Finished && err == nil {
		if !r.Ended {
			return reconcile.Result{}, p.stop(ctx)
		}
		return reconcile.Result{}, p.end(ctx, v1alpha1.OperationSucceeded)
	}
	return p.applyOutcome(p.cluster.GetName(), o, err)
}

// editPKI writes a phase to the PKI Secret, from which all configurations are rendered. The new CA is therefore stored before any machine
// receives it.
func (p *reconcileState) editPKI(ctx context.Context, edit func(data map[string][]byte) error) error {
	s := &corev1.Secret{}
	nn := types.NamespacedName{Namespace: p.cluster.GetNamespace(), Name: connect.PKISecretName(p.cluster.GetName())}
	if err := p.reader.Get(ctx, nn, s); err != nil {
		return fmt.Errorf("cannot read the PKI Secret %q: %w", nn.Name, err)
	}
	after := s.DeepCopy()
	if err := edit(after.Data); err != nil {
		return err
	}
	if err := optimistic.Patch(ctx, p.kube, s, after); err != nil {
		return fmt.Errorf("cannot write the next rotation phase to the PKI Secret %q: %w", nn.Name, err)
	}
	return nil
}

// rotationWorkflow is the workflow of a CA rotation.
type rotationWorkflow struct {
	*reconcileState
	// clients have the PKI that the machines were checked against. Another process may have advanced the phase since.
	clients wiring.Clients
	r       rotation.Rotation
}

// Exempt implements disruption.Workflow.
func (v rotationWorkflow) Exempt(bool) disruption.Exemption {
	if v.r.Phase != "" {
		return disruption.Underway
	}
	return disruption.NotExempt
}

// Next implements disruption.Workflow.
func (v rotationWorkflow) Next(f facts.Cluster) step.Decision { return rotation.Next(f, v.r) }

// Record implements act.Recorder for the step Rotate.
func (v rotationWorkflow) Record(ctx context.Context, _ step.Act, f facts.Cluster) error {
	checked := v.clients.Bundle()
	if _, repeats := rotation.NeedsAcceptAgain(f, v.r); repeats {
		return v.editPKI(ctx, func(data map[string][]byte) error { return connect.RepeatAccept(data, checked) })
	}
	if rotation.RestartsPods(f, v.r) {
		return v.restartPods(ctx)
	}
	if v.r.Phase == string(pki.RotationAccept) {
		if err := v.recordMilestone(ctx, v1alpha1.RotationCommitted); err != nil {
			return err
		}
	}
	return v.editPKI(ctx, func(data map[string][]byte) error {
		return connect.Advance(data, checked, pki.CAKind(v.op.Spec.Authority))
	})
}

func (v rotationWorkflow) restartPods(ctx context.Context) error {
	kube, err := v.clients.Kubernetes()
	if err != nil {
		return err
	}
	if err := act.RestartSystemWorkloads(ctx, kube, "CA "+fingerprint(v.clients.Bundle(), v.op.Spec.Authority)); err != nil {
		return err
	}
	return v.recordMilestone(ctx, v1alpha1.RotationRestarted)
}
