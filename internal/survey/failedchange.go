package survey

import (
	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// HasUnretriedFailure reports whether the last change of a machine has failed, which can block other machines until it is retried.
func HasUnretriedFailure(m *v1alpha1.TalosMachine) bool {
	r, err := m.ChangeRecord()
	return err == nil && r.Phase() == phase.Reverted && !v1alpha1.IsRetried(m.GetAnnotations(), r.Retry)
}

// UnrecordedFailure returns the change that a machine received but never passed health checks after. It returns nil if there is no such
// change, or if the TalosCluster already records that failure or a later one.
func UnrecordedFailure(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) (*v1alpha1.FailedChange, error) {
	r, err := m.ChangeRecord()
	if err != nil {
		return nil, err
	}
	if !r.Phase().IsSent() && (!HasUnretriedFailure(m) || m.Status.AtProvider.Config.Undone) {
		return nil, nil
	}
	recorded, err := c.FailedChange()
	if err != nil || (recorded != nil && !r.At.After(recorded.At.Time)) {
		return nil, err
	}
	return &v1alpha1.FailedChange{
		Machine: m.GetName(), Change: r.Change, Talos: r.TalosVersion(), With: r.With(), At: r.At,
		Retry: c.GetAnnotations()[v1alpha1.AnnotationRetry],
	}, nil
}

// readFailedChanges collects the failure that the TalosCluster records, and those that are about to be recorded.
func (o *objects) readFailedChanges() error {
	if o.cluster == nil {
		return nil
	}
	add := func(f *v1alpha1.FailedChange, err error) error {
		if f != nil && !v1alpha1.IsRetried(o.cluster.GetAnnotations(), f.Retry) {
			o.failed = append(o.failed, facts.FailedChange{Machine: f.Machine, Change: f.Change, Description: f.With, Talos: f.Talos})
		}
		return err
	}
	for _, m := range o.declared {
		if !m.IsLeaving() && !isTakenOut(m) {
			continue
		}
		if err := add(UnrecordedFailure(o.cluster, m)); err != nil {
			return err
		}
	}
	return add(o.cluster.FailedChange())
}

// isTakenOut reports whether a machine is out of service, and its controller can record a failed change on the TalosCluster.
func isTakenOut(m *v1alpha1.TalosMachine) bool {
	return m.Spec.ForProvider.OutOfService && !restrictionsOf(m).Paused
}
