package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"
	"google.golang.org/protobuf/types/known/structpb"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/state"
)

// Conditions returns the conditions of the topology. It returns all of them on every reconcile, because an omitted condition keeps its
// last value. A message must not change while the cluster is unchanged, or every poll would trigger another reconcile.
func Conditions(in *Input, p Plan) []*fnv1.Condition {
	valid := trueCondition(topology.TypeValid, topology.ReasonValid, "")
	if p.SpecErr != nil {
		valid = invalidCondition(p.SpecErr)
	}
	all := []*fnv1.Condition{
		valid,
		clusterReady(in, p),
		machinesReady(p),
		upToDate(in, p),
		machinesListed(p),
		removalCondition(p.Removal),
		deletionProtected(in, p),
	}
	if len(in.Groups) > 0 || len(p.VMs) > 0 || in.ReportsVMs {
		all = append(all, vmsReady(in, p))
	}
	return slices.Concat(all, mirror(topology.TypeSelfManaged, in.Cluster.SelfManaged), mirror(topology.TypeBackedUp, in.Cluster.BackedUp),
		mirror(topology.TypeAddonsReady, in.Cluster.AddonsReady))
}

// mirror returns a condition of the TalosCluster as a condition of the topology, or nothing if the TalosCluster does not have it.
func mirror(t string, c planner.Condition) []*fnv1.Condition {
	status := fnv1.Status_STATUS_CONDITION_UNKNOWN
	switch {
	case c.Reason == "":
		return nil
	case c.True():
		status = fnv1.Status_STATUS_CONDITION_TRUE
	case c.False():
		status = fnv1.Status_STATUS_CONDITION_FALSE
	}
	return []*fnv1.Condition{newCondition(t, status, c.Reason, c.Message)}
}

// invalidCondition returns the Valid condition for a topology that is not applied because of err.
func invalidCondition(err error) *fnv1.Condition {
	return falseCondition(topology.TypeValid, topology.ReasonInvalid, "No changes are applied: "+err.Error())
}

func clusterReady(in *Input, p Plan) *fnv1.Condition {
	c := in.Cluster
	switch {
	case p.AwaitsTeardown:
		return falseCondition(topology.TypeClusterReady, topology.ReasonAwaitingTeardown,
			"Objects from an earlier topology with this name still exist. Resumes automatically when they are deleted: "+
				planner.JoinTruncated(in.Earlier))
	case !c.Exists && p.SpecErr != nil:
		return falseCondition(topology.TypeClusterReady, topology.ReasonInvalid, "The TalosCluster is not created until the topology is valid")
	case !c.Exists && in.controlPlaneGroup() != nil && !p.CanComposeCluster:
		return falseCondition(topology.TypeClusterReady, topology.ReasonAwaitingEndpoint,
			"The TalosCluster is not created yet: "+in.clusterWait(p))
	case c.Ready.True():
		return trueCondition(topology.TypeClusterReady, c.Ready.Reason, c.Ready.Message)
	case (c.Ready.Reason == "" || c.Ready.Stale) && c.Synced.Status == string(corev1.ConditionFalse):
		// A reconcile that fails early, for example without a ProviderConfig, reports its error only in Synced.
		return falseCondition(topology.TypeClusterReady, topology.ReasonNotObserved, "The TalosCluster cannot be reconciled: "+c.Synced.Message)
	case c.Ready.Reason == "" || c.Ready.Stale:
		return newCondition(topology.TypeClusterReady, fnv1.Status_STATUS_CONDITION_UNKNOWN, topology.ReasonNotObserved, "The TalosCluster has "+
			"no status yet")
	}
	return falseCondition(topology.TypeClusterReady, c.Ready.Reason, c.Ready.Message)
}

func machinesReady(p Plan) *fnv1.Condition {
	waiting := slices.DeleteFunc(p.inService(), Planned.Ready)
	missing := p.missingMachines()

	for _, name := range missing {
		waiting = append(waiting, Planned{Name: name})
	}

	switch {
	case len(p.Planned) == 0:
		return falseCondition(topology.TypeMachinesReady, topology.ReasonNotObserved, "There are no machines yet")
	case len(waiting) == 0:
		return trueCondition(topology.TypeMachinesReady, topology.ReasonAllReady, "")
	}
	return falseCondition(topology.TypeMachinesReady, topology.ReasonNotReady,
		fmt.Sprintf("%d of %d machines are not ready: %s", len(waiting), len(p.inService())+len(missing), summarizeMachines(waiting)))
}

// upToDate returns the condition that reports whether the machines run the spec. Unapproved machines are ignored.
func upToDate(in *Input, p Plan) *fnv1.Condition {
	if p.SpecErr != nil {
		return falseCondition(topology.TypeMachinesUpToDate, topology.ReasonInvalid, "The spec is not applied: "+p.SpecErr.Error())
	}
	approved, behind := p.countApproved()
	// Until Crossplane has applied the spec and the provider has observed it, the machines report on the previous spec.
	isStale := in.Owner.Unsynced || in.Cluster.Ready.Stale
	switch {
	case approved == 0:
		return falseCondition(topology.TypeMachinesUpToDate, topology.ReasonNotObserved, "No machine is approved yet")
	case len(behind) == 0 && (isStale || in.Cluster.Behind):
		return falseCondition(topology.TypeMachinesUpToDate, topology.ReasonBehind,
			"The TalosCluster has not reported a complete rollout of the current spec yet")
	case len(behind) == 0 && len(p.outdatedMachines()) > 0:
		return falseCondition(topology.TypeMachinesUpToDate, topology.ReasonBehind,
			"The VMs of these machines have an outdated template: "+planner.JoinTruncated(p.outdatedMachines()))
	case len(behind) == 0:
		return trueCondition(topology.TypeMachinesUpToDate, topology.ReasonAllUpToDate, "")
	}
	reason := topology.ReasonBehind
	if !isStale && slices.ContainsFunc(behind, Planned.hasFailedUpdate) {
		reason = topology.ReasonUpdateFailed
	}
	return falseCondition(topology.TypeMachinesUpToDate, reason,
		fmt.Sprintf("%d of %d machines are not up to date: %s", len(behind), approved, summarizeMachines(behind)))
}

// hasFailedUpdate reports whether ConfigApplied stays false until a user acts.
func (p Planned) hasFailedUpdate() bool {
	return p.Existing != nil && p.Existing.Configured.False() && reasons.ClassOf(p.Existing.Configured.Reason) >= reasons.Blocked
}

// countApproved counts the approved machines, and returns those that do not report the desired configuration as applied.
func (p Plan) countApproved() (n int, behind []Planned) {
	for _, m := range p.inService() {
		if !m.Approved {
			continue
		}
		n++
		if m.Existing == nil || !m.Existing.Configured.True() {
			behind = append(behind, m)
		}
	}
	return n, behind
}

// summarizeMachines names a few machines, starting with the stuck ones and their causes. It omits the state of the other machines,
// because that state changes often and each new message causes a write to the topology.
func summarizeMachines(machines []Planned) string {
	slices.SortStableFunc(machines, func(a, b Planned) int {
		return cmp.Or(planner.TrueFirst(a.hasFailedUpdate(), b.hasFailedUpdate()), planner.TrueFirst(a.isStuck(), b.isStuck()))
	})
	items := make([]string, 0, len(machines))
	for _, m := range machines {
		if m.isStuck() {
			items = append(items, m.Name+m.primaryProblem().Suffix())
		} else {
			items = append(items, m.Name)
		}
	}
	return planner.JoinTruncated(items)
}

// primaryProblem returns the condition that best explains why a machine is unhealthy: a configuration failure first, then a failed
// reconcile. Other problems usually follow from those two.
func (p Planned) primaryProblem() planner.Condition {
	if p.Existing == nil {
		return planner.Condition{}
	}
	for _, c := range []planner.Condition{p.Existing.Configured, p.Existing.Synced} {
		if c.False() && c.Reason != reasons.NotApplied {
			return c
		}
	}
	if p.Existing.Ready.False() {
		return p.Existing.Ready
	}
	return planner.Condition{}
}

// isStuck reports whether a machine has a problem, as opposed to starting normally or waiting for its place in the rollout order.
func (p Planned) isStuck() bool {
	reason := p.primaryProblem().Reason
	return (reasons.ClassOf(reason) > reasons.Advancing && reason != reasons.AwaitingCluster) ||
		(reason == reasons.Booting && p.Existing.EtcdBlocked)
}

func machinesListed(p Plan) *fnv1.Condition {
	switch {
	case len(p.MissingInventory) > 0:
		return falseCondition(topology.TypeMachinesListed, topology.ReasonInventoryUnknown,
			"The inventory of these pools does not exist or cannot be read, so their machines are left unchanged: "+
				strings.Join(p.MissingInventory, ", ")+". Create the inventory in the namespace of the cluster, or correct the pool's from field")
	case len(p.Kept) > 0:
	case len(p.Short) > 0:
		return falseCondition(topology.TypeMachinesListed, topology.ReasonTooFew,
			"Pools with fewer approved machines than replicas: "+strings.Join(p.Short, ", "))
	default:
		return trueCondition(topology.TypeMachinesListed, topology.ReasonAllListed, "")
	}

	orRestorePool := ""
	if slices.ContainsFunc(p.Kept, func(name string) bool { _, isVM := p.vm(name); return isVM }) {
		orRestorePool = ", or restore its pool and from.class if it is a VM"
	}

	return falseCondition(topology.TypeMachinesListed, topology.ReasonKept,
		fmt.Sprintf("These machines are no longer listed but are kept: %s. To remove a machine, add its name to spec.removals. To keep "+
			"it, list it again%s", strings.Join(p.Kept, ", "), orRestorePool))
}

func removalCondition(r planner.Removal) *fnv1.Condition {
	if r.Step == planner.Nothing {
		return falseCondition(topology.TypeRemoval, r.Reason, r.Message)
	}
	return trueCondition(topology.TypeRemoval, r.Reason, r.Message)
}

func deletionProtected(in *Input, p Plan) *fnv1.Condition {
	if p.composesNothing() {
		return falseCondition(topology.TypeDeletionProtected, topology.ReasonNothingToProtect,
			"The topology has not composed any resources, so it can be deleted")
	}
	if in.Owner.AllowDelete && len(p.Endangered) > 0 {
		return trueCondition(topology.TypeDeletionProtected, topology.ReasonMachinesOrphaned,
			"Deleting the topology would destroy the VMs of these orphaned machines: "+planner.JoinTruncated(p.Endangered)+". Only a VM with "+
				"spec.managementPolicies can be kept. To tear down the cluster, add Delete to spec.managementPolicies of each TalosMachine")
	}
	if in.Owner.AllowDelete && !in.Cluster.RefusesTeardown {
		return falseCondition(topology.TypeDeletionProtected, topology.ReasonAllowed,
			"Deleting the topology tears down the cluster and wipes its machines. Remove the annotation "+v1alpha1.AnnotationAllowDelete+" "+
				"to protect it again")
	}
	wanted := []string{nameGuard}
	if in.Owner.Claim != "" {
		wanted = append(wanted, nameClaimGuard)
	}
	for _, name := range wanted {
		if !in.Guards[name].True() {
			return falseCondition(topology.TypeDeletionProtected, topology.ReasonProtecting, "The Usage "+
				"that protects the topology is not ready yet")
		}
	}
	if in.Cluster.RefusesTeardown {
		return trueCondition(topology.TypeDeletionProtected, reasons.SelfManaged, teardownRefusal(in).Error())
	}
	return trueCondition(topology.TypeDeletionProtected, topology.ReasonProtected,
		"To tear down the cluster, annotate this resource with "+v1alpha1.AnnotationAllowDelete+": \"true\" and delete it")
}

func trueCondition(t, reason, message string) *fnv1.Condition {
	return newCondition(t, fnv1.Status_STATUS_CONDITION_TRUE, reason, message)
}

func falseCondition(t, reason, message string) *fnv1.Condition {
	return newCondition(t, fnv1.Status_STATUS_CONDITION_FALSE, reason, message)
}

func newCondition(t string, s fnv1.Status, reason, message string) *fnv1.Condition {
	c := &fnv1.Condition{Type: t, Status: s, Reason: reason, Target: fnv1.Target_TARGET_COMPOSITE_AND_CLAIM.Enum()}
	if message = state.ForTopology(message); message != "" {
		c.Message = &message
	}
	return c
}

// formatVersions returns the running versions, followed by the desired version if it differs.
func formatVersions(running []string, declared string) string {
	is := cmp.Or(strings.Join(running, ","), "none")
	if declared == "" || is == declared {
		return is
	}
	return is + " -> " + declared
}

// Status returns the status of the topology.
func Status(in *Input, p Plan, summary v1alpha1.Summary) (*structpb.Struct, error) {
	s := topology.TalosTopologyStatus{
		Summary: summary, Cluster: in.Owner.Base(), Kept: p.Kept, VMs: vmStatuses(in, p), Endpoint: p.Endpoint.URL,
		LastNumbers: p.LastNumbers, RefusedVMs: in.Refusals,
		Versions: topology.VersionsSummary{
			Talos:      formatVersions(in.Cluster.Running.Talos, in.Spec.Versions.Normalized().Talos),
			Kubernetes: formatVersions(in.Cluster.Running.Kubernetes, in.Spec.Versions.Normalized().Kubernetes),
		},
	}
	if p.Removal.Step != planner.Nothing {
		s.Removing = p.Removal.Machine
	}
	if !in.LookedAt.IsZero() {
		// Crossplane closes its circuit breaker only on an event. An idle topology has no other events and would stay Responsive=False.
		s.LookedAt = &metav1.Time{Time: in.LookedAt}
	}
	for _, m := range p.staying() {
		counts := &s.Workers
		if m.Role == planner.ControlPlane {
			counts = &s.ControlPlanes
		}
		counts.Composed++
		if m.Ready() {
			counts.Ready++
		}
	}
	approved, behind := p.countApproved()
	s.UpToDate = fmt.Sprintf("%d/%d", approved-len(behind), approved)
	for _, counts := range []*topology.Counts{&s.ControlPlanes, &s.Workers} {
		counts.Summary = fmt.Sprintf("%d/%d", counts.Ready, counts.Composed)
	}
	status, err := structOf(&struct {
		Status topology.TalosTopologyStatus `json:"composite"`
	}{s})
	if err != nil {
		return nil, err
	}
	return &structpb.Struct{Fields: map[string]*structpb.Value{
		"apiVersion": structpb.NewStringValue(in.Owner.APIVersion),
		"kind":       structpb.NewStringValue(in.Owner.Kind),
		"status":     status.GetFields()["composite"],
	}}, nil
}
