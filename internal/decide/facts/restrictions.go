package facts

// Restrictions are the changes that a TalosMachine forbids, by its management policies or by the Crossplane pause annotation.
// The zero value forbids nothing.
type Restrictions struct {
	// Paused is true if the TalosMachine has the annotation crossplane.io/paused.
	Paused bool
	// NoCreate, NoUpdate and NoDelete are true if spec.managementPolicies lacks that action.
	NoCreate, NoUpdate, NoDelete bool
}

// IsReadOnly reports whether the machine is paused or observe-only. Such a machine receives no mutating call, not even on behalf of
// another machine.
func (r Restrictions) IsReadOnly() bool { return r.Paused || (r.NoCreate && r.NoUpdate && r.NoDelete) }

// Access is the set of management actions that a workflow needs on a machine.
type Access int

// Kinds of access.
const (
	// Update changes or restarts the machine.
	Update Access = iota
	// Delete removes the machine from its cluster.
	Delete
	// UpdateAndDelete wipes a machine that keeps its TalosMachine.
	UpdateAndDelete
)
