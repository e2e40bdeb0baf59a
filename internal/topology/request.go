package topology

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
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
	"github.com/maesh/provider-ichor/internal/identify"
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
	Status xpv2.ConditionedStatus `json:"status"`
}

// typeResponsive is the condition that Crossplane sets to False while its circuit breaker drops events of composed resources.
const typeResponsive xpv2.ConditionType = "Responsive"

// Parse converts a request to Facts. It returns an error only if the observed state cannot be read. An invalid spec is reported in
// Facts.SpecErr instead, so that behavior that does not depend on the spec continues and the topology can still be deleted.
func Parse(req *fnv1.RunFunctionRequest, now time.Time) (Facts, error) {
	x := &xr{}
	composite := req.GetObserved().GetComposite().GetResource()
	if err := decode(composite, x); err != nil {
		return Facts{}, fmt.Errorf("cannot read the topology: %w", err)
	}
	owner, err := ownerOf(x)
	if err != nil {
		return Facts{}, err
	}
	f := Facts{Owner: owner, Guards: map[string]Condition{}, Now: now}
	f.EndpointResources, f.Foreign = map[string]Resource{}, map[string]*unstructured.Unstructured{}
	f.Usages = map[string]*protection.Usage{}
	f.ReportsVMs = x.Status.GetCondition(topology.TypeVMsReady).Reason != ""

	if responsive := x.Status.GetCondition(typeResponsive); responsive.Status == corev1.ConditionFalse {
		since := responsive.LastTransitionTime.Time // The breaker stays open for five minutes, so one whole-minute tick falls just after that.
		f.LookedAt = since.Add(now.Sub(since).Truncate(time.Minute))
	}
	for name, r := range req.GetObserved().GetResources() {
		if err := f.observe(name, r); err != nil {
			return Facts{}, err
		}
	}
	if err := f.observeRequired(req); err != nil {
		return Facts{}, err
	}
	slices.SortFunc(f.Machines, func(a, b Machine) int { return strings.Compare(a.Name, b.Name) })
	for _, m := range f.Machines {
		if u := f.Foreign[m.Name]; u != nil && m.VM != "" {
			return Facts{}, untrustedError(u)
		}
	}

	f.SpecErr = f.readSpec(req)
	f.keepEndpointResources()
	f.observeMembers()

	if f.SpecErr == nil {
		f.readInventories(req)
		f.applyReplicas()
		f.applyEndpoint()
		f.applyClasses()
	}

	return f, nil
}

// readSpec reads and validates the spec and the classes that it refers to.
func (f *Facts) readSpec(req *fnv1.RunFunctionRequest) error {
	declared := struct {
		Spec topology.TalosTopologySpec `json:"spec"`
	}{}
	if err := decode(req.GetObserved().GetComposite().GetResource(), &declared); err != nil {
		f.readClasses(req)

		return fmt.Errorf("cannot read spec: %w", err)
	}

	f.Spec, f.Listed = declared.Spec, roster.List(declared.Spec)
	f.readClasses(req)
	f.defaultVersions()

	return f.validate()
}

// ownerOf returns the owner of the composed resources.
func ownerOf(x *xr) (Owner, error) {
	o := Owner{
		APIVersion:  x.APIVersion,
		Kind:        x.Kind,
		Name:        x.Metadata.Name,
		UID:         string(x.Metadata.UID),
		Namespace:   x.Metadata.Namespace,
		AllowDelete: x.Metadata.Annotations[v1alpha1.AnnotationAllowDelete] == "true",
	}
	if c := x.Status.GetCondition(xpv2.TypeSynced); c.ObservedGeneration != 0 {
		o.Unsynced = c.Status != corev1.ConditionTrue || c.ObservedGeneration < x.Metadata.Generation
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

// observe adds one composed resource to the facts. It ignores the resources of other functions.
func (f *Facts) observe(name string, r *fnv1.Resource) error {
	machine, isMachine := strings.CutPrefix(name, prefixMachine)
	switch {
	case name == nameCluster:
		return f.observeCluster(r)
	case name == nameConnection:
		return f.observeSecret(r)
	case strings.HasPrefix(name, prefixVM), strings.HasPrefix(name, prefixEndpoint):
		return f.observeRecorded(name, r)
	case strings.HasPrefix(name, prefixVMUsage), strings.HasPrefix(name, prefixEndpointUsage):
		f.Usages[name] = &protection.Usage{}
		if err := decode(r.GetResource(), f.Usages[name]); err != nil {
			return fmt.Errorf("cannot read the composed resource %q: %w", name, err)
		}
	case name == nameGuard || name == nameClaimGuard:
		g := &guard{}
		if err := decode(r.GetResource(), g); err != nil {
			return fmt.Errorf("cannot read the composed resource %q: %w", name, err)
		}
		f.Guards[name] = conditionOf(g, xpv2.TypeReady)
	case isMachine:
		m, err := machineOf(machine, r.GetResource())
		if err != nil {
			return err
		}
		m.Referenced = true
		f.Machines = append(f.Machines, m)
	}
	return nil
}

// observeRecorded adds a VM or an endpoint resource. Earlier pipeline steps may use the same name prefixes, so an object is ignored if it
// has neither the label nor the annotation of a class.
func (f *Facts) observeRecorded(name string, r *fnv1.Resource) error {
	u := &unstructured.Unstructured{Object: r.GetResource().AsMap()}
	if u.GetLabels()[topology.LabelClass] == "" && u.GetAnnotations()[topology.AnnotationRecord] == "" {
		if machine, isVM := strings.CutPrefix(name, prefixVM); isVM {
			f.Foreign[machine] = u
		}

		return nil
	}

	_, short, _ := strings.Cut(name, "-")

	resource, err := f.resourceOf(short, r.GetResource())
	if err != nil {
		return err
	}

	resource.Referenced = true

	if strings.HasPrefix(name, prefixVM) {
		f.VMs = append(f.VMs, resource)
	} else {
		f.EndpointResources[short] = resource
	}

	return nil
}

// observeRequired adds the machines that Crossplane found by label, which were dropped but still exist. Other objects with the label are
// not changed, and are listed in Earlier if they belong to an earlier topology with this name.
func (f *Facts) observeRequired(req *fnv1.RunFunctionRequest) error {
	machines, ok := req.GetRequiredResources()[requiredMachines]
	cluster, knowsCluster := req.GetRequiredResources()[requiredCluster]
	f.Complete = ok && knowsCluster
	for _, r := range slices.Concat(cluster.GetItems(), machines.GetItems()) {
		u := &unstructured.Unstructured{Object: r.GetResource().AsMap()}
		if u.GetKind() == v1alpha1.TalosClusterKind && !f.Cluster.Exists && controlledBy(u, f.Owner.UID) {
			// Crossplane has lost its reference, for example in a restore. While the topology is invalid, only an observed cluster is desired and
			// regains it.
			if err := f.observeCluster(r); err != nil {
				return err
			}
		}
		name, isMachine := strings.CutPrefix(u.GetAnnotations()[annotationResourceName], prefixMachine)
		if isEarlier(u, f.Owner.UID) {
			f.Earlier = append(f.Earlier, u.GetKind()+" "+u.GetName()+reasonSuffix(removalOf(r.GetResource())))
		}
		if _, referenced := f.machine(name); referenced || !isMachine || !controlledBy(u, f.Owner.UID) {
			continue
		}
		m, err := machineOf(name, r.GetResource())
		if err != nil {
			return err
		}
		f.Machines = append(f.Machines, m)
	}
	return nil
}

// removalOf returns the Removal condition of an object of any kind and version, or the zero Condition.
func removalOf(s *structpb.Struct) Condition {
	o := struct {
		Status xpv2.ConditionedStatus `json:"status"`
	}{}
	if err := decode(s, &o); err != nil {
		return Condition{}
	}
	c := o.Status.GetCondition(v1alpha1.TypeRemoval)
	return Condition{Reason: c.Reason, Message: c.Message}
}

// isEarlier reports whether an object belongs to a topology with a different UID, or has no controller and is being deleted.
func isEarlier(u *unstructured.Unstructured, uid string) bool {
	if c := metav1.GetControllerOf(u); c != nil {
		return string(c.UID) != uid
	}
	return u.GetDeletionTimestamp() != nil
}

func controlledBy(u *unstructured.Unstructured, uid string) bool {
	c := metav1.GetControllerOf(u)
	return c != nil && uid != "" && string(c.UID) == uid
}

func (f *Facts) observeCluster(r *fnv1.Resource) error {
	c := &v1alpha1.TalosCluster{}
	if err := decodeKind(r.GetResource(), c, nameCluster, v1alpha1.TalosClusterKind); err != nil {
		return err
	}
	f.Cluster = Cluster{
		Exists:        true,
		Deleting:      c.GetDeletionTimestamp() != nil,
		Bootstrapped:  c.GetAnnotations()[v1alpha1.AnnotationBootstrapped] != "" || c.Status.AtProvider.BootstrappedBy != "",
		Ready:         conditionOf(c, xpv2.TypeReady),
		Synced:        conditionOf(c, xpv2.TypeSynced),
		Transitioning: conditionOf(c, v1alpha1.TypeTransitioning),
		Approved:      c.Status.AtProvider.ControlPlanes.Approved,
		Connection:    r.GetConnectionDetails(),
		Running:       c.Status.AtProvider.Versions,
		Paused:        meta.IsPaused(c),
		Endpoint:      c.Spec.ForProvider.Endpoint,
		Versions:      c.Spec.ForProvider.Versions,
		Spec:          specOf(r.GetResource()),
	}
	for _, member := range c.Status.AtProvider.Etcd.Members {
		f.Cluster.EtcdMachines = append(f.Cluster.EtcdMachines, member.Machine)
		if member.Machine != "" && !member.Learner && member.Healthy != "yes" {
			f.Cluster.UnhealthyVoters = append(f.Cluster.UnhealthyVoters, member.Machine)
		}
	}

	if rollout := c.Status.AtProvider.Rollout; rollout != nil {
		f.Cluster.Behind = rollout.Updated < rollout.Machines
	}
	if d := c.Status.AtProvider.Disruption; d != nil {
		f.Cluster.Disruption = fmt.Sprintf("%s, %s", d.Holder, d.For)
	}
	return nil
}

func (f *Facts) observeSecret(r *fnv1.Resource) error {
	data, _, err := unstructured.NestedStringMap(r.GetResource().AsMap(), "data")
	if err != nil {
		return fmt.Errorf("cannot read the connection Secret: %w", err)
	}
	f.Secret = map[string][]byte{}
	for key, value := range data {
		raw, err := base64.StdEncoding.DecodeString(value)
		if err != nil {
			return fmt.Errorf("cannot read the key %q of the connection Secret: it is not base64", key)
		}
		f.Secret[key] = raw
	}
	return nil
}

// machineOf reads a TalosMachine.
func machineOf(name string, s *structpb.Struct) (Machine, error) {
	o := &v1alpha1.TalosMachine{}
	if err := decodeKind(s, o, prefixMachine+name, v1alpha1.TalosMachineKind); err != nil {
		return Machine{}, err
	}
	m := Machine{
		Name:       name,
		Role:       o.Spec.ForProvider.Role,
		Pool:       o.GetLabels()[topology.LabelPool],
		Created:    o.GetCreationTimestamp().Time,
		Approved:   o.Spec.ForProvider.Approved,
		Identity:   identify.Of(o.Spec.ForProvider),
		Deleting:   o.GetDeletionTimestamp() != nil,
		Allowed:    o.GetAnnotations()[v1alpha1.AnnotationAllowDelete] == "true",
		Ready:      conditionOf(o, xpv2.TypeReady),
		Synced:     conditionOf(o, xpv2.TypeSynced),
		Reachable:  conditionOf(o, v1alpha1.TypeReachable),
		Configured: conditionOf(o, v1alpha1.TypeConfigApplied),
		Removable:  conditionOf(o, v1alpha1.TypeRemovable),
		Removal:    conditionOf(o, v1alpha1.TypeRemoval),
		Spec:       specOf(s),
	}
	if m.Role != v1alpha1.RoleControlPlane && m.Role != v1alpha1.RoleWorker {
		return Machine{}, fmt.Errorf("TalosMachine %q has the unknown role %q", o.GetName(), m.Role)
	}
	unreachable := m.Reachable.Status == corev1.ConditionFalse
	m.Joined = m.Ready.True() || (unreachable && o.Status.AtProvider.NodeName != "")
	m.EtcdBlocked = o.Status.AtProvider.Etcd != nil && o.Status.AtProvider.Etcd.Blocked
	m.Voteless = m.Role == v1alpha1.RoleControlPlane && o.IsVoteless()
	m.RemovesMember = o.Spec.ForProvider.Unreachable.Policy == v1alpha1.UnreachableRemoveMember
	m.readLifecycle(o)

	return m, nil
}

// readLifecycle reads the fields that decide about the VM of a machine.
func (m *Machine) readLifecycle(o *v1alpha1.TalosMachine) {
	annotations := o.GetAnnotations()

	m.VM, m.Install, m.Disposable = annotations[topology.AnnotationVM], o.Spec.ForProvider.Install, o.Spec.ForProvider.Reset.Disposable
	m.UUID, _, _ = strings.Cut(o.PinnedUUID(), "+")
	m.HasJoined = m.Joined || annotations[v1alpha1.AnnotationJoined] != ""
	m.Orphaned, m.Held = roster.IsOrphaned(o), roster.IsHeld(o)

	if since := o.Status.AtProvider.NodeNotReadySince; since != nil {
		m.NodeNotReadySince = since.Time
	}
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

// A conditioned object has status conditions.
type conditioned interface {
	GetGeneration() int64
	GetCondition(t xpv2.ConditionType) xpv2.Condition
}

// conditionOf returns a condition of an object. The condition is stale if it was observed at an older generation.
func conditionOf(o conditioned, t xpv2.ConditionType) Condition {
	c := o.GetCondition(t)
	return Condition{Status: c.Status, Reason: c.Reason, Message: c.Message, Stale: c.ObservedGeneration < o.GetGeneration()}
}

// A guard holds the fields that are read from a Usage or ClusterUsage.
type guard struct {
	metav1.ObjectMeta `json:"metadata"`

	Status xpv2.ConditionedStatus `json:"status"`
}

// GetCondition returns the condition with the given type.
func (g *guard) GetCondition(t xpv2.ConditionType) xpv2.Condition { return g.Status.GetCondition(t) }
