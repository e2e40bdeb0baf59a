package topology

import (
	"fmt"
	"slices"
	"strings"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
)

// A Step is the action for a removal in one reconcile.
type Step int

// Steps of a removal.
const (
	// Nothing means that no removal is requested, or that the removal is waiting.
	Nothing Step = 1 + iota
	// Allow sets the allow-delete annotation on the machine.
	Allow
	// Drop removes the machine from the desired state, so that Crossplane deletes it.
	Drop
	// Watch waits until a dropped machine is deleted.
	Watch
)

// Removal is the progress of the requested removals. At most one machine is removed at a time.
type Removal struct {
	// Machine names the machine that is being removed, or is empty.
	Machine string
	Step    Step
	// Reason and Message describe the current action or wait.
	Reason, Message string
}

// decideRemoval selects the machine to remove, or explains why none is removed.
func decideRemoval(f Facts) Removal {
	var going, gone []string
	var candidates []Machine
	for _, m := range f.Machines {
		if f.isLeaving(m) {
			going = append(going, describeRemoval(m))
		}
	}
	for _, name := range f.removals() {
		switch m, exists := f.machine(name); {
		case !exists:
			gone = append(gone, name)
		case !f.isLeaving(m):
			candidates = append(candidates, m)
		}
	}
	switch {
	case len(going) > 0:
		return Removal{
			Step:    Watch,
			Machine: firstLeaving(f),
			Reason:  topology.ReasonRemoving,
			Message: "Removal in progress: " + strings.Join(going, "; ") + describeQueue(candidates),
		}
	case len(candidates) == 0 && len(gone) > 0:
		return Removal{
			Step:   Nothing,
			Reason: topology.ReasonNothingToRemove,
			Message: "These machines were already removed or never existed: " + strings.Join(gone, ", ") + ". Remove them from " +
				"spec.removals",
		}
	case len(candidates) == 0:
		return Removal{Step: Nothing, Reason: topology.ReasonNothingToRemove, Message: "No removal is requested"}
	}
	return selectRemoval(f, candidates)
}

// selectRemoval selects one candidate. A machine that already has the allow-delete annotation is first, and the others follow in request
// order. A blocked candidate does not delay the others, so unhealthy machines are removed first.
func selectRemoval(f Facts, candidates []Machine) Removal {
	var waits []string
	reason := ""
	slices.SortStableFunc(candidates, func(a, b Machine) int { return trueFirst(a.Allowed, b.Allowed) })
	for _, m := range candidates {
		w := checkGate(f, m)
		if w == nil {
			return advanceRemoval(f, m)
		}
		if reason == "" {
			reason = w.reason
		}
		waits = append(waits, fmt.Sprintf("%s: %s", m.Name, w.message))
	}
	return Removal{Step: Nothing, Reason: reason, Message: "Waiting to remove " + strings.Join(waits, "; ")}
}

// advanceRemoval sets the allow-delete annotation first, and drops the machine once the provider has observed the annotation. Its
// VM must be marked first, or the machine would be composed again.
func advanceRemoval(f Facts, m Machine) Removal {
	vm := f.vm(m.Name)
	if m.Allowed && m.Referenced && m.Removable.True() && (vm == nil || vm.Deleting || vm.Record.Phase == Retiring) {
		return Removal{Step: Drop, Machine: m.Name, Reason: topology.ReasonRemoving, Message: fmt.Sprintf("Removing %s", m.Name)}
	}
	return Removal{Step: Allow, Machine: m.Name, Reason: topology.ReasonAllowing, Message: fmt.Sprintf("Allowing the deletion of "+
		"TalosMachine %s", m.Name)}
}

// describeRemoval returns the name of a machine with the reason and message of its Removal condition.
func describeRemoval(m Machine) string {
	if m.Removal.Message == "" {
		return m.Name
	}
	return fmt.Sprintf("%s (%s: %s)", m.Name, m.Removal.Reason, m.Removal.Message)
}

func firstLeaving(f Facts) string {
	return f.Machines[slices.IndexFunc(f.Machines, f.isLeaving)].Name
}

func describeQueue(candidates []Machine) string {
	if len(candidates) == 0 {
		return ""
	}
	names := make([]string, 0, len(candidates))
	for _, m := range candidates {
		names = append(names, m.Name)
	}
	return ". One machine is removed at a time. Waiting: " + strings.Join(names, ", ")
}

// trueFirst is a comparison function that sorts true before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
