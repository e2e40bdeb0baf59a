package demo

import (
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// teardownChapter is the name of the chapter that deletes the demo cluster.
const teardownChapter = "down"

// chapters returns all chapters. The demo starts and ends with all machines in maintenance mode.
func (d *Demo) chapters() []chapter {
	return []chapter{
		{name: "bringup", base: true, checks: []probe.Check{
			{Name: "seven machines are reachable in maintenance mode", Run: d.awaitMaintenanceMode},
			{Name: "the management cluster and the provider are running", Run: d.startManagement},
			{Name: "an unapproved machine receives no mutating call", Run: d.checkNoCallsBeforeApproval},
			{Name: "after approval, three etcd voters start, and Bootstrap is called exactly once", Run: d.approveAndBootstrap},
			{Name: "kubectl lists every Node as Ready, using the kubeconfig from the connection Secret", Run: d.awaitNodesReady},
			{Name: "key material is only in its two Secrets, and not in any other object or in the provider's log", Run: d.checkNoSecrets},
		}},
		{name: "config", checks: []probe.Check{
			{Name: "a change that needs no reboot is applied without one, as verified on the machine", Run: d.changeWithoutReboot},
			{Name: "a change that needs a reboot drains, reboots and verifies one machine at a time, under the cluster lock",
				Run: d.changeWithReboot},
		}},
		{name: "rollout", short: 1, checks: []probe.Check{
			{Name: "a change rolls out to six machines, each after the previous one is healthy; the provider is killed, and the Kubernetes " +
				"API stays available", Run: d.rollOutHarmlessChange},
			{Name: "after a power cut of all machines, each one boots with that change and needs no further call", Run: d.survivesPowerCut},
			{Name: "a change that breaks connectivity reaches one machine, which reverts automatically; the cluster reports it, although " +
				"one of two providers is killed", Run: d.rollOutBreakingChange},
			{Name: "after the change is removed from the spec, every machine is healthy", Run: d.revertBreakingChange},
		}},
		{name: "upgrade", needs: []tools.Tool{tools.Etcd37}, checks: []probe.Check{
			{Name: "another worker joins, and an application with a PodDisruptionBudget is running", Run: d.deployShop},
			{Name: "Talos is upgraded by one minor version, one machine at a time; a machine that silently rolls back is reported",
				Run: d.upgradeTalos},
			{Name: "after the suggested retry, that machine is also upgraded", Run: d.retryUpgrade},
			{Name: "Kubernetes is upgraded on the API servers first, then on the kubelets; the API stays available", Run: d.upgradeKubernetes},
			{Name: "the PodDisruptionBudget was respected throughout; the additional worker is removed", Run: d.removeShop},
		}},
		{name: "operations", checks: []probe.Check{
			{Name: "a Reboot operation drains and reboots one control plane at a time", Run: d.rebootControlPlanes},
			{Name: "with a fourth control plane, another Reboot operation pauses and holds no lock", Run: d.createPausedReboot},
			{Name: "the fourth control plane can be removed, and the reboot resumes automatically", Run: d.resumePausedReboot},
		}},
		{name: "refusal", short: 2, checks: []probe.Check{
			{Name: "deleting a control plane without the allow-delete annotation is refused", Run: d.deleteNotAllowed},
			{Name: "with the annotation, deleting one of three required control planes is refused with a next step", Run: d.deleteBelowCount},
			{Name: "a worker is drained, reset and removed", Run: d.removeWorker},
		}},
		{name: "replace", short: 3, checks: []probe.Check{
			{Name: "a fourth control plane joins, and the cluster reports Transitioning", Run: d.approveReplacement},
			{Name: "a PodDisruptionBudget blocks the removal of cp-2; the condition names the pod and the budget", Run: d.checkBudgetBlocksDrain},
			{Name: "without the budget, the removal resumes: cp-2 leaves etcd and is reset, and its Node and TalosMachine are deleted",
				Run: d.deleteBudget},
		}},
		{name: "two", checks: []probe.Check{
			{Name: "another control plane joins on an unused machine", Run: d.addControlPlane},
			{Name: "two control planes are deleted at once: one is removed, and the other reports why it is blocked and the next step",
				Run: d.deleteTwoControlPlanes},
			{Name: "after a replacement is approved as suggested, the blocked removal resumes automatically", Run: d.unblockRemoval},
		}},
		{name: "silence", checks: []probe.Check{
			{Name: "an unreachable machine keeps its observed identity and its finalizer", Run: d.deleteUnreachableMachine},
			{Name: "when the machine is reachable again, its removal completes", Run: d.reconnectMachine},
		}},
		{name: "backup", checks: []probe.Check{
			{Name: "during a rollout and a worker removal, the management cluster is lost and restored with new UIDs",
				Run: d.loseManagementCluster},
			{Name: "the rollout and the removal complete, and no machine receives any other mutating call", Run: d.checkResumesAfterRestore},
		}},
		{name: "end", base: true, checks: []probe.Check{
			{Name: "etcd always had a quorum of healthy voters, as measured independently of the provider", Run: d.stopEtcdWatch},
			{Name: "key material is still only in its two Secrets", Run: d.checkNoSecrets},
		}},
		{name: teardownChapter, base: true, checks: []probe.Check{
			{Name: "the cluster is deleted: every machine returns to maintenance mode, and no objects remain", Run: d.teardown},
		}},
		d.miniPCsChapter(),
	}
}
