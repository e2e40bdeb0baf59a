package survey

import (
	"fmt"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// untouched reports whether it is certain that nothing was ever sent to a machine for this object. Its external name is written before a
// configuration leaves, against the object's latest version, or by a person who imports a machine. Where Crossplane calls Create, the
// annotation external-create-pending comes even before that, and stays. A machine that was seen with a configuration has told its boot
// ID, which a blank one does not.
func untouched(m *v1alpha1.TalosMachine) bool {
	_, begun := m.GetAnnotations()[v1alpha1.AnnotationRemovalRecord]
	at := m.Status.AtProvider
	return meta.GetExternalCreatePending(m).IsZero() && meta.GetExternalName(m) == "" && !begun &&
		at.BootID == "" && at.NodeName == "" && (at.Etcd == nil || at.Etcd.MemberID == "")
}

// matchUntouched has what was seen of a machine count against what its object says. One that has a configuration or a Node was
// given that for another object: this one may have been created anew. A Node by its hostname that is of no other machine may be
// its own as well. The UUIDs are those of all machines.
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
	if n := r.named(name); n != nil && !uuids()[strings.ToLower(n.Status.NodeInfo.SystemUUID)] {
		m.LeftoverNodes = []string{name}
		m.Node = facts.Unknown[facts.Node](fmt.Sprintf("Node %s has its hostname and is of no other machine, so it may be from before this "+
			"TalosMachine was created", name))
	}
}

// uuids are those of the machines of the cluster, in lower case, as far as they are known.
func (o *objects) uuids() map[string]bool {
	all := make(map[string]bool, len(o.machines))
	for i := range o.machines {
		all[strings.ToLower(uuidOf(&o.machines[i], o.declared[i]))] = true
	}
	delete(all, "")
	return all
}
