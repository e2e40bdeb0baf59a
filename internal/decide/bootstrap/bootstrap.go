// Package bootstrap says whether a cluster's etcd may be begun now, and on which machine. It must never take a machine that
// does not answer for one that has no data: a second etcd with the same PKI would split the cluster in two.
package bootstrap

import (
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/install"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// AwaitingEtcd means that the etcd of a control plane does not respond yet. The Ready condition of the cluster uses a more general reason.
const AwaitingEtcd reasons.Reason = "AwaitingEtcd"

// Next returns the one thing to do now: Bootstrap for one machine, after it was written down that it is sent to this one, or nothing.
// Bootstrap is sent only if every approved control plane was asked and none has data of etcd; if it was written down for a machine
// before, to that machine or to none, and not again in a boot in which it has answered, as far as that could be written down.
func Next(f facts.Cluster) step.Decision {
	if f.Teardown || etcd.Begun(f) {
		return step.Done{}
	}
	planes := controlPlanes(f)
	if f.Bootstrapped == "" {
		declared, known := f.Declared.Get()
		if !known {
			return step.Done{} // The TalosCluster has gone, and with it whatever could tell a person.
		}
		if len(planes) < declared {
			return wait(reasons.AwaitingControlPlanes, "%d control planes are declared and %d are approved. Approve the others. "+
				"Etcd is bootstrapped then", declared, len(planes))
		}
	}
	for _, m := range planes {
		if d := blocks(f, m); d != nil {
			return d
		}
	}
	return choose(f, planes)
}

// blocks says why a control plane keeps etcd from being begun anywhere.
func blocks(f facts.Cluster, m facts.Machine) step.Decision {
	if refusal := guard.Identity(f, m.ID); refusal != nil {
		return step.Refuse{Refusal: refusal}
	}
	live, answered := m.Live.Get()
	if answered && !etcd.MayHaveData(live) {
		return nil
	}
	// The control plane blocks Bootstrap. The rest only selects the message.
	if d := awaitInstall(f, m, live); d != nil {
		return d
	}
	if !answered {
		return wait(reasons.AwaitingControlPlanes, "%s is unreachable (%s), and Bootstrap requires every control plane. Bring it back. "+
			"If it was never configured, take Delete out of spec.managementPolicies of its TalosMachine and delete it", m.Name, m.Live.Why())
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
	return wait(AwaitingEtcd, "Waiting until etcd is up: %s %s", m.Name, r.Text)
}

// awaitEtcdService waits for a control plane whose etcd does not respond, and that is not known to be without etcd data.
func awaitEtcdService(f facts.Cluster, m facts.Machine, live facts.Live) step.Decision {
	state, known := live.EtcdService.Get()
	problem := fmt.Sprintf("is in state %q", state) // The last event is omitted because it changes with each restart of the service.
	switch {
	case !known:
		problem = fmt.Sprintf("cannot be read (%s)", live.EtcdService.Why())
	case state == "Failed" && strings.EqualFold(m.UUID, f.Bootstrapped):
		return wait(AwaitingEtcd, "The etcd service of %s has failed during Bootstrap%s. Talos does not start it again before a reboot. "+
			"See talosctl service etcd and talosctl dmesg, correct the cause, and reboot the machine. "+
			"If it has no data then, Bootstrap is sent again", m.Name, says(live))
	case state == "Failed":
		problem = fmt.Sprintf("has failed%s, as it does after waiting 30 minutes for Bootstrap", says(live))
	case facts.Is(live.EtcdData, true):
		problem = "has data and has not started yet"
	case state == "Preparing":
		problem = fmt.Sprintf("has a data directory that cannot be read (%s)", live.EtcdData.Why())
	}
	return wait(AwaitingEtcd, "The etcd service of %s %s. Bootstrap requires an empty, waiting etcd service on every control plane. "+
		"If it stays like that, reboot the machine", m.Name, problem)
}

// says is what the etcd service of a machine said last, to be put behind what it is about.
func says(live facts.Live) string {
	if live.EtcdSays == "" {
		return ""
	}
	return fmt.Sprintf(" (%s)", live.EtcdSays)
}

// choose the machine that was written down, or else the first by name that is ready for it.
func choose(f facts.Cluster, planes []facts.Machine) step.Decision {
	candidates := planes
	if f.Bootstrapped != "" {
		candidates = slices.DeleteFunc(slices.Clone(planes), func(m facts.Machine) bool { return !strings.EqualFold(m.UUID, f.Bootstrapped) })
	}
	if f.Bootstrapped != "" && len(candidates) == 0 {
		return step.Refuse{Refusal: &guard.Refusal{
			Reason: reasons.UnknownIdentity,
			Message: fmt.Sprintf("Bootstrap was sent to the machine with SMBIOS UUID %s, or was about to be, and no "+
				"approved control plane has that UUID", f.Bootstrapped),
			WayOut: "Declare that machine again. Only if you are sure that it has no data of etcd, remove the annotation " +
				"ichor.maesh.dev/bootstrapped-by from the TalosCluster. Etcd is bootstrapped again then",
		}}
	}
	names := make([]string, 0, len(candidates))
	for _, m := range candidates {
		if live, _ := m.Live.Get(); !m.Deleting && facts.Is(live.EtcdService, "Preparing") {
			if w := answered(f, m, live); w != nil {
				return w
			}
			if m.Restrictions.IsReadOnly() {
				return step.Refuse{Refusal: guard.Policy(m, facts.Update)}
			}
			return step.Look(f, m).Act(step.Bootstrap, "Bootstrapping etcd on %s", m.Name)
		}
		names = append(names, m.Name)
	}
	return wait(reasons.AwaitingControlPlanes, "Waiting until one of these has its configuration "+
		"and is ready for Bootstrap: %s", strings.Join(names, ", "))
}

// answered waits for a machine that has answered Bootstrap in the boot that it is in. One that was told to begin etcd
// prepares like one that was not, for as long as it takes: Talos keeps in memory which of the two it is, so that only a boot
// undoes the call. A second call stops the etcd that the first began, and if that has data by then, does not start it again.
//
// Each boot has an ID of its own. Only in a container a machine would show that of its host, which stays: there Talos tells no
// SMBIOS UUID either, so that such a machine is one that does not answer, and never gets as far as here.
func answered(f facts.Cluster, m facts.Machine, live facts.Live) step.Decision {
	if f.BootstrapBoot == "" || f.Bootstrapped == "" {
		return nil
	}
	switch boot, known := live.BootID.Get(); {
	case !known:
		return wait(AwaitingEtcd, "%s has answered Bootstrap, but its etcd is not up and its boot ID cannot be read (%s). "+
			"This goes on when its etcd is up or its boot ID can be read", m.Name, live.BootID.Why())
	case boot == f.BootstrapBoot:
		if d := awaitInstall(f, m, live); d != nil {
			return d
		}
		return wait(AwaitingEtcd, "%s has answered Bootstrap, and its etcd service is still in state Preparing%s. "+
			"If it stays like that, see talosctl service etcd and talosctl dmesg, and reboot the machine. "+
			"Bootstrap is sent again then", m.Name, says(live))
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
	return step.Wait{Reason: r, Message: fmt.Sprintf(format, args...), Lock: step.GiveBack}
}
