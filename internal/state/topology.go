package state

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// Published returns the summary in the status of a cluster, or Changing if that summary describes an earlier spec.
func Published(c *v1alpha1.TalosCluster) v1alpha1.Summary {
	r := newReporter(v1alpha1.TalosClusterKind, c.GetName(), &c.Status.ConditionedStatus)
	if f := r.unreconciled(c.GetGeneration()); f.Reason == reasons.NotReconciled {
		isOutdated := func(p v1alpha1.Problem) bool { return p.State != v1alpha1.StateDegraded }
		return complete(v1alpha1.Summary{Activity: f.Activity, Problems: slices.DeleteFunc(slices.Clone(c.Status.Problems), isOutdated)}, true)
	}
	return c.Status.Summary
}

// Combine returns the state of a topology from that of its cluster and its own. It ignores the copies of cluster problems in own.
func Combine(cluster, own v1alpha1.Summary) v1alpha1.Summary {
	s := v1alpha1.Summary{Activity: cmp.Or(cluster.Activity, own.Activity)}
	for _, p := range own.Problems {
		if kind, _, _ := strings.Cut(p.Object, "/"); !slices.Contains(clusterKinds, kind) {
			s.Problems = append(s.Problems, p)
		}
	}
	for _, p := range cluster.Problems {
		p.Message = ForTopology(p.Message)
		s.Problems = append(s.Problems, p)
	}
	s.Problems = slices.DeleteFunc(s.Problems, func(p v1alpha1.Problem) bool {
		return s.Activity != "" && reasons.ClassOf(p.Reason) == reasons.Delayed
	})
	return complete(s, cluster.State != v1alpha1.StateHealthy || own.State != v1alpha1.StateHealthy)
}

var clusterKinds = []string{v1alpha1.TalosClusterKind, v1alpha1.TalosMachineKind, v1alpha1.TalosOperationKind}

// composedField matches a field of a composed resource in a message, with the TalosCluster if the message names it.
var composedField = regexp.MustCompile(`spec\.forProvider\.([\w.\[\]]*[\w\]])( of (?:the TalosCluster|TalosCluster [-a-z0-9]+))?`)

// ForTopology returns a message of the provider with the field names of a topology.
func ForTopology(message string) string {
	return composedField.ReplaceAllStringFunc(message, func(match string) string {
		parts := composedField.FindStringSubmatch(match)
		field := strings.Replace(parts[1], "controlPlane.", "controlPlanes.", 1)
		if parts[2] != "" {
			return "spec." + field + " of the topology"
		}
		if field == "outOfService" {
			return field + " (on the TalosMachine if the topology does not list the machine)"
		}
		return field
	})
}

// Composed returns the message of the SpecObserved and ClaimObserved conditions.
func Composed(generation int64) string { return fmt.Sprint("Generation ", generation) }

// IsUncomposed reports whether the function last ran with another spec than that of the given generation. Synced cannot show this:
// Crossplane gives it the generation that the topology has after the function has run, and does not wait for the composite of a claim.
// After a failed reconcile, the result is false, so that the error is reported.
func IsUncomposed(kind string, generation int64, status *xpv2.ConditionedStatus) bool {
	observed := status.GetCondition(topology.TypeSpecObserved)
	if kind == topology.KindClaim {
		observed = status.GetCondition(topology.TypeClaimObserved)
	}
	return observed.Status != corev1.ConditionUnknown && observed.Message != Composed(generation) &&
		status.GetCondition(xpv2.TypeSynced).Status != corev1.ConditionFalse
}

// HasFailedComposite reports whether Crossplane could not compose the composite of a claim. The claim itself stays synced.
func HasFailedComposite(status *xpv2.ConditionedStatus) bool {
	c := status.GetCondition(topology.TypeClaimObserved)
	return c.Status == corev1.ConditionUnknown && c.Reason != ""
}

// OfUnsynced returns the findings that the composition function cannot publish, because it has not run or its result was not applied.
func OfUnsynced(kind, name string, generation int64, status *xpv2.ConditionedStatus, now time.Time) []Finding {
	r := newReporter(kind, name, status)
	switch stale := r.unreconciled(generation); {
	case !stale.IsSettled():
		return []Finding{stale}
	case IsUncomposed(kind, generation, status):
		return []Finding{NotReconciled(r.object)}
	case status.GetCondition(topology.TypeValid).Status == corev1.ConditionFalse:
		return []Finding{r.of(topology.TypeValid)}
	}
	f := r.unlessTrue(xpv2.TypeSynced)
	if f.IsSettled() && HasFailedComposite(status) {
		f = r.of(topology.TypeClaimObserved)
		f.Since = r.updated // Crossplane does not update the time of that condition.
		f.Message = "Crossplane cannot compose the claim. Ask an administrator to fix the error in the Synced condition of its XTalosTopology"
	}
	if !f.IsSettled() {
		if f.Class = reasons.Waiting; now.Sub(f.Since) >= delayedPatience {
			f.Class = reasons.Blocked
		}
		return []Finding{f}
	}
	return nil
}
