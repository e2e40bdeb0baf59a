// Package rules finds mistakes in a machine configuration that Talos itself accepts. Admission, ichorctl diff and the controllers share
// it. It must never refuse a setting that the machine already has.
package rules

import (
	"net/netip"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// A Result is the consequence of a rule.
type Result string

// The results of a rule.
const (
	// Refused means that the input can never work, or would break a running cluster.
	Refused Result = "Refused"
	// Blocked means that the input is admitted with a warning, because a new machine can use it. An installed machine does not get it.
	Blocked Result = "Blocked"
	// Warning means that the input is probably a mistake, or has a side effect.
	Warning Result = "Warning"
)

// A Machine is the spec of a machine with its rendered configuration.
type Machine struct {
	facts.Settings

	Name                 string
	IsWorker, IsApproved bool
	// Address and Endpoint are invalid for a DNS name. Address is also invalid for a sample.
	Address, Endpoint netip.Addr
	// EndpointPort is 0 if it is unknown.
	EndpointPort                    int
	TalosVersion, KubernetesVersion string
	// BootVersion is the Talos version that boots with the configuration. If it is empty, that is TalosVersion.
	BootVersion string
	// IsSample is true for a placeholder whose name and address are not known yet.
	IsSample bool
	// IsPartial is true if the configuration lacks patches that were not available.
	IsPartial bool
	// Invalid is the error of a configuration that an unavailable patch may correct. The other results of rendering are then empty.
	Invalid string
	// References are unchanged in the configuration. Variables lists the names that the spec defines.
	References []facts.Reference
	Variables  []string
	// RestrictedLabels are the Labels that a worker may not set.
	RestrictedLabels []string
	// PatchedDisk is the install disk that a patch selects, or empty. PatchesImage is true if a patch sets the installer image.
	PatchedDisk  string
	PatchesImage bool
	// Installer is the installer image in the spec, or empty.
	Installer string
	// Extensions are those that the spec names. DropsSchematic is true if they replace the schematic or the image of the cluster.
	Extensions     []string
	DropsSchematic bool
	// KeepsImage is true if the spec has no installer, so that the machine keeps its extensions.
	KeepsImage   bool
	PinnedImages []facts.PinnedImage
}

// A Change is the desired state of a machine together with its previous state.
type Change struct {
	Machine

	// Previous is nil for a new machine. IsRunning is true if the machine is installed.
	Previous  *Machine
	IsRunning bool
	// IsUncertain is true if the machine may run something else than Previous, as during a rollout or an import.
	IsUncertain bool
	// IsUnreadable is true if the machine runs a configuration that this provider version cannot read. Previous is then nil.
	IsUnreadable bool
	// AllowsNetworkChange is true if the user has confirmed a change of the cluster networks.
	AllowsNetworkChange bool

	peers *peers
}

// A Finding is a rule that applies to a machine.
type Finding struct {
	Rule, Machine string
	Result        Result
	// Message names the problem and the correction.
	Message string
}

// A Rule is one row of Table.
type Rule struct {
	Name   string
	Result Result
	// Summary describes the input for the reference page.
	Summary string
	// check returns the message, or an empty string. It inspects one state, unless IsTransition is true.
	check func(Change) string
	// checkAdded is like check, but ignores the problems of the previous state. It is set if the rule covers independent settings.
	checkAdded func(Change) string
	// IsTransition is true if the rule compares a running machine with its desired state.
	IsTransition bool
	// isConfirmable is true if AllowsNetworkChange turns the refusal into a warning.
	isConfirmable bool
	// needsAllPatches is true if a patch that was not read can correct the input.
	needsAllPatches bool
}

// Check applies all rules to the machines of one cluster.
func Check(changes ...Change) []Finding {
	now, before := newPeers(), newPeers()
	for i := range changes {
		if now.add(&changes[i].Machine); changes[i].Previous != nil {
			before.add(changes[i].Previous)
		}
	}
	var all []Finding
	tolerated := toleratedRules(changes, before)
	for _, c := range changes {
		c.peers = now
		for _, r := range Table {
			if r.IsTransition && (!c.IsRunning || c.Previous == nil || c.Invalid != "" || c.Previous.Invalid != "") {
				continue
			}
			if message := r.check(c); message != "" {
				all = append(all, Finding{Rule: r.Name, Machine: c.Name, Result: r.resultFor(c, tolerated.has(r, c)), Message: message})
			}
		}
	}
	return all
}

// tolerance maps the name of a refusal to the machines whose previous state already has it.
type tolerance map[string]map[string]bool

func toleratedRules(changes []Change, before *peers) tolerance {
	t := tolerance{}
	for _, r := range Table {
		t[r.Name] = map[string]bool{}
		for _, c := range changes {
			if c.Previous != nil && r.Result == Refused && !r.IsTransition && r.check(Change{Machine: *c.Previous, peers: before}) != "" {
				t[r.Name][c.Name] = true
			}
		}
	}
	return t
}

// has reports whether a machine already breaks a rule. A new machine may need a setting that any other machine has.
func (t tolerance) has(r Rule, c Change) bool {
	if r.checkAdded != nil && r.checkAdded(c) != "" {
		return false
	}
	return t[r.Name][c.Name] || (c.Previous == nil && len(t[r.Name]) > 0)
}

// resultFor turns a refusal into a warning if it rests on incomplete input, or if the cluster already has the same problem.
func (r Rule) resultFor(c Change, isTolerated bool) Result {
	isDoubtful := isTolerated || (c.Previous == nil && c.IsUncertain) || (r.needsAllPatches && c.IsPartial)
	switch {
	case r.IsTransition:
		isDoubtful = c.IsUncertain || c.IsPartial || c.Previous.IsPartial
	case c.IsUnreadable:
		isDoubtful = !r.isConfirmable // The machine may already have the setting.
	}
	if r.Result == Refused && (isDoubtful || (r.isConfirmable && c.AllowsNetworkChange)) {
		return Warning
	}
	return r.Result
}
