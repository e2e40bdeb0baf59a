package demo

import (
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// story is the main job. It begins with blank machines and ends with blank machines.
func (d *Demo) story() []chapter {
	return []chapter{
		{name: "bringup", base: true, checks: []probe.Check{
			{Says: "seven blank machines answer in maintenance mode", Hold: d.blankMachines},
			{Says: "a management cluster serves, with the provider in it", Hold: d.managed},
			{Says: "nothing is sent to a machine that is not approved", Hold: d.nothingBeforeApproval},
			{Says: "once approved, three voters start, and Bootstrap is sent exactly once", Hold: d.comesUp},
			{Says: "kubectl lists every Node as Ready, with the kubeconfig of the connection Secret", Hold: d.nodesReady},
			{Says: "no key material is in any object but the two Secrets meant for it, nor in the provider's log", Hold: d.noSecrets},
		}},
		{name: "config", checks: []probe.Check{
			{Says: "a change that needs no reboot is applied without one, as the machine itself tells", Hold: d.changeWithoutReboot},
			{Says: "a change that needs a reboot drains, reboots and verifies one machine at a time, under the lock", Hold: d.changeWithReboot},
		}},
		{name: "rollout", short: 1, checks: []probe.Check{
			{Says: "a change reaches one of six machines after the other, each when the one before serves; the Kubernetes API answers all " +
				"the while, and the provider is killed", Hold: d.goesOutOneByOne},
			{Says: "after a power cut of all machines, each one boots with that change and needs no further call", Hold: d.survivesPowerCut},
			{Says: "a change that cuts a machine off reaches one, which goes back by itself; the cluster says so, although one " +
				"of two providers is killed", Hold: d.breaksOne},
			{Says: "taken back, it leaves a cluster in which everything serves", Hold: d.takenBack},
		}},
		{name: "upgrade", needs: []tools.Tool{tools.Etcd37}, checks: []probe.Check{
			{Says: "another worker joins, and pods under a PodDisruptionBudget serve", Hold: d.opensShop},
			{Says: "the next minor Talos reaches one machine after the other; one that silently stays old is named", Hold: d.upgradesTalos},
			{Says: "what that machine says is done, and it is upgraded, too", Hold: d.followsAdvice},
			{Says: "the next Kubernetes reaches API servers first, then kubelets; the API answers all the while", Hold: d.upgradesKubernetes},
			{Says: "all that time the pods served as their budget wants; that worker goes", Hold: d.closesShop},
		}},
		{name: "operations", checks: []probe.Check{
			{Says: "a reboot that is asked for takes one control plane after the other, each drained before", Hold: d.rebootsOnDemand},
			{Says: "members of etcd give back the disk space that they do not use, one after the other", Hold: d.defragments},
			{Says: "with a fourth control plane another one waits, and holds nothing", Hold: d.parks},
			{Says: "the fourth can be removed, and the reboot goes on by itself", Hold: d.resumes},
		}},
		{name: "rotation", checks: []probe.Check{
			{Says: "the authority of the Talos API is replaced; whoever has the connection Secret is answered all the while", Hold: d.rotatesTalos},
			{Says: "the same for the Kubernetes API", Hold: d.rotatesKubernetes},
		}},
		{name: "refusal", short: 2, checks: []probe.Check{
			{Says: "the delete of a control plane that nobody allowed is refused", Hold: d.deleteNotAllowed},
			{Says: "with permission, at three of three, it is refused with the way out", Hold: d.deleteBelowCount},
			{Says: "a worker is drained, reset and gone", Hold: d.removeWorker},
		}},
		{name: "disk", checks: []probe.Check{
			{Says: "a control plane that lost its disk says so, and nothing is sent to it", Hold: d.diskLost},
			{Says: "asked for, the same machine joins again: its dead member goes first, and no other machine is needed", Hold: d.joinsAgain},
		}},
		{name: "replace", short: 3, checks: []probe.Check{
			{Says: "a fourth control plane joins, and the cluster is in transition", Hold: d.fourthJoins},
			{Says: "a pod under a PodDisruptionBudget holds the removal of the second one up; both are named", Hold: d.budgetBlocks},
			{Says: "released, the removal goes on: out of etcd, reset, blank, Node gone, object gone", Hold: d.budgetReleased},
		}},
		{name: "crash", checks: []probe.Check{
			{Says: "another control plane joins, on a machine that is blank", Hold: d.anotherJoins},
			{Says: "the provider is killed right after a leave from etcd; the next one finishes the removal", Hold: d.killedAfterLeave},
		}},
		{name: "two", checks: []probe.Check{
			{Says: "another control plane joins, on a machine that is blank", Hold: d.anotherJoins},
			{Says: "of two control planes deleted at once one goes; the other says why it stays and what to do", Hold: d.twoAtOnce},
			{Says: "a replacement is approved, as it says, and it goes by itself", Hold: d.replacementApproved},
		}},
		{name: "silence", checks: []probe.Check{
			{Says: "of a machine that stops answering nothing is forgotten, and its finalizer stays", Hold: d.silent},
			{Says: "as soon as it answers again, its removal goes on to its end", Hold: d.answersAgain},
		}},
		{name: "recovery", needs: []tools.Tool{tools.VersityGW}, checks: []probe.Check{
			{Says: "a snapshot of etcd is kept by a real S3 service, whole", Hold: d.snapshotKept},
			{Says: "two of three control planes are gone for good, with their disks; the cluster says so", Hold: d.quorumLost},
			{Says: "it is restored on the third one, with all that it knew", Hold: d.restored},
			{Says: "the two others come back with new disks, and join again as they say", Hold: d.whole},
		}},
		{name: "backup", checks: []probe.Check{
			{Says: "while a change goes out and a worker is being removed, the management cluster is lost and restored with other UIDs",
				Hold: d.managementLost},
			{Says: "both come to their ends, and nothing else happens to any machine", Hold: d.goesOn},
		}},
		{name: "end", base: true, checks: []probe.Check{
			{Says: "etcd never had fewer healthy voters than its quorum, as counted from outside", Hold: d.quorumHeld},
			{Says: "still no key material is anywhere but where it belongs", Hold: d.noSecrets},
		}},
		{name: "down", base: true, checks: []probe.Check{
			{Says: "the cluster is deleted: every machine ends blank, and nothing remains", Hold: d.teardown},
		}},
	}
}
