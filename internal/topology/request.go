package topology

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	protection "github.com/crossplane/crossplane/apis/v2/protection/v1beta1"
	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"
	"google.golang.org/protobuf/types/known/structpb"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/state"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// Composed resource names. Crossplane uses them to match objects to the desired state, so they must never change.
const (
	nameCluster    = "cluster"
	nameConnection = "connection"
	nameGuard      = "deletion-guard"
	nameClaimGuard = "claim-deletion-guard"
	prefixMachine  = "machine-"

	prefixVM            = "vm-"
	prefixVMUsage       = "usage-vm-"
	prefixReservation   = "reservation-"
	prefixEndpoint      = "endpoint-"
	prefixEndpointUsage = "usage-endpoint-"

	// annotationResourceName is the annotation in which Crossplane stores the name of a composed resource.
	annotationResourceName = "crossplane.io/composition-resource-name"

	// requiredMachines and requiredCluster name the requirements for all TalosMachines with the label of the topology and for the
	// TalosCluster with its name, regardless of their owner.
	requiredMachines, requiredCluster = "machines", "cluster"
)

// An xr holds the fields that are read from every kind of topology.
type xr struct {
	metav1.TypeMeta `json:",inline"`
	Metadata        metav1.ObjectMeta `json:"metadata"`
	Spec            struct {
		ClaimRef *struct {
			APIVersion string `json:"apiVersion"`
			Kind       string `json:"kind"`
			Name       string `json:"name"`
			Namespace  string `json:"namespace"`
		} `json:"claimRef"`
	} `json:"spec"`
	Status struct {
		xpv2.ConditionedStatus `json:",inline"`
		v1alpha1.Summary       `json:",inline"`

		RefusedVMs  []topology.VMRefusal `json:"refusedVMs"`
		LastNumbers map[string]int       `json:"lastNumbers"`
	} `json:"status"`
}

// typeResponsive is the condition that Crossplane sets to False while its circuit breaker drops events of composed resources.
const typeResponsive xpv2.ConditionType = "Responsive"

// Parse decodes a request. It returns an error only if the observed state cannot be read. An invalid spec is reported in Input.SpecErr
// instead, so that behavior that does not depend on the spec continues and the topology can still be deleted.
func Parse(req *fnv1.RunFunctionRequest, now time.Time) (*Input, error) {
	x := &xr{}
	composite := req.GetObserved().GetComposite().GetResource()
	if err := decode(composite, x); err != nil {
		return nil, fmt.Errorf("cannot read the topology: %w", err)
	}
	owner, err := ownerOf(x)
	if err != nil {
		return nil, err
	}
	in := &Input{
		Owner: owner, Now: now, Machines: map[string]*Machine{}, Guards: map[string]planner.Condition{}, Usages: map[string]*protection.Usage{},
		VMs: map[string]*Resource{}, EndpointResources: map[string]*Resource{}, Foreign: map[string]*unstructured.Unstructured{},
		VMKinds: map[string]metav1.TypeMeta{}, ClassVMs: map[string][]string{}, VMNames: map[string]bool{},
		Reservations: map[string]*Resource{}, ListedReservations: map[string]string{}, HeldAddresses: map[string]bool{},
		ReportsVMs: x.Status.GetCondition(topology.TypeVMsReady).Reason != "", LastNumbers: x.Status.LastNumbers,
		Summary: x.Status.Summary, Conditions: x.Status.Conditions,
	}
	if responsive := x.Status.GetCondition(typeResponsive); responsive.Status == corev1.ConditionFalse {
		since := responsive.LastTransitionTime.Time // The breaker stays open for five minutes, so one whole-minute tick falls just after that.
		in.LookedAt = since.Add(now.Sub(since).Truncate(time.Minute))
	}
	for name, r := range req.GetObserved().GetResources() {
		if err := in.observe(name, r); err != nil {
			return nil, err
		}
	}
	if err := in.observeRequired(req); err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(in.Foreign)) {
		if m := in.Machines[name]; m != nil && m.HasVM {
			return nil, untrustedError(in.Foreign[name])
		}
	}
	in.readRefusals(x.Status.GetCondition(xpv2.TypeSynced), x.Status.RefusedVMs)
	in.readSpec(req)
	return in, nil
}

// readSpec reads and validates the spec, and reads the classes and inventories that it refers to.
func (in *Input) readSpec(req *fnv1.RunFunctionRequest) {
	declared := struct {
		Spec topology.TalosTopologySpec `json:"spec"`
	}{}
	if err := decode(req.GetObserved().GetComposite().GetResource(), &declared); err != nil {
		in.SpecErr = fmt.Errorf("cannot read spec: %w", err)
	} else {
		in.Spec = declared.Spec
	}
	in.Roster = roster.New(in.Owner.Base(), in.Spec, in.readInventories(req))
	in.readClasses(req)
	if in.SpecErr == nil {
		in.SpecErr = in.validate()
	}
}

// ownerOf returns the owner of the composed resources.
func ownerOf(x *xr) (Owner, error) {
	o := Owner{
		APIVersion:  x.APIVersion,
		Kind:        x.Kind,
		Name:        x.Metadata.Name,
		UID:         string(x.Metadata.UID),
		Generation:  x.Metadata.Generation,
		Namespace:   x.Metadata.Namespace,
		AllowDelete: x.Metadata.Annotations[v1alpha1.AnnotationAllowDelete] == "true",
		Abandoned:   strings.Fields(strings.ReplaceAll(x.Metadata.Annotations[topology.AnnotationDeleteVMs], ",", " ")),
	}
	if c := x.Status.GetCondition(xpv2.TypeSynced); c.ObservedGeneration != 0 {
		o.Unsynced = c.Status != corev1.ConditionTrue || c.ObservedGeneration < o.Generation ||
			state.IsUncomposed(o.Kind, o.Generation, &x.Status.ConditionedStatus)
	}
	if ref := x.Spec.ClaimRef; ref != nil {
		o.Claim, o.ClaimAPIVersion, o.ClaimKind, o.Namespace = ref.Name, ref.APIVersion, ref.Kind, ref.Namespace
	}
	switch {
	case o.Name == "":
		return o, fmt.Errorf("the topology has no metadata.name")
	case o.Namespace == "":
		return o, fmt.Errorf("a %s without a claim has no namespace to compose a cluster in: create a %s, or a %s, instead",
			o.Kind, topology.KindClaim, topology.KindTopology)
	}
	return o, nil
}

// observe adds one composed resource. It ignores the resources of other functions.
func (in *Input) observe(name string, r *fnv1.Resource) error {
	machine, isMachine := strings.CutPrefix(name, prefixMachine)
	switch {
	case name == nameCluster:
		return in.observeCluster(r)
	case name == nameConnection:
		return in.observeSecret(r)
	case strings.HasPrefix(name, prefixVM), strings.HasPrefix(name, prefixEndpoint), strings.HasPrefix(name, prefixReservation):
		return in.observeRecorded(name, r)
	case strings.HasPrefix(name, prefixVMUsage), strings.HasPrefix(name, prefixEndpointUsage):
		in.Usages[name] = &protection.Usage{}
		if err := decode(r.GetResource(), in.Usages[name]); err != nil {
			return fmt.Errorf("cannot read the composed resource %q: %w", name, err)
		}
	case name == nameGuard || name == nameClaimGuard:
		g := &conditioned{}
		if err := decode(r.GetResource(), g); err != nil {
			return fmt.Errorf("cannot read the composed resource %q: %w", name, err)
		}
		in.Guards[name] = roster.ConditionOf(g, xpv2.TypeReady)
	case isMachine:
		return in.observeMachine(machine, r.GetResource(), true)
	}
	return nil
}

// observeRecorded adds a VM, a reservation or an endpoint resource. Earlier pipeline steps may use the same name prefixes, so an object is
// ignored if it has neither the label nor the annotation of a class.
func (in *Input) observeRecorded(name string, r *fnv1.Resource) error {
	u := &unstructured.Unstructured{Object: r.GetResource().AsMap()}
	if u.GetLabels()[topology.LabelClass] == "" && u.GetAnnotations()[topology.AnnotationRecord] == "" {
		if machine, isVM := strings.CutPrefix(name, prefixVM); isVM {
			in.Foreign[machine] = u
		}

		return nil
	}

	_, short, _ := strings.Cut(name, "-")

	resource, err := in.resourceOf(short, r.GetResource())
	if err != nil {
		return err
	}

	switch resource.Referenced = true; {
	case strings.HasPrefix(name, prefixVM):
		in.VMs[short] = resource
	case strings.HasPrefix(name, prefixReservation):
		in.Reservations[short] = resource
	default:
		in.EndpointResources[short] = resource
	}
	return nil
}

// observeRequired adds the machines that Crossplane found by label, which were dropped but still exist. Other objects with the label are
// not changed, and are listed in Earlier if they belong to an earlier topology with this name.
func (in *Input) observeRequired(req *fnv1.RunFunctionRequest) error {
	machines, ok := req.GetRequiredResources()[requiredMachines]
	cluster, knowsCluster := req.GetRequiredResources()[requiredCluster]
	in.Complete = ok && knowsCluster
	for _, r := range slices.Concat(cluster.GetItems(), machines.GetItems()) {
		u := &unstructured.Unstructured{Object: r.GetResource().AsMap()}
		if u.GetKind() == v1alpha1.TalosClusterKind && !in.Cluster.Exists && controlledBy(u, in.Owner.UID) {
			// Crossplane has lost its reference, for example in a restore. While the topology is invalid, only an observed cluster is desired and
			// regains it.
			if err := in.observeCluster(r); err != nil {
				return err
			}
		}
		name, isMachine := strings.CutPrefix(u.GetAnnotations()[annotationResourceName], prefixMachine)
		if isEarlier(u, in.Owner.UID) || (len(cluster.GetItems()) == 0 && awaitsCollection(u)) {
			in.Earlier = append(in.Earlier, u.GetKind()+" "+u.GetName()+removalOf(r.GetResource()).Suffix())
		}
		if in.Machines[name] != nil || !isMachine || !controlledBy(u, in.Owner.UID) {
			continue
		}
		if err := in.observeMachine(name, r.GetResource(), false); err != nil {
			return err
		}
	}
	return nil
}

// removalOf returns the Removal condition of an object of any kind and version, or the zero Condition.
func removalOf(s *structpb.Struct) planner.Condition {
	o := &conditioned{}
	if err := decode(s, o); err != nil {
		return planner.Condition{}
	}
	return roster.ConditionOf(o, v1alpha1.TypeRemoval)
}

// isEarlier reports whether an object belongs to a topology with a different UID, or has no controller and is being deleted.
func isEarlier(u *unstructured.Unstructured, uid string) bool {
	if c := metav1.GetControllerOf(u); c != nil {
		return string(c.UID) != uid
	}
	return u.GetDeletionTimestamp() != nil
}

// awaitsCollection reports whether a TalosCluster owns an object that has no controller. The garbage collector removes the reference to
// a deleted topology from a TalosMachine, and deletes the machine only some time after that cluster is gone.
func awaitsCollection(u *unstructured.Unstructured) bool {
	return metav1.GetControllerOf(u) == nil &&
		slices.ContainsFunc(u.GetOwnerReferences(), func(o metav1.OwnerReference) bool { return o.Kind == v1alpha1.TalosClusterKind })
}

func controlledBy(u *unstructured.Unstructured, uid string) bool {
	c := metav1.GetControllerOf(u)
	return c != nil && uid != "" && string(c.UID) == uid
}

func (in *Input) observeCluster(r *fnv1.Resource) error {
	c := &v1alpha1.TalosCluster{}
	if err := decodeKind(r.GetResource(), c, nameCluster, v1alpha1.TalosClusterKind); err != nil {
		return err
	}
	in.Cluster = Cluster{
		Exists: true, Deleting: meta.WasDeleted(c), Paused: meta.IsPaused(c), Approved: c.Status.AtProvider.ControlPlanes.Approved,
		Bootstrapped: c.GetAnnotations()[v1alpha1.AnnotationBootstrapped] != "" || c.Status.AtProvider.BootstrappedBy != "",
		Ready:        roster.ConditionOf(c, xpv2.TypeReady), Transitioning: roster.ConditionOf(c, v1alpha1.TypeTransitioning),
		Removed: c.RemovedMachines(),
		Synced:  roster.ConditionOf(c, xpv2.TypeSynced), Connection: r.GetConnectionDetails(), Running: c.Status.AtProvider.Versions,
		Endpoint: c.Spec.ForProvider.Endpoint, Object: c, Spec: specOf(r.GetResource()), Orphaned: isOrphaned(r.GetResource().AsMap()),
	}
	in.Cluster.SelfManaged, in.Cluster.BackedUp = roster.ConditionOf(c, v1alpha1.TypeSelfManaged), roster.ConditionOf(c, v1alpha1.TypeBackedUp)
	in.Cluster.AddonsReady = roster.ConditionOf(c, v1alpha1.TypeAddonsReady)
	in.Cluster.RefusesTeardown = c.Status.AtProvider.SelfManaged && !in.Cluster.Orphaned
	for _, member := range c.Status.AtProvider.Etcd.Members {
		in.Cluster.EtcdMachines = append(in.Cluster.EtcdMachines, member.Machine)
		if member.Machine != "" && !member.Learner && member.Healthy != "yes" {
			in.Cluster.UnhealthyVoters = append(in.Cluster.UnhealthyVoters, member.Machine)
		}
	}

	if rollout := c.Status.AtProvider.Rollout; rollout != nil {
		in.Cluster.Behind = rollout.Updated < rollout.Machines
	}
	if d := c.Status.AtProvider.Disruption; d != nil {
		in.Cluster.Disruption = fmt.Sprintf("%s, %s", d.Holder, d.For)
	}
	return nil
}

func (in *Input) observeSecret(r *fnv1.Resource) error {
	s := &corev1.Secret{Data: map[string][]byte{}}
	if err := decode(r.GetResource(), s); err != nil {
		return fmt.Errorf("cannot read the connection Secret: %w", err)
	}
	in.Secret = s.Data
	return nil
}

func (in *Input) observeMachine(name string, s *structpb.Struct, isReferenced bool) error {
	o := &v1alpha1.TalosMachine{}
	if err := decodeKind(s, o, prefixMachine+name, v1alpha1.TalosMachineKind); err != nil {
		return err
	}
	m := &Machine{
		Machine: roster.Observe(name, o), VM: o.GetAnnotations()[topology.AnnotationVM], Object: o, Spec: specOf(s),
		Synced: roster.ConditionOf(o, xpv2.TypeSynced), Configured: roster.ConditionOf(o, v1alpha1.TypeConfigApplied),
		EtcdBlocked: o.Status.AtProvider.Etcd != nil && o.Status.AtProvider.Etcd.Blocked,
	}
	if m.Role != planner.ControlPlane && m.Role != planner.Worker {
		return fmt.Errorf("TalosMachine %q has the unknown role %q", o.GetName(), m.Role)
	}
	m.Referenced, in.Machines[name] = isReferenced, m
	return nil
}

func specOf(s *structpb.Struct) map[string]any {
	spec, _ := s.AsMap()["spec"].(map[string]any)
	return spec
}

// decodeKind decodes an object of one of the provider's kinds. A composed resource that has a reserved name but a different kind was
// created by another function, and must not be overwritten.
func decodeKind(s *structpb.Struct, o any, name, kind string) error {
	u := &unstructured.Unstructured{Object: s.AsMap()}
	if u.GetKind() != kind || !strings.HasPrefix(u.GetAPIVersion(), v1alpha1.Group+"/") {
		return fmt.Errorf("the composed resource %q is a %s (%s), but must be a %s (%s)",
			name, u.GetKind(), u.GetAPIVersion(), kind, v1alpha1.Group)
	}
	if err := decode(s, o); err != nil {
		return fmt.Errorf("cannot read %s %q: %w", kind, u.GetName(), err)
	}
	return nil
}

// decode converts a JSON object to a Go value. It ignores unknown fields, which a newer version may have added.
func decode(s *structpb.Struct, o any) error {
	raw, err := json.Marshal(s.AsMap())
	if err != nil {
		return err
	}
	return json.Unmarshal(raw, o)
}

// conditioned holds the generation and the conditions of an object of any kind.
type conditioned struct {
	metav1.ObjectMeta `json:"metadata"`

	Status xpv2.ConditionedStatus `json:"status"`
}

// GetCondition returns the condition with the given type.
func (g *conditioned) GetCondition(t xpv2.ConditionType) xpv2.Condition {
	return g.Status.GetCondition(t)
}
