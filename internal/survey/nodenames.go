package survey

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// matchNodenames finds machines that use the same Node name, and marks their Nodes as unknown. Their kubelets overwrite the same Node, so
// its UUID alternates between the machines. Cordoning, draining or deleting it for one machine would affect the other, and a failed
// lookup by UUID is inconclusive.
func (o *objects) matchNodenames() {
	running := make(map[string][]int, len(o.machines))
	for i := range o.machines {
		if m := &o.machines[i]; m.Nodename != "" && o.mayUpdateNode(i) {
			running[m.Nodename] = append(running[m.Nodename], i)
		}
	}
	for i := range o.machines {
		m := &o.machines[i]
		if node, _ := m.Node.Get(); m.Nodename == "" || (!node.Exists && !o.mayUpdateNode(i)) {
			continue // The machine no longer updates a Node, and has no Node that could be affected.
		}
		for _, k := range running[m.Nodename] {
			if k != i && uuidOf(&o.machines[k], o.declared[k]) != uuidOf(m, o.declared[i]) { // Skip two objects for one machine.
				m.SameNodename = append(m.SameNodename, o.machines[k].Name)
			}
		}
		if len(m.SameNodename) > 0 {
			m.LeftoverNodes = nil
			m.Node = facts.Unknown[facts.Node](fmt.Sprintf("its hostname %q is also used by %s", m.Nodename, strings.Join(m.SameNodename, ", ")))
		}
	}
}

// uuidOf returns the pinned SMBIOS UUID of a machine, or else the UUID that it reports, or an empty string. For a machine that was not
// queried, it uses the last reported UUID.
func uuidOf(m *facts.Machine, object *v1alpha1.TalosMachine) string {
	if m.UUID == "" && m.Live.WasNotQueried() {
		return object.ClaimedUUID()
	}
	live, _ := m.Live.Get()
	return cmp.Or(m.UUID, live.UUID)
}

// markHostnames records, for each machine, the other approved machines of the cluster that specify the same hostname. Machines whose
// removal is complete are ignored.
func (o *objects) markHostnames() {
	byLabel := map[string][]int{}
	for i, m := range o.machines {
		if m.Approved && !m.Removed {
			byLabel[o.declared[i].ShortHostname()] = append(byLabel[o.declared[i].ShortHostname()], i)
		}
	}
	for i := range o.machines {
		m := &o.machines[i]
		m.SameHostname, m.SameLabel = nil, nil
		for _, k := range byLabel[o.declared[i].ShortHostname()] {
			switch other := &o.machines[k]; {
			case k == i:
			case (m.Role == facts.Worker || other.Role == facts.Worker) && o.declared[i].Hostname() != o.declared[k].Hostname():
				m.SameLabel = append(m.SameLabel, other.Name)
			default:
				m.SameHostname = append(m.SameHostname, other.Name)
			}
		}
	}
}

// mayUpdateNode reports whether the kubelet of a machine may be updating a Node, which requires a configured and reachable machine. If
// the machine was not queried, its last status is used. An unreachable machine does not count, because its replacement may reuse the
// hostname.
func (o *objects) mayUpdateNode(i int) bool {
	m := &o.machines[i]
	live, reachable := m.Live.Get()
	switch {
	case m.Removed:
		return false
	case reachable:
		return live.Mode == facts.Configured
	}
	stage := o.declared[i].Status.AtProvider.Stage
	return m.Live.WasNotQueried() && !slices.Contains([]string{"", v1alpha1.StageUnknown, v1alpha1.StageMaintenance}, stage)
}
