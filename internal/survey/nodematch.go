package survey

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// These indexes find Nodes by the lowercase SMBIOS UUID and by the machine ID. A Node whose kubelet never reported is not indexed.
const (
	byUUID      = "uuid"
	byMachineID = "machineID"
)

// NodeIndexers returns the indexes that a survey needs to look up Nodes by more than their name.
func NodeIndexers() cache.Indexers {
	index := func(key func(corev1.NodeSystemInfo) string) cache.IndexFunc {
		return func(o any) ([]string, error) {
			if n, ok := o.(*corev1.Node); ok && key(n.Status.NodeInfo) != "" {
				return []string{key(n.Status.NodeInfo)}, nil
			}
			return nil, nil
		}
	}
	return cache.Indexers{
		byUUID:      index(func(i corev1.NodeSystemInfo) string { return strings.ToLower(i.SystemUUID) }),
		byMachineID: index(func(i corev1.NodeSystemInfo) string { return i.MachineID }),
	}
}

func (r nodeReader) lookUp(index, key string) []*corev1.Node {
	if r.index == nil || key == "" {
		return nil
	}
	found, _ := r.index.ByIndex(index, key) // The index always exists.
	return nodesIn(found)
}

// nodeOf finds the Node of a machine. If the machine now reports another name than that Node has, the result is unknown, because the Node
// may belong to another machine.
func (r nodeReader) nodeOf(m *facts.Machine, object *v1alpha1.TalosMachine) facts.Known[facts.Node] {
	own, hasName := reportedNodename(m)
	m.Nodename, m.SameNodename, m.LeftoverNodes = cmp.Or(own, object.Status.AtProvider.NodeName), nil, nil
	if r.why != "" {
		return facts.Unknown[facts.Node](r.why)
	}
	uuid := uuidOf(m, object)
	switch found, former := r.withoutFormer(r.candidates(m, uuid, object), m, own); {
	case len(found) > 1:
		for _, n := range found {
			m.LeftoverNodes = append(m.LeftoverNodes, n.GetName())
		}
		slices.Sort(m.LeftoverNodes)
		return facts.Unknown[facts.Node](fmt.Sprintf("multiple Nodes have the UUID of this machine: %s", strings.Join(m.LeftoverNodes, ", ")))
	case len(found) == 1 && hasName && found[0].GetName() != own:
		m.LeftoverNodes = []string{found[0].GetName()}
		return facts.Unknown[facts.Node](
			fmt.Sprintf("Node %s has the UUID of this machine, but the kubelet now uses the name %s", found[0].GetName(), own),
		)
	case len(found) == 1:
		m.Nodename = found[0].GetName()
		node := r.nodeFacts(found[0], object)
		if node.Former = former; !hasUniqueUUID(found[0], uuid, object) {
			node.MachineID = found[0].Status.NodeInfo.MachineID
		}
		return facts.Of(node)
	case uuid == "":
		return r.unidentifiedNode(m, object)
	case hasName && r.byName(own) != nil:
		// This machine's kubelet has not updated the Node yet, or another kubelet has overwritten it.
		m.LeftoverNodes = []string{own}
		return facts.Unknown[facts.Node](fmt.Sprintf("Node %s has the name of this machine but the UUID of another machine", own))
	}
	return r.missingNode(m, object)
}

// withoutFormer separates the Node that a machine had before its hostname changed. The provider has drained that Node, or the kubelet has
// used it in the current boot. Any other Node with the UUID may belong to a clone.
func (r nodeReader) withoutFormer(found []*corev1.Node, m *facts.Machine, name string) (_ []*corev1.Node, former string) {
	current := slices.IndexFunc(found, func(n *corev1.Node) bool { return n.GetName() == name })
	if len(found) != 2 || current < 0 {
		return found, ""
	}
	live, _ := m.Live.Get()
	other := found[1-current]
	boot := other.Status.NodeInfo.BootID
	if r.signs(m.ID, other.GetAnnotations()[v1alpha1.AnnotationCordonedBy]) || (boot != "" && facts.Is(live.BootID, boot)) {
		return found[current : current+1], other.GetName()
	}
	return found, ""
}

// reportedNodename returns the Node name that a machine reports. It ignores a different machine that has taken the address.
func reportedNodename(m *facts.Machine) (string, bool) {
	live, _ := m.Live.Get()
	if m.UUID != "" && live.UUID != "" && !strings.EqualFold(live.UUID, m.UUID) {
		return "", false
	}
	return live.Nodename.Get()
}

// unidentifiedNode returns the result for a machine whose UUID is unknown. A deleted, disposable machine may never respond, so it has no
// Node unless a Node has its name.
func (r nodeReader) unidentifiedNode(m *facts.Machine, object *v1alpha1.TalosMachine) facts.Known[facts.Node] {
	if m.Disposable && m.Deleting && !m.Untouched {
		for _, name := range []string{m.Nodename, object.Hostname(), object.ShortHostname()} {
			if r.byName(name) != nil {
				m.LeftoverNodes = []string{name}
				return facts.Unknown[facts.Node](fmt.Sprintf("Node %s has the name of this machine, but the machine's UUID is unknown", name))
			}
		}
		return facts.Of(facts.Node{})
	}
	return facts.Unknown[facts.Node]("the machine's UUID is unknown, so its Node cannot be found")
}

// candidates returns the Nodes that are proven to belong to a machine. A hostname alone is no proof. The system UUID of a Node is proof if
// no other machine has that UUID. It does not match if the UUID is a placeholder, which the kernel hides, or is overridden in META. The
// name together with the boot ID is proof in every case, and the recorded machine ID preserves that proof across reboots.
//
// A Node whose kubelet never reported has none of these. It matches by the name in the status, which the machine has reported.
func (r nodeReader) candidates(m *facts.Machine, uuid string, object *v1alpha1.TalosMachine) []*corev1.Node {
	at := object.Status.AtProvider
	found := r.lookUp(byMachineID, at.NodeMachineID)
	if object.PinnedHardwareAddress() == "" {
		found = append(found, slices.DeleteFunc(r.lookUp(byUUID, uuid), func(n *corev1.Node) bool { return r.isForeign(n, object) })...)
	}
	if n := r.byName(at.NodeName); n != nil && !hasReported(n) {
		found = append(found, n)
	}
	if n := r.byName(m.Nodename); n != nil && hasBooted(m, uuid, n.Status.NodeInfo.BootID, object) {
		found = append(found, n)
	}
	slices.SortFunc(found, func(a, b *corev1.Node) int { return strings.Compare(a.GetName(), b.GetName()) })
	return slices.CompactFunc(found, func(a, b *corev1.Node) bool { return a.GetName() == b.GetName() })
}

// hasReported reports whether a kubelet has described its machine in the Node. The system UUID is empty if the kernel hides it.
func hasReported(n *corev1.Node) bool {
	info := n.Status.NodeInfo
	return info.SystemUUID != "" || info.MachineID != "" || info.BootID != ""
}

// foreignNodes returns a function that reports whether another machine has recorded the machine ID of a Node. Such a Node can have the
// UUID of this machine, because a UUID override in META does not change the UUID that the kubelet reports.
func foreignNodes(machines []*v1alpha1.TalosMachine) func(*corev1.Node, *v1alpha1.TalosMachine) bool {
	owners := map[string]types.UID{}
	for _, m := range machines {
		if id := m.Status.AtProvider.NodeMachineID; id != "" {
			owners[id] = m.GetUID()
		}
	}
	return func(n *corev1.Node, object *v1alpha1.TalosMachine) bool {
		owner, recorded := owners[n.Status.NodeInfo.MachineID]
		return recorded && owner != object.GetUID()
	}
}

// hasBooted reports whether a boot ID is the current or a recorded boot of the machine with the given UUID.
func hasBooted(m *facts.Machine, uuid, bootID string, object *v1alpha1.TalosMachine) bool {
	live, _ := m.Live.Get()
	at := object.Status.AtProvider
	return bootID != "" && uuid != "" && (live.UUID == uuid && facts.Is(live.BootID, bootID) ||
		at.UUID == v1alpha1.PlainUUID(uuid) && at.BootID == bootID || m.Record != nil && m.Record.BootID == bootID)
}

// missingNode returns the result for a machine that matches no Node. A machine with a pinned hardware address depends on its status to
// find its Node. If that status was lost, a Node with its hostname may be its own, unless the machine is a newcomer with the hostname of
// another machine.
func (r nodeReader) missingNode(m *facts.Machine, object *v1alpha1.TalosMachine) facts.Known[facts.Node] {
	if object.PinnedHardwareAddress() == "" || object.Status.AtProvider.NodeMachineID != "" || (m.Joined == "" && len(m.SameHostname) > 0) {
		return facts.Of(facts.Node{})
	}
	for _, name := range []string{m.Nodename, object.Hostname(), object.ShortHostname()} {
		if r.byName(name) != nil {
			m.LeftoverNodes = []string{name}
			return facts.Unknown[facts.Node](fmt.Sprintf("Node %s has the name of this machine, but its machine ID was not recorded", name))
		}
	}
	return facts.Of(facts.Node{})
}

// hasUniqueUUID reports whether the system UUID of a Node identifies it as the Node of a machine.
func hasUniqueUUID(n *corev1.Node, uuid string, object *v1alpha1.TalosMachine) bool {
	return uuid != "" && object.PinnedHardwareAddress() == "" && strings.EqualFold(n.Status.NodeInfo.SystemUUID, uuid)
}

// isKnownNode reports whether a Node has the unique UUID or the recorded machine ID of a machine.
func isKnownNode(n *corev1.Node, uuid string, object *v1alpha1.TalosMachine) bool {
	id := object.Status.AtProvider.NodeMachineID
	return hasUniqueUUID(n, uuid, object) || (id != "" && id == n.Status.NodeInfo.MachineID)
}
