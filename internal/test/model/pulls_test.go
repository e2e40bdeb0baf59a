package model

import (
	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
)

// The Kubernetes versions of the liveness model.
const oldKubernetes, newKubernetes = "v1.35.4", "v1.36.1"

func (s changeSet) talos() string { return talosNames[s&talosUpgrade/talosUpgrade] }

// kubernetes returns the new version if the set has the given upgrade.
func (s changeSet) kubernetes(kind changeSet) string {
	if s&kind != 0 {
		return newKubernetes
	}
	return oldKubernetes
}

// setVersions adds the versions and the pull results of machine i to its facts.
func (d combinations) setVersions(w *healthyCluster, i uint8, o *facts.Machine) {
	m := w.machines[i]
	node, _ := o.Node.Get()
	node.KubeletVersion = m.running.kubernetes(kubeletUpgrade)
	o.Node, o.LastVersion = facts.Of(node), m.running.talos()
	if i < d.cps {
		if o.Config.APIServer = oldKubernetes; m.upgraded {
			o.Config.APIServer = newKubernetes
		}
	}
	if m.hasImages {
		o.Config.Images = newKubernetes
	}
	if o.Config.PullFailed = m.pullFailed.name(); m.pullFailed == kubernetesUpgrade {
		o.Config.PullFailed = newKubernetes
	}
}

// blockedByPreflight runs the preflight checks of the product in a cluster that has no other upgrade tool and uses no removed feature.
func blockedByPreflight(f facts.Cluster, m facts.Machine, spec changeSet) string {
	desired := compat.Versions{Talos: spec.talos(), Kubernetes: spec.kubernetes(kubernetesUpgrade)}
	p, required := upgrade.PreflightFor(f, m, desired, false, nil)
	if !required {
		return ""
	}
	return p.Blocked(upgrade.Findings{OtherManager: facts.Of(""), RemovedFeatures: facts.Of([]string{})})
}

// pull reports whether machine i can pull the images of an upgrade, and records the result in its status.
func (d combinations) pull(w *healthyCluster, i uint8, kind changeSet) bool {
	m := &w.machines[i]
	succeeds := d.mirrored&(1<<i) == 0 || m.running&liveChange != 0
	if m.pullFailed = 0; !succeeds && !d.ignoresFailedPulls {
		m.pullFailed = kind
	}
	return succeeds
}

func (m healthyMachine) lastChange() configure.Last {
	r := v1alpha1.ChangeRecord{Change: m.last.name(), Begun: m.begun, Tried: m.tried}
	if !m.open {
		r = r.To(phase.Kept)
	} else if m.deferred {
		r = r.To(phase.Postponed)
	}
	return configure.Last{Change: r.Change, Phase: r.Phase()}
}

func (d combinations) keepsKubernetes(w *healthyCluster, i uint8) bool {
	m := w.machines[i]
	if upgrade.WaitsForChange(m.lastChange(), m.sent.kubernetes(kubernetesUpgrade), w.spec.kubernetes(kubernetesUpgrade)) {
		return true
	}
	if d.mirrored == 0 {
		return false
	}
	f, isOutdated := d.facts(w, i), w.spec&kubernetesUpgrade != 0 && m.running&kubeletUpgrade == 0
	return w.talos(i).HasFailedPull(f) ||
		(isOutdated && upgrade.FailedPullNotice(f, f.Machines[i].ID, newKubernetes, w.spec.kubernetes(kubeletUpgrade)) != "")
}

func (w *healthyCluster) talos(i uint8) upgrade.Talos {
	return upgrade.Talos{Running: facts.Of(w.machines[i].running.talos()), Desired: w.spec.talos(), Image: talosUpgrade.name()}
}

// rendered returns the changes in the configuration that machine i is compared with.
func (d combinations) rendered(w *healthyCluster, i uint8) changeSet {
	const versions = kubernetesUpgrade | kubeletUpgrade
	if d.keepsKubernetes(w, i) {
		return d.desired(w, i)&^versions | w.machines[i].running&versions
	}
	return d.desired(w, i)
}
