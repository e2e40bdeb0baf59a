package bootstrap

import (
	"slices"
	"time"

	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

const (
	// learnerLimit is when a learner counts as abandoned. It starts within seconds, because Talos pulls the image first.
	learnerLimit = 10 * time.Minute
	// joinLimit is how long the etcd service waits. It also limits the rate of reboots if that service fails for another cause.
	joinLimit = 30 * time.Minute
)

// NextRepair returns the step that lets a new control plane start its etcd member, after Talos has stopped trying.
func NextRepair(f facts.Cluster) step.Decision {
	for _, m := range controlPlanes(f) {
		t := step.NewTarget(f, m)
		if f.Teardown || m.Deleting || t.Live.Mode != facts.Configured || t.Busy() || len(m.Holds) > 0 || t.WaitIfPaused() != nil ||
			guard.Identity(f, m.ID) != nil || guard.Policy(m, facts.Update) != nil {
			continue
		}
		if hasAbandonedLearner(t) {
			a := t.Act(step.RemoveMember, "Removing the etcd learner %x, which %s has added and never started", uint64(f.UnstartedLearner), m.Name)
			a.Member = f.UnstartedLearner
			return a
		}
		if hasExpired(t) && canStartEtcd(t) {
			return t.Act(step.Reboot, "Rebooting %s, because its etcd service has stopped waiting to join the cluster", m.Name)
		}
	}
	return step.Done{}
}

// hasAbandonedLearner reports whether the machine has added a learner that it will not start. Before Talos 1.14, a machine does not resume
// after that call has timed out, and etcd accepts no second learner.
func hasAbandonedLearner(t step.Target) bool {
	f := t.Cluster
	isWaiting := facts.Is(t.Live.EtcdData, false) || facts.Is(t.Live.EtcdService, "Failed")
	return isWaiting && f.TakenAt.Sub(f.UnstartedSince) > learnerLimit &&
		slices.ContainsFunc(etcd.HealthOf(f).Members, func(c etcd.Condition) bool {
			return c.ID == f.UnstartedLearner && c.Unstarted && c.AddedFor == t.Machine.Name
		})
}

// hasExpired reports whether the etcd service of a machine that never had a member has failed. Talos starts it again only in a new boot.
func hasExpired(t step.Target) bool {
	booted, known := t.Live.BootedAt.Get()
	return facts.Is(t.Live.EtcdService, "Failed") && t.Live.Stage == "booting" && t.Machine.LastMember == 0 && known &&
		t.Cluster.TakenAt.Sub(booted) > joinLimit
}

// canStartEtcd reports whether a reboot disrupts nothing, and etcd would then be bootstrapped or accept the machine.
func canStartEtcd(t step.Target) bool {
	f := t.Cluster
	if f.Bootstrapped == "" && !etcd.HasStarted(f) {
		declared, known := f.DesiredCount.Get()
		return known && f.ApprovedControlPlanes() >= declared
	}
	node, known := t.Machine.Node.Get()
	return t.Etcd.State == etcd.Absent && etcd.HealthOf(f).Verdict == etcd.AllHealthy && known && (!node.Ready || len(node.Taints) > 0)
}
