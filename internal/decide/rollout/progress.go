package rollout

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// Progress summarizes the rollout of a spec to the machines of a cluster.
type Progress struct {
	// Total counts the machines of the rollout. Absent counts the outdated workers that are down; they are updated when they return.
	Total, Updated, Absent int
	// Changing names the machines that hold the lock, and Failed those that have reverted their change.
	Changing, Failed []string
	// Failure describes the change that the first of Failed has reverted.
	Failure string
	// Stopped explains why the pending change waits for a confirmation, or is empty.
	Stopped string
	// Waits explains why no change starts, or is empty.
	Waits string
	// Active is true while machines are being updated or have not been compared yet.
	Active bool
}

// Includes reports whether a machine takes part in rollouts. A machine that is being removed, paused, out of service or
// observe-only does not.
func Includes(m facts.Machine) bool {
	return isMember(&m) && !m.Config.Frozen
}

// ProgressOf returns the progress toward a generation of the spec and its Kubernetes version. The facts may be older than that generation.
// holders are the machines that hold the lock.
func ProgressOf(f facts.Cluster, generation int64, kubernetes string, holders ...facts.MachineID) Progress {
	p, hasOldKubelet := Progress{Waits: policyWaitReason(f.Rollout)}, false
	for _, m := range f.Machines {
		// The failure of a paused machine still stops the rollout.
		if isFailed := isMember(&m) && m.Config.Reverted && m.Config.Failed != ""; !Includes(m) && !isFailed {
			continue
		}
		node, _ := m.Node.Get()
		behind := compat.Newer(kubernetes, node.KubeletVersion)
		hasOldKubelet = hasOldKubelet || behind
		p.Waits, p.Stopped = cmp.Or(p.Waits, m.Config.UnmetCheck), cmp.Or(p.Stopped, m.Config.Stopped)
		p.count(m, behind, generation, slices.Contains(holders, m.ID))
	}
	if held := KubeletBlocker(f, kubernetes); hasOldKubelet && held != "" && p.Waits == "" && len(p.Changing) == 0 {
		p.Waits = fmt.Sprintf("Kubelets are upgraded to Kubernetes %s after all API servers run that version. %s", kubernetes, held)
	}
	return p
}

// IsSettled reports whether every machine that is up runs the spec, and nothing blocks further changes.
func (p Progress) IsSettled() bool { return p.Updated+p.Absent == p.Total && p.Waits == "" }

func (p *Progress) count(m facts.Machine, hasOldKubelet bool, generation int64, holdsLock bool) {
	p.Total++
	node, _ := m.Node.Get()
	up := node.Ready || node.ReportsNotReady
	uncompared := m.Config.Compared != 0 && m.Config.Compared != generation && up
	p.Active = p.Active || uncompared || ((m.Config.Pending || hasOldKubelet) && !m.Config.Reverted)
	switch {
	case m.Config.Reverted:
		p.Failure = cmp.Or(p.Failure, fmt.Sprintf("%s was unhealthy with %s", m.Name, m.Config.Description))
		p.Failed = append(p.Failed, m.Name)
	case holdsLock:
		p.Changing = append(p.Changing, m.Name)
	case isUpdated(m, generation) && !hasOldKubelet:
		p.Updated++
	case m.Role == facts.Worker && !up && (m.Node.IsKnown() || m.Config.Unreachable): // An unknown Node does not show that a worker is down.
		p.Absent++
	}
}

// isUpdated reports whether a machine runs the spec of this generation. A machine does not count before its install has finished.
func isUpdated(m facts.Machine, generation int64) bool {
	return !m.Config.Pending && !m.Config.Rejected && (m.Config.Compared == generation || m.Config.WasInSync) && m.Install.Phase == ""
}

func policyWaitReason(p facts.RolloutPolicy) string {
	switch {
	case p.Paused != "":
		return "Paused: " + p.Paused
	case p.WindowClosed != "":
		return "Outside the rollout windows. " + p.WindowClosed
	case p.UnmetCheck != "":
		return "A rollout check is failing: " + p.UnmetCheck
	}
	return ""
}
