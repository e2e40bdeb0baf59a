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
	// isForeign reports whether a Node with the UUID of a machine may belong to another machine.
	isForeign func(n *corev1.Node, object *v1alpha1.TalosMachine) bool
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
		list := func(ctx context.Context) (cache.Indexer, error) { return listNodes(ctx, kube.CoreV1().Nodes()) }
		if r.index, err = from.lists.Next(ctx, c.GetUID(), list); err != nil {
			return nodeReader{why: "cannot list the Nodes of the cluster: " + stableErrorText(err)}
		}
	}
	r.failedCheck = FirstFailedCheck(ctx, a, kube, c)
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
	r.signs, r.isForeign = facts.Cluster{Machines: o.machines}.OwnsCordon, foreignNodes(o.declared)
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

func (r nodeReader) nodeFacts(n *corev1.Node, object *v1alpha1.TalosMachine) facts.Node {
	f := facts.Node{
		Exists:         true,
		Name:           n.GetName(),
		KubeletVersion: n.Status.NodeInfo.KubeletVersion,
		Cordoned:       n.Spec.Unschedulable,
		Service:        facts.Service(n.GetAnnotations()[v1alpha1.AnnotationOutOfService]),
		AwaitsImage:    spec.AwaitsImage(n),
		CordonedAt:     eviction.CordonedAt(n),
		OwnCordon:      r.signs(facts.MachineID(object.GetUID()), n.GetAnnotations()[v1alpha1.AnnotationCordonedBy]),
	}
	_, f.Outdated = spec.Node(object, n)
	for _, t := range n.Spec.Taints {
		if t.Effect != corev1.TaintEffectPreferNoSchedule {
			f.Taints = append(f.Taints, t.ToString())
		}
	}
	for _, a := range n.Status.Addresses {
		f.Addresses = append(f.Addresses, a.Address)
	}
	slices.Sort(f.Addresses)
	f.Addresses = slices.Compact(f.Addresses)
	f.Ready, f.ReportsNotReady = IsReady(n), ReportsNotReady(n)
	for _, c := range n.Status.Conditions {
		if c.Type == corev1.NodeReady && !f.Ready {
			f.NotReadySince = c.LastTransitionTime.Time
			f.LacksNetwork = f.ReportsNotReady && strings.Contains(c.Message, "NetworkReady=false")
		}
	}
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
	n.TerminatedBy = eviction.TerminatedBy(pods)
	if o.ProceedAfter > 0 && n.OwnCordon && !n.CordonedAt.IsZero() {
		n.ProceedAt = n.CordonedAt.Add(o.ProceedAfter)
	}
	if n.Attached, err = attachedVolumes(ctx, r.kube, n.Name, n.Evictable); err != nil {
		return facts.Unknown[facts.Node](err.Error())
	}
	return facts.Of(n)
}
