package state

import (
	"cmp"
	"slices"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

const (
	// rebootLimit is how long a machine may be unreachable for requested work, or before its first response.
	rebootLimit = 15 * time.Minute
	// startPatience is how long after its boot a machine may take to become ready. It pulls its images in that time.
	startPatience = 5 * time.Minute
)

// A machine is a TalosMachine with the facts about other objects that its finding depends on.
type machine struct {
	reporter
	*v1alpha1.TalosMachine
	isOperated bool
	now        time.Time
}

// OfMachine returns the finding of a machine. isOperated is true while an operation disrupts it.
func OfMachine(o *v1alpha1.TalosMachine, isOperated bool, now time.Time) Finding {
	m := machine{newReporter(v1alpha1.TalosMachineKind, o.GetName(), &o.Status.ConditionedStatus), o, isOperated, now}
	f := m.unreconciled(o.GetGeneration())
	switch {
	case o.GetCondition(v1alpha1.TypeRemoval).Reason != "" && f.Class != reasons.Paused, o.IsLeaving() && f.IsSettled():
		f = m.removal()
	case !f.IsSettled():
		f.IsChange = f.Class == reasons.Advancing
	case o.Spec.ForProvider.OutOfService:
		f = m.of(v1alpha1.TypeInService).withDrain(o.Status.AtProvider.BlockedDrain)
		if f.Reason == "" {
			f = NotReconciled(m.object)
		}
		f.Activity, f.IsPlanned = "Taking "+o.GetName()+" out of service", true
		if f.Class == reasons.Advancing {
			f = worst(f, m.unlessTrue(xpv2.TypeSynced))
		}
	case !o.Spec.ForProvider.Approved:
		f = m.approval()
	default:
		f = m.member()
	}
	return f
}

func (m machine) removal() Finding {
	f := m.of(v1alpha1.TypeRemoval).withDrain(m.Status.AtProvider.BlockedDrain)
	switch {
	case f.Reason == "":
		f = worst(NotReconciled(m.object), m.unlessTrue(xpv2.TypeSynced))
	case f.Reason == reasons.Prepared && m.now.Sub(f.Since) < delayedPatience: // A topology deletes the machine next.
		f.Class = reasons.Advancing
	case f.Class == reasons.Advancing && m.GetCondition(v1alpha1.TypeRemoval).Status == corev1.ConditionFalse:
		f = worst(f, m.unlessTrue(xpv2.TypeSynced)) // The step has failed.
	}
	f.Activity, f.IsPlanned, f.IsChange = "Removing "+m.GetName(), f.Class <= reasons.Advancing, true
	return f
}

func (m machine) hasVM() bool { return m.GetAnnotations()[topology.AnnotationVM] != "" }

func (m machine) approval() Finding {
	f := m.of(xpv2.TypeReady).because(reasons.AwaitingApproval)
	f.Message = "The machine is not configured before you approve it. To do so, run: ichorctl approve " + m.GetName()
	if m.hasVM() {
		f.Class, f.Activity = reasons.Advancing, "Adding "+m.GetName()
		f.Message = "The topology approves the machine automatically when the Usage that protects its VM is ready"
	}
	return f
}

// member returns the finding of an approved machine that stays in service.
func (m machine) member() Finding {
	change := m.change()
	if down := m.unlessTrue(v1alpha1.TypeReachable); !down.IsSettled() {
		if own := m.of(v1alpha1.TypeConfigApplied); change.Reason == reasons.ConfigUnknown { // It has returned during the last reconcile.
			change = change.because(own.Reason)
		}
		return m.unreachable(down, change)
	}
	if change.Class == reasons.Advancing {
		change = worst(change, m.unlessTrue(xpv2.TypeSynced))
		change.IsPlanned, change.IsChange = true, true
		return change
	}
	return worst(change, m.readiness(), m.unlessTrue(v1alpha1.TypeInService), m.unlessTrue(xpv2.TypeSynced))
}

// change returns the finding about the configuration and the versions.
func (m machine) change() Finding {
	at := m.Status.AtProvider
	f := m.unlessTrue(v1alpha1.TypeConfigApplied)
	if f.IsSettled() {
		return f
	}
	if cause := reasons.ClassOf(at.Config.WaitsFor); cause > reasons.Settled && cause != reasons.Advancing && f.Class == reasons.Advancing {
		f = f.because(at.Config.WaitsFor)
	}
	if f.Class == reasons.Advancing && !m.allowsUpdates() {
		f = f.because(reasons.MachineReadOnly)
		f.Message = "The machine differs from the spec, and may not be changed. Add Update to its spec.managementPolicies, or correct the spec"
	}
	if r, _ := m.ChangeRecord(); f.Reason == reasons.Upgrading || (r.Phase().IsOpen() && r.TalosVersion() != "") {
		f.Activity = "Upgrading " + m.GetName()
	}
	f.Activity, f.IsChange = cmp.Or(f.Activity, "Updating "+m.GetName()), true
	return f.withDrain(at.BlockedDrain)
}

func (m machine) allowsUpdates() bool {
	p := m.GetManagementPolicies()
	return len(p) == 0 || slices.Contains(p, xpv2.ManagementActionAll) || slices.Contains(p, xpv2.ManagementActionUpdate)
}

// unreachable returns the finding of a machine that does not respond as a member.
func (m machine) unreachable(down, change Finding) Finding {
	at, isOnTime := m.Status.AtProvider, m.now.Sub(down.Since) < rebootLimit
	switch ready := m.readiness(); {
	case down.Reason == reasons.Booting, down.Reason == reasons.DiskLost, ready.Reason == reasons.InstallStalled:
		return ready
	case down.Reason != reasons.Unreachable:
	case change.Class == reasons.Advancing && isOnTime:
		change.IsPlanned = true
		return change
	case change.Class == reasons.Advancing:
		down.Message = change.Message
	case m.isOperated && isOnTime:
		return m.operated(down)
	case at.UUID == "" && m.hasVM() && isOnTime:
		down.Class, down.Activity, down.IsPlanned = reasons.Advancing, "Adding "+m.GetName(), true
	case at.UUID == "": // The machine has never responded, so nothing has failed.
		down.Class = reasons.Delayed
	}
	return down
}

// operated returns the finding of a machine that an operation has made unavailable.
func (m machine) operated(f Finding) Finding {
	f.Reason, f.Message, f.Class, f.IsPlanned = reasons.Rebooting, "An operation has stopped the machine", reasons.Queued, true
	return f
}

// readiness returns the finding about the Ready condition.
func (m machine) readiness() Finding {
	at, f := m.Status.AtProvider, m.unlessTrue(xpv2.TypeReady)
	f.Activity, f.IsPlanned = "Starting "+m.GetName(), at.Install != nil
	switch {
	case f.IsSettled():
		return Finding{}
	case m.isOperated && (f.Class <= reasons.Unstable || f.Reason == reasons.DiskLost): // A reset ends in maintenance mode.
		return m.operated(f)
	case f.Reason == reasons.Booting && at.Etcd != nil && at.Etcd.Blocked:
		f.Class, f.IsPlanned = reasons.Delayed, false
	case f.Reason == reasons.Booting && at.Install != nil && at.Install.Phase == string(facts.WaitingForBootstrap):
		f.Class = reasons.Queued
	case f.Class != reasons.Advancing && m.now.Sub(m.of(v1alpha1.TypeReachable).Since) < startPatience &&
		(f.Class == reasons.Unstable || f.Reason == reasons.WaitingForCNI):
		f.Patience = startPatience
	}
	return f
}
