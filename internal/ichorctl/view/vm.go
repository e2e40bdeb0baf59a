package view

import (
	"cmp"
	"slices"
	"strings"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A VM describes a resource that a topology created from a TalosMachineClass.
type VM struct {
	// Machine is the name of the TalosMachine. HasMachine is false before that object is created and after it is deleted.
	Machine    string `json:"machine"`
	HasMachine bool   `json:"hasMachine"`
	// Pool is empty for a control plane node.
	Pool  string `json:"pool,omitempty"`
	Class string `json:"class,omitempty"`
	// Resource is the VM as kind/name.
	Resource string `json:"resource"`
	// State is Running, Provisioning, Deleting or the reason of a problem. It is empty if the topology does not report the VM.
	State   string `json:"state,omitempty"`
	Message string `json:"message,omitempty"`
	Address string `json:"address,omitempty"`
	// Outdated is true if the template has changed, so that the VM will be replaced.
	Outdated bool `json:"outdated,omitempty"`
	// Stuck is true if the VM needs manual intervention.
	Stuck bool `json:"stuck,omitempty"`
}

// An Activity describes work of a topology that is in progress or waiting.
type Activity struct {
	Reason  string `json:"reason,omitempty"`
	Message string `json:"message,omitempty"`
}

// IsIdle reports whether the VM has a machine, and no change or problem is known.
func (v VM) IsIdle() bool {
	return v.HasMachine && !v.Outdated && (v.State == topology.ReasonRunning || v.State == "")
}

// VMResource returns the VM of a machine as kind/name. It is empty unless the machine comes from a TalosMachineClass.
func VMResource(m *v1alpha1.TalosMachine) string { return m.GetAnnotations()[topology.AnnotationVM] }

// vmsOf returns the VMs that a topology reports or a machine refers to, control plane first. t may be nil.
func vmsOf(t *Topology, machines []*v1alpha1.TalosMachine) []VM {
	var all []VM
	index := map[string]int{}
	if t != nil {
		for _, s := range t.Status.VMs {
			name := t.GetName() + "-" + s.Machine
			index[name] = len(all)
			all = append(all, VM{
				Machine: name, Pool: s.Pool, Class: s.Class, Resource: s.Resource, State: s.State, Message: s.Message, Address: s.Address,
				Outdated: s.Outdated, Stuck: reasons.ClassOf(s.State) > reasons.Waiting || s.Message != "",
			})
		}
	}
	for _, m := range machines {
		if i, ok := index[m.GetName()]; ok {
			all[i].HasMachine = true
		} else if resource := VMResource(m); resource != "" {
			all = append(all, VM{Machine: m.GetName(), HasMachine: true, Pool: m.GetLabels()[topology.LabelPool], Resource: resource})
		}
	}
	slices.SortFunc(all, func(a, b VM) int {
		return cmp.Or(cmp.Compare(a.Pool, b.Pool), len(a.Machine)-len(b.Machine), cmp.Compare(a.Machine, b.Machine))
	})
	return all
}

// addVMs adds the VMs of a cluster. t may be nil.
func (c *Cluster) addVMs(t *Topology, machines []*v1alpha1.TalosMachine) {
	if c.VMs = vmsOf(t, machines); t == nil {
		return
	}
	ready := t.Status.GetCondition(topology.TypeVMsReady)
	if ready.Status == corev1.ConditionFalse && reasons.ClassOf(ready.Reason) <= reasons.Waiting {
		c.VMActivity = &Activity{Reason: string(ready.Reason), Message: ready.Message}
	}
}

// pendingClusterOf returns the view of a topology whose TalosCluster does not exist.
func pendingClusterOf(t *Topology, machines []*v1alpha1.TalosMachine, now time.Time) Cluster {
	c := &v1alpha1.TalosCluster{}
	c.SetNamespace(t.GetNamespace())
	c.SetName(t.GetName())
	c.SetDeletionTimestamp(t.GetDeletionTimestamp())
	c.Spec.ForProvider.Endpoint, c.Spec.ForProvider.Versions = cmp.Or(t.Spec.Endpoint, t.Status.Endpoint), t.Spec.Versions
	v := clusterOf(source{TalosCluster: c, Machines: machines, topology: t, now: now}, nil)
	v.Talos = cmp.Or(t.Spec.Versions.Talos, t.Status.Versions.Talos)
	v.Kubernetes = cmp.Or(t.Spec.Versions.Kubernetes, t.Status.Versions.Kubernetes)
	status := summarizePending(t)
	v.Pending = &Activity{Reason: status.Reason, Message: status.Message}
	return v
}

// summarizePending returns why the TalosCluster of a topology does not exist.
func summarizePending(t *Topology) Link {
	for _, kind := range []xpv2.ConditionType{topology.TypeValid, topology.TypeClusterReady, xpv2.TypeSynced} {
		if c := t.Status.GetCondition(kind); c.Reason != "" && !isTrue(c) {
			return linkOf(t.object(), c)
		}
	}
	return Link{Object: t.object(), Message: "Crossplane has not created the TalosCluster yet. If this persists, check that the " +
		"composition function is running"}
}

// summarizeVM returns the state of a VM. It adds a message if the topology reports none.
func summarizeVM(v VM) Link {
	l := Link{Object: v.Resource, Reason: v.State, Message: v.Message}
	switch {
	case l.Message != "", v.Stuck:
	case v.State == topology.ReasonDeleting:
		l.Message = "The TalosMachine is removed first, then the Usage, and then the VM"
	case !v.HasMachine:
		l.Message = "The TalosMachine is created automatically when the VM is ready and has an address"
	case v.State == topology.ReasonProvisioning:
		l.Message = "The VM is provisioning until its machine is approved"
	case v.Outdated:
		l.Message = "The template has changed, so a new VM replaces this VM"
	}
	return l
}

// Pending returns the status of a cluster or machine, given as kind/name, that so far exists only as a topology or as a VM. It returns
// false if no topology has the object.
func (all Topologies) Pending(namespace, object string) (Link, bool) {
	kind, name, _ := strings.Cut(object, "/")
	if t := all.Find(namespace, name); t != nil && kind == v1alpha1.TalosClusterKind {
		return summarizePending(t), true
	}
	if t, v := all.findVM(namespace, name, nil); t != nil && kind == v1alpha1.TalosMachineKind {
		return summarizeVM(v), true
	}
	return Link{}, false
}

// findVM returns the VM of a machine and its topology, which is nil if no topology reports the VM. m is nil if it does not exist.
func (all Topologies) findVM(namespace, machine string, m *v1alpha1.TalosMachine) (*Topology, VM) {
	for i := range all.Items {
		t := &all.Items[i]
		if t.GetNamespace() != namespace || !strings.HasPrefix(machine, t.GetName()+"-") {
			continue
		}
		for _, v := range vmsOf(t, nil) {
			if v.Machine == machine {
				v.HasMachine = m != nil
				return t, v
			}
		}
	}
	return nil, VM{}
}
