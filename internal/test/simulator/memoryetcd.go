package simulator

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"sync/atomic"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
)

// A memoryEtcd reports the status of an etcd member without running one; see Options.FakeClusters. Every running control plane of a
// cluster is a voter. The healthy voter with the lowest ID leads if there is a quorum.
type memoryEtcd struct {
	machine.UnimplementedMachineServiceServer

	s       *system
	started atomic.Bool
}

var errNoMembershipChanges = status.Error(codes.Unimplemented, "the etcd of a fake cluster has a fixed membership")

func (e *memoryEtcd) Start()                    { e.started.Store(true) }
func (e *memoryEtcd) Stop()                     { e.started.Store(false) }
func (e *memoryEtcd) Halt()                     { e.Stop() }
func (*memoryEtcd) Bootstrap(bool, bool) error  { return errNoMembershipChanges }
func (*memoryEtcd) Leave(context.Context) error { return errNoMembershipChanges }

func (e *memoryEtcd) state() etcdState {
	switch {
	case !e.started.Load():
		return etcdState{State: svcFinished, LastMessage: "Service finished successfully"}
	case e.s.m.faults.has(FaultEtcdStopped):
		return etcdState{State: svcRunning, Known: true, LastMessage: "context deadline exceeded"}
	}
	return etcdState{State: svcRunning, Known: true, Healthy: true, MemberID: memoryMemberID(e.s)}
}

func memoryMemberID(s *system) uint64 {
	return uint64(binary.BigEndian.Uint32(s.m.spec.Address.AsSlice()))
}

// voters returns the members by ID, and the ID of the leader or zero. Like Talos, it blocks while the local member is stopped.
func (e *memoryEtcd) voters(ctx context.Context) (all []*system, leader uint64, err error) {
	if err := e.s.m.faults.pass(ctx, FaultEtcdStopped); err != nil {
		return nil, 0, status.FromContextError(err).Err()
	}
	all = e.s.m.fleet.controlPlanes(e.s.clusterID())
	slices.SortFunc(all, func(a, b *system) int { return cmp.Compare(memoryMemberID(a), memoryMemberID(b)) })
	healthy := slices.DeleteFunc(slices.Clone(all), func(s *system) bool {
		state, _ := s.etcdState()
		return !state.Healthy
	})
	if len(healthy) > len(all)/2 {
		leader = memoryMemberID(healthy[0])
	}
	return all, leader, nil
}

func (e *memoryEtcd) EtcdStatus(ctx context.Context, _ *emptypb.Empty) (*machine.EtcdStatusResponse, error) {
	_, leader, err := e.voters(ctx)
	if err != nil {
		return nil, err
	}
	// Even an idle cluster writes constantly, for example to renew Leases.
	index := uint64(time.Now().Unix())
	return &machine.EtcdStatusResponse{Messages: []*machine.EtcdStatus{{MemberStatus: &machine.EtcdMemberStatus{
		MemberId: memoryMemberID(e.s), Leader: leader, RaftTerm: 2, RaftIndex: index, RaftAppliedIndex: index,
		ProtocolVersion: "3.6.11", StorageVersion: "3.6.0", DbSize: 20 << 20, DbSizeInUse: 8<<20 + int64(index%300)<<12,
	}}}}, nil
}

func (e *memoryEtcd) EtcdMemberList(ctx context.Context, _ *machine.EtcdMemberListRequest) (*machine.EtcdMemberListResponse, error) {
	all, _, err := e.voters(ctx)
	if err != nil {
		return nil, err
	}
	list := &machine.EtcdMembers{}
	for _, s := range all {
		at := "https://" + s.m.spec.Address.String()
		list.Members = append(list.Members, &machine.EtcdMember{
			Id: memoryMemberID(s), Hostname: s.hostname(), PeerUrls: []string{at + ":2380"}, ClientUrls: []string{at + ":2379"},
		})
	}
	return &machine.EtcdMemberListResponse{Messages: []*machine.EtcdMembers{list}}, nil
}

func (e *memoryEtcd) EtcdAlarmList(ctx context.Context, _ *emptypb.Empty) (*machine.EtcdAlarmListResponse, error) {
	if _, _, err := e.voters(ctx); err != nil {
		return nil, err
	}
	return &machine.EtcdAlarmListResponse{Messages: []*machine.EtcdAlarm{{}}}, nil
}
