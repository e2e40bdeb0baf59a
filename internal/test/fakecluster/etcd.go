package fakecluster

import (
	"cmp"
	"errors"
	"slices"

	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/fakeetcd"
)

// A peer holds the attributes of an etcd member other than its name.
type peer struct {
	host    string
	learner bool
}

// AddLearner adds an etcd learner and returns its ID. A member that has not started has no name.
func (c *Cluster) AddLearner(name, host string) uint64 {
	c.lastID++
	c.Members[c.lastID], c.peers[c.lastID] = name, peer{host: host, learner: true}
	return c.lastID
}

// MemberList returns the etcd members, sorted by name.
func (c *Cluster) MemberList() []talos.Member {
	var list []talos.Member
	for id, name := range c.Members {
		p := c.peers[id]
		if p.host == "" {
			p.host = c.Machine(name).Address
		}
		list = append(list, talos.Member{ID: id, Name: name, Learner: p.learner, PeerHosts: []string{p.host}})
	}
	slices.SortFunc(list, func(a, b talos.Member) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return list
}

// Learner returns the etcd learner, if there is one.
func (c *Cluster) Learner() (talos.Member, bool) {
	for _, m := range c.MemberList() {
		if m.Learner {
			return m, true
		}
	}
	return talos.Member{}, false
}

func (c *Cluster) isListed(id uint64) bool {
	_, ok := c.Members[id]
	return ok
}

func (c *Cluster) isVoter(id uint64) bool { return c.isListed(id) && !c.peers[id].learner }

func (c *Cluster) isHealthy(id uint64) bool {
	return slices.ContainsFunc(c.Machines, func(m *Machine) bool { return m.Member == id && m.up() })
}

// HasQuorum reports whether etcd has quorum.
func (c *Cluster) HasQuorum() bool { return c.HasQuorumWithout(0) }

// HasQuorumWithout reports whether etcd would have quorum after the removal of a member.
func (c *Cluster) HasQuorumWithout(removed uint64) bool {
	voters, healthy := c.countVoters(removed)
	return !c.Leaderless && healthy > voters/2
}

// HealthyVoters returns the number of healthy etcd voters.
func (c *Cluster) HealthyVoters() int {
	_, healthy := c.countVoters(0)
	return healthy
}

// acceptsMember reports whether etcd would add a member, even as a learner.
func (c *Cluster) acceptsMember() bool {
	return c.HasQuorum() && fakeetcd.AcceptsMember(c.countVoters(0))
}

func (c *Cluster) countVoters(removed uint64) (voters, healthy int) {
	for id := range c.Members {
		if id != removed && c.isVoter(id) {
			if voters++; c.isHealthy(id) {
				healthy++
			}
		}
	}
	return voters, healthy
}

// elect replaces a leader that is not healthy. It discards the members if no machine has their data.
func (c *Cluster) elect() {
	if !slices.ContainsFunc(c.Machines, func(m *Machine) bool { return c.isListed(m.Member) }) {
		clear(c.Members)
	}
	if c.isVoter(c.Leader) && c.isHealthy(c.Leader) {
		return
	}
	c.Leader = 0
	if i := slices.IndexFunc(c.Machines, func(m *Machine) bool { return c.isVoter(m.Member) && m.up() }); i >= 0 {
		c.Leader = c.Machines[i].Member
	}
}

// RemoveMember removes an etcd member. A removal that breaks the quorum fails the test, unless a detailed cluster rejects it.
func (c *Cluster) RemoveMember(id uint64) error {
	if c.isDetailed() {
		switch {
		case !c.HasQuorum():
			return errors.New("etcdserver: request timed out")
		case !c.isListed(id):
			return errors.New("etcdserver: member not found")
		case len(c.Members) > 1 && !c.HasQuorumWithout(id):
			return errors.New("etcdserver: unhealthy cluster")
		}
	}
	delete(c.Members, id)
	c.Alarms = slices.DeleteFunc(c.Alarms, func(a talos.Alarm) bool { return a.Member == id })
	if c.Leader == id {
		c.Leader = 0
		for other := range c.Members {
			if c.isVoter(other) {
				c.Leader = max(c.Leader, other)
			}
		}
	}
	if !c.Teardown && !c.HasQuorum() {
		c.Violatedf("I1: etcd lost its quorum by the removal of member %x", id)
	}
	return nil
}

// BeginEtcd makes the machine a running etcd voter, whether or not etcd has quorum.
func (m *Machine) BeginEtcd() {
	c := m.cluster
	m.Stage, m.Member = Running, uint64(0xa1+slices.Index(c.Machines, m))
	if c.isDetailed() {
		m.Member = c.AddLearner(m.Name, m.Address)
		c.peers[m.Member] = peer{host: m.Address}
	}
	c.Members[m.Member], c.Leader = m.Name, cmp.Or(c.Leader, m.Member)
}

// ReplaceEtcd makes the machine the only member of a new etcd cluster.
func (m *Machine) ReplaceEtcd() {
	clear(m.cluster.Members)
	m.cluster.Leader = 0
	m.BeginEtcd()
}

// join completes a boot. As in Talos, a control plane that lost its data first removes any etcd member with its name. A control plane
// that never had data waits until etcd accepts it.
func (m *Machine) join() {
	c := m.cluster
	if m.ControlPlane && m.Member == 0 {
		if c.acceptsMember() {
			m.BeginEtcd()
		}
		return
	}
	m.Stage = Running
	if !m.ControlPlane || c.isListed(m.Member) || !c.HasQuorum() {
		return
	}
	for id, name := range c.Members {
		if name == m.Name {
			delete(c.Members, id)
			c.Violatedf("%s has thrown member %x out of etcd past every guard", m.Name, id)
		}
	}
	if c.acceptsMember() {
		c.Members[m.Member] = m.Name
	} else {
		m.Stage = Booting
	}
}

// joinGradually takes the next step by which a machine of a detailed cluster joins etcd and Kubernetes.
func (m *Machine) joinGradually() {
	c := m.cluster
	if m.Etcd.State == "Preparing" {
		m.Etcd = talos.Service{}
	}
	if m.Stage == Booting && m.Member == 0 && m.Etcd.State == "Failed" {
		return // The boot sequence waits for etcd.
	}
	if m.IsControlPlane() && m.Etcd.State == "" && m.OldCluster == nil {
		switch _, hasLearner := c.Learner(); {
		case c.isListed(m.Member):
			p := c.peers[m.Member]
			c.peers[m.Member] = peer{host: p.host, learner: p.learner && m.NeverPromoted}
		case m.Member != 0:
			m.Stage, m.Etcd = Running, talos.Service{State: "Failed", Says: "the member has been permanently removed from the cluster"}
			return
		case hasLearner || !c.acceptsMember():
			return
		default:
			m.Member = c.AddLearner(m.identify().Hostname, m.Address)
		}
	}
	m.Stage = Running
	if m.Active != nil && c.HasQuorum() && c.Node(m.Hostname()) == nil {
		c.RegisterNode(m.Hostname(), m.UUID, m.joinTaints()...)
	}
}

// up reports whether the machine can run an etcd member.
func (m *Machine) up() bool {
	return !m.Unreachable && m.Down == "" && m.Stage == Running && !m.Database.Failed && m.Etcd.State == ""
}

// servesEtcd reports whether the machine runs an etcd member that accepts requests.
func (m *Machine) servesEtcd() bool {
	c := m.cluster
	return m.OldCluster != nil || (c.isListed(m.Member) && m.respondsToClients() && (m.up() || !c.isDetailed()))
}

func (m *Machine) etcdService() talos.Service {
	switch {
	case m.Etcd.State != "":
		return m.Etcd
	case m.Database.Failed:
		return talos.Service{State: "Failed"}
	case m.Member == 0:
		return talos.Service{State: "Preparing"}
	case !m.cluster.isListed(m.Member) && m.OldCluster == nil:
		return talos.Service{State: "Finished"}
	}
	return talos.Service{State: "Running"}
}

func (m *Machine) etcdStatus() (talos.EtcdStatus, []talos.Member) {
	c := m.cluster
	members := c.MemberList()
	s := talos.EtcdStatus{
		Member: m.Member, Leader: c.Leader, Learner: c.peers[m.Member].learner, Term: 7, RaftIndex: m.Database.Revision,
		Storage: cmp.Or(m.Database.Version, "3.6.0"), Size: 1000 + m.Unused, InUse: 1000,
	}
	if m.OldCluster != nil {
		members, s.Leader = slices.Clone(m.OldCluster), m.OldCluster[len(m.OldCluster)-1].ID
	}
	if m.StaleMembers != nil {
		members = slices.Clone(m.StaleMembers)
	}
	if !c.HasQuorum() {
		s.Leader, s.Errors = 0, []string{"etcdserver: no leader"}
	}
	return s, members
}
