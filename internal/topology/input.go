package topology

import (
	"cmp"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	protection "github.com/crossplane/crossplane/apis/v2/protection/v1beta1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// An Input is the decoded request: the spec and the observed state.
type Input struct {
	// Owner is the topology itself.
	Owner Owner
	Spec  topology.TalosTopologySpec
	// SpecErr is set if the spec is invalid regardless of the observed state.
	SpecErr error
	Roster  roster.Roster
	// Earlier lists the remaining objects of an earlier topology with this name that is being torn down.
	Earlier []string
	// LookedAt is zero unless Crossplane's circuit breaker is dropping events for this topology. It then advances in whole minutes from the
	// time the breaker opened.
	Now, LookedAt time.Time
	Cluster       Cluster
	// Machines holds the existing TalosMachines by name. Complete is true if it includes those that were dropped and are still being
	// removed, which Crossplane supplies as required resources.
	Machines map[string]*Machine
	Complete bool
	// Secret is the data of the previously composed connection Secret, or nil.
	Secret map[string][]byte
	// Guards holds the Ready conditions of the Usages that protect against deletion, by composed resource name.
	Guards map[string]planner.Condition

	// Groups are the control plane and the pools that use a class.
	Groups []Group
	// VMs and EndpointResources hold the existing objects by name, and Usages holds their Usages by composed resource name.
	VMs, EndpointResources map[string]*Resource
	Usages                 map[string]*protection.Usage
	// Foreign holds the observed objects that have the composed resource name of a VM but no record, by machine name.
	Foreign map[string]*unstructured.Unstructured
	// VMKinds holds the kind of the VMs of each usable class, and ClassVMs holds the names of all its VMs in the namespace, oldest first.
	VMKinds  map[string]metav1.TypeMeta
	ClassVMs map[string][]string
	// VMNames holds the object names of all known VMs in the namespace.
	VMNames map[string]bool
	// HasRanges is true if a class assigns addresses. Reservations holds the reservations by machine name. ListedReservations holds the
	// address of each one that the query of all namespaces has returned, by object name. HeldAddresses are those of other topologies.
	HasRanges          bool
	Reservations       map[string]*Resource
	ListedReservations map[string]string
	HeldAddresses      map[string]bool
	// Invalid names the composed resources that the last reconcile could not apply. Refusals are the VMs that could not be created.
	Invalid  []string
	Refusals []topology.VMRefusal
	// LastRefusal is the error of a VM that has ended the last reconcile, or is empty.
	LastRefusal string
	// LastNumbers is the value in the status.
	LastNumbers map[string]int
	// Summary and Conditions are those in the status.
	Summary    v1alpha1.Summary
	Conditions []xpv2.Condition
	// ReportsVMs is true if the topology already has the VMsReady condition.
	ReportsVMs bool
}

// An Owner holds the metadata of the topology.
type Owner struct {
	APIVersion, Kind, Name, UID string
	Generation                  int64
	// Claim names the claim that the topology belongs to. It is empty for a namespaced topology.
	Claim string
	// ClaimAPIVersion and ClaimKind identify the type of that claim.
	ClaimAPIVersion, ClaimKind string
	// Namespace is the namespace of the composed resources.
	Namespace string
	// AllowDelete is true if the user has allowed the deletion of the whole cluster.
	AllowDelete bool
	// Abandoned holds the names in AnnotationDeleteVMs.
	Abandoned []string
	// Unsynced is true if Crossplane's last reconcile failed or used an earlier spec. The composed resources may then have that earlier spec.
	Unsynced bool
}

// Base returns the name of the cluster, which is also the name prefix of the other composed resources.
func (o Owner) Base() string { return cmp.Or(o.Claim, o.Name) }

// Cluster is the observed state of the TalosCluster.
type Cluster struct {
	planner.Cluster

	Synced planner.Condition
	// Connection holds the published connection details: kubeconfig, talosconfig, endpoint and CA. It is empty until they are published.
	Connection map[string][]byte
	// Behind is true if the TalosCluster counts machines that are not known to run its spec.
	Behind bool
	// RefusesTeardown is true if the cluster runs the provider, and deleting the TalosCluster would tear it down.
	RefusesTeardown bool
	SelfManaged     planner.Condition
	BackedUp        planner.Condition
	AddonsReady     planner.Condition
	// Orphaned is true if deleting the TalosCluster leaves the cluster running.
	Orphaned bool
	// Object is nil if the TalosCluster does not exist.
	Object *v1alpha1.TalosCluster
	// Endpoint is the value in its spec. Running are the versions that its machines run.
	Endpoint string
	Running  v1alpha1.ObservedVersions
	Spec     map[string]any
}

// A Machine is an existing TalosMachine.
type Machine struct {
	planner.Machine

	// VM identifies the VM of a machine from a class, and is empty for other machines.
	VM     string
	Object *v1alpha1.TalosMachine
	// EtcdBlocked is true if its etcd member cannot start.
	EtcdBlocked        bool
	Synced, Configured planner.Condition
	// Spec is the observed spec. It is unstructured, so that a machine is kept intact regardless of the API version that created it.
	Spec map[string]any
}

// isUsable reports whether clients can use the cluster. Missing or unready machines do not affect the result.
func (in *Input) isUsable() bool {
	return in.Cluster.Exists && in.Cluster.Ready.True() && (len(in.Cluster.Connection) > 0 || len(in.Secret) > 0)
}
