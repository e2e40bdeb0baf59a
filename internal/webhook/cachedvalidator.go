package webhook

import (
	"context"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/survey"
)

// A glance judges what is written by the cache first. That asks the API server for no list, and costs the same however many machines there
// are. Whatever it finds fault with is judged again by what the API server says now: nobody is refused for what was mended a moment ago.
//
// A cache that is behind can let through a machine that was declared elsewhere a moment ago, or that a policy forbids since a moment ago.
// That is safe: the controllers read both from the API server before they send a machine anything. Deletes are never judged by the cache.
type glance struct {
	// Validator judges by what the API server says now.
	admission.Validator[*v1alpha1.TalosMachine]

	// first judges by the cache.
	first admission.Validator[*v1alpha1.TalosMachine]
	// ready reports whether the cache can be asked.
	ready func(context.Context) bool
}

// newMachineWebhook judges TalosMachines by a cache, and by what the API server says.
func newMachineWebhook(cache *survey.Indexed, now client.Reader, s objectSurveyor, j *judge) *glance {
	exact := func(ctx context.Context, m *v1alpha1.TalosMachine) ([]string, error) {
		return survey.Duplicates(ctx, now, m)
	}
	return &glance{
		Validator: &allowedMachines{Validator: &machineValidator{judge: j, reader: now, survey: s, twins: exact}, reader: now},
		first:     atFirst(late{Indexed: cache, now: now}, cache, j),
		ready:     cache.Ready,
	}
}

// atFirst judges writes by a cache.
func atFirst(cached client.Reader, index *survey.Indexed, j *judge) admission.Validator[*v1alpha1.TalosMachine] {
	return &allowedMachines{Validator: &machineValidator{judge: j, reader: cached, twins: index.Twins}, reader: cached}
}

// ValidateCreate judges a new machine.
func (g *glance) ValidateCreate(ctx context.Context, m *v1alpha1.TalosMachine) (admission.Warnings, error) {
	if g.ready(ctx) {
		if warnings, err := g.first.ValidateCreate(ctx, m); err == nil {
			return warnings, nil
		}
	}
	return g.Validator.ValidateCreate(ctx, m)
}

// ValidateUpdate judges a change.
func (g *glance) ValidateUpdate(ctx context.Context, before, m *v1alpha1.TalosMachine) (admission.Warnings, error) {
	if g.ready(ctx) {
		if warnings, err := g.first.ValidateUpdate(ctx, before, m); err == nil {
			return warnings, nil
		}
	}
	return g.Validator.ValidateUpdate(ctx, before, m)
}

// late reads from a cache, and from the API server what is not in there: what is new, and clusters in the namespaces of other replicas.
type late struct {
	*survey.Indexed

	now client.Reader
}

// Get one object.
func (l late) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	err := l.Indexed.Get(ctx, key, o, opts...)
	if kerrors.IsNotFound(err) {
		return l.now.Get(ctx, key, o, opts...)
	}
	return err
}
