package simulator

import (
	"maps"
	"net/netip"
	"path"
	"slices"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	talosconfig "github.com/siderolabs/talos/pkg/machinery/config/config"
)

// linkDelay is the time between a configuration and the addresses that follow from it. It lets the answer to an
// ApplyConfiguration out that cuts its own machine off.
const linkDelay = 100 * time.Millisecond

// linkAddresses are the addresses of the machine's only link under a configuration. Only Fleet.Lease changes a lease.
func (s *system) linkAddresses(cfg config.Config) []netip.Prefix {
	own := netip.PrefixFrom(s.m.spec.DHCPAddress, 24)
	if cfg == nil {
		return []netip.Prefix{own}
	}
	addresses, dhcp, configured := s.deviceAddresses(cfg)
	names := s.linkNames(cfg)
	for _, link := range cfg.NetworkCommonLinkConfigs() {
		if !slices.Contains(names, link.Name()) {
			continue
		}
		if !link.Up().ValueOr(true) {
			return nil
		}
		for _, address := range link.Addresses() {
			addresses = append(addresses, address.Address())
		}
	}
	for _, client := range cfg.NetworkDHCPv4Configs() {
		dhcp = dhcp || slices.Contains(names, client.Name())
	}
	// One document about any link, or one interface entry about this one, and Talos no longer runs DHCP by itself.
	if dhcp || (!configured && cfg.RunDefaultDHCPOperators()) {
		addresses = append(addresses, own)
	}
	slices.SortFunc(addresses, netip.Prefix.Compare)
	return slices.Compact(addresses)
}

// deviceAddresses reads machine.network.interfaces: the static addresses of the link, whether it runs DHCP, and whether it is
// spoken of at all.
func (s *system) deviceAddresses(cfg config.Config) (static []netip.Prefix, dhcp, configured bool) {
	if cfg.Machine() == nil {
		return nil, false, false
	}
	for _, device := range cfg.Machine().Network().Devices() {
		if !s.isLink(device) {
			continue
		}
		if device.Ignore() {
			return nil, false, true
		}
		configured = true
		dhcp = dhcp || (device.DHCP() && device.DHCPOptions().IPv4())
		for _, text := range device.Addresses() {
			prefix, err := netip.ParsePrefix(text)
			if address, plain := netip.ParseAddr(text); plain == nil {
				prefix, err = netip.PrefixFrom(address, address.BitLen()), nil
			}
			if err != nil {
				s.log.Info("skipping an address", "address", text, "error", err)
				continue
			}
			static = append(static, prefix)
		}
	}
	return static, dhcp, configured
}

// isLink reports whether an interface entry is about the machine's link, by name or by selector.
func (s *system) isLink(device talosconfig.Device) bool {
	selector := device.Selector()
	if selector == nil {
		return device.Interface() == linkName
	}
	mac := s.m.HardwareAddress().String()
	for _, pair := range [][2]string{
		{selector.HardwareAddress(), mac},
		{selector.PermanentAddress(), mac},
		{selector.PCIID(), ""},
		{selector.KernelDriver(), linkDriver},
		{selector.Bus(), linkBus},
	} {
		if pair[0] == "" {
			continue
		}
		if match, err := path.Match(pair[0], pair[1]); err != nil || !match {
			return false
		}
	}
	return selector.Physical() == nil || *selector.Physical()
}

// followNetwork lets the active configuration have its effect on the machine's addresses: at once during a boot, and a moment
// later while somebody may wait for an answer.
func (s *system) followNetwork() {
	s.mu.Lock()
	up := s.api != nil
	s.mu.Unlock()
	if !up {
		s.moveAddress()
		return
	}
	s.workers.Go(func() {
		if sleep(s.ctx, linkDelay) == nil {
			s.moveAddress()
		}
	})
}

// moveAddress cuts the machine off once it no longer has the address that everybody knows it by, and connects it again when it
// has. Whoever has the new address as well loses the connections that are open.
func (s *system) moveAddress() {
	addresses := s.linkAddresses(s.activeConfig())
	static, leased := has(addresses, s.m.spec.Address), has(addresses, s.m.spec.DHCPAddress)
	off := !static && !leased
	s.mu.Lock()
	changed := s.cutOff != off || (s.m.hasTwoAddresses() && (s.static != static || s.released == leased))
	s.cutOff, s.static, s.released = off, static, !leased
	s.mu.Unlock()
	s.m.fleet.followAddresses(s, addresses)
	for _, taken := range addresses {
		if m := s.m.fleet.byAddress(taken.Addr().String()); m != nil && m != s.m && m.system() != nil {
			m.system().dropConnections()
		}
	}
	if !changed {
		return
	}
	s.log.Info("the configuration moved the machine's address", "reachable", !off)
	if off {
		s.m.fleet.discovery.orphan(s, s.scaled(discoveryTTL))
	}
	s.m.faults.wake() // connections go silent, or break
	s.updateKubelet()
	s.kick()
	s.m.notify()
}

func has(addresses []netip.Prefix, address netip.Addr) bool {
	return slices.ContainsFunc(addresses, func(p netip.Prefix) bool { return p.Addr() == address })
}

// hasTwoAddresses reports whether DHCP assigns a different address than the machine's static one.
func (m *Machine) hasTwoAddresses() bool { return m.spec.DHCPAddress != m.spec.Address }

// owns reports whether an address is the static or the DHCP address of the machine.
func (m *Machine) owns(address netip.Addr) bool {
	return address == m.spec.Address || address == m.spec.DHCPAddress
}

// lacks reports whether a machine with two addresses does not currently have the given one.
func (m *Machine) lacks(address netip.Addr) bool {
	if !m.hasTwoAddresses() {
		return false
	}
	s := m.system()
	if s == nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if address == m.spec.DHCPAddress {
		return s.released
	}
	return !s.static
}

// Addresses returns the addresses that the machine's interface has, or nil while Talos is not running.
func (m *Machine) Addresses() []netip.Prefix {
	if s := m.system(); s != nil {
		return s.linkAddresses(s.activeConfig())
	}
	return nil
}

// isContested reports whether the configuration of another machine gives it the address of this one too.
func (m *Machine) isContested() bool { return m.fleet.contested(m.spec.Address) }

// isCutOff reports whether the active configuration keeps the machine from being reached.
func (s *system) isCutOff() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.cutOff
}

// Silent reports whether whatever is sent to the machine's API gets lost: its configuration took its address, or a fault does.
func (m *Machine) Silent() bool {
	s := m.system()
	return m.faults.has(FaultAPIBlackhole) || (s != nil && s.isCutOff())
}

// Lease power-cycles machines without an etcd member, and gives them new addresses while all of them are off.
func (f *Fleet) Lease(addresses map[*Machine]netip.Addr) {
	for m := range addresses {
		m.PowerOff()
	}
	f.mu.Lock()
	maps.DeleteFunc(f.byIP, func(_ netip.Addr, m *Machine) bool { return addresses[m].IsValid() })
	for m, address := range addresses {
		m.spec.Address, m.spec.DHCPAddress, f.byIP[address] = address, address, m
	}
	f.mu.Unlock()
	for m := range addresses {
		m.PowerOn()
	}
}
