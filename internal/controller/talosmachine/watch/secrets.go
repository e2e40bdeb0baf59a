package watch

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/spec"
)

// patchSecrets wake machines up whose patches are in a Secret that has changed. Those Secrets are anybody's, so they are not cached: once a
// poll each of them is asked for its version, however many machines use it.
type patchSecrets struct {
	finder   finder
	reader   client.Reader // uncached
	machines *Machines
	clock    clock.WithTicker
	poll     time.Duration

	// versions that were seen last. It is nil before the first look.
	versions map[types.NamespacedName]string
}

func newPatchSecrets(f finder, reader client.Reader, w *Machines, c clock.WithTicker, poll time.Duration) *patchSecrets {
	return &patchSecrets{finder: f, reader: reader, machines: w, clock: c, poll: poll}
}

// Start looks once a poll until ctx is done: it makes patchSecrets a runnable of a manager.
func (s *patchSecrets) Start(ctx context.Context) error {
	tick := s.clock.NewTicker(s.poll)
	defer tick.Stop()
	for {
		s.look(ctx)
		select {
		case <-tick.C():
		case <-ctx.Done():
			return nil
		}
	}
}

// look wakes the machines whose Secrets are not as they were. A Secret that is new to us may have changed since a pass read it; only at the
// start nobody has read any.
func (s *patchSecrets) look(ctx context.Context) {
	seen := map[types.NamespacedName]string{}
	for secret, machines := range s.users(ctx) {
		is, err := s.version(ctx, secret)
		if err != nil { // Whoever needs it says so.
			is = s.versions[secret]
		}
		seen[secret] = is
		if s.versions == nil || s.versions[secret] == is {
			continue
		}
		for _, m := range machines {
			s.machines.wake(ctx, m)
		}
	}
	s.versions = seen
}

// version of a Secret; none if it does not exist.
func (s *patchSecrets) version(ctx context.Context, secret types.NamespacedName) (string, error) {
	o := &metav1.PartialObjectMetadata{}
	o.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Secret"))
	err := s.reader.Get(ctx, secret, o)
	if kerrors.IsNotFound(err) {
		return "none", nil
	}
	return o.GetResourceVersion(), err
}

// users are the machines with patches in each Secret. One that is not watched is polled, and sees for itself.
func (s *patchSecrets) users(ctx context.Context) map[types.NamespacedName][]*v1alpha1.TalosMachine {
	clusters := &v1alpha1.TalosClusterList{}
	if err := s.finder.cached.List(ctx, clusters, client.UnsafeDisableDeepCopy); err != nil {
		return nil
	}
	users := map[types.NamespacedName][]*v1alpha1.TalosMachine{}
	for i := range clusters.Items {
		c, which := &clusters.Items[i], secretPatch
		if slices.ContainsFunc(c.Spec.ForProvider.ConfigPatches, func(p v1alpha1.ClusterConfigPatch) bool { return inSecret(p.ConfigPatch) }) {
			which = all
		}
		machines := s.finder.find(ctx, client.ObjectKeyFromObject(c), which)
		for k := range machines {
			m := &machines[k]
			for _, p := range spec.Patches(c, m) {
				if inSecret(p.ConfigPatch) && s.machines.Has(m.GetUID()) {
					nn := types.NamespacedName{Namespace: m.GetNamespace(), Name: p.SecretKeyRef.Name}
					users[nn] = append(users[nn], m)
				}
			}
		}
	}
	return users
}

func inSecret(p v1alpha1.ConfigPatch) bool { return p.SecretKeyRef != nil }
