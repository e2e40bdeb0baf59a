package simulator

import (
	"context"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/cluster"
)

const (
	// nodePoll is how often a machine looks at its Kubernetes node.
	nodePoll = 500 * time.Millisecond
	// lightNodePoll is the same for a control plane of a light fleet, and lightRestPoll once it is ready. Its workers never look.
	lightNodePoll = 10 * time.Second
	lightRestPoll = time.Minute
)

// observe keeps the resources up to date with what the machine is, from the boot's first moment to its last.
func (s *system) observe() {
	for {
		s.refresh()
		var poll <-chan time.Time
		if every := s.pollEvery(); every > 0 {
			poll = time.After(every)
		}
		select {
		case <-s.dirty:
		case <-poll:
		case <-s.ctx.Done():
			return
		}
	}
}

// pollEvery is how long what nobody tells the machine of may go unseen; zero if there is nothing of that kind.
func (s *system) pollEvery() time.Duration {
	o, worker := s.m.fleet.opts, !s.isControlPlane()
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !o.Kubernetes, o.Light && worker:
		return 0
	case !o.Light:
		return nodePoll
	case len(s.unmet) > 0:
		return lightNodePoll
	case o.FakeClusters:
		return 0
	}
	return lightRestPoll
}

// refresh brings every resource that can change up to date. It only writes what differs.
func (s *system) refresh() {
	if s.ctx.Err() != nil {
		return
	}
	s.followEtcd()
	s.campaign()
	s.publishNetwork()
	s.publishVolumes()
	s.publishMeta()
	s.publishServices()
	s.publishCluster()
	s.publishNode()
	s.refreshStatus()
}

// put writes a resource. The state is in memory and refuses only what is out of date: the next refresh writes again.
func (s *system) put(write func(context.Context) error) {
	if err := write(context.Background()); err != nil {
		s.log.Debug("cannot write resource", "error", err)
	}
}

// announce tells the machines of the cluster about this one.
func (s *system) announce() {
	s.announcing.Lock() // or it could come after the word that the machine is gone
	defer s.announcing.Unlock()
	cfg, clusterID := s.activeConfig(), s.clusterID()
	s.mu.Lock()
	gone, up := s.gone || s.cutOff, s.api != nil
	s.mu.Unlock()
	if clusterID == "" || gone || !up || s.ctx.Err() != nil {
		return
	}
	spec := cluster.AffiliateSpec{
		NodeID:          s.m.disks.nodeIdentity(),
		Addresses:       addressList(s.m.spec.Address),
		Hostname:        s.hostname(),
		Nodename:        s.kubeletName(),
		OperatingSystem: "Talos (" + s.version + ")",
		MachineType:     cfg.Machine().Type(),
	}
	if cfg.Machine().Type().IsControlPlane() {
		spec.ControlPlane = &cluster.ControlPlane{APIServerPort: constants.DefaultControlPlanePort}
	}
	s.m.fleet.discovery.publish(clusterID, affiliate{spec: spec, owner: s})
}
