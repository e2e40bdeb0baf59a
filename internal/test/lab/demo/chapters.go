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
			{Says: "seven machines are reachable in maintenance mode", Hold: d.awaitMaintenanceMode},
			{Says: "the management cluster and the provider are running", Hold: d.startManagement},
			{Says: "an unapproved machine receives no mutating call", Hold: d.checkNoCallsBeforeApproval},
			{Says: "after approval, three etcd voters start, and Bootstrap is called exactly once", Hold: d.approveAndBootstrap},
			{Says: "kubectl lists every Node as Ready, using the kubeconfig from the connection Secret", Hold: d.awaitNodesReady},
			{Says: "key material is only in its two Secrets, and not in any other object or in the provider's log", Hold: d.checkNoSecrets},
		}},
		{name: "config", checks: []probe.Check{
			{Says: "a change that needs no reboot is applied without one, as verified on the machine", Hold: d.changeWithoutReboot},
			{Says: "a change that needs a reboot drains, reboots and verifies one machine at a time, under the cluster lock",
				Hold: d.changeWithReboot},
		}},
		{name: "rollout", short: 1, checks: []probe.Check{
			{Says: "a change rolls out to six machines, each after the previous one is healthy; the provider is killed, and the Kubernetes " +
				"API stays available", Hold: d.rollOutHarmlessChange},
			{Says: "after a power cut of all machines, each one boots with that change and needs no further call", Hold: d.survivesPowerCut},
			{Says: "a change that breaks connectivity reaches one machine, which reverts automatically; the cluster reports it, although " +
				"one of two providers is killed", Hold: d.rollOutBreakingChange},
			{Says: "after the change is removed from the spec, every machine is healthy", Hold: d.revertBreakingChange},
		}},
		{name: "upgrade", needs: []tools.Tool{tools.Etcd37}, checks: []probe.Check{
			{Says: "another worker joins, and an application with a PodDisruptionBudget is running", Hold: d.deployShop},
			{Says: "Talos is upgraded by one minor version, one machine at a time; a machine that silently rolls back is reported",
				Hold: d.upgradeTalos},
			{Says: "after the suggested retry, that machine is also upgraded", Hold: d.retryUpgrade},
			{Says: "Kubernetes is upgraded on the API servers first, then on the kubelets; the API stays available", Hold: d.upgradeKubernetes},
			{Says: "the PodDisruptionBudget was respected throughout; the additional worker is removed", Hold: d.removeShop},
		}},
		{name: "operations", checks: []probe.Check{
			{Says: "a Reboot operation drains and reboots one control plane at a time", Hold: d.rebootControlPlanes},
			{Says: "an EtcdDefragment operation defragments one etcd member at a time", Hold: d.defragmentEtcd},
			{Says: "with a fourth control plane, another Reboot operation pauses and holds no lock", Hold: d.createPausedReboot},
			{Says: "the fourth control plane can be removed, and the reboot resumes automatically", Hold: d.resumePausedReboot},
		}},
		{name: "rotation", checks: []probe.Check{
			{Says: "the Talos API CA is rotated; clients that use the connection Secret keep working", Hold: d.rotateTalosCA},
			{Says: "the Kubernetes API CA is rotated; clients that use the connection Secret keep working", Hold: d.rotateKubernetesCA},
		}},
		{name: "refusal", short: 2, checks: []probe.Check{
			{Says: "deleting a control plane without the allow-delete annotation is refused", Hold: d.deleteNotAllowed},
			{Says: "with the annotation, deleting one of three required control planes is refused with a next step", Hold: d.deleteBelowCount},
			{Says: "a worker is drained, reset and removed", Hold: d.removeWorker},
		}},
		{name: "disk", checks: []probe.Check{
			{Says: "a control plane that lost its disk reports it and receives no mutating call", Hold: d.loseDisk},
			{Says: "a Reinstall operation removes the stale etcd member and rejoins the same machine; no spare is needed", Hold: d.reinstallMachine},
		}},
		{name: "replace", short: 3, checks: []probe.Check{
			{Says: "a fourth control plane joins, and the cluster reports Transitioning", Hold: d.approveReplacement},
			{Says: "a PodDisruptionBudget blocks the removal of cp-2; the condition names the pod and the budget", Hold: d.checkBudgetBlocksDrain},
			{Says: "without the budget, the removal resumes: cp-2 leaves etcd and is reset, and its Node and TalosMachine are deleted",
				Hold: d.deleteBudget},
		}},
		{name: "crash", checks: []probe.Check{
			{Says: "another control plane joins on an unused machine", Hold: d.addControlPlane},
			{Says: "the provider is killed right after a member leaves etcd; a new provider completes the removal", Hold: d.killProviderAfterLeave},
		}},
		{name: "two", checks: []probe.Check{
			{Says: "another control plane joins on an unused machine", Hold: d.addControlPlane},
			{Says: "two control planes are deleted at once: one is removed, and the other reports why it is blocked and the next step",
				Hold: d.deleteTwoControlPlanes},
			{Says: "after a replacement is approved as suggested, the blocked removal resumes automatically", Hold: d.unblockRemoval},
		}},
		{name: "silence", checks: []probe.Check{
			{Says: "an unreachable machine keeps its observed identity and its finalizer", Hold: d.deleteUnreachableMachine},
			{Says: "when the machine is reachable again, its removal completes", Hold: d.reconnectMachine},
		}},
		{name: "recovery", needs: []tools.Tool{tools.VersityGW}, checks: []probe.Check{
			{Says: "a complete etcd snapshot is stored in a real S3 service", Hold: d.takeSnapshot},
			{Says: "two of three control planes are lost with their disks; the cluster reports the loss of quorum", Hold: d.loseQuorum},
			{Says: "etcd is restored on the third control plane without data loss", Hold: d.restoreEtcd},
			{Says: "the two lost machines boot with new disks and rejoin after the suggested annotation is set", Hold: d.rejoinLostMachines},
		}},
		{name: "backup", checks: []probe.Check{
			{Says: "during a rollout and a worker removal, the management cluster is lost and restored with new UIDs",
				Hold: d.loseManagementCluster},
			{Says: "the rollout and the removal complete, and no machine receives any other mutating call", Hold: d.checkResumesAfterRestore},
		}},
		{name: "end", base: true, checks: []probe.Check{
			{Says: "etcd always had a quorum of healthy voters, as measured independently of the provider", Hold: d.stopEtcdWatch},
			{Says: "key material is still only in its two Secrets", Hold: d.checkNoSecrets},
		}},
		{name: teardownChapter, base: true, checks: []probe.Check{
			{Says: "the cluster is deleted: every machine returns to maintenance mode, and no objects remain", Hold: d.teardown},
		}},
		d.miniPCsChapter(),
	}
}
