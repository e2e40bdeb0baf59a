// Package bootstrap decides whether etcd may be bootstrapped, and on which machine. It must never assume that an unreachable machine has
// no etcd data, because a second etcd cluster with the same PKI would cause a split brain.
package bootstrap

import (
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/install"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// AwaitingEtcd means that the etcd of a control plane does not respond yet. The Ready condition of the cluster uses a more general reason.
const AwaitingEtcd reasons.Reason = "AwaitingEtcd"

// Next returns the next bootstrap decision. A Bootstrap step requires that every approved control plane is reachable and has no etcd
// data. The target is recorded before the call, and Bootstrap is never sent to a different machine afterwards. It is also not resent
// during a boot in which the machine has a recorded acknowledgement.
func Next(f facts.Cluster) step.Decision {
	if f.Teardown || etcd.HasStarted(f) {
		return step.Done{}
	}
	planes := controlPlanes(f)
	if f.Bootstrapped == "" {
		declared, known := f.DesiredCount.Get()
		if !known {
			return step.Done{} // The TalosCluster is gone, so there is no object on which to report a wait.
		}
		if len(planes) < declared {
			return wait(reasons.AwaitingControlPlanes, "The desired control plane count is %d, but the approved count is %d. Approve the "+
				"remaining control planes so that etcd can be bootstrapped", declared, len(planes))
		}
	}
	for _, m := range planes {
		if d := checkControlPlane(f, m); d != nil {
			return d
		}
	}
	return selectTarget(f, planes)
}

// CheckEmpty refuses to start an empty etcd for a cluster that has a snapshot, because the new snapshots would replace the stored ones.
// latest is the latest snapshot with the ID of the cluster, or empty. skipped is the snapshot that the user has declined to restore.
func CheckEmpty(latest, skipped string) *guard.Refusal {
	if latest == "" || latest == skipped {
		return nil
	}
	return guard.Refuse(reasons.SnapshotsExist,
		fmt.Sprintf("To restore the newest data, set restoreFrom: {} in the spec. To start with an empty etcd, set skipRestoreOf: %s", latest),
		"etcd is not bootstrapped, because the snapshot store has data of this cluster ID")
}

// checkControlPlane returns a wait or a refusal if a control plane blocks Bootstrap for the whole cluster.
func checkControlPlane(f facts.Cluster, m facts.Machine) step.Decision {
	if refusal := guard.Identity(f, m.ID); refusal != nil {
		return step.Refuse{Refusal: refusal}
	}
	live, reachable := m.Live.Get()
	// The etcd version of an installing machine is unknown, and its disk may not boot.
	if reachable && !etcd.MayHaveData(live) && !live.IsInstalling() && !m.HasFailedInstaller() {
		return nil
	}
	// The control plane blocks Bootstrap. The rest only selects the message.
	if d := awaitInstall(f, m, live); d != nil {
		return d
	}
	if !reachable {
		orphan := ""
		if m.CanOrphan() {
			orphan = ". If it was never configured, remove Delete from spec.managementPolicies of its TalosMachine and delete it"
		}
		return wait(reasons.AwaitingControlPlanes, "%s is unreachable (%s), and Bootstrap requires every control plane. Bring it back "+
			"online%s", m.Name, m.Live.Why(), orphan)
	}
	return awaitEtcdService(f, m, live)
}

// awaitInstall waits for a control plane whose install explains its state. It returns nil if the etcd service needs attention instead.
func awaitInstall(f facts.Cluster, m facts.Machine, live facts.Live) step.Decision {
	r := install.Check(f, m)
	isUnexpected := facts.Is(live.EtcdService, "Failed") || (facts.Is(live.EtcdData, true) && !strings.EqualFold(m.UUID, f.Bootstrapped))
	// WaitingForBootstrap has no time limit, and a machine in that phase that blocks Bootstrap would wait for itself.
	if r.Phase == "" || r.Phase == facts.WaitingForBootstrap || isUnexpected || (r.Stalled && r.Phase == facts.WaitingForEtcd) {
		return nil
	}
	return wait(AwaitingEtcd, "Waiting until etcd is running: %s %s", m.Name, r.Text)
}

// awaitEtcdService waits for a control plane whose etcd does not respond and may have data.
func awaitEtcdService(f facts.Cluster, m facts.Machine, live facts.Live) step.Decision {
	state, known := live.EtcdService.Get()
	problem := fmt.Sprintf("is in state %q", state) // The last event is omitted because it changes with each restart of the service.
	switch {
	case !known:
		problem = fmt.Sprintf("cannot be read (%s)", live.EtcdService.Why())
	case state == "Failed" && strings.EqualFold(m.UUID, f.Bootstrapped):
		return wait(AwaitingEtcd, "The etcd service of %s failed during Bootstrap%s, and Talos does not restart it until the next boot. "+
			"Check talosctl service etcd and talosctl dmesg, correct the cause, and reboot the machine. If it has no etcd data after the "+
			"reboot, Bootstrap is sent again", m.Name, lastEventSuffix(live))
	case state == "Failed":
		problem = fmt.Sprintf("has failed%s, which happens after waiting 30 minutes for Bootstrap", lastEventSuffix(live))
	case facts.Is(live.EtcdData, true):
		problem = "has data and has not started yet"
	case state == "Preparing":
		problem = fmt.Sprintf("has a data directory that cannot be read (%s)", live.EtcdData.Why())
	}
	return wait(AwaitingEtcd, "The etcd service of %s %s. Bootstrap requires an empty, waiting etcd service on every control plane. "+
		"If the problem persists, reboot the machine", m.Name, problem)
}

// lastEventSuffix returns the last event of the etcd service in parentheses, or an empty string.
func lastEventSuffix(live facts.Live) string {
	if live.EtcdLastEvent == "" {
		return ""
	}
	return fmt.Sprintf(" (%s)", live.EtcdLastEvent)
}

// selectTarget selects the recorded machine, or else the first machine by name that is ready for Bootstrap.
func selectTarget(f facts.Cluster, planes []facts.Machine) step.Decision {
	candidates := planes
	if f.Bootstrapped != "" {
		candidates = slices.DeleteFunc(slices.Clone(planes), func(m facts.Machine) bool { return !strings.EqualFold(m.UUID, f.Bootstrapped) })
	}
	if f.Bootstrapped != "" && len(candidates) == 0 {
		return step.Refuse{Refusal: &guard.Refusal{
			Reason: reasons.UnknownIdentity,
			Message: fmt.Sprintf("Bootstrap may have been sent to the machine with SMBIOS UUID %s, but no approved control plane has that "+
				"UUID", f.Bootstrapped),
			NextStep: "Re-create the TalosMachine for that machine. Only if you are sure that the machine has no etcd data, remove the " +
				"annotation ichor.maesh.dev/bootstrapped-by from the TalosCluster. The provider then bootstraps etcd again",
		}}
	}
	names := make([]string, 0, len(candidates))
	for _, m := range candidates {
		if live, _ := m.Live.Get(); !m.Deleting && facts.Is(live.EtcdService, "Preparing") && hasOldestEtcd(m, candidates) {
			if w := awaitAcknowledged(f, m, live); w != nil {
				return w
			}
			if m.Restrictions.IsReadOnly() {
				return step.Refuse{Refusal: guard.Policy(m, facts.Update)}
			}
			return step.NewTarget(f, m).Act(step.Bootstrap, "Bootstrapping etcd on %s", m.Name)
		}
		names = append(names, m.Name)
	}
	return wait(reasons.AwaitingControlPlanes, "Waiting until one of these machines is configured and ready for Bootstrap: %s",
		strings.Join(names, ", "))
}

// hasOldestEtcd reports whether the other configured machines are known to be able to join the etcd of a machine. A machine that was
// already installed keeps its Talos version until it has joined.
func hasOldestEtcd(m facts.Machine, planes []facts.Machine) bool {
	own, _ := m.Live.Get()
	version, isKnown := own.TalosVersion.Get()
	return !slices.ContainsFunc(planes, func(o facts.Machine) bool {
		live, _ := o.Live.Get()
		other, isOtherKnown := live.TalosVersion.Get()
		return o.ID != m.ID && live.Mode == facts.Configured && !o.Deleting && (!isKnown || !isOtherKnown || compat.HasOlderEtcd(other, version))
	})
}

// awaitAcknowledged waits for a machine that acknowledged Bootstrap during its current boot. The etcd service can stay in state Preparing
// indefinitely after the call. Talos keeps the request in memory, so only a reboot cancels it. A second call would stop the etcd that the
// first call started, and would not restart it if it already has data.
//
// Every boot has a unique ID, except in a container, which reports the boot ID of its host. Talos reports no SMBIOS UUID in a container
// either, so such a machine is treated as unreachable and never reaches this function.
func awaitAcknowledged(f facts.Cluster, m facts.Machine, live facts.Live) step.Decision {
	if f.BootstrapBoot == "" || f.Bootstrapped == "" {
		return nil
	}
	switch boot, known := live.BootID.Get(); {
	case !known:
		return wait(AwaitingEtcd, "%s acknowledged Bootstrap, but etcd is not running and the boot ID cannot be read (%s). Resumes "+
			"automatically when etcd is running or the boot ID can be read", m.Name, live.BootID.Why())
	case boot == f.BootstrapBoot:
		if d := awaitInstall(f, m, live); d != nil {
			return d
		}
		return wait(AwaitingEtcd, "%s acknowledged Bootstrap, but its etcd service is still in state Preparing%s. If the state does not "+
			"change, check talosctl service etcd and talosctl dmesg, and reboot the machine. Bootstrap is sent again after the reboot",
			m.Name, lastEventSuffix(live))
	}
	return nil
}

func controlPlanes(f facts.Cluster) []facts.Machine {
	var planes []facts.Machine
	for _, m := range f.Machines {
		if m.IsApprovedControlPlane() {
			planes = append(planes, m)
		}
	}
	return planes
}

func wait(r reasons.Reason, format string, args ...any) step.Decision {
	return step.Wait{Reason: r, Message: fmt.Sprintf(format, args...), Lock: step.ReleaseLock}
}
