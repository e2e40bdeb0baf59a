// Package guard decides whether a machine may be disrupted. Each kind of disruption has a chain of checks, and a refusal includes the
// cause and the next step. The package must never allow a disruption based on unknown facts. Each check refuses independently, so the
// order of a chain only determines which reason is reported first.
package guard

import (
	"cmp"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// Leave refuses to remove the target's etcd member unless all voters agree that etcd remains available without it.
func Leave(f facts.Cluster, t facts.MachineID) *Refusal { return runChecks(f, t, false, leaveChecks) }

// Reboot runs all checks that precede a reboot. It verifies the machine identity, that etcd keeps quorum while the member is down, and
// that no other control plane is out of service or needs this API server. The member still counts as a voter during the
// reboot. The only control plane may be rebooted if the user accepts downtime. So may the last Node that can run the provider.
func Reboot(f facts.Cluster, t facts.MachineID) *Refusal {
	if r := outage(f, t); r != nil {
		return r
	}
	return providerRestart(f, t)
}

// outage runs the checks for a machine whose services stop temporarily.
func outage(f facts.Cluster, t facts.MachineID) *Refusal {
	if r := Identity(f, t); r != nil || (isOnlyControlPlane(f, t) && (f.Rollout.AcceptDowntime || hasNoWorkloads(f))) {
		return r
	}
	if r := runChecks(f, t, true, rebootChecks); r != nil {
		return r
	}
	return cmp.Or(Cordons(f, t), lastAPIServer(f, t))
}

// Defragment runs the checks that precede defragmentation, which blocks the target's etcd member while it rewrites its database. It
// ignores NOSPACE alarms, because defragmentation resolves them.
func Defragment(f facts.Cluster, t facts.MachineID) *Refusal {
	if r := Identity(f, t); r != nil {
		return r
	}
	if isOnlyControlPlane(f, t) { // A single control plane has no redundancy to protect.
		return runChecks(f, t, true, []check{dataIsCorrupt})
	}
	return runChecks(f, t, true, defragmentChecks)
}

// Change runs all checks that precede a configuration change on a running machine. They are the etcd checks of a reboot, because a change
// can restart or break services. For the only control plane, it checks just the identity: there is no redundancy to protect, and a user
// must be able to fix a broken configuration. While its removal waits for the replacement, that machine needs no spare voter either.
func Change(f facts.Cluster, t facts.MachineID) *Refusal {
	if isOnlyControlPlane(f, t) {
		return Identity(f, t)
	}
	if m, _ := f.Machine(t); f.ApprovedControlPlanes() == 2 && f.IsAwaited(m) {
		return cmp.Or(Identity(f, t), runChecks(f, t, true, pairChecks))
	}
	r := outage(f, t)
	if r != nil && (r.Reason == reasons.NoLeader || r.Reason == reasons.UnknownMembers) {
		r.NextStep += ". If an invalid configuration prevents the control planes from running, correct it on each of them: talosctl edit " +
			"machineconfig"
	}
	return r
}

func isOnlyControlPlane(f facts.Cluster, t facts.MachineID) bool {
	m, ok := f.Machine(t)
	return ok && m.IsApprovedControlPlane() && f.ApprovedControlPlanes() == 1
}

// Teardown refuses to remove the target's etcd member during a cluster teardown if etcd would lose quorum. etcd would reject that request
// too, but only after several minutes. Teardown does not check the delete permission or the control plane count.
func Teardown(f facts.Cluster, t facts.MachineID) *Refusal {
	return runChecks(f, t, false, teardownChecks)
}

// hasNoWorkloads reports whether all Nodes still wait for their Talos image, so that the downtime of the cluster affects no workload.
func hasNoWorkloads(f facts.Cluster) bool {
	isTainted := false
	for i := range f.Machines {
		node, known := f.Machines[i].Node.Get()
		if !known || (node.Exists && !node.AwaitsImage) {
			return false
		}
		isTainted = isTainted || node.Exists
	}
	return isTainted
}
