package planner

import "slices"

// markOutdated decides whether a VM must be replaced, because it differs from the one that its class would create.
func (p *planning) markOutdated(m *Instance) {
	if m.supersededBy = m.history.SupersededBy; !m.IsUsable() {
		return
	}
	g, hasOtherVersion := m.Group, m.Group.HasImage && m.TalosVersion != p.Talos
	// The provider reports a machine only while all checks of the upgrade pass, and the replacement itself can fail those.
	isDue := m.supersededBy == p.Talos || (m.Machine != nil && m.Machine.AwaitsReplacement)
	if m.supersededBy = ""; isDue && hasOtherVersion && g.ReplacesOnUpgrade {
		m.supersededBy = p.Talos
	}
	m.Outdated = m.VM.Outdated || m.supersededBy != "" || (hasOtherVersion && m.isUnused()) || !g.Offers(m.Placement)
}

// Offers reports whether the class of the group can assign a failure domain and an address.
func (g Group) Offers(at Placement) bool {
	return (len(g.Domains) == 0 || slices.Contains(g.Domains, at.FailureDomain)) &&
		(len(g.Addresses) == 0 || slices.Contains(g.Addresses, at.AssignedAddress))
}
