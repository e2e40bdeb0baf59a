package view

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/state"
)

// Objects holds the objects from which a view is built.
type Objects struct {
	Clusters   []v1alpha1.TalosCluster
	Machines   []v1alpha1.TalosMachine
	Operations []v1alpha1.TalosOperation
	Topologies Topologies
	Heartbeats Heartbeats
	// Events is set only by ReadEvents.
	Events []corev1.Event
	// Missing describes each resource that could not be read, such as for lack of permission.
	Missing []string

	// areClustersUnread is true if the TalosClusters could not be listed, so that a cluster may exist although it is not in Clusters.
	areClustersUnread bool
}

// Read lists the objects in a namespace, or in all namespaces if it is empty. If the caller cannot list a kind, Read records it in
// Missing and returns the other kinds.
func Read(ctx context.Context, r client.Reader, namespace string) (Objects, error) {
	clusters, machines, operations := &v1alpha1.TalosClusterList{}, &v1alpha1.TalosMachineList{}, &v1alpha1.TalosOperationList{}
	lists := []struct {
		kind string
		into client.ObjectList
	}{{"talosclusters", clusters}, {"talosmachines", machines}, {"talosoperations", operations}}
	missing := make([]string, len(lists))
	var g errgroup.Group
	for i, l := range lists {
		g.Go(func() error {
			err := r.List(ctx, l.into, client.InNamespace(namespace))
			switch {
			case kerrors.IsForbidden(err):
				missing[i] = fmt.Sprintf("You do not have permission to list %s.%s %s", l.kind, v1alpha1.Group, describeScope(namespace))
			case kerrors.IsNotFound(err), meta.IsNoMatchError(err):
				missing[i] = fmt.Sprintf("The API server does not serve %s.%s. Check that the provider is installed and that the kubeconfig "+
					"context is correct",
					l.kind, v1alpha1.Group)
			case err != nil:
				return fmt.Errorf("cannot list %s: %w", l.kind, err)
			}
			return nil
		})
	}
	var topologies Topologies
	g.Go(func() error {
		topologies = ReadTopologies(ctx, r, namespace)
		return nil
	})
	err := g.Wait()
	areClustersUnread := missing[0] != ""
	missing = slices.Concat(missing, topologies.describeUnread(machines.Items))
	return Objects{
		Clusters: clusters.Items, Machines: machines.Items, Operations: operations.Items, Topologies: topologies,
		areClustersUnread: areClustersUnread, Heartbeats: readHeartbeats(ctx, r, clusters.Items),
		Missing: slices.DeleteFunc(missing, func(s string) bool { return s == "" }),
	}, err
}

// ReadSummary reads only the objects that have the published state of one cluster. Its cost does not depend on the number of machines.
func ReadSummary(ctx context.Context, r client.Reader, cluster client.ObjectKey) (Objects, error) {
	o, c := Objects{Topologies: ReadTopologies(ctx, r, cluster.Namespace)}, v1alpha1.TalosCluster{} // The cluster is at least as recent.
	err := r.Get(ctx, cluster, &c)
	if err == nil {
		o.Clusters = append(o.Clusters, c)
	}
	o.Heartbeats = readHeartbeats(ctx, r, o.Clusters)
	return o, client.IgnoreNotFound(err)
}

// Find returns a cluster, or an empty one with the state Unknown.
func (f Fleet) Find(namespace, name string) Cluster {
	if i := slices.IndexFunc(f.Clusters, func(c Cluster) bool { return c.Namespace == namespace && c.Name == name }); i >= 0 {
		return f.Clusters[i]
	}
	return Cluster{State: v1alpha1.StateUnknown}
}

// ReadEvents adds the events of the provider's objects. It is separate from Read, because there can be many events.
func (o *Objects) ReadEvents(ctx context.Context, r client.Reader, namespace string) error {
	events := &corev1.EventList{}
	err := r.List(ctx, events, client.InNamespace(namespace),
		client.MatchingFields{"involvedObject.apiVersion": v1alpha1.SchemeGroupVersion.String()})
	switch {
	case kerrors.IsForbidden(err):
		o.Missing = append(o.Missing, "You do not have permission to list events "+describeScope(namespace))
	case err != nil:
		return fmt.Errorf("cannot list events: %w", err)
	}
	o.Events = events.Items
	return nil
}

func describeScope(namespace string) string {
	if namespace == "" {
		return "in all namespaces. Select a namespace that you can read with --namespace"
	}
	return fmt.Sprintf("in namespace %q", namespace)
}

// NewFleet builds the view of the given objects.
func NewFleet(o Objects, now time.Time) Fleet {
	f := Fleet{TakenAt: now, Clusters: []Cluster{}, Missing: o.Missing}
	type key struct{ namespace, cluster string }
	machines, operations := map[key][]*v1alpha1.TalosMachine{}, map[key][]*v1alpha1.TalosOperation{}
	for i := range o.Machines {
		m := &o.Machines[i]
		k := key{m.GetNamespace(), m.ClusterName()}
		machines[k] = append(machines[k], m)
	}
	for i := range o.Operations {
		op := &o.Operations[i]
		k := key{op.GetNamespace(), op.Spec.ClusterRef.Name}
		operations[k] = append(operations[k], op)
	}
	events := map[string][]corev1.Event{}
	for i := range o.Events {
		events[o.Events[i].Namespace] = append(events[o.Events[i].Namespace], o.Events[i])
	}
	orders := ordersOf(o.Clusters)
	f.LacksLabels = o.Topologies.describeUnread(o.Machines) != nil
	for i := range o.Clusters {
		c := &o.Clusters[i]
		k := key{c.GetNamespace(), c.GetName()}
		objects := state.Cluster{TalosCluster: c, Machines: machines[k], Operations: operations[k]}
		v := clusterOf(source{Cluster: objects, topology: o.Topologies.Find(k.namespace, k.cluster), exists: true, now: now}, o.Heartbeats)
		v.Order = orders[v.Key()]
		v.markPausedOperations(operations[k])
		v.Events = eventsOf(events[c.GetNamespace()], objectNames(c, machines[k], operations[k]))
		f.Clusters = append(f.Clusters, v)
	}
	for i := range o.Topologies.Items {
		t := &o.Topologies.Items[i]
		exists := slices.ContainsFunc(f.Clusters, func(c Cluster) bool { return c.Namespace == t.GetNamespace() && c.Name == t.GetName() })
		if !exists && !o.areClustersUnread {
			f.Clusters = append(f.Clusters, pendingClusterOf(t, machines[key{t.GetNamespace(), t.GetName()}], now))
		}
	}
	slices.SortFunc(f.Clusters, func(a, b Cluster) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	return f
}

// markPausedOperations blocks the plans of the operations that wait for the pause of the cluster.
func (c *Cluster) markPausedOperations(all []*v1alpha1.TalosOperation) {
	for _, o := range c.Operations {
		waits := slices.ContainsFunc(all, func(op *v1alpha1.TalosOperation) bool { return op.GetName() == o.Name && WaitsForPause(op) })
		if waits && c.Paused != "" && o.Plan != nil && o.Plan.Verdict == v1alpha1.PlanReady {
			o.Plan.Verdict, o.Plan.Reason, o.Plan.Message = v1alpha1.PlanBlocked, reasons.RolloutPaused, "The cluster is paused: "+c.Paused
			o.Plan.WayOut = "Resume the cluster: " + c.Resume
		}
	}
}
