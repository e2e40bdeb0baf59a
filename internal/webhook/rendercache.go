package webhook

import (
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
)

// mostRecent is how many machines are remembered: one for each way in which those are declared that come at the same time.
const mostRecent = 16

// recent remembers the last machines whose configuration was found fine. A thousand workers that differ in their names and addresses are
// rendered once. The zero value is ready for use.
type recent struct {
	mu   sync.Mutex
	fine []judged
}

type judged struct {
	cluster *v1alpha1.TalosCluster // nil if the machine was judged without one
	machine *v1alpha1.TalosMachine
	verdict verdict
}

// find the verdict on a machine that is declared like this one in the same cluster.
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

// alikeIn reports whether two clusters give their machines the same.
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

// alikeAs is alike, with what a patch can find there as well.
func alikeAs(a, b *v1alpha1.TalosMachine) bool {
	return alike(a, b) && equality.Semantic.DeepEqual(a.Spec.ForProvider.Node, b.Spec.ForProvider.Node)
}
