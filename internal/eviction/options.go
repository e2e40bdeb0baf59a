package eviction

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// DefaultTimeout is how long a drain may run before it is reported as stuck.
const DefaultTimeout = 10 * time.Minute

// Options are the effective drain settings of one machine.
type Options struct {
	// Force evicts pods that no controller will create again.
	Force bool
	// DeleteEmptyDirData evicts pods whose emptyDir volumes are lost with them.
	DeleteEmptyDirData bool
	// Skip selects pods that are not evicted. It may be nil.
	Skip *v1alpha1.DrainSkip
	// ProceedAfter is how long after the cordon a reboot stops waiting for the drain. If it is zero, the reboot waits indefinitely.
	ProceedAfter time.Duration
	// First names the pods that have blocked an earlier attempt. Other pods are not evicted while one of them remains.
	First []string
}

// OptionsOf combines the settings of a machine with the defaults of its provider config.
func OptionsOf(own, defaults v1alpha1.MachineDrain) Options {
	o := Options{
		Force:              own.Force || defaults.Force,
		DeleteEmptyDirData: !own.KeepEmptyDirData && (own.DeleteEmptyDirData || (defaults.DeleteEmptyDirData && !defaults.KeepEmptyDirData)),
		Skip:               cmp.Or(own.Skip, defaults.Skip),
	}
	if cmp.Or(own.AfterTimeout, defaults.AfterTimeout) == v1alpha1.DrainProceed {
		o.ProceedAfter = Timeout(own, defaults)
	}
	return o
}

// Timeout returns how long the drain of a machine may run.
func Timeout(own, defaults v1alpha1.MachineDrain) time.Duration {
	if t := cmp.Or(own.Timeout, defaults.Timeout); t != nil {
		return t.Duration
	}
	return DefaultTimeout
}

func (o Options) skips(pod *corev1.Pod) bool {
	return o.Skip != nil && slices.ContainsFunc(o.Skip.Pods, func(s v1alpha1.PodSelector) bool {
		isEmpty := s.Namespace == "" && len(s.MatchLabels) == 0
		return !isEmpty && (s.Namespace == "" || s.Namespace == pod.GetNamespace()) &&
			labels.SelectorFromValidatedSet(s.MatchLabels).Matches(labels.Set(pod.GetLabels()))
	})
}
