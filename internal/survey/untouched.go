package survey

import (
	"fmt"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// isUntouched reports whether it is certain that the provider never sent anything to the machine for this object. The external name is
// set before the first configuration is sent, with a resource version check, or by a user who imports a machine. If Crossplane calls
// Create, it sets the external-create-pending annotation even earlier and never removes it. A machine that was observed as configured has
// a boot ID in its status, which is not available in maintenance mode.
func isUntouched(m *v1alpha1.TalosMachine) bool {
	_, begun := m.GetAnnotations()[v1alpha1.AnnotationRemovalRecord]
	at := m.Status.AtProvider
	return meta.GetExternalCreatePending(m).IsZero() && meta.GetExternalName(m) == "" && !begun &&
		at.BootID == "" && at.NodeName == "" && (at.Etcd == nil || at.Etcd.MemberID == "")
}

// matchUntouched corrects the Untouched fact with the observed state. A machine with a configuration or a Node was set up for an earlier
// object, for example before this TalosMachine was re-created. A Node with the machine's hostname that belongs to no other machine may
// also be a leftover. uuids returns the UUIDs of all machines.
func (o *objects) matchUntouched(r nodeReader, i int, uuids func() map[string]bool) {
	m := &o.machines[i]
	live, _ := m.Live.Get()
	node, known := m.Node.Get()
	if live.Mode == facts.Configured || node.Exists {
		m.Untouched = false
	}
	if !m.Untouched || known {
		return
	}
	name := o.declared[i].Hostname()
	if r.byName(name) == nil { // The Node name has the domain only with registerWithFQDN.
		name = o.declared[i].ShortHostname()
	}
	if n := r.byName(name); n != nil && !uuids()[strings.ToLower(n.Status.NodeInfo.SystemUUID)] {
		m.LeftoverNodes = []string{name}
		m.Node = facts.Unknown[facts.Node](fmt.Sprintf("Node %s has the hostname of this machine and belongs to no other machine, so it "+
			"may predate this TalosMachine", name))
	}
}

// uuids returns the known UUIDs of the cluster's machines in lower case.
func (o *objects) uuids() map[string]bool {
	all := make(map[string]bool, len(o.machines))
	for i := range o.machines {
		all[strings.ToLower(uuidOf(&o.machines[i], o.declared[i]))] = true
	}
	delete(all, "")
	return all
}
