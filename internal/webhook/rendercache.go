package webhook

import (
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
)

// renderCacheSize is the number of cached results. One entry is needed for each distinct machine spec that is admitted concurrently.
const mostRecent = 16

// renderCache holds the most recent valid configurations, so that a thousand workers that differ only in name and address are rendered
// once. The zero value is ready for use.
type recent struct {
	mu   sync.Mutex
	fine []judged
}

type judged struct {
	cluster *v1alpha1.TalosCluster // nil if the machine was validated without a cluster
	machine *v1alpha1.TalosMachine
	verdict verdict
}

// find returns the cached result for a machine with an equivalent spec in the same cluster.
func (r *recent) find(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) (verdict, bool) {
	r.mu.Lock()
	known := slices.Clone(r.fine)
	r.mu.Unlock()
	i := slices.IndexFunc(known, func(k judged) bool { return alikeIn(k.cluster, c) && alikeAs(k.machine, m) })
	if i < 0 {
		return verdict{}, false
	}
	in := c
	if in == nil {
		in = anyCluster()
	}
	return known[i].verdict, fields(in, m) == nil
}

func (r *recent) add(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine, v verdict) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fine = append(r.fine[max(0, len(r.fine)+1-mostRecent):], judged{cluster: c, machine: m, verdict: v})
}

// isEquivalentCluster reports whether two clusters produce the same configuration for their machines.
func alikeIn(a, b *v1alpha1.TalosCluster) bool {
	if a == nil || b == nil {
		return a == b
	}
	x, y := a.Status.AtProvider, b.Status.AtProvider
	return a.GetName() == b.GetName() && x.BeganWith == y.BeganWith && isFormUnknown(a) == isFormUnknown(b) &&
		compat.Oldest(x.Versions.Talos) == compat.Oldest(y.Versions.Talos) &&
		a.GetAnnotations()[v1alpha1.AnnotationKubelets] == b.GetAnnotations()[v1alpha1.AnnotationKubelets] &&
		equality.Semantic.DeepEqual(a.Spec.ForProvider, b.Spec.ForProvider)
}

// isEquivalentMachine is like hasSamePatchInputs, but also compares the Node settings, which a patch can refer to.
func alikeAs(a, b *v1alpha1.TalosMachine) bool {
	return alike(a, b) && equality.Semantic.DeepEqual(a.Spec.ForProvider.Node, b.Spec.ForProvider.Node)
}
