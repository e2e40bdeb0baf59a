// Package approval decides whether a write may approve machines. An approved machine receives the keys of its cluster. The package must
// never depend on user identities: the API server checks the permissions of the writer.
package approval

// A Machine holds the fields that an approval covers. A change to any field requires a new approval.
type Machine struct {
	// Name is the name of the machine in the object that defines it.
	Name string
	// Cluster is the cluster of the machine. It is empty while a selector is unresolved.
	Cluster string
	// Role is the machine role: control plane or worker.
	Role string
	// Site is the site of its addresses, or empty.
	Site string
	Identity
}

// An Identity holds the fields that determine which machine receives a configuration.
type Identity struct {
	Address, UUID, MaintenanceFingerprint, MaintenanceAddress, HardwareAddress string
}

// Difference returns the API name and both values of the first field that differs. The name is empty if the identities are equal.
func (i Identity) Difference(other Identity) (field, own, others string) {
	for _, f := range [][3]string{
		{"address", i.Address, other.Address},
		{"uuid", i.UUID, other.UUID},
		{"maintenanceFingerprint", i.MaintenanceFingerprint, other.MaintenanceFingerprint},
		{"maintenanceAddress", i.MaintenanceAddress, other.MaintenanceAddress},
		{"hardwareAddress", i.HardwareAddress, other.HardwareAddress},
	} {
		if f[1] != f[2] {
			return f[0], f[1], f[2]
		}
	}
	return "", "", ""
}

// An Origin identifies the kind of writer.
type Origin int

// Origins of a write.
const (
	// Direct is a user or a GitOps controller that writes the object itself.
	Direct Origin = 1 + iota
	// Topology is Crossplane, applying a topology or claim whose approvals were validated when a user wrote it.
	Topology
	// Composition is Crossplane, applying any other Composition. Its approvals have not been validated.
	Composition
)

// A Write is a change to an object that defines machines.
type Write struct {
	// Before and After are the approved machines in the old and the new object.
	Before, After []Machine
	// Authorized is true if the writer has permission to approve machines in the namespace.
	Authorized bool
	// Origin is the kind of writer.
	Origin Origin
	// IsApplied reports whether the writer itself applied a field of a machine. Server-side apply merges with existing fields, so an
	// approval for an old address could otherwise carry over to a new address from a topology. An optional field that another writer set
	// before the approval would remain, and redirect the configuration.
	IsApplied func(m Machine, field string) bool
}

// MayExtend reports whether the writer may point the provider at other addresses, which takes the same permission as an approval.
func (w Write) MayExtend() bool { return w.Authorized && w.Origin != Composition }

// A Verdict is the result of evaluating a write.
type Verdict int

// Verdicts of Evaluate.
const (
	// Admitted means that the write adds no approval, or only permitted approvals.
	Admitted Verdict = 1 + iota
	// Unauthorized means that the writer has no permission to approve machines.
	Unauthorized
	// NotInTopology means that the write would approve a machine that the topology does not approve.
	NotInTopology
	// Composed means that the approval comes from a Composition and cannot be attributed to a user.
	Composed
	// ForeignMaintenanceAddress means that the write would approve a maintenance address that the topology does not specify.
	ForeignMaintenanceAddress
	// ForeignSite means the same for a site.
	ForeignSite
)

// Evaluate returns the verdict on a write, and the first machine that the write may not approve.
func Evaluate(w Write) (Verdict, Machine) {
	for _, m := range newApprovals(w.Before, w.After) {
		switch {
		case !w.Authorized:
			return Unauthorized, m
		case w.Origin == Direct:
		case w.Origin != Topology:
			return Composed, m
		case !w.IsApplied(m, "approved"):
			return NotInTopology, m
		case m.MaintenanceAddress != "" && !w.IsApplied(m, "maintenanceAddress"):
			return ForeignMaintenanceAddress, m
		case m.Site != "" && !w.IsApplied(m, "site"):
			return ForeignSite, m
		}
	}
	return Admitted, Machine{}
}

// newApprovals returns the approvals that the write adds. An approval with a cluster selector covers the cluster that the selector
// matches, so it stays valid when the provider later fills in the cluster name.
func newApprovals(before, after []Machine) []Machine {
	had := make(map[Machine]bool, len(before))
	for _, m := range before {
		had[m] = true
	}
	var out []Machine
	for _, m := range after {
		unresolved := m
		unresolved.Cluster = ""
		if !had[m] && !had[unresolved] {
			out = append(out, m)
		}
	}
	return out
}
