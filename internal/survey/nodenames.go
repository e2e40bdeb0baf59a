package survey

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// matchNodenames finds machines that run under one Nodename. Their kubelets write to one Node in turns, so that it has now
// the UUID of the one and now that of the other: to cordon, drain or delete it for the one would hit the other, and not to
// find it means nothing. Nobody's Node is known then.
func (o *objects) matchNodenames() {
	running := make(map[string][]int, len(o.machines))
	for i := range o.machines {
		if m := &o.machines[i]; m.Nodename != "" && o.runs(i) {
			running[m.Nodename] = append(running[m.Nodename], i)
		}
	}
	for i := range o.machines {
		m := &o.machines[i]
		if node, _ := m.Node.Get(); m.Nodename == "" || (!node.Exists && !o.runs(i)) {
			continue // Nothing of it writes to a Node any more, and none is found that could be hit.
		}
		for _, k := range running[m.Nodename] {
			if k != i && uuidOf(&o.machines[k], o.declared[k]) != uuidOf(m, o.declared[i]) { // One that is declared twice is no two.
				m.SameNodename = append(m.SameNodename, o.machines[k].Name)
			}
		}
		if len(m.SameNodename) > 0 {
			m.LeftoverNodes = nil
			m.Node = facts.Unknown[facts.Node](fmt.Sprintf("its hostname %q is also that of %s", m.Nodename, strings.Join(m.SameNodename, ", ")))
		}
	}
}

// uuidOf is the SMBIOS UUID of a machine as it is pinned, else as it answers; empty if neither is known. One that was not asked has that of
// its last answer.
func uuidOf(m *facts.Machine, declares *v1alpha1.TalosMachine) string {
	if m.UUID == "" && m.Live.WasNotQueried() {
		return declares.ClaimedUUID()
	}
	live, _ := m.Live.Get()
	return cmp.Or(m.UUID, live.UUID)
}

// markHostnames names, for each machine, the other approved ones of the cluster that are declared with its hostname. A machine
// whose removal was completed has left it.
func (o *objects) markHostnames() {
	members := map[string][]string{}
	for i, m := range o.machines {
		if m.Approved && !m.Removed {
			members[o.declared[i].Hostname()] = append(members[o.declared[i].Hostname()], m.Name)
		}
	}
	for i := range o.machines {
		m := &o.machines[i]
		m.SameHostname = nil
		for _, other := range members[o.declared[i].Hostname()] {
			if other != m.Name {
				m.SameHostname = append(m.SameHostname, other)
			}
		}
	}
}

// runs reports whether the kubelet of a machine may write to a Node: whether it has a configuration and answers, now if it
// was asked now, else when it last was. A dead machine's replacement may have its hostname.
func (o *objects) runs(i int) bool {
	m := &o.machines[i]
	live, answers := m.Live.Get()
	switch {
	case m.Removed:
		return false
	case answers:
		return live.Mode == facts.Configured
	}
	stage := o.declared[i].Status.AtProvider.Stage
	return m.Live.WasNotQueried() && !slices.Contains([]string{"", v1alpha1.StageUnknown, v1alpha1.StageMaintenance}, stage)
}
