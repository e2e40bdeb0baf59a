package talos

import (
	"context"
	"net/url"

	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/maesh/provider-ichor/internal/talos/address"
)

// EtcdStatus is the status that one machine's etcd member reports.
type EtcdStatus struct {
	// Member is the member ID. Leader is the ID of the leader that the member follows, or zero if it has none.
	Member, Leader uint64
	// Term is the current Raft term. AppliedIndex trails RaftIndex by the number of entries that are not applied yet.
	Term, RaftIndex, AppliedIndex uint64
	// Storage is the oldest etcd version that can read the member's database.
	Storage string
	// Size is the database size in bytes, and InUse is the number of those bytes that hold data.
	Size, InUse int64
	// Learner is true for a non-voting member.
	Learner bool
	// Errors lists the errors that the member reports, such as "etcdserver: no leader" or an alarm.
	Errors []string
}

// A Member is one entry of etcd's member list.
type Member struct {
	ID uint64
	// Name is empty if the member was added but has never started.
	Name string
	// Learner is true for a non-voting member.
	Learner bool
	// PeerHosts are the hosts of its peer URLs, in etcd's order.
	PeerHosts []string
}

// An Alarm is raised by etcd for one member.
type Alarm struct {
	Member uint64
	// Name is NOSPACE or CORRUPT.
	Name string
}

// EtcdStatus reads the status of the machine's etcd member. It works without quorum, and also on learners.
func (c *Client) EtcdStatus(ctx context.Context) (EtcdStatus, error) {
	return read(ctx, c, "read the etcd status", func(ctx context.Context, n *conn) (out EtcdStatus, _ error) {
		m, err := singleMessage(n.machine.EtcdStatus(ctx, &emptypb.Empty{}))
		if err != nil {
			return out, err
		}
		s := m.GetMemberStatus()
		if s.GetMemberId() == 0 {
			return out, responseError(Other, "the machine returned no etcd member ID")
		}
		return EtcdStatus{
			Member: s.GetMemberId(), Leader: s.GetLeader(),
			Term: s.GetRaftTerm(), RaftIndex: s.GetRaftIndex(), AppliedIndex: s.GetRaftAppliedIndex(),
			Storage: s.GetStorageVersion(), Size: s.GetDbSize(), InUse: s.GetDbSizeInUse(),
			Learner: s.GetIsLearner(), Errors: s.GetErrors(),
		}, nil
	})
}

// EtcdMembers reads the member list from the machine's local etcd member only. The member must be a voter and have a leader; otherwise
// the error has the class IsLearner, NoLeader or Timeout.
func (c *Client) EtcdMembers(ctx context.Context) ([]Member, error) {
	return read(ctx, c, "list the etcd members", func(ctx context.Context, n *conn) (out []Member, _ error) {
		m, err := singleMessage(n.machine.EtcdMemberList(ctx, &machineapi.EtcdMemberListRequest{QueryLocal: true}))
		if err != nil {
			return out, err
		}
		for _, e := range m.GetMembers() {
			out = append(out, Member{ID: e.GetId(), Name: e.GetHostname(), Learner: e.GetIsLearner(), PeerHosts: hostsOf(e.GetPeerUrls())})
		}
		if len(out) == 0 {
			return out, responseError(Other, "the machine returned an empty etcd member list")
		}
		return out, nil
	})
}

// EtcdAlarms reads the alarms that are raised for any member.
func (c *Client) EtcdAlarms(ctx context.Context) ([]Alarm, error) {
	return read(ctx, c, "list the etcd alarms", func(ctx context.Context, n *conn) (out []Alarm, _ error) {
		r, err := n.machine.EtcdAlarmList(ctx, &emptypb.Empty{})
		if err != nil {
			return out, err
		}
		for _, m := range r.GetMessages() {
			for _, a := range m.GetMemberAlarms() {
				if a.GetAlarm() != machineapi.EtcdMemberAlarm_NONE {
					out = append(out, Alarm{Member: a.GetMemberId(), Name: a.GetAlarm().String()})
				}
			}
		}
		return out, nil
	})
}

// hostsOf returns the host of each URL, normalized like a machine address. A URL that cannot be parsed is returned unchanged, so it can
// be displayed but matches no machine.
func hostsOf(urls []string) []string {
	var out []string
	for _, raw := range urls {
		if u, err := url.Parse(raw); err == nil && u.Hostname() != "" {
			out = append(out, address.Host(u.Hostname()))
			continue
		}
		out = append(out, raw)
	}
	return out
}
