// Package configure classifies a machine's configuration against the desired one and decides the next step of a change, with or without a
// reboot. It must never parse a machine configuration: the caller supplies the result of the comparison.
package configure

import (
	"cmp"
	"fmt"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/reboot"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// Next returns the next step to change the configuration of machine t, or to clean up after a change. A change without a reboot passes
// the same guards as a change with a reboot, because it restarts services and a mistake can make the machine unavailable. The change is
// therefore applied in try mode first, and Talos reverts it automatically unless the provider confirms that the machine is healthy.
//
//	without a reboot    rollout order, guard, try, health check, confirm
//	API server upgrade  rollout order, guard, snapshot, try, health check, confirm
//	kubelet upgrade     rollout order, guard, drain, try, health check, confirm
//	new hostname        as a kubelet upgrade, and then the deletion of the old Node
//	with a reboot       rollout order, guard, snapshot, stage, the steps of package reboot, health check, confirm
//	key change          as with a reboot, with further reboots in which Talos enrolls or tests the keys
//	Talos upgrade       rollout order, guard, snapshot, install, the steps of package reboot, health check, confirm
//
// If the drain of a worker times out, the worker is uncordoned and the rollout continues with the next one.
func Next(f facts.Cluster, t facts.MachineID, c Config) step.Decision {
	m, ok := f.Machine(t)
	if ok && (f.Teardown || m.Deleting || m.Removed || !m.Approved) {
		return step.Done{} // The removal workflow cleans up any unfinished change.
	}
	if !ok {
		return step.Refuse{Refusal: guard.Identity(f, t), Lock: step.ReleaseLock}
	}
	h := change{Target: step.NewTarget(f, m), Purpose: " to apply its new configuration", Recent: c.Recent, c: c}
	h.NodeBefore, h.WorkedBefore = c.requiredReadiness(), c.requiredParts()
	h.describeUpgrade()
	if c.Underway {
		h.Advice = c.remediation(m.Role)
	}
	return h.decide()
}

// decide returns the next decision. It adds the Node baseline to a step, and the lock handling to a wait or refusal.
func (h change) decide() step.Decision {
	switch d := h.withKnownBaseline(h.next()).(type) {
	case nil:
		return step.Done{}
	case step.Act:
		d.NodeBefore, d.WorkedBefore, d.FailingPods = h.nextBaseline(), h.nextParts(), h.failingPods()
		return d
	default:
		return h.SetLockAction(d, h.c.Underway, h.isPostponed())
	}
}

// CheckOrder returns the wait that Next would return because other machines are updated before machine t. It returns nil in all other
// cases. It does not need a response from the machine itself.
func CheckOrder(f facts.Cluster, t facts.MachineID, c Config) step.Decision {
	m, ok := f.Machine(t)
	node, _ := m.Node.Get()
	leaving := f.Teardown || m.Deleting || m.Removed || !m.Approved
	started := c.Underway || c.Last.Phase.IsOpen() || m.Config.Unverified || node.OwnCordon
	if !ok || leaving || started || c.IsUnbootable() || !c.IsPending() || guard.Identity(f, t) != nil {
		return nil
	}
	h := change{Target: step.NewTarget(f, m), c: c}
	return step.First(h.WaitUntilStable, h.awaitOrder)
}

// remediation returns the next step for a machine that is unhealthy after its last change, as a message suffix.
func (c Config) remediation(r facts.Role) string {
	switch {
	case c.Last.IsOpenUpgrade() && (c.Withdrawn || c.Last.Phase == phase.Withdrawing):
		return "" // A rollback would boot the withdrawn version.
	case c.Last.IsOpenUpgrade():
		return fmt.Sprintf(". If the machine is unhealthy with Talos %s, roll it back: talosctl rollback%s. No other machine is changed "+
			"in the meantime", c.Last.Talos, rollbackCaveat(r))
	}
	advice := fixConfigAdvice
	if c.KeepsKubernetes {
		advice += ". This change keeps the running Kubernetes version. If a patch needs a newer one, remove it until the upgrade has started"
	}
	if c.Timer == TryRunning {
		advice += ". If the machine is not healthy within a few minutes, Talos reverts the configuration automatically"
	}
	return advice
}

// rollbackCaveat returns a message suffix about the control plane that cannot be rolled back. It is empty for workers. Soon after all
// etcd members run a new minor version, etcd migrates its data to a format that the previous version cannot read.
func rollbackCaveat(r facts.Role) string {
	if r != facts.ControlPlane {
		return ""
	}
	return ". The last control plane to get a new minor version cannot be rolled back: replace it instead"
}

const fixConfigAdvice = ". If the new configuration is wrong, correct the spec. This machine receives the correction first, and no " +
	"other machine is changed in the meantime"

// A change holds the cluster facts and the configuration comparison for the machine that is being updated.
type change struct {
	reboot.Reboot

	c Config
}

func (h change) next() step.Decision {
	if refusal := guard.Identity(h.Cluster, h.Machine.ID); refusal != nil {
		return step.Refuse{Refusal: refusal}
	}
	if !h.Reachable {
		return h.waitForUnreachable()
	}
	if h.Live.IsInstalling() {
		return h.WaitUntilStable()
	}
	if h.c.IsUpgrade() && h.verdict() != Unknown {
		return h.nextForUpgrade()
	}
	switch h.verdict() {
	case Staged:
		return h.rebootStaged(h.stage)
	case NeedsReboot:
		return step.First(
			h.WaitUntilStable,
			h.verifyUpgrade,
			h.revertStaleTry,
			h.checkNextBoot,
			h.checkBootable,
			h.awaitOrder,
			h.checkGuards,
			h.takeSnapshot,
			h.verifyRemainingKeys,
			h.stage,
		)
	case Drifted:
		return step.First(
			h.WaitUntilStable,
			h.verifyUpgrade,
			h.revertStaleTry,
			h.recordRevert,
			h.checkBootable,
			h.awaitOrder,
			h.checkGuards,
			h.takeSnapshot,
			h.drainWithoutReboot,
			h.try,
		)
	case Reverted:
		return step.First(h.deleteFormerNode, h.refuseFailedChange)
	case Unsaved:
		return step.First(h.checkBootable, h.awaitRevert, h.restartBackedOffPod, h.Finish, h.confirm)
	case InSync:
		return step.First(h.checkNextBoot, h.verifyChangedKeys, h.Finish, h.confirm, h.updateNode)
	case Unknown:
	}
	return h.waitForVerdict()
}

// rebootStaged returns the next step for a change that needs only the reboot. resend restarts it after a postponement.
func (h change) rebootStaged(resend func() step.Decision) step.Decision {
	return step.First(
		h.checkNextBoot, h.checkBootable, h.checkWithdrawn, h.retryPostponed(resend), h.awaitOrder, h.postpone, h.takeSnapshot, h.Start)
}

// verdict returns the configuration state for the machine's current boot. A comparison from an earlier boot is Unknown, because acting on
// it could cause an unnecessary reboot.
func (h change) verdict() State {
	read, known := h.c.BootID.Get()
	if now, ok := h.Live.BootID.Get(); !known || !ok || now != read {
		return Unknown
	}
	return Verdict(h.c)
}

// waitForVerdict returns a wait that names the fact that is missing for a verdict.
func (h change) waitForVerdict() step.Decision {
	read, known := h.c.BootID.Get()
	now, hasBootID := h.Live.BootID.Get()
	why := h.c.BootID.Why()
	switch {
	case Verdict(h.c) == Unknown:
		return h.waitForComparison(cmp.Or(h.c.Active.Why(), h.c.Persistent.Why()))
	case known && hasBootID && read != now:
		return h.Wait(reasons.ConfigUnknown, "%s has rebooted since its configuration was read. Resumes automatically when the "+
			"configuration has been read again", h.Machine.Name)
	case known:
		why = h.Live.BootID.Why()
	}
	return h.Wait(reasons.ConfigUnknown, "The boot ID of %s cannot be read (%s), so the machine is not changed. Resumes "+
		"automatically when the boot ID can be read. This requires that %s is reachable and that the provider has the Talos role "+
		"os:admin", h.Machine.Name, why, h.Machine.Name)
}

func (h change) waitForComparison(cause string) step.Decision {
	return h.Wait(reasons.ConfigUnknown, "The configuration of %s cannot be compared with the desired configuration (%s). Resumes "+
		"automatically when it can be read", h.Machine.Name, cause)
}

// waitForUnreachable returns the wait for an unreachable machine. The message depends on whether the provider rebooted the machine,
// applied a change to it, or did neither.
func (h change) waitForUnreachable() step.Decision {
	node, _ := h.Machine.Node.Get()
	if h.c.Last.IsOpenUpgrade() && h.c.Last.Phase != phase.Withdrawing && (node.OwnCordon || h.c.Underway) {
		// A boot menu selection lasts for one boot. Without a rollback, the next installation would overwrite the working version.
		return h.Wait(reasons.WaitingForReboot, "%s was rebooted into Talos %s and is not reachable yet (%s). Waiting until it is "+
			"reachable. If it stays unreachable, check its console, choose the previous version in its boot menu, and keep that version "+
			"with talosctl rollback%s. No other machine is changed in the meantime",
			h.Machine.Name, h.c.Last.Talos, h.Machine.Live.Why(), rollbackCaveat(h.Machine.Role))
	}
	if node.OwnCordon {
		return h.Wait(reasons.WaitingForReboot, "%s was rebooted and is not reachable yet (%s). Waiting until it is reachable. If it "+
			"stays unreachable, check its console", h.Machine.Name, h.Machine.Live.Why())
	}
	if h.c.Timer == TryRunning {
		return h.Wait(reasons.WaitingForMachine, "%s has been unreachable since its new configuration was applied in try mode (%s). No "+
			"other machine is changed. Resumes automatically when Talos reverts the configuration, which takes a few minutes",
			h.Machine.Name, h.Machine.Live.Why())
	}
	if h.c.Underway {
		return h.Wait(reasons.WaitingForMachine, "%s has been unreachable since its new configuration was applied (%s). No other machine "+
			"is changed until it is healthy. Check its console and power-cycle it. If it stays unreachable, correct the spec. Then reset "+
			"the machine from another boot medium, and set the annotation ichor.maesh.dev/rejoin to the value in the Ready condition. Or "+
			"remove the machine", h.Machine.Name, h.Machine.Live.Why())
	}
	return h.Wait(reasons.MachineUnreachable, "%s is unreachable (%s), so its configuration is not changed. Bring it back online",
		h.Machine.Name, h.Machine.Live.Why())
}

// checkGuards returns a refusal if the machine must not be changed now, or nil. A Talos upgrade must pass the reboot guards before it is
// installed, because any later reboot would boot the new version. So must a Kubernetes minor upgrade, which causes as much downtime as a
// reboot.
func (h change) checkGuards() step.Decision {
	check := guard.Change
	if h.c.IsUpgrade() || h.c.Drain || h.c.isIrreversible() {
		check = guard.Reboot
	}
	return step.RefuseIf(check(h.Cluster, h.Machine.ID))
}

// takeSnapshot requests an etcd snapshot before the only etcd member is rebooted, and before an irreversible etcd or API server upgrade.
// It skips the snapshot if etcd is not serving, because the change may be the fix.
func (h change) takeSnapshot() step.Decision {
	node, _ := h.Machine.Node.Get()
	only := h.Cluster.ApprovedControlPlanes() == 1 && h.Cluster.Rollout.AcceptDowntime && h.verdict() != Drifted
	if !h.c.HasSnapshotStore || h.Machine.Role != facts.ControlPlane || (!only && !h.c.isIrreversible()) ||
		etcd.IsUnhealthy(h.Cluster, h.Machine) ||
		node.OwnCordon ||
		h.Cluster.TakenAt.Sub(h.Cluster.LastSnapshot) < facts.MaxSnapshotAge {
		return nil
	}
	return h.Act(step.Snapshot, "Taking an etcd snapshot before changing %s", h.Machine.Name)
}

// revertStaleTry restores the previous configuration if the machine runs a try that no longer matches the spec. If a second try followed
// directly, Talos would revert to the first try instead of the last working configuration.
func (h change) revertStaleTry() step.Decision {
	switch {
	case h.c.Last.Change == h.c.Change:
		return nil
	case h.c.Undo != ByProvider:
		return h.awaitRevert()
	}
	return h.Act(step.Revert, "%s runs an outdated configuration in try mode. Restoring its previous configuration", h.Machine.Name)
}

// awaitRevert waits until a try times out. Applying a configuration earlier would cancel the revert, or make Talos revert to the
// unconfirmed configuration.
func (h change) awaitRevert() step.Decision {
	if h.c.Undo != ByTalos {
		return nil
	}
	return h.Wait(reasons.WaitingForMachine, "%s runs an unconfirmed configuration in try mode, "+
		"and its previous configuration cannot be read. Waiting until Talos reverts the try, which takes a few minutes", h.Machine.Name)
}

// try applies the desired configuration in try mode.
func (h change) try() step.Decision {
	if h.c.IsRepetition() {
		return h.Act(step.Try, "The provider could not monitor the first try on %s. Applying the new configuration in try mode again",
			h.Machine.Name)
	}
	return h.Act(step.Try, "Applying the new configuration to %s in try mode, without a reboot. Talos reverts it automatically if "+
		"the machine is unhealthy", h.Machine.Name)
}

// drainWithoutReboot drains a machine before a minor upgrade of its kubelet, which Kubernetes supports only on a drained Node, and
// before a new hostname, which would leave its pods on the old Node.
func (h change) drainWithoutReboot() step.Decision {
	if !h.c.Drain || guard.SkipsDrain(h.Cluster, h.Machine.ID) {
		return nil
	}
	return step.First(h.startDrainTimer, h.retryPostponed(h.restartDrainTimer), h.postpone, h.WaitForNode, h.Cordon, h.Drain)
}

// startDrainTimer records the change, which starts the drain timeout.
func (h change) startDrainTimer() step.Decision {
	if h.c.Last.Change == h.c.ID() && h.c.Last.Phase.IsOpen() {
		return nil
	}
	return h.Act(step.Begin, "Draining %s before its kubelet is replaced", h.Machine.Name)
}

func (h change) restartDrainTimer() step.Decision {
	return h.Act(step.Begin, "Retrying the drain of %s", h.Machine.Name)
}

// recordRevert records that Talos has restored the previous configuration. Talos cannot revert before the try times out, so a mismatch
// before then means that the machine never received the change. An unmonitored try is repeated only once, because the change itself may
// have stopped the provider or the tunnel.
func (h change) recordRevert() step.Decision {
	isInconclusive := h.c.Timer == TryRunning || (h.c.Timer == TryUnmonitored && !h.c.Last.Repeated)
	if h.c.Last.Change != h.c.ID() || !h.c.Last.Phase.IsSent() || isInconclusive {
		return nil
	}
	return h.Act(step.RecordFailure, "%s was unhealthy with %s and reverted to its previous configuration", h.Machine.Name, h.c.Last.With)
}

func (h change) refuseFailedChange() step.Decision {
	return step.Refuse{Refusal: guard.Refuse(reasons.Reverted,
		"Correct the spec. The change is in status.atProvider.config.diff, and the events of this TalosMachine describe the failure. "+
			"Or, "+retryAdvice,
		"%s was unhealthy with %s and reverted to its previous configuration. The change is not applied to any other machine",
		h.Machine.Name, h.c.Last.With)}
}

const retryAdvice = "to retry the same change, set the annotation ichor.maesh.dev/retry to a new value, such as the current date"

// confirm persists the running configuration for the next boot, and records that the machine is healthy with the change.
func (h change) confirm() step.Decision {
	if h.verdict() == InSync && !h.c.Last.Phase.IsOpen() {
		return nil
	}
	if h.c.Withdrawn && h.Live.TalosVersion.IsKnown() { // Otherwise the machine may have booted the new version.
		return h.Act(step.Discard, "The upgrade of %s to Talos %s is canceled", h.Machine.Name, h.c.Last.Talos)
	}
	if h.c.Last.IsOpenUpgrade() {
		if !h.Live.TalosVersion.IsKnown() {
			return h.waitForComparison("its Talos version is unknown: " + h.Live.TalosVersion.Why())
		}
		return h.Act(step.Confirm, "%s is healthy with Talos %s", h.Machine.Name, h.c.Last.Talos)
	}
	return h.Act(step.Confirm, "%s is healthy with the desired configuration. Making the configuration permanent", h.Machine.Name)
}

// deleteFormerNode deletes the Node of another hostname, after the change or its revert is final.
func (h change) deleteFormerNode() step.Decision {
	node, _ := h.Machine.Node.Get()
	if node.Former == "" {
		return nil
	}
	a := h.Act(step.DeleteNode, "Deleting Node %s, because the machine now has the Node %s", node.Former, node.Name)
	a.Node = node.Former
	return a
}

// updateNode sets the Node's labels and taints. A taint may evict pods, so this step runs last, on one healthy machine at a time.
func (h change) updateNode() step.Decision {
	node, _ := h.Machine.Node.Get()
	if node.Former != "" {
		return step.First(h.awaitOrder, h.deleteFormerNode)
	}
	if !node.Outdated || (node.AwaitsImage && h.c.UpgradeIsDue) {
		return nil
	}
	return step.First(h.awaitOrder, func() step.Decision {
		return h.Act(step.UpdateNode, "Setting the desired labels and taints on Node %s", node.Name)
	})
}

// stage writes the desired configuration to disk. The configuration is also staged on a single control plane that the provider may not
// reboot, so that the user only has to reboot the machine.
func (h change) stage() step.Decision {
	return h.Act(step.Stage, "Staging the desired configuration on %s for its next boot", h.Machine.Name)
}
