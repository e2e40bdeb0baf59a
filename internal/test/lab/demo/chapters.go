package demo

import (
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// chapters returns all chapters. The demo starts and ends with all machines in maintenance mode.
func (d *Demo) story() []chapter {
	return []chapter{
		{name: "bringup", base: true, checks: []probe.Check{
			{Says: "seven machines are reachable in maintenance mode", Hold: d.blankMachines},
			{Says: "the management cluster and the provider are running", Hold: d.managed},
			{Says: "an unapproved machine receives no mutating call", Hold: d.nothingBeforeApproval},
			{Says: "after approval, three etcd voters start, and Bootstrap is called exactly once", Hold: d.comesUp},
			{Says: "kubectl lists every Node as Ready, using the kubeconfig from the connection Secret", Hold: d.nodesReady},
			{Says: "key material is only in its two Secrets, and not in any other object or in the provider's log", Hold: d.noSecrets},
		}},
		{name: "config", checks: []probe.Check{
			{Says: "a change that needs no reboot is applied without one, as verified on the machine", Hold: d.changeWithoutReboot},
			{Says: "a change that needs a reboot drains, reboots and verifies one machine at a time, under the cluster lock",
				Hold: d.changeWithReboot},
		}},
		{name: "rollout", short: 1, checks: []probe.Check{
			{Says: "a change rolls out to six machines, each after the previous one is healthy; the provider is killed, and the Kubernetes " +
				"API stays available", Hold: d.goesOutOneByOne},
			{Says: "after a power cut of all machines, each one boots with that change and needs no further call", Hold: d.survivesPowerCut},
			{Says: "a change that breaks connectivity reaches one machine, which reverts automatically; the cluster reports it, although " +
				"one of two providers is killed", Hold: d.breaksOne},
			{Says: "after the change is removed from the spec, every machine is healthy", Hold: d.takenBack},
		}},
		{name: "upgrade", needs: []tools.Tool{tools.Etcd37}, checks: []probe.Check{
			{Says: "another worker joins, and an application with a PodDisruptionBudget is running", Hold: d.opensShop},
			{Says: "Talos is upgraded by one minor version, one machine at a time; a machine that silently rolls back is reported",
				Hold: d.upgradesTalos},
			{Says: "after the suggested retry, that machine is also upgraded", Hold: d.followsAdvice},
			{Says: "Kubernetes is upgraded on the API servers first, then on the kubelets; the API stays available", Hold: d.upgradesKubernetes},
			{Says: "the PodDisruptionBudget was respected throughout; the additional worker is removed", Hold: d.closesShop},
		}},
		{name: "operations", checks: []probe.Check{
			{Says: "a Reboot operation drains and reboots one control plane at a time", Hold: d.rebootsOnDemand},
			{Says: "an EtcdDefragment operation defragments one etcd member at a time", Hold: d.defragments},
			{Says: "with a fourth control plane, another Reboot operation pauses and holds no lock", Hold: d.parks},
			{Says: "the fourth control plane can be removed, and the reboot resumes automatically", Hold: d.resumes},
		}},
		{name: "rotation", checks: []probe.Check{
			{Says: "the Talos API CA is rotated; clients that use the connection Secret keep working", Hold: d.rotatesTalos},
			{Says: "the Kubernetes API CA is rotated; clients that use the connection Secret keep working", Hold: d.rotatesKubernetes},
		}},
		{name: "refusal", short: 2, checks: []probe.Check{
			{Says: "deleting a control plane without the allow-delete annotation is refused", Hold: d.deleteNotAllowed},
			{Says: "with the annotation, deleting one of three required control planes is refused with a next step", Hold: d.deleteBelowCount},
			{Says: "a worker is drained, reset and removed", Hold: d.removeWorker},
		}},
		{name: "disk", checks: []probe.Check{
			{Says: "a control plane that lost its disk reports it and receives no mutating call", Hold: d.diskLost},
			{Says: "a Reinstall operation removes the stale etcd member and rejoins the same machine; no spare is needed", Hold: d.joinsAgain},
		}},
		{name: "replace", short: 3, checks: []probe.Check{
			{Says: "a fourth control plane joins, and the cluster reports Transitioning", Hold: d.fourthJoins},
			{Says: "a PodDisruptionBudget blocks the removal of cp-2; the condition names the pod and the budget", Hold: d.budgetBlocks},
			{Says: "without the budget, the removal resumes: cp-2 leaves etcd and is reset, and its Node and TalosMachine are deleted",
				Hold: d.budgetReleased},
		}},
		{name: "crash", checks: []probe.Check{
			{Says: "another control plane joins on an unused machine", Hold: d.anotherJoins},
			{Says: "the provider is killed right after a member leaves etcd; a new provider completes the removal", Hold: d.killedAfterLeave},
		}},
		{name: "two", checks: []probe.Check{
			{Says: "another control plane joins on an unused machine", Hold: d.anotherJoins},
			{Says: "two control planes are deleted at once: one is removed, and the other reports why it is blocked and the next step",
				Hold: d.twoAtOnce},
			{Says: "after a replacement is approved as suggested, the blocked removal resumes automatically", Hold: d.replacementApproved},
		}},
		{name: "silence", checks: []probe.Check{
			{Says: "an unreachable machine keeps its observed identity and its finalizer", Hold: d.silent},
			{Says: "when the machine is reachable again, its removal completes", Hold: d.answersAgain},
		}},
		{name: "recovery", needs: []tools.Tool{tools.VersityGW}, checks: []probe.Check{
			{Says: "a complete etcd snapshot is stored in a real S3 service", Hold: d.snapshotKept},
			{Says: "two of three control planes are lost with their disks; the cluster reports the loss of quorum", Hold: d.quorumLost},
			{Says: "etcd is restored on the third control plane without data loss", Hold: d.restored},
			{Says: "the two lost machines boot with new disks and rejoin after the suggested annotation is set", Hold: d.whole},
		}},
		{name: "backup", checks: []probe.Check{
			{Says: "during a rollout and a worker removal, the management cluster is lost and restored with new UIDs",
				Hold: d.managementLost},
			{Says: "the rollout and the removal complete, and no machine receives any other mutating call", Hold: d.goesOn},
		}},
		{name: "end", base: true, checks: []probe.Check{
			{Says: "etcd always had a quorum of healthy voters, as measured independently of the provider", Hold: d.quorumHeld},
			{Says: "key material is still only in its two Secrets", Hold: d.noSecrets},
		}},
		{name: "down", base: true, checks: []probe.Check{
			{Says: "the cluster is deleted: every machine returns to maintenance mode, and no objects remain", Hold: d.teardown},
		}},
	}
}
