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

// patchSecrets enqueues machines when a Secret with their patches changes. These Secrets belong to users and are not cached. Instead, the
// version of each Secret is read once per poll interval, regardless of how many machines use it.
type patchSecrets struct {
	finder   finder
	reader   client.Reader // uncached
	machines *Machines
	clock    clock.WithTicker
	poll     time.Duration

	// versions holds the last observed version of each Secret. It is nil before the first poll.
	versions map[types.NamespacedName]string
}

func newPatchSecrets(f finder, reader client.Reader, w *Machines, c clock.WithTicker, poll time.Duration) *patchSecrets {
	return &patchSecrets{finder: f, reader: reader, machines: w, clock: c, poll: poll}
}

// Start implements manager.Runnable. It checks the Secrets at each poll interval until ctx is done.
func (s *patchSecrets) Start(ctx context.Context) error {
	tick := s.clock.NewTicker(s.poll)
	defer tick.Stop()
	for {
		s.checkSecrets(ctx)
		select {
		case <-tick.C():
		case <-ctx.Done():
			return nil
		}
	}
}

// checkSecrets enqueues the machines whose Secrets have changed. A newly tracked Secret counts as changed, because it may have changed
// since a reconcile read it. The first poll is an exception, because no reconcile has read a Secret yet.
func (s *patchSecrets) checkSecrets(ctx context.Context) {
	seen := map[types.NamespacedName]string{}
	for secret, machines := range s.machinesBySecret(ctx) {
		is, err := s.version(ctx, secret)
		if err != nil { // A reconcile that needs the Secret reports the error.
			is = s.versions[secret]
		}
		seen[secret] = is
		if s.versions == nil || s.versions[secret] == is {
			continue
		}
		for _, m := range machines {
			s.machines.enqueue(ctx, m)
		}
	}
	s.versions = seen
}

// version returns the resourceVersion of a Secret, or "none" if it does not exist.
func (s *patchSecrets) version(ctx context.Context, secret types.NamespacedName) (string, error) {
	o := &metav1.PartialObjectMetadata{}
	o.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Secret"))
	err := s.reader.Get(ctx, secret, o)
	if kerrors.IsNotFound(err) {
		return "none", nil
	}
	return o.GetResourceVersion(), err
}

// machinesBySecret returns the watched machines that use each Secret. Unwatched machines detect changes in their own polls.
func (s *patchSecrets) machinesBySecret(ctx context.Context) map[types.NamespacedName][]*v1alpha1.TalosMachine {
	clusters := &v1alpha1.TalosClusterList{}
	if err := s.finder.cached.List(ctx, clusters, client.UnsafeDisableDeepCopy); err != nil {
		return nil
	}
	users := map[types.NamespacedName][]*v1alpha1.TalosMachine{}
	for i := range clusters.Items {
		c, which := &clusters.Items[i], secretPatch
		if slices.ContainsFunc(c.Spec.ForProvider.ConfigPatches, func(p v1alpha1.ClusterConfigPatch) bool { return inSecret(p.ConfigPatch) }) {
			which = allMachines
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
