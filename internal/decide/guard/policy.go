package guard

import (
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/gate"
)

// Policy refuses to change a machine that is paused, or whose management policies do not grant the access.
func Policy(m facts.Machine, access facts.Access) *Refusal {
	if m.Restrictions.Paused {
		return Refuse(reasons.MachineReadOnly, "Remove its crossplane.io/paused annotation",
			"TalosMachine %s is paused, so the provider does not change the machine", m.Name)
	}
	var missing []string
	if m.Restrictions.NoUpdate && access != facts.Delete {
		missing = append(missing, "Update")
	}
	if m.Restrictions.NoDelete && access != facts.Update {
		missing = append(missing, "Delete")
	}
	if len(missing) == 0 {
		return nil
	}
	return Refuse(reasons.MachineReadOnly, "Add "+strings.Join(missing, " and ")+" to its spec.managementPolicies",
		"The management policies of TalosMachine %s do not allow this change", m.Name).CoveringPolicies()
}

// Recovery refuses a restore or a CA rotation while a gate stops it.
func Recovery(f facts.Cluster) *Refusal {
	reason, message := gate.Closed(f, facts.Machine{}, gate.Recovery)
	problem, nextStep, isClosed := strings.Cut(message, ". ")
	if !isClosed {
		return nil
	}
	return Refuse(reason, nextStep, "%s", problem)
}

// Peer refuses to remove the target's etcd member through another control plane if every healthy voter is paused or observe-only.
func Peer(f facts.Cluster, t facts.MachineID) *Refusal {
	var refusal *Refusal
	for _, v := range etcd.Healthy(etcd.Voters(f, t)) {
		m, _ := f.Machine(v.Machine)
		if !m.Restrictions.IsReadOnly() {
			return nil
		}
		refusal = Policy(m, facts.Update)
	}
	return refusal
}
