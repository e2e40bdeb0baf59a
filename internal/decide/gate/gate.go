// Package gate lists everything that stops work on a whole cluster, such as a pause or a closed window. It must never depend on the
// health of a machine.
package gate

import (
	"fmt"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// Work is a set of properties by which a gate selects the work that it stops.
type Work uint

// Properties of work.
const (
	// Change is the start of a configuration change or an upgrade on a machine.
	Change Work = 1 << iota
	// ChangeInService is a Change of a machine whose Node has taken workloads.
	ChangeInService
	// Deferrable is a ChangeInService that no CA rotation needs at once.
	Deferrable
	// VersionChange is a Change that moves the machine to the desired versions, and TalosUpgrade is one that installs Talos.
	VersionChange
	TalosUpgrade
	// Send is a call that sends a change to a machine, even if that change is in progress.
	Send
	// Disruption is the start of a removal, a reinstall or an operation on a machine.
	Disruption
	// DisruptionInService is a Disruption of a working machine.
	DisruptionInService
	// Wipe is any step of a removal or a reset before its point of no return.
	Wipe
	// Recovery is the start of a rollback, an etcd restore or a CA rotation.
	Recovery
	// Step is any step of any workflow, even after its point of no return.
	Step
)

// A state holds the causes of all gates.
type state struct {
	facts.RolloutPolicy
	facts.TargetFacts
}

// A gate stops some work on a cluster while it has a cause.
type gate struct {
	stops  Work
	reason reasons.Reason
	// cause returns the details of the cause, or an empty string if the gate is open.
	cause func(state) string
	// message is a format for the cluster name, the cause and the machine name.
	message string
}

// gates lists everything that stops work on a whole cluster. The first closed gate is reported.
var gates = []gate{
	{
		stops: ^Work(0), reason: reasons.RolloutStopped, cause: func(p state) string { return p.RestoreHold },
		message: "All work is stopped, because the resources of TalosCluster %[1]s are older than its machines, as after a restore. Apply the " +
			"current manifests, and delete operations that must not run again. Then review ichorctl status, and set the annotation " +
			"ichor.maesh.dev/accept-checkpoint of the TalosCluster to %[2]s",
	},
	{
		stops: Change | Send, reason: reasons.RolloutStopped, cause: func(p state) string { return p.UpgradeHold },
		message: "The rollout is stopped, because an earlier provider version treated the machines differently: %[2]s. " +
			"Review status.atProvider.config and status.atProvider.schematic of each TalosMachine. To continue, set the annotation " +
			"ichor.maesh.dev/retry of TalosCluster %[1]s to a new value",
	},
	{
		stops: Change | Disruption, reason: reasons.RolloutPaused, cause: func(p state) string { return p.Paused },
		message: "TalosCluster %[1]s is paused: %[2]s. Resumes automatically when spec.forProvider.rollout.paused is removed",
	},
	{
		stops: Change | Disruption | Recovery, reason: reasons.RolloutPaused, cause: func(p state) string { return p.Suspended },
		message: "%[2]s is paused, so no new disruption starts. Remove its crossplane.io/paused annotation",
	},
	{
		stops: Change | Disruption, reason: reasons.RolloutPaused, cause: func(p state) string { return p.PauseUnknown },
		message: "%[2]s may be paused, and the provider has no permission to read it. Create the objects in topology-reader.yaml of the release",
	},
	{
		stops:  Deferrable,
		reason: reasons.OutsideWindow,
		cause:  func(p state) string { return p.WindowClosed },
		message: "Changes start only within spec.forProvider.rollout.windows of TalosCluster %[1]s. %[2]s. " +
			"Resumes automatically when a window opens",
	},
	{
		stops:  Deferrable,
		reason: reasons.CheckUnmet,
		cause:  func(p state) string { return p.UnmetCheck },
		message: "Changes start only when spec.forProvider.rollout.checks of TalosCluster %[1]s pass: %[2]s. " +
			"Resumes automatically when the checks pass",
	},
	{
		stops: DisruptionInService, reason: reasons.CheckUnmet, cause: func(p state) string { return p.UnmetCheck },
		message: "%[3]s is not disrupted while a check in spec.forProvider.rollout.checks of TalosCluster %[1]s fails: %[2]s. Resumes " +
			"automatically when the check passes. To proceed without it, remove the check",
	},
	{
		stops:   ChangeInService | DisruptionInService | Wipe,
		reason:  reasons.CheckUnmet,
		cause:   func(p state) string { return p.CheckpointUnknown },
		message: "The resources of TalosCluster %[1]s may be outdated: %[2]s. Resumes automatically when the control planes are reachable",
	},
	{stops: VersionChange, reason: reasons.CheckUnmet, cause: func(p state) string { return p.Blocked }, message: preflight},
	{stops: TalosUpgrade, reason: reasons.CheckUnmet, cause: func(p state) string { return p.TalosBlocked }, message: preflight},
}

const preflight = "The upgrade of TalosCluster %[1]s is blocked by a preflight check: %[2]s. Resumes automatically when the check passes"

// Closed returns the reason and the message of the first closed gate that stops the work. Both are empty if there is none.
func Closed(f facts.Cluster, m facts.Machine, w Work) (reasons.Reason, string) {
	s := state{f.Rollout, f.TargetOf(m)}
	for _, g := range gates {
		if cause := g.cause(s); cause != "" && g.stops&w != 0 {
			return g.reason, fmt.Sprintf(g.message, f.Name, cause, m.Name)
		}
	}
	return "", ""
}
