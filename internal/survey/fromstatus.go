package survey

import (
	"context"
	"strconv"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// yes is the value of a status field that is true.
const yes = "yes"

// FromStatus returns the last observed state from the status fields, and the unfinished operations. It queries no machine and reads only
// one namespace, so users can run it for a preview.
func FromStatus(
	ctx context.Context, r client.Reader, clk clock.PassiveClock, cluster types.NamespacedName,
) (facts.Cluster, []facts.Operation, error) {
	o, err := NewWith(r, nil, nil, clk).readObjects(ctx, cluster)
	if err != nil {
		return facts.Cluster{}, nil, err
	}
	operations, err := Operations(ctx, r, cluster, nil)
	if err != nil {
		return facts.Cluster{}, nil, err
	}
	members := membersFromStatus(o.cluster)
	for i, m := range o.declared {
		o.machines[i].Live, o.machines[i].Node = liveFromStatus(m, members), nodeFromStatus(m)
	}
	f := o.facts(facts.Status)
	if o.cluster != nil {
		f.Etcd = etcdFromStatus(o, members)
	}
	return f, operations, nil
}

func liveFromStatus(m *v1alpha1.TalosMachine, members map[string]facts.MemberID) facts.Known[facts.Live] {
	at, uuid := m.Status.AtProvider, m.Status.AtProvider.UUID
	if claimed := m.ClaimedUUID(); uuid == v1alpha1.PlainUUID(claimed) {
		uuid = claimed
	}
	switch at.Stage {
	case "":
		return facts.Unknown[facts.Live]("it has not been observed yet")
	case v1alpha1.StageUnknown:
		return facts.Unknown[facts.Live]("it was unreachable when it was last observed")
	case v1alpha1.StageMaintenance:
		return facts.Of(facts.Live{Mode: facts.Maintenance, UUID: uuid, BootID: facts.Of(at.BootID)})
	}
	live := facts.Live{
		Mode: facts.Configured, UUID: uuid, BootID: facts.Of(at.BootID), Stage: at.Stage, Ready: true, TalosVersion: facts.Of(at.TalosVersion),
		Nodename: facts.Of(at.NodeName), Member: facts.Unknown[facts.MemberID]("it does not run an etcd member"),
	}
	if id, runs := members[m.GetName()]; runs {
		live.Member = facts.Of(id)
	}
	return facts.Of(live)
}

func nodeFromStatus(m *v1alpha1.TalosMachine) facts.Known[facts.Node] {
	at := m.Status.AtProvider
	if at.NodeName == "" {
		return facts.Unknown[facts.Node]("its Node has not been observed yet")
	}
	return facts.Of(facts.Node{
		Exists: true, Name: at.NodeName, Ready: at.Stage != v1alpha1.StageUnknown, Cordoned: at.Cordoned, OwnCordon: at.Cordoned,
	})
}

// membersFromStatus returns the etcd member IDs by machine name.
func membersFromStatus(c *v1alpha1.TalosCluster) map[string]facts.MemberID {
	ids := map[string]facts.MemberID{}
	if c == nil {
		return ids
	}
	for _, e := range c.Status.AtProvider.Etcd.Members {
		if id, err := strconv.ParseUint(e.ID, 16, 64); err == nil && e.Machine != "" {
			ids[e.Machine] = facts.MemberID(id)
		}
	}
	return ids
}

// etcdFromStatus reconstructs the etcd state from the TalosCluster status. Each member that was last observed as healthy gets a view with
// the shared member list and leader.
func etcdFromStatus(o *objects, ids map[string]facts.MemberID) facts.Etcd {
	at := o.cluster.Status.AtProvider.Etcd
	var members []facts.Member
	var alarms []facts.Alarm
	leader := ids[at.Leader]
	for _, e := range at.Members {
		id, err := strconv.ParseUint(e.ID, 16, 64)
		if err != nil {
			continue
		}
		members = append(members, facts.Member{ID: facts.MemberID(id), Name: e.Machine, Learner: e.Learner})
		for _, a := range e.Alarms {
			alarms = append(alarms, facts.Alarm{Member: facts.MemberID(id), Name: a})
		}
	}
	etcd := facts.Etcd{Alarms: facts.Of(alarms)}
	for _, e := range at.Members {
		for _, m := range o.machines {
			if m.Name == e.Machine && e.Healthy == yes {
				etcd.Views = append(etcd.Views, facts.View{
					Machine: m.ID, Self: ids[m.Name], Learner: e.Learner, Members: facts.Of(members), Leader: leader, Healthy: facts.Of(true),
					Size: e.DatabaseMiB << 20, Storage: e.StorageVersion,
				})
			}
		}
	}
	return etcd
}
