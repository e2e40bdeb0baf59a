package webhook

import (
	"context"
	"time"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/validation"
)

// syncBudget is how long a request waits for a cache that is still being filled. A webhook that times out admits the write.
const syncBudget = 2 * time.Second

// cachedValidator validates writes against the cache first, which avoids List calls and has a constant cost. If that validation fails, it
// validates again against the API server, so that a stale cache never causes a rejection.
//
// A stale cache can admit a duplicate of a new machine, or a machine that a new policy forbids. This is safe, because the controllers
// check both again before they change a machine. Deletions are never validated against the cache.
type cachedValidator struct {
	// Validator validates against the API server.
	admission.Validator[*v1alpha1.TalosMachine]

	// cached validates against the cache.
	cached admission.Validator[*v1alpha1.TalosMachine]
	cache  *survey.Indexed
}

// newMachineWebhook returns a TalosMachine validator that uses the cache and falls back to the API server.
func newMachineWebhook(cache *survey.Indexed, now client.Reader, s objectSurveyor, j *validation.Validator) *cachedValidator {
	exact := func(ctx context.Context, m *v1alpha1.TalosMachine) ([]string, error) {
		return survey.Duplicates(ctx, now, m)
	}
	uncached := &machineValidator{configs: j, reader: now, survey: s, findDuplicates: exact}
	return &cachedValidator{
		Validator: &policyValidator{Validator: uncached, reader: now},
		cached:    newCacheOnlyValidator(fallbackReader{Indexed: cache, uncached: now}, cache, j),
		cache:     cache,
	}
}

// newCacheOnlyValidator returns a validator that reads from the cache.
func newCacheOnlyValidator(cached client.Reader, index *survey.Indexed, j *validation.Validator) *policyValidator {
	v := &machineValidator{configs: j, reader: cached, cache: index, findDuplicates: index.CachedDuplicates}
	return &policyValidator{Validator: v, reader: cached}
}

func (g *cachedValidator) isSynced(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, syncBudget)
	defer cancel()
	_, err := g.cache.Find(ctx, "")
	return err == nil
}

// ValidateCreate validates a new TalosMachine.
func (g *cachedValidator) ValidateCreate(ctx context.Context, m *v1alpha1.TalosMachine) (admission.Warnings, error) {
	if g.isSynced(ctx) {
		if warnings, err := g.cached.ValidateCreate(ctx, m); err == nil {
			return warnings, nil
		}
	}
	return g.Validator.ValidateCreate(ctx, m)
}

// ValidateUpdate validates a change to a TalosMachine.
func (g *cachedValidator) ValidateUpdate(ctx context.Context, before, m *v1alpha1.TalosMachine) (admission.Warnings, error) {
	if !m.IsLeaving() && g.isSynced(ctx) {
		if warnings, err := g.cached.ValidateUpdate(ctx, before, m); err == nil {
			return warnings, nil
		}
	}
	return g.Validator.ValidateUpdate(ctx, before, m)
}

// fallbackReader reads from the cache, and from the API server on a cache miss. A new object may not be cached yet.
type fallbackReader struct {
	*survey.Indexed

	uncached client.Reader
}

// Get reads an object from the cache, or from the API server if it is not cached.
func (l fallbackReader) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	err := l.Indexed.Get(ctx, key, o, opts...)
	if kerrors.IsNotFound(err) {
		return l.uncached.Get(ctx, key, o, opts...)
	}
	return err
}
