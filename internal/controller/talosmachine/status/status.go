// Package status writes observations of a machine into the status and the conditions of its TalosMachine. It must never call an API, or
// decide whether a machine may be changed.
package status

import (
	"slices"
	"strings"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
)

// SetCondition sets a condition at the current generation. For ConfigApplied, it also sets the fields that other machines depend on.
func SetCondition(mg *v1alpha1.TalosMachine, t xpv2.ConditionType, s corev1.ConditionStatus, r xpv2.ConditionReason, message string) {
	const warning = "may not boot again"
	if t == v1alpha1.TypeConfigApplied && mg.KeyRecord().Failed && r != reasons.DiskLost && !strings.Contains(message, warning) {
		message += ". The machine " + warning + ", because an encryption key of its volume STATE has failed"
	}
	condition := conditions.New(t, s, r, message)
	if c := &mg.Status.AtProvider.Config; t == v1alpha1.TypeConfigApplied {
		messages := map[xpv2.ConditionReason]string{r: condition.Message}
		c.Rejected, c.UnmetCheck, c.Stopped = r == reasons.ConfigRejected, messages[reasons.CheckUnmet], messages[reasons.RolloutStopped]
	}
	mg.SetConditions(conditions.Stamp(condition, mg, metav1.Now().Time))
}

// SetTransitionTimes sets the time of the conditions that differ from those at the start of the reconcile, and restores the others. Observe
// reports drift and Update then reports the wait. If that counted as a transition, every reconcile would write each waiting machine.
// The error of an unreachable machine can vary, and must not restart the time that the machine has to return.
func SetTransitionTimes(mg *v1alpha1.TalosMachine, before []xpv2.Condition, now time.Time) {
	for i, c := range mg.Status.Conditions {
		mg.Status.Conditions[i].LastTransitionTime = metav1.NewTime(now)
		isSame := func(o xpv2.Condition) bool {
			return c.Equal(o) || (c.Type == v1alpha1.TypeReachable && o.Type == c.Type && o.Reason == c.Reason)
		}
		if same := slices.IndexFunc(before, isSame); same >= 0 {
			mg.Status.Conditions[i].LastTransitionTime = before[same].LastTransitionTime
		}
	}
}

func idOf(mg *v1alpha1.TalosMachine) facts.MachineID { return facts.MachineID(mg.GetUID()) }
