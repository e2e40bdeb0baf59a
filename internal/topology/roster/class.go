package roster

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"k8s.io/utils/ptr"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A Group is the control plane or a pool whose machines come from a TalosMachineClass.
type Group struct {
	// Pool is empty for the control plane.
	Pool string
	Role v1alpha1.MachineRole
	// Count is the desired number of machines, including listed ones.
	Count    int
	Settings topology.Settings
	From     topology.ClassSource
	Repair   *topology.Repair
}

// controlPlanePrefix starts the names of control plane nodes from a class.
const controlPlanePrefix = "cp"

// ClassGroups returns the groups that use a class: the control plane first, then the pools in spec order.
func ClassGroups(s topology.TalosTopologySpec) []Group {
	var out []Group
	if c := s.ControlPlanes; c.From != nil {
		out = append(out, Group{Role: v1alpha1.RoleControlPlane, Count: c.Count, Settings: c.Settings, From: *c.From})
	}

	for _, p := range s.Pools {
		if p.From != nil && p.From.Class != "" {
			out = append(out, Group{
				Pool: p.Name, Role: v1alpha1.RoleWorker, Count: ptr.Deref(p.Replicas, 0), Settings: p.Settings, Repair: p.Repair,
				From: topology.ClassSource{Class: p.From.Class, Parameters: p.From.Parameters},
			})
		}
	}

	return out
}

// MachineName returns the name of the group's machine with the given number, such as cp-1 or workers-1.
func (g Group) MachineName(n int) string {
	return cmp.Or(g.Pool, controlPlanePrefix) + "-" + strconv.Itoa(n)
}

// String returns the name of the group for messages.
func (g Group) String() string {
	if g.Pool == "" {
		return "controlPlanes"
	}

	return "pool " + g.Pool
}

// FromClass returns the machine for a VM. install and destroysDisk come from its class, and the settings of the group take precedence.
func FromClass(g Group, m topology.Machine, install v1alpha1.MachineInstall, destroysDisk bool) Machine {
	settings := g.Settings
	settings.Install = cmp.Or(settings.Install, &install)

	if destroysDisk {
		settings.Unreachable = cmp.Or(settings.Unreachable, &v1alpha1.MachineUnreachable{Policy: v1alpha1.UnreachableRemoveMember})
	}

	p := parameters(settings, m, g.Role)
	p.Reset.Disposable = p.Reset.Disposable || destroysDisk

	return Machine{Name: m.Name, Role: g.Role, Pool: g.Pool, Parameters: p}
}

// A Candidate holds the facts that decide which machine from a class is removed first.
type Candidate struct {
	Name    string
	Created time.Time
	// Outdated is true if the class now renders a different VM, and HasMachine is true if the TalosMachine exists.
	Outdated, HasMachine bool
	// Allowed is true if the machine has the allow-delete annotation. Protected is true if it is held or paused, or may not be deleted.
	Allowed, Protected bool
	Joined, Ready      bool
}

// CompareRemoval sorts outdated machines first, oldest first. The others follow, newest first. Within both, machines that have the
// allow-delete annotation, have not joined or are not ready come first, and protected machines last. The annotation keeps the choice
// stable once a removal is starting.
func CompareRemoval(a, b Candidate) int {
	stays := func(c Candidate) []bool {
		return []bool{!c.Outdated, c.HasMachine, !c.Allowed, c.Protected, c.Joined, c.Ready}
	}

	for i, x := range stays(a) {
		switch y := stays(b)[i]; {
		case y && !x:
			return -1
		case x && !y:
			return 1
		}
	}

	age := cmp.Or(a.Created.Compare(b.Created), cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name))
	if a.Outdated {
		return age
	}

	return -age
}

// IsHeld reports whether a TalosMachine has a hold or is paused.
func IsHeld(m *v1alpha1.TalosMachine) bool {
	for key := range m.GetAnnotations() {
		if strings.HasPrefix(key, v1alpha1.AnnotationHoldPrefix) {
			return true
		}
	}

	return meta.IsPaused(m)
}

// IsOrphaned reports whether deleting a TalosMachine leaves its machine in the cluster. The API server defaults missing policies to all
// actions.
func IsOrphaned(m *v1alpha1.TalosMachine) bool {
	return m.GetManagementPolicies() != nil && m.LeftAlone()
}
