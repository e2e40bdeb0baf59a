package rotation

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

const (
	kubernetes = "Kubernetes"
	accept     = "Accept"
	swap       = "Swap"
)

// Pods describes the clients inside a cluster. They trust only the ConfigMap kube-root-ca.crt, to which Talos publishes only the issuing
// CA. Most of them read it once, so they lose the API in phase Swap until they restart.
type Pods struct {
	// HasNewCA is true if that ConfigMap in kube-system has the new CA.
	HasNewCA facts.Known[bool]
	// IsRestarted is true if the provider has restarted the workloads in kube-system since then.
	IsRestarted bool
	// Confirmation is the value that the user must still confirm, or empty.
	Confirmation string
}

// AffectsPods reports whether the next step depends on Pods.
func (r Rotation) AffectsPods() bool { return r.Of == kubernetes && r.Phase == swap }

// needsRestart reports whether the system components must restart now. That does not wait for the workers, whose health checks may
// depend on those components.
func (r Rotation) needsRestart(f facts.Cluster) bool {
	isBehind := func(m facts.Machine) bool {
		return m.Role == facts.ControlPlane && !facts.Is(r.Progress[m.ID].Running, swap)
	}
	return r.AffectsPods() && !r.Pods.IsRestarted && facts.Is(r.Pods.HasNewCA, true) && !slices.ContainsFunc(Targets(f), isBehind)
}

// RestartsPods reports whether the step Rotate restarts the system components instead of changing the phase.
func RestartsPods(f facts.Cluster, r Rotation) bool {
	_, repeats := NeedsAcceptAgain(f, r)
	return !repeats && r.needsRestart(f)
}

// restartNotice is for a wait that may depend on pods which have lost the API.
func (r Rotation) restartNotice() string {
	if r.AffectsPods() && r.Pods.IsRestarted {
		return ". Pods outside kube-system that use the Kubernetes API need a restart now"
	}
	return ""
}

// awaitPods keeps the old CA until the pods have the new one.
func (r Rotation) awaitPods() step.Decision {
	switch {
	case !r.AffectsPods():
		return nil
	case !r.Pods.IsRestarted:
		return wait("Phase Swap: waiting until the ConfigMap kube-root-ca.crt has the new CA (%s). If this persists, check the logs of "+
			"kube-controller-manager", cmp.Or(r.Pods.HasNewCA.Why(), "it still has the old one"))
	case r.Pods.Confirmation != "":
		return step.Wait{Reason: reasons.NotConfirmed, Lock: step.ReleaseLock, Message: fmt.Sprintf("Phase Swap: the workloads in "+
			"kube-system were restarted. Restart the other pods that use the Kubernetes API, and set spec.confirm to %q", r.Pods.Confirmation)}
	}
	return nil
}

// CanRevert reports whether the new CA can be discarded, because no machine is known to depend on it. The caller must also know that
// phase Swap has never started.
func CanRevert(r Rotation) bool {
	for _, p := range r.Progress {
		for _, known := range []facts.Known[string]{p.Running, p.Disk} {
			if phase, _ := known.Get(); phase != "" && phase != accept {
				return false
			}
		}
	}
	return r.Phase == accept
}
