package survey

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/eviction"
	"github.com/maesh/provider-ichor/internal/spec"
)

// A nodeReader holds the Nodes of a cluster, or why they are not known.
type nodeReader struct {
	kube kubernetes.Interface
	// index is that of NodeIndexers; nil if the Nodes are not known. What is in it may be shared, and must not be changed.
	index cache.Indexer
	why   string
	// unmet says which check of the cluster's rollout does not hold, or is empty.
	unmet string
	// drain holds the drain defaults of the provider config.
	drain v1alpha1.MachineDrain
	// signs reports whether a cordon with this signature is the machine's own.
	signs func(id facts.MachineID, signature string) bool
}

// byUUID finds Nodes by the SMBIOS UUID that their kubelet saw, in lower case. One that never reported has none.
const byUUID = "uuid"

// NodeIndexers are what a survey finds Nodes by, besides their names.
func NodeIndexers() cache.Indexers {
	return cache.Indexers{byUUID: func(o any) ([]string, error) {
		if n, ok := o.(*corev1.Node); ok && n.Status.NodeInfo.SystemUUID != "" {
			return []string{strings.ToLower(n.Status.NodeInfo.SystemUUID)}, nil
		}
		return nil, nil
	}}
}

func (r nodeReader) all() []*corev1.Node {
	if r.index == nil {
		return nil
	}
	return nodesIn(r.index.List())
}

func (r nodeReader) named(name string) *corev1.Node {
	if r.index == nil {
		return nil
	}
	o, _, _ := r.index.GetByKey(name) // It never fails.
	n, _ := o.(*corev1.Node)
	return n
}

func (r nodeReader) withUUID(uuid string) []*corev1.Node {
	if r.index == nil {
		return nil
	}
	found, _ := r.index.ByIndex(byUUID, uuid) // The index is there.
	return nodesIn(found)
}

func nodesIn(objects []any) []*corev1.Node {
	nodes := make([]*corev1.Node, 0, len(objects))
	for _, o := range objects {
		if n, ok := o.(*corev1.Node); ok {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// A nodeSource is where the Nodes of a cluster are read.
type nodeSource struct {
	// watched is an index with NodeIndexers that a watch keeps up to date; nil if there is none, or if it does not count.
	watched cache.Indexer
	lists   *nodeLists
}

// readNodes lists the Nodes of the cluster, and finds out whether the checks of its rollout hold. Whoever only shows them may have those
// that a watch knows, if it knows as many as there are: thousands of Nodes are tens of megabytes. Whoever decides shares a list with others
// that decide at the same moment.
func readNodes(ctx context.Context, a Access, c *v1alpha1.TalosCluster, from nodeSource) nodeReader {
	ctx, cancel := context.WithTimeout(ctx, nodeBudget)
	defer cancel()
	kube, err := a.Kubernetes()
	if err != nil {
		return nodeReader{why: err.Error()}
	}
	r := nodeReader{kube: kube, index: from.watched, drain: a.Drain()}
	if r.index != nil {
		l, err := kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{Limit: 1})
		if err != nil {
			return nodeReader{why: "cannot list the Nodes of the cluster: " + steady(err)}
		}
		if more := ptr.Deref(l.RemainingItemCount, 0); int64(len(l.Items))+more != int64(len(r.index.ListKeys())) {
			r.index = nil
		}
	}
	if r.index == nil {
		if r.index, err = from.lists.read(ctx, c.GetUID(), kube.CoreV1().Nodes()); err != nil {
			return nodeReader{why: "cannot list the Nodes of the cluster: " + steady(err)}
		}
	}
	r.unmet = unmet(ctx, a, kube, c.Spec.ForProvider.Rollout.Checks)
	return r
}

// steady is the text of an error without what client-go met when it tried again by itself: that ends in another way each time,
// with a port that is another one each time. Nor does it tell the list of an overview from that of a decision: a condition that has now
// the one and now the other would change for nothing.
func steady(err error) string {
	// client-go retries closed connections until the deadline, and then blames its rate limiter.
	if strings.Contains(err.Error(), "client rate limiter Wait returned an error") {
		return "no response within " + nodeBudget.String()
	}
	text, _, _ := strings.Cut(err.Error(), " - error from a previous attempt: ")
	return strings.Replace(text, "?limit=1", "", 1)
}

// matchNodes tells for each machine what is known of its Node, and for the target what is still on it.
func (o *objects) matchNodes(ctx context.Context, r nodeReader, target facts.MachineID) {
	ctx, cancel := context.WithTimeout(ctx, nodeBudget)
	defer cancel()
	r.signs = facts.Cluster{Machines: o.machines}.Signs
	if o.unmet = r.unmet; r.why != "" {
		o.unchecked(r.why)
	}
	uuids := sync.OnceValue(o.uuids)
	for i := range o.machines {
		o.machines[i].Node = r.nodeOf(&o.machines[i], o.declared[i])
		o.matchUntouched(r, i, uuids)
	}
	o.matchNodenames()
	for i := range o.machines {
		m := &o.machines[i]
		if node, ok := m.Node.Get(); ok && node.Exists && m.ID == target {
			m.Node = r.withLoad(ctx, node, eviction.OptionsOf(o.declared[i].Spec.ForProvider.Drain, r.drain))
		}
	}
}

// nodeOf finds the Node of a machine: the one whose kubelet saw the same SMBIOS UUID. A hostname proves nothing, so a name
// counts only if the Node tells no UUID (its kubelet never reported) and its name was recorded: when it told one, or when the
// machine itself told that its kubelet has that name. Which name the machine tells now counts against what is found: the Node
// may be another one's by now.
func (r nodeReader) nodeOf(m *facts.Machine, declares *v1alpha1.TalosMachine) facts.Known[facts.Node] {
	live, _ := m.Live.Get()
	recorded := declares.Status.AtProvider.NodeName
	own, told := live.Nodename.Get()
	m.Nodename, m.SameNodename, m.LeftoverNodes = recorded, nil, nil
	if told {
		m.Nodename = own
	}
	if r.why != "" {
		return facts.Unknown[facts.Node](r.why)
	}
	uuid := uuidOf(m, declares)
	found := r.withUUID(uuid)
	if n := r.named(recorded); n != nil && n.Status.NodeInfo.SystemUUID == "" {
		found = append(found, n)
	}
	namesake := told && r.named(own) != nil
	switch {
	case len(found) > 1:
		for _, n := range found {
			m.LeftoverNodes = append(m.LeftoverNodes, n.GetName())
		}
		slices.Sort(m.LeftoverNodes)
		return facts.Unknown[facts.Node](fmt.Sprintf("the Nodes %s are all of this machine by its UUID", strings.Join(m.LeftoverNodes, ", ")))
	case len(found) == 1 && told && found[0].GetName() != own:
		m.LeftoverNodes = []string{found[0].GetName()}
		return facts.Unknown[facts.Node](
			fmt.Sprintf("Node %s is of this machine by its UUID, and its kubelet runs under the name %s by now", found[0].GetName(), own),
		)
	case len(found) == 1:
		m.Nodename = found[0].GetName()
		return facts.Of(r.nodeFacts(found[0], declares))
	case uuid == "":
		return facts.Unknown[facts.Node]("the machine's UUID is not known, so its Node cannot be found")
	case namesake:
		// The kubelet that runs under this name has not written to the Node yet, or another one did after it.
		m.LeftoverNodes = []string{own}
		return facts.Unknown[facts.Node](fmt.Sprintf("Node %s has its name and the UUID of another machine", own))
	}
	return facts.Of(facts.Node{})
}

func (r nodeReader) nodeFacts(n *corev1.Node, declares *v1alpha1.TalosMachine) facts.Node {
	f := facts.Node{
		Exists:         true,
		Name:           n.GetName(),
		KubeletVersion: n.Status.NodeInfo.KubeletVersion,
		Cordoned:       n.Spec.Unschedulable,
		CordonedAt:     eviction.CordonedAt(n),
		Ours:           r.signs(facts.MachineID(declares.GetUID()), n.GetAnnotations()[v1alpha1.AnnotationCordonedBy]),
	}
	_, f.Outdated = spec.Node(declares, n)
	for _, a := range n.Status.Addresses {
		f.Addresses = append(f.Addresses, a.Address)
	}
	slices.Sort(f.Addresses)
	f.Addresses = slices.Compact(f.Addresses)
	f.Ready, f.ReportsNotReady = IsReady(n), ReportsNotReady(n)
	return f
}

// IsReady reports whether a Node is ready.
func IsReady(n *corev1.Node) bool { return hasReadyStatus(n, corev1.ConditionTrue) }

// ReportsNotReady reports whether the kubelet has set the Ready condition to False. The condition is Unknown if the kubelet is unreachable.
func ReportsNotReady(n *corev1.Node) bool { return hasReadyStatus(n, corev1.ConditionFalse) }

func hasReadyStatus(n *corev1.Node, status corev1.ConditionStatus) bool {
	return slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == status
	})
}

// withLoad adds what is still on the Node. If that cannot be read the Node is unknown as a whole: an empty list would
// read as drained.
func (r nodeReader) withLoad(ctx context.Context, n facts.Node, o eviction.Options) facts.Known[facts.Node] {
	pods, err := eviction.Pods(ctx, r.kube, n.Name, n.CordonedAt, o)
	if err != nil {
		return facts.Unknown[facts.Node](fmt.Sprintf("cannot tell which pods are still on Node %q: %s", n.Name, err))
	}
	for i := range pods {
		n.Evictable = append(n.Evictable, eviction.Name(&pods[i]))
	}
	if o.ProceedAfter > 0 && n.Ours && !n.CordonedAt.IsZero() {
		n.ProceedAt = n.CordonedAt.Add(o.ProceedAfter)
	}
	if n.Attached, err = attached(ctx, r.kube, n.Name, n.Evictable); err != nil {
		return facts.Unknown[facts.Node](err.Error())
	}
	return facts.Of(n)
}
