package upgrade

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// A Preflight holds the checks that must pass before the upgrade of one machine starts.
type Preflight struct {
	// From and To are Kubernetes versions.
	From, To string
	// Machines lists the machines that must be able to run the new Kubernetes version. It is set only for a control plane, because control
	// planes are upgraded first.
	Machines []facts.Machine
	// Followers lists the other machines that must be able to install the new Talos version. It is set only for the first control plane.
	Followers []facts.MachineID
	// isOnly is true for the only control plane, if the user accepts its downtime.
	isOnly bool
	// etcdErr is set if the etcd members are too old for the desired Talos version.
	etcdErr error
}

// Findings are the results of the reads for a Preflight.
type Findings struct {
	// OtherManager describes another tool that upgrades the machines, or is empty.
	OtherManager facts.Known[string]
	// ImageErr describes one of Preflight.Followers whose installer must not run, or is nil.
	ImageErr error
	// RemovedFeatures describes the flags, feature gates and APIs in use that the new Kubernetes version lacks.
	RemovedFeatures facts.Known[[]string]
}

// PreflightFor returns the checks for a machine, or false if it is not about to start an upgrade. changesSchematic is true if the
// schematic in the spec differs from that of the machine. running lists the Kubernetes versions in the cluster status.
func PreflightFor(f facts.Cluster, m facts.Machine, desired compat.Versions, changesSchematic bool, running []string) (Preflight, bool) {
	p := Preflight{From: kubernetesVersion(m, running), To: desired.Kubernetes}
	kubernetes, talos := compat.Newer(p.To, p.From), changesSchematic || compat.Newer(desired.Talos, m.LastVersion)
	if !m.Approved || m.Deleting || m.Removed || m.Config.Unverified || (!kubernetes && !talos) {
		return Preflight{}, false
	}
	p.isOnly = m.IsApprovedControlPlane() && f.ApprovedControlPlanes() == 1 && f.Rollout.AcceptDowntime
	var members []string
	for _, server := range f.APIServers() {
		members = append(members, server.LastVersion)
	}
	if talos {
		p.etcdErr = compat.CheckEtcdStep(members, desired.Talos)
	}
	if !slices.Contains(members, desired.Talos) {
		p.Followers = followers(f, m, desired.Talos)
	}
	if kubernetes && m.IsApprovedControlPlane() {
		p.Machines = slices.DeleteFunc(slices.Clone(f.Machines), func(m facts.Machine) bool { return !participates(m) })
	}
	return p, true
}

// followers returns the machines that get a new Talos version after the first control plane.
func followers(f facts.Cluster, first facts.Machine, talos string) (ids []facts.MachineID) {
	isUpgrade := first.IsApprovedControlPlane() && compat.Newer(talos, first.LastVersion)
	for _, m := range f.Machines {
		if isUpgrade && m.ID != first.ID && participates(m) && !m.Config.Frozen {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// kubernetesVersion assumes the oldest version in the cluster if the Node is unknown, so that the checks are not skipped.
func kubernetesVersion(m facts.Machine, running []string) string {
	node, known := m.Node.Get()
	if !known {
		return cmp.Or(m.Config.APIServer, compat.Oldest(running))
	}
	return cmp.Or(m.Config.APIServer, node.KubeletVersion)
}

// participates reports whether the upgrade depends on a machine. It does not wait for a worker that is known to be down.
func participates(m facts.Machine) bool {
	if m.IsApprovedControlPlane() {
		return !m.IsKeptOut() && !m.Untouched
	}
	node, known := m.Node.Get()
	mayBeUp := node.ReportsNotReady || (!known && !m.Untouched)
	return m.Approved && !m.Removed && !m.Deleting && !m.OutOfService && (node.Ready || (mayBeUp && !m.Config.Unreachable))
}

// NeedsFeatures reports whether Blocked depends on Findings.RemovedFeatures, which costs a query to every machine.
func (p Preflight) NeedsFeatures(found Findings) bool {
	return p.changesMinor() && p.blockedEarlier(found) == ""
}

// Blocked returns the first check that fails or whose result is unknown. It is empty if the upgrade may start.
func (p Preflight) Blocked(found Findings) string {
	if why := p.blockedEarlier(found); why != "" || !p.changesMinor() {
		return why
	}
	if removed, _ := found.RemovedFeatures.Get(); len(removed) > 0 {
		return removed[0]
	}
	return found.RemovedFeatures.Why()
}

// TalosBlocked returns why the machine must not install the desired Talos version, or is empty.
func (p Preflight) TalosBlocked(found Findings) string {
	if err := cmp.Or(p.etcdErr, found.ImageErr); err != nil {
		return err.Error()
	}
	return ""
}

// changesMinor reports whether the upgrade can remove features. Kubernetes removes none within a minor version.
func (p Preflight) changesMinor() bool { return len(p.Machines) > 0 && !SameMinor(p.From, p.To) }

func (p Preflight) blockedEarlier(found Findings) string {
	// With one control plane, a second tool cannot reboot another one. The upgrade may also be the repair of its Kubernetes API.
	if other, known := found.OtherManager.Get(); other != "" || (!known && !p.isOnly) {
		return cmp.Or(other, found.OtherManager.Why())
	}
	if why := p.missingImages(); why != "" || !p.changesMinor() {
		return why
	}
	if err := compat.CheckStep([]string{p.From}, p.To); err != nil {
		return err.Error()
	}
	return ""
}

// missingImages names a machine without the new images. A registry outage must not stop the upgrade halfway.
func (p Preflight) missingImages() string {
	for _, m := range p.Machines {
		node, _ := m.Node.Get()
		upgraded := node.KubeletVersion == p.To || compat.Newer(node.KubeletVersion, p.To)
		if !m.Config.Frozen && m.Config.Images != p.To && !upgraded {
			return fmt.Sprintf("%s has not pulled the images for Kubernetes %s yet. Check the ConfigApplied condition of its TalosMachine",
				m.Name, p.To)
		}
	}
	return ""
}
