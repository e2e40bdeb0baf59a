package planner

import (
	"cmp"
	"slices"

	"github.com/maesh/provider-ichor/internal/compat"
)

// markOutdated decides which VMs must be replaced, because they differ from those that their class would create.
func (p *planning) markOutdated() {
	for _, m := range p.out.Instances {
		m.isSuperseded = p.isSuperseded(m)
	}
	p.etcdImageVersion = p.selectEtcdImageVersion()
	for _, m := range p.out.Instances {
		hasWrongImage := m.IsUsable() && m.Group.HasImage && m.isUnused() && m.TalosVersion != p.imageVersion(m.Group)
		m.Outdated = m.VM != nil && m.IsUsable() && !m.isOutOfService() &&
			(m.VM.Outdated || m.isSuperseded || hasWrongImage || !m.Group.Offers(m.Placement))
	}
}

// isSuperseded reports whether a new VM takes the place of the Talos upgrade of a machine. The provider reports a machine only while all
// checks of the upgrade pass. A replacement that has started can fail those checks, so it is recorded.
func (p *planning) isSuperseded(m *Instance) bool {
	return m.VM != nil && m.IsUsable() && m.Group.ReplacesOnUpgrade && m.TalosVersion != p.talosOf(m.Group) &&
		(m.history.SupersededBy == p.talosOf(m.Group) || (m.Machine != nil && m.Machine.AwaitsReplacement))
}

// talosOf returns the Talos version that the machines of a group get.
func (p *planning) talosOf(g *Group) string { return compat.AtMost(p.Talos, g.PinnedTalos) }

// imageVersion returns the Talos version for the new VMs of a group. A worker with an older version would take no pods until its upgrade.
func (p *planning) imageVersion(g *Group) string {
	if g.Role == ControlPlane {
		return p.etcdImageVersion
	}
	return p.talosOf(g)
}

// selectEtcdImageVersion returns the version of the control planes until the upgrade of one has passed its checks. Any other replacement
// could otherwise upgrade etcd without them.
func (p *planning) selectEtcdImageVersion() string {
	running := ""
	for _, m := range p.Machines {
		if m.Role == ControlPlane && m.HasJoined && m.Talos != "" && (running == "" || compat.Newer(m.Talos, running)) {
			running = m.Talos
		}
	}
	hasPassedChecks := slices.ContainsFunc(p.out.Instances, func(m *Instance) bool { return m.isSuperseded && m.Group.Role == ControlPlane })
	if hasPassedChecks || !compat.Newer(p.Talos, cmp.Or(running, p.Talos)) {
		return p.Talos
	}
	return running
}

// trackSupersession records that the replacement for an upgrade has started. While the class is unusable, the record is kept.
func (p *planning) trackSupersession(m *Instance) {
	switch {
	case !m.IsUsable():
		m.Next.SupersededBy = m.history.SupersededBy
	case m.isSuperseded && (m.Unwanted || len(p.wanted(m.Group)) > p.desiredVMs(m.Group)):
		m.Next.SupersededBy = p.talosOf(m.Group)
	}
}

// Offers reports whether the class of the group can assign a failure domain and an address.
func (g Group) Offers(at Placement) bool {
	return (len(g.Domains) == 0 || slices.Contains(g.Domains, at.FailureDomain)) &&
		(len(g.Addresses) == 0 || slices.Contains(g.Addresses, at.AssignedAddress))
}
