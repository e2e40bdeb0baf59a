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

// A nodeReader holds the Nodes of a cluster, or the reason why they are unknown.
type nodeReader struct {
	kube kubernetes.Interface
	// index uses NodeIndexers, and is nil if the Nodes are unknown. Its contents may be shared and must not be modified.
	index cache.Indexer
	why   string
	// failedCheck describes the rollout check that fails, or is empty.
	failedCheck string
	// drain holds the drain defaults of the ProviderConfig.
	drain v1alpha1.MachineDrain
	// signs reports whether a cordon with this signature was set for the given machine.
	signs func(id facts.MachineID, signature string) bool
}

// byUUID indexes Nodes by the lowercase SMBIOS UUID that their kubelet reported. A Node whose kubelet never reported is not indexed.
const byUUID = "uuid"

// NodeIndexers returns the indexes that a survey needs to look up Nodes by more than their name.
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

func (r nodeReader) byName(name string) *corev1.Node {
	if r.index == nil {
		return nil
	}
	o, _, _ := r.index.GetByKey(name) // GetByKey never returns an error.
	n, _ := o.(*corev1.Node)
	return n
}

func (r nodeReader) withUUID(uuid string) []*corev1.Node {
	if r.index == nil {
		return nil
	}
	found, _ := r.index.ByIndex(byUUID, uuid) // The index always exists.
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

// A nodeSource specifies where the Nodes of a cluster are read from.
type nodeSource struct {
	// watched is an informer index with NodeIndexers. It is nil if there is no informer, or if cached Nodes must not be used.
	watched cache.Indexer
	lists   *nodeLists
}

// readNodes lists the Nodes of the cluster and evaluates its rollout checks. Thousands of Nodes take tens of megabytes, so reads for
// status use the informer if it has as many Nodes as the API server. Reads for decisions always list the Nodes, and concurrent callers
// share one list.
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
			return nodeReader{why: "cannot list the Nodes of the cluster: " + stableErrorText(err)}
		}
		if more := ptr.Deref(l.RemainingItemCount, 0); int64(len(l.Items))+more != int64(len(r.index.ListKeys())) {
			r.index = nil
		}
	}
	if r.index == nil {
		if r.index, err = from.lists.read(ctx, c.GetUID(), kube.CoreV1().Nodes()); err != nil {
			return nodeReader{why: "cannot list the Nodes of the cluster: " + stableErrorText(err)}
		}
	}
	r.failedCheck = FirstFailedCheck(ctx, a, kube, c.Spec.ForProvider.Rollout.Checks)
	return r
}

// stableErrorText returns the text of an error without the parts that would change a condition unnecessarily. It removes the error from a
// previous client-go attempt, whose cause and port vary. It also removes the limit parameter, which differs between cached and uncached
// reads.
func stableErrorText(err error) string {
	// client-go retries closed connections until the deadline, and then blames its rate limiter.
	if strings.Contains(err.Error(), "client rate limiter Wait returned an error") {
		return "no response within " + nodeBudget.String()
	}
	text, _, _ := strings.Cut(err.Error(), " - error from a previous attempt: ")
	return strings.Replace(text, "?limit=1", "", 1)
}

// matchNodes sets the Node facts of every machine. For the target, it also reads the pods and volumes that remain on the Node.
func (o *objects) matchNodes(ctx context.Context, r nodeReader, target facts.MachineID) {
	ctx, cancel := context.WithTimeout(ctx, nodeBudget)
	defer cancel()
	r.signs = facts.Cluster{Machines: o.machines}.OwnsCordon
	if o.failedCheck = r.failedCheck; r.why != "" {
		o.markChecksUnknown(r.why)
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
			m.Node = r.withWorkloads(ctx, node, eviction.OptionsOf(o.declared[i].Spec.ForProvider.Drain, r.drain))
		}
	}
}

// nodeOf finds the Node whose kubelet reported the machine's SMBIOS UUID. A hostname is not proof of identity, so a Node matches by name
// only if it has no UUID (its kubelet never reported) and the name is recorded in the status. The name is recorded when the Node matched
// by UUID, or when the machine reported that name. If the machine now reports a different name, the result is unknown, because the Node
// may belong to another machine.
func (r nodeReader) nodeOf(m *facts.Machine, object *v1alpha1.TalosMachine) facts.Known[facts.Node] {
	live, _ := m.Live.Get()
	recorded := object.Status.AtProvider.NodeName
	own, hasName := live.Nodename.Get()
	m.Nodename, m.SameNodename, m.LeftoverNodes = recorded, nil, nil
	if hasName {
		m.Nodename = own
	}
	if r.why != "" {
		return facts.Unknown[facts.Node](r.why)
	}
	uuid := uuidOf(m, object)
	found := r.withUUID(uuid)
	if n := r.byName(recorded); n != nil && n.Status.NodeInfo.SystemUUID == "" {
		found = append(found, n)
	}
	nameTaken := hasName && r.byName(own) != nil
	switch {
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
		return facts.Of(r.nodeFacts(found[0], object))
	case uuid == "":
		return facts.Unknown[facts.Node]("the machine's UUID is unknown, so its Node cannot be found")
	case nameTaken:
		// This machine's kubelet has not updated the Node yet, or another kubelet has overwritten it.
		m.LeftoverNodes = []string{own}
		return facts.Unknown[facts.Node](fmt.Sprintf("Node %s has the name of this machine but the UUID of another machine", own))
	}
	return facts.Of(facts.Node{})
}

func (r nodeReader) nodeFacts(n *corev1.Node, object *v1alpha1.TalosMachine) facts.Node {
	f := facts.Node{
		Exists:         true,
		Name:           n.GetName(),
		KubeletVersion: n.Status.NodeInfo.KubeletVersion,
		Cordoned:       n.Spec.Unschedulable,
		CordonedAt:     eviction.CordonedAt(n),
		OwnCordon:      r.signs(facts.MachineID(object.GetUID()), n.GetAnnotations()[v1alpha1.AnnotationCordonedBy]),
	}
	_, f.Outdated = spec.Node(object, n)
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

// withWorkloads adds the pods and volumes that remain on the Node. If they cannot be read, the whole Node is unknown, because an empty
// list would mean that the Node is drained.
func (r nodeReader) withWorkloads(ctx context.Context, n facts.Node, o eviction.Options) facts.Known[facts.Node] {
	pods, err := eviction.Pods(ctx, r.kube, n.Name, n.CordonedAt, o)
	if err != nil {
		return facts.Unknown[facts.Node](fmt.Sprintf("cannot determine which pods remain on Node %q: %s", n.Name, err))
	}
	for i := range pods {
		n.Evictable = append(n.Evictable, eviction.Name(&pods[i]))
	}
	if o.ProceedAfter > 0 && n.OwnCordon && !n.CordonedAt.IsZero() {
		n.ProceedAt = n.CordonedAt.Add(o.ProceedAfter)
	}
	if n.Attached, err = attachedVolumes(ctx, r.kube, n.Name, n.Evictable); err != nil {
		return facts.Unknown[facts.Node](err.Error())
	}
	return facts.Of(n)
}
