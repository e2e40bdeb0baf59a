package validation

import (
	"cmp"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/spec"
)

// renderCacheSize is the number of cached results. One entry is needed for each distinct machine spec that is admitted concurrently.
const renderCacheSize = 16

// renderCache holds the most recent valid configurations, so that a thousand workers that differ only in name and address are rendered
// once. The zero value is ready for use.
type renderCache struct {
	mu      sync.Mutex
	entries []renderCacheEntry
}

type renderCacheEntry struct {
	cluster *v1alpha1.TalosCluster // nil if the machine was validated without a cluster
	machine *v1alpha1.TalosMachine
	result  renderResult
}

// find returns the cached result for a machine with an equivalent spec in the same cluster.
func (r *renderCache) find(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) (renderResult, bool) {
	r.mu.Lock()
	known := slices.Clone(r.entries)
	r.mu.Unlock()
	i := slices.IndexFunc(known, func(k renderCacheEntry) bool {
		return isEquivalentCluster(k.cluster, c) && isEquivalentMachine(k.machine, m)
	})
	if i < 0 {
		return renderResult{}, false
	}
	return known[i].result, validateFields(cmp.Or(c, sampleCluster()), m) == nil
}

func (r *renderCache) add(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine, v renderResult) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.entries = append(r.entries[max(0, len(r.entries)+1-renderCacheSize):], renderCacheEntry{cluster: c, machine: m, result: v})
}

// isEquivalentCluster reports whether two clusters produce the same configuration for their machines.
func isEquivalentCluster(a, b *v1alpha1.TalosCluster) bool {
	if a == nil || b == nil {
		return a == b
	}
	x, y := a.Status.AtProvider, b.Status.AtProvider
	return a.GetName() == b.GetName() && x.BeganWith == y.BeganWith && isFormUnknown(a) == isFormUnknown(b) &&
		equality.Semantic.DeepEqual(x.Versions, y.Versions) && spec.HasWorkers(a) == spec.HasWorkers(b) &&
		a.GetAnnotations()[v1alpha1.AnnotationKubelets] == b.GetAnnotations()[v1alpha1.AnnotationKubelets] &&
		a.GetAnnotations()[v1alpha1.AnnotationPath] == b.GetAnnotations()[v1alpha1.AnnotationPath] &&
		equality.Semantic.DeepEqual(a.Spec.ForProvider, b.Spec.ForProvider)
}

// isEquivalentMachine is like hasSamePatchInputs, but also compares the Node settings, which a patch can refer to, and the images.
func isEquivalentMachine(a, b *v1alpha1.TalosMachine) bool {
	return hasSamePatchInputs(a, b) && equality.Semantic.DeepEqual(a.Spec.ForProvider.Node, b.Spec.ForProvider.Node) &&
		a.Status.AtProvider.Schematic == b.Status.AtProvider.Schematic &&
		equality.Semantic.DeepEqual(a.Status.AtProvider.Image, b.Status.AtProvider.Image)
}
