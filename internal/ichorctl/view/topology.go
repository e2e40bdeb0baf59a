package view

import (
	"context"
	"fmt"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A Topology is a TalosTopology or a claim, with the conditions that Crossplane adds to its status. Its name is that of its cluster.
type Topology struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	Spec   topology.TalosTopologySpec `json:"spec"`
	Status TopologyStatus             `json:"status"`
}

// TopologyStatus is the status of a Topology.
type TopologyStatus struct {
	topology.TalosTopologyStatus `json:",inline"`
	xpv2.ConditionedStatus       `json:",inline"`
}

func (t *Topology) object() string { return t.Kind + "/" + t.GetName() }

// Topologies holds topologies and claims.
type Topologies struct {
	Items []Topology
	// Unread describes each kind that could not be read. Other clusters need no topology, so this is not always a problem.
	Unread []string
}

// Find returns the topology of a cluster, or nil.
func (all Topologies) Find(namespace, cluster string) *Topology {
	return findObject(all.Items, namespace, cluster)
}

// ReadTopologies lists the topologies in a namespace, or in all namespaces if it is empty. It records errors in Unread.
func ReadTopologies(ctx context.Context, r client.Reader, namespace string) Topologies {
	var all Topologies
	for _, k := range []struct{ kind, resource string }{
		{topology.KindTopology, "talostopologies"}, {topology.KindClaim, "talostopologyclaims"},
	} {
		l := &unstructured.UnstructuredList{}
		l.SetGroupVersionKind(topology.SchemeGroupVersion.WithKind(k.kind + "List"))
		switch err := r.List(ctx, l, client.InNamespace(namespace)); {
		case kerrors.IsNotFound(err), meta.IsNoMatchError(err): // The configuration package is optional.
		case kerrors.IsForbidden(err):
			all.Unread = append(all.Unread,
				fmt.Sprintf("You do not have permission to list %s.%s %s", k.resource, topology.Group, describeScope(namespace)))
		case err != nil:
			all.Unread = append(all.Unread, fmt.Sprintf("Cannot list %s.%s: %v", k.resource, topology.Group, err))
		}
		for _, u := range l.Items {
			t := Topology{}
			if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &t); err != nil {
				all.Unread = append(all.Unread, fmt.Sprintf("Cannot read %s %q: %v", k.kind, u.GetName(), err))
			} else {
				all.Items = append(all.Items, t)
			}
		}
	}
	return all
}

// describeUnread returns why a part of the state is missing, if a machine belongs to a topology that was not read.
func (all Topologies) describeUnread(machines []v1alpha1.TalosMachine) []string {
	for i := range machines {
		if m := &machines[i]; len(all.Unread) > 0 && (VMResource(m) != "" || ShortName(m) != "") &&
			all.Find(m.GetNamespace(), m.ClusterName()) == nil {
			return append([]string{"The state omits VMs and pending edits, because they are in the status of the topology"}, all.Unread...)
		}
	}
	return nil
}
