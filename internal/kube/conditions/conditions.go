// Package conditions builds status conditions and their messages. It must never select a reason.
package conditions

import (
	"strings"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// New returns a condition without a transition time or an observed generation.
func New(t xpv2.ConditionType, s corev1.ConditionStatus, r xpv2.ConditionReason, message string) xpv2.Condition {
	return xpv2.Condition{Type: t, Status: s, Reason: r, Message: message}
}

// Stamp returns the condition with its transition time and the current generation of the object.
func Stamp(c xpv2.Condition, o metav1.Object, now time.Time) xpv2.Condition {
	c.LastTransitionTime = metav1.NewTime(now)
	return c.WithObservedGeneration(o.GetGeneration())
}

// Sentence returns the text of an error with a capital first letter. It is empty for nil.
func Sentence(err error) string {
	if err == nil {
		return ""
	}
	text := err.Error()
	return strings.ToUpper(text[:1]) + text[1:]
}
