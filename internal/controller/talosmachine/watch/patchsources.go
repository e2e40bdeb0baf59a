package watch

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/spec"
)

// A patchSource is a Secret or a ConfigMap that contains a patch or one of its variables.
type patchSource struct {
	kind string
	name types.NamespacedName
}

// patchSources enqueues machines when a source of their patches changes. These objects belong to users and are not cached. Instead, the
// version of each source is read once per poll interval, regardless of how many machines use it. followSources only reduces the delay.
type patchSources struct {
	finder   finder
	reader   client.Reader // uncached
	machines *Machines
	clock    clock.WithTicker
	poll     time.Duration

	// versions holds the last observed version of each source. It is nil before the first poll.
	versions map[patchSource]string

	// api is nil if the sources are only polled. followed stops the watch of each source.
	api      *rest.Config
	followed map[patchSource]context.CancelFunc
}

func newPatchSources(f finder, reader client.Reader, w *Machines, c clock.WithTicker, poll time.Duration) *patchSources {
	return &patchSources{finder: f, reader: reader, machines: w, clock: c, poll: poll, followed: map[patchSource]context.CancelFunc{}}
}

// Start implements manager.Runnable. It checks the sources at each poll interval until ctx is done.
func (s *patchSources) Start(ctx context.Context) error {
	tick := s.clock.NewTicker(s.poll)
	defer tick.Stop()
	for {
		s.checkSources(ctx)
		s.followSources(ctx)
		select {
		case <-tick.C():
		case <-ctx.Done():
			return nil
		}
	}
}

// checkSources enqueues the machines whose sources have changed. A newly tracked source counts as changed, because it may have changed
// since a reconcile read it. The first poll is an exception, because no reconcile has read a source yet.
func (s *patchSources) checkSources(ctx context.Context) {
	seen := map[patchSource]string{}
	for source, machines := range s.machinesBySource(ctx, metav1.NamespaceAll) {
		is, err := s.version(ctx, source)
		if err != nil { // A reconcile that needs the source reports the error.
			is = s.versions[source]
		}
		seen[source] = is
		if s.versions == nil || s.versions[source] == is {
			continue
		}
		s.notify(ctx, machines)
	}
	s.versions = seen
}

// notify also wakes the clusters of the machines, because a machine does not report a change that waits for another cluster.
func (s *patchSources) notify(ctx context.Context, machines []*v1alpha1.TalosMachine) {
	for _, m := range machines {
		s.machines.idle.Wake(m.ClusterKey())
		enqueue(ctx, s.machines.events, m)
	}
}

// version returns the resourceVersion of a source, or "none" if it does not exist.
func (s *patchSources) version(ctx context.Context, source patchSource) (string, error) {
	o := &metav1.PartialObjectMetadata{}
	o.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind(source.kind))
	err := s.reader.Get(ctx, source.name, o)
	if kerrors.IsNotFound(err) {
		return "none", nil
	}
	return o.GetResourceVersion(), err
}

// machinesBySource returns the watched machines that use each source. Unwatched machines detect changes in their own polls.
func (s *patchSources) machinesBySource(ctx context.Context, namespace string) map[patchSource][]*v1alpha1.TalosMachine {
	clusters := &v1alpha1.TalosClusterList{}
	if err := s.finder.cached.List(ctx, clusters, client.InNamespace(namespace), client.UnsafeDisableDeepCopy); err != nil {
		return nil
	}
	users := map[patchSource][]*v1alpha1.TalosMachine{}
	for i := range clusters.Items {
		c, which := &clusters.Items[i], externalPatch
		if slices.ContainsFunc(c.Spec.ForProvider.ConfigPatches, func(p v1alpha1.ClusterConfigPatch) bool { return isExternal(p.ConfigPatch) }) {
			which = allMachines
		}
		for _, m := range s.finder.find(ctx, client.ObjectKeyFromObject(c), which) {
			for _, p := range spec.Patches(c, m) {
				for _, source := range sourcesOf(m.GetNamespace(), p.ConfigPatch) {
					if s.machines.Has(m.GetUID()) {
						users[source] = append(users[source], m)
					}
				}
			}
		}
	}
	return users
}

func isExternal(p v1alpha1.ConfigPatch) bool { return len(sourcesOf("", p)) > 0 }

func sourcesOf(namespace string, p v1alpha1.ConfigPatch) []patchSource {
	var all []patchSource
	for _, ref := range p.SecretKeys() {
		all = append(all, patchSource{kind: "Secret", name: types.NamespacedName{Namespace: namespace, Name: ref.Name}})
	}
	if ref := p.ConfigMapKeyRef; ref != nil {
		all = append(all, patchSource{kind: "ConfigMap", name: types.NamespacedName{Namespace: namespace, Name: ref.Name}})
	}
	return all
}
