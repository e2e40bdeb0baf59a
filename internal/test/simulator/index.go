package simulator

import (
	"net/netip"
	"slices"
)

// follow notes what the active configuration of a machine means to others, so that none of thousands has to ask all of them.
func (f *Fleet) follow(s *system) {
	cfg := s.activeConfig()
	f.mu.Lock()
	defer f.mu.Unlock()
	if s.ctx.Err() == nil && cfg != nil && cfg.CompleteForBoot() && cfg.Machine().Type().IsControlPlane() {
		f.planes[s] = clusterIDOf(cfg)
	} else {
		delete(f.planes, s)
	}
}

// followAddresses notes which addresses a machine takes that may be those of others.
func (f *Fleet) followAddresses(s *system, addresses []netip.Prefix) {
	strays := slices.DeleteFunc(slices.Clone(addresses), func(p netip.Prefix) bool { return s.m.owns(p.Addr()) })
	f.mu.Lock()
	defer f.mu.Unlock()
	if s.ctx.Err() == nil && len(strays) > 0 {
		f.strays[s] = strays
	} else {
		delete(f.strays, s)
	}
}

// forget a boot that has ended.
func (f *Fleet) forget(s *system) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.planes, s)
	delete(f.strays, s)
}

// controlPlanes are the running boots of a cluster's control planes.
func (f *Fleet) controlPlanes(clusterID string) []*system {
	f.mu.Lock()
	defer f.mu.Unlock()
	var all []*system
	for s, id := range f.planes {
		if id == clusterID && id != "" {
			all = append(all, s)
		}
	}
	return all
}

// nodeChanged has a machine look at its Node. In a fleet that is not light it does so by itself, and often.
func (f *Fleet) nodeChanged(address string) {
	if !f.opts.Light {
		return
	}
	m := f.byAddress(address)
	if m == nil {
		return
	}
	if s := m.system(); s != nil {
		s.kick()
	}
}

// contested reports whether another machine than its owner takes an address.
func (f *Fleet) contested(address netip.Addr) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, addresses := range f.strays {
		if has(addresses, address) {
			return true
		}
	}
	return false
}
