package topology

import (
	"slices"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// Facts are everything that is decided on: what is declared, and what there is.
type Facts struct {
	// Owner is the topology itself.
	Owner Owner
	// Spec is what is declared.
	Spec topology.TalosTopologySpec
	// Wrong is what is wrong with what is declared, or nil. While there is something, everything stays as it is.
	Wrong error
	// Earlier names what is left of another topology of this name that is being taken down.
	Earlier []string
	// LookedAt is zero, or the last full minute since Crossplane began to leave out events of this topology.
	LookedAt time.Time
	// Listed are the machines that are declared, in the order of the document.
	Listed []roster.Machine
	// Surplus names machines that run although their pool is to have fewer, and Short the pools that have fewer than they are to.
	Surplus, Short []string
	// Inventories that pools take machines from, by name. What is not among them is not there, or cannot be read.
	Inventories map[string]*v1alpha1.TalosInventory
	// Sourceless names the pools whose inventory is not known.
	Sourceless []string
	// Cluster is what is seen of the TalosCluster.
	Cluster Cluster
	// Machines are the TalosMachines that there are, in the order of their names.
	Machines []Machine
	// Complete is true if machines that were dropped and are still being removed are among Machines. It is false until
	// Crossplane has looked for them.
	Complete bool
	// Secret is the data of the connection Secret that was composed before; nil if there is none.
	Secret map[string][]byte
	// Guards are the protections against deletion that there are, by the names of their composed resources.
	Guards map[string]Condition
}

// An Owner is the topology as an object.
type Owner struct {
	APIVersion, Kind, Name, UID string
	// Claim is the claim that the topology belongs to; empty for a namespaced one.
	Claim string
	// ClaimAPIVersion and ClaimKind of that claim.
	ClaimAPIVersion, ClaimKind string
	// Namespace that everything is composed in.
	Namespace string
	// AllowDelete is true if a person allowed the deletion of the whole cluster.
	AllowDelete bool
	// Unsynced is true if Crossplane's last reconcile failed or used an earlier spec. The composed resources may then have that earlier spec.
	Unsynced bool
}

// Base is the name of the cluster, and what the names of everything else begin with.
func (o Owner) Base() string {
	if o.Claim != "" {
		return o.Claim
	}
	return o.Name
}

// A Condition is what an object says of itself. The zero Condition says nothing.
type Condition struct {
	Status  corev1.ConditionStatus
	Reason  xpv2.ConditionReason
	Message string
	// Stale is true if the condition tells about an older version of the object than there is.
	Stale bool
}

// True reports whether the condition is known to be true now.
func (c Condition) True() bool { return c.Status == corev1.ConditionTrue && !c.Stale }

// False reports whether the condition is known to be false now.
func (c Condition) False() bool { return c.Status == corev1.ConditionFalse && !c.Stale }

// Cluster is what is seen of the TalosCluster.
type Cluster struct {
	// Exists and Deleting tell whether there is one, and whether it is being deleted.
	Exists, Deleting bool
	// Bootstrapped is true once etcd was bootstrapped, or may have been.
	Bootstrapped bool
	// Ready, Synced and Transitioning are its conditions.
	Ready, Synced, Transitioning Condition
	// Approved is how many approved control planes it has counted.
	Approved int
	// Disruption is who holds its lock, and for what; empty if nobody does.
	Disruption string
	// Connection is what it published: kubeconfig, talosconfig, endpoint and CA. Empty if it did not.
	Connection map[string][]byte
	// Behind is true if the TalosCluster counts machines that are not known to run its spec.
	Behind bool
	// Running are the versions that its machines run.
	Running v1alpha1.ObservedVersions
	// Spec is its spec as it is.
	Spec map[string]any
}

// A Machine is a TalosMachine that there is.
type Machine struct {
	// Name within the topology.
	Name     string
	Role     v1alpha1.MachineRole
	Pool     string
	Created  time.Time
	Approved bool
	// Referenced is true while the topology refers to it: Crossplane deletes what is referred to and not desired.
	Referenced bool
	// Deleting and Allowed tell whether it is being deleted, and whether it carries the permission.
	Deleting, Allowed bool
	// Joined is true if it works in its cluster, or did and does not answer now: it is no addition that is awaited.
	Joined bool
	// Voteless is true of a control plane that has no vote in etcd, as far as its object knows.
	Voteless bool
	// EtcdBlocked is true if its etcd member cannot start.
	EtcdBlocked bool
	// Ready, Synced, Configured, Removable and Removal are its conditions.
	Ready, Synced, Configured, Removable, Removal Condition
	// Spec is its spec as it is, so that a machine can be kept whatever version of its kind it was made with.
	Spec map[string]any
}

// forProvider is the text in a field of the machine's parameters as they are.
func (m Machine) forProvider(field string) string {
	text, _, _ := unstructured.NestedString(m.Spec, "forProvider", field)
	return text
}

// machine returns the TalosMachine of that name.
func (f Facts) machine(name string) (Machine, bool) {
	i := slices.IndexFunc(f.Machines, func(m Machine) bool { return m.Name == name })
	if i < 0 {
		return Machine{}, false
	}
	return f.Machines[i], true
}

// listed reports whether a machine of that name is declared.
func (f Facts) listed(name string) bool {
	return slices.ContainsFunc(f.Listed, func(l roster.Machine) bool { return l.Name == name })
}

// asked reports whether a person asked for the removal of the machine of that name, be it by number.
func (f Facts) asked(name string) bool { return slices.Contains(f.removals(), name) }

// going reports whether a machine is on its way out: it is being deleted, or it was dropped and the deletion is not seen yet.
func (f Facts) going(m Machine) bool {
	return m.Deleting || (!m.Referenced && m.Allowed && f.asked(m.Name))
}

// approvedControlPlanes counts the approved control planes that are there to stay.
func (f Facts) approvedControlPlanes() int {
	n := 0
	for _, m := range f.Machines {
		if m.Role == v1alpha1.RoleControlPlane && m.Approved && !f.going(m) {
			n++
		}
	}
	return n
}

// replaces reports whether an earlier topology of this name is still being taken down, or may be. Nothing is composed before it is
// gone: what it has left would be taken for parts of this one.
func (f Facts) replaces() bool { return f.isNew() && (len(f.Earlier) > 0 || !f.Complete) }

// isNew reports whether nothing was made of the topology yet. If only the TalosCluster is missing, somebody has deleted that: its
// machines are there, and would be taken for unwanted if they were not desired.
func (f Facts) isNew() bool {
	return !f.Cluster.Exists && f.Secret == nil && !slices.ContainsFunc(f.Machines, func(m Machine) bool { return m.Referenced })
}

// serves reports whether people can use the cluster. Machines that are missing, or not ready, do not change that.
func (f Facts) serves() bool {
	return f.Cluster.Exists && f.Cluster.Ready.True() && (len(f.Cluster.Connection) > 0 || len(f.Secret) > 0)
}

// isSettled reports whether nothing is on its way.
func (f Facts) isSettled(p Plan) bool {
	return f.serves() && f.LookedAt.IsZero() && !f.Owner.AllowDelete && !f.Owner.Unsynced &&
		p.Removal.Reason == topology.ReasonNothingToRemove &&
		!slices.ContainsFunc(p.Machines, func(m Planned) bool { return m.approved() && !m.Ready() })
}
