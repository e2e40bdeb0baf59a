package simulator

import (
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

// virtualIPLease is the lifetime of the etcd lease of a candidate for a virtual IP.
const virtualIPLease = time.Minute

// An election assigns the virtual IPs of one cluster. Each address belongs to its first candidate.
type election struct {
	mu         sync.Mutex
	candidates []*candidate
}

type candidate struct {
	s       *system
	address netip.Addr
	// isAbandoned is true if the machine could not resign. The entry then blocks later candidates until its lease expires.
	isAbandoned bool
}

// heldBy returns the virtual IPs of a machine.
func (e *election) heldBy(s *system) (held []netip.Addr) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, c := range e.candidates {
		if c.s == s && e.isHolder(c) {
			held = append(held, c.address)
		}
	}
	return held
}

func (e *election) isHolder(c *candidate) bool {
	first := slices.IndexFunc(e.candidates, func(other *candidate) bool { return other.address == c.address })
	return e.candidates[first] == c && !c.isAbandoned
}

// join queues a machine for the addresses for which it is not yet a candidate.
func (e *election) join(s *system, addresses []netip.Addr) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, address := range addresses {
		if !slices.ContainsFunc(e.candidates, func(c *candidate) bool { return c.s == s && c.address == address && !c.isAbandoned }) {
			e.candidates = append(e.candidates, &candidate{s: s, address: address})
		}
	}
}

// remove deletes the matching candidates. If there are any, all machines in the election update their addresses.
func (e *election) remove(matches func(*candidate) bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	before := e.candidates
	if e.candidates = slices.DeleteFunc(slices.Clone(before), matches); len(e.candidates) < len(before) {
		for _, c := range before {
			c.s.kick()
		}
	}
}

// abandon starts the expiry of the leases of a machine.
func (e *election) abandon(s *system) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, c := range e.candidates {
		if c.s == s && !c.isAbandoned {
			c.isAbandoned = true
			time.AfterFunc(s.scaled(virtualIPLease), func() { e.remove(func(other *candidate) bool { return other == c }) })
		}
	}
}

// campaign updates the machine's part in the election. A machine joins and resigns through its own etcd member.
func (s *system) campaign() {
	var addresses []netip.Addr
	if s.isControlPlane() && !s.stoppingPods.Load() {
		cfg := s.activeConfig()
		for _, v := range cfg.NetworkVirtualIPConfigs() {
			if slices.Contains(s.linkNames(cfg), v.Link()) {
				addresses = append(addresses, v.VIP())
			}
		}
	}
	if len(addresses) > 0 {
		s.election.Store(&s.m.fleet.cluster(s.clusterID()).election)
	}
	e := s.election.Load()
	if e == nil {
		return
	}
	etcd, _ := s.etcdState()
	if etcd.State != svcRunning {
		e.abandon(s)
		return
	}
	e.remove(func(c *candidate) bool { return c.s == s && !c.isAbandoned && !slices.Contains(addresses, c.address) })
	if etcd.Healthy {
		e.join(s, addresses)
	}
}

// resignWithAPIServer releases the virtual IPs of a machine that is about to lose the status of its API server pod. Talos reacts only to
// the removal of that status, so a kubelet restart has no effect until the status exists again.
func (s *system) resignWithAPIServer() {
	e := s.election.Load()
	if e == nil {
		return
	}
	for id := range s.podStatuses() {
		if strings.HasPrefix(id, "kube-system/kube-apiserver-") {
			e.remove(func(c *candidate) bool { return c.s == s && e.isHolder(c) })
		}
	}
}

// virtualIPs returns the virtual IPs that the machine holds.
func (s *system) virtualIPs() (held []netip.Prefix) {
	if e := s.election.Load(); e != nil {
		for _, address := range e.heldBy(s) {
			held = append(held, netip.PrefixFrom(address, address.BitLen()))
		}
	}
	return held
}
