package topology

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	protection "github.com/crossplane/crossplane/apis/v2/protection/v1beta1"
	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"
	"google.golang.org/protobuf/types/known/structpb"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/guard"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// secretType is the type of every Crossplane connection Secret.
const secretType corev1.SecretType = "connection.crossplane.io/v1alpha1"

// Render returns the composed resources of a plan, by composed resource name.
func Render(in *Input, p Plan) (map[string]*fnv1.Resource, error) {
	out := map[string]*fnv1.Resource{}
	if p.composesNothing() {
		return out, nil
	}
	objects := renderUsages(in, p)
	if p.SpecErr == nil && p.CanComposeCluster {
		objects[nameCluster] = object{renderCluster(in, p), in.Cluster.Ready.True()}
	} else if in.Cluster.Exists {
		objects[nameCluster] = object{
			renderKept(in, v1alpha1.TalosClusterKind, in.Owner.Base(), "", in.Owner.AllowDelete, in.Cluster.Spec),
			in.Cluster.Ready.True(),
		}
	}
	if secret := renderConnectionSecret(in); secret != nil {
		objects[nameConnection] = object{secret, in.Secret != nil}
	}
	for _, m := range p.Planned {
		objects[prefixMachine+m.Name] = object{renderPlanned(in, p, m), m.Ready()}
	}

	if err := cmp.Or(renderVMs(in, p, objects), renderReservations(in, p, objects), renderEndpoint(in, p, objects)); err != nil {
		return nil, err
	}

	for name, o := range objects {
		s, err := structOf(o.object)
		if err != nil {
			return nil, fmt.Errorf("cannot render %q: %w", name, err)
		}
		out[name] = &fnv1.Resource{Resource: s, Ready: toReady(o.ready)}
	}
	return out, nil
}

// An object is a composed resource and its readiness.
type object struct {
	object any
	ready  bool
}

func toReady(is bool) fnv1.Ready {
	if is {
		return fnv1.Ready_READY_TRUE
	}
	return fnv1.Ready_READY_FALSE
}

func renderCluster(in *Input, p Plan) *v1alpha1.TalosCluster {
	s := in.Spec
	s.Endpoint = p.Endpoint.URL
	return &v1alpha1.TalosCluster{
		APIVersion: v1alpha1.SchemeGroupVersion.String(), Kind: v1alpha1.TalosClusterKind,
		Name: in.Owner.Base(), Namespace: in.Owner.Namespace,
		Labels:      map[string]string{topology.LabelTopology: in.Owner.Base()},
		Annotations: allowDeleteAnnotations(in.Owner.AllowDelete),
		Spec: v1alpha1.TalosClusterSpec{
			ManagedResourceSpec: xpv2.ManagedResourceSpec{
				ProviderConfigReference:          s.ProviderConfigRef,
				WriteConnectionSecretToReference: &xpv2.LocalSecretReference{Name: in.Owner.Base() + "-cluster-connection"},
			},
			ForProvider: roster.Cluster(s),
		},
	}
}

// renderPlanned returns the TalosMachine for a listed or kept machine.
func renderPlanned(in *Input, p Plan, m Planned) metav1.Object {
	var o metav1.Object
	vm, hasVM := p.vm(m.Name)
	switch {
	case m.Source == planner.Kept:
		o = renderKept(in, v1alpha1.TalosMachineKind, machineName(in, m.Name), m.Pool, m.Allow, m.Existing.Spec)
	case hasVM && vm.VM == nil:
		o = renderMachine(in, m, in.Roster.ParametersWithoutClass(m.Entry, m.Existing.Object.Spec.ForProvider, nil))
	default:
		o = renderMachine(in, m, in.Roster.Parameters(m.Entry, vm.Record.Settings, vm.Record.FailureDomain))
	}
	if m.Prepare {
		meta.AddAnnotations(o, map[string]string{v1alpha1.AnnotationPrepareRemoval: "true"})
	}
	if vm.Record.ReplacesOnUpgrade {
		meta.AddAnnotations(o, map[string]string{topology.AnnotationImageVersion: vm.Record.TalosVersion})
	}
	if hasVM {
		meta.AddAnnotations(o, map[string]string{topology.AnnotationVM: vm.resource(in)})
	}
	if hasVM && m.Allow && slices.Contains(in.Spec.Removals, m.Name) {
		meta.AddAnnotations(o, map[string]string{topology.AnnotationNamedInRemovals: "true"})
	}
	if hasVM && vm.Predecessor != "" {
		meta.AddAnnotations(o, map[string]string{topology.AnnotationReplaces: in.Machines[vm.Predecessor].Object.Status.AtProvider.NodeName})
	}
	switch m.Check {
	case planner.CheckRequested:
		meta.AddAnnotations(o, map[string]string{topology.AnnotationCheckVolumes: topology.CheckRequested})
	case planner.CheckAlternative:
		meta.AddAnnotations(o, map[string]string{topology.AnnotationCheckVolumes: topology.CheckAlternative})
	case planner.NoCheck:
	}
	return o
}

// renderMachine returns the TalosMachine for a listed machine.
func renderMachine(in *Input, p Planned, parameters v1alpha1.TalosMachineParameters) *v1alpha1.TalosMachine {
	return &v1alpha1.TalosMachine{
		APIVersion: v1alpha1.SchemeGroupVersion.String(), Kind: v1alpha1.TalosMachineKind,
		Name: machineName(in, p.Name), Namespace: in.Owner.Namespace,
		Labels:      labels(in, p.Pool),
		Annotations: allowDeleteAnnotations(p.Allow),
		Spec: v1alpha1.TalosMachineSpec{
			ManagedResourceSpec: xpv2.ManagedResourceSpec{ProviderConfigReference: in.Spec.ProviderConfigRef},
			ForProvider:         parameters,
		},
	}
}

// renderKept returns an object with its observed spec. It omits the fields that the function does not own: policies, status and foreign
// annotations.
func renderKept(in *Input, kind, name, pool string, allow bool, was map[string]any) *unstructured.Unstructured {
	spec := map[string]any{}
	for _, field := range []string{"forProvider", "providerConfigRef", "writeConnectionSecretToRef"} {
		if value, exists := was[field]; exists {
			spec[field] = value
		}
	}
	u := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	u.SetAPIVersion(v1alpha1.SchemeGroupVersion.String())
	u.SetKind(kind)
	u.SetNamespace(in.Owner.Namespace)
	u.SetName(name)
	u.SetLabels(labels(in, pool))
	if annotations := allowDeleteAnnotations(allow); annotations != nil {
		u.SetAnnotations(annotations)
	}
	return u
}

func machineName(in *Input, name string) string { return in.Owner.Base() + "-" + name }

func labels(in *Input, pool string) map[string]string {
	l := map[string]string{topology.LabelTopology: in.Owner.Base()}
	if pool != "" {
		l[topology.LabelPool] = pool
	}
	return l
}

func allowDeleteAnnotations(allow bool) map[string]string {
	if !allow {
		return nil
	}
	return map[string]string{v1alpha1.AnnotationAllowDelete: "true"}
}

// renderConnectionSecret returns the connection Secret for a topology without a claim. Crossplane publishes the Secret of a claim. The
// last published data is kept while the cluster reports no connection details.
func renderConnectionSecret(in *Input) *corev1.Secret {
	data := connectionDetails(in)
	if in.Owner.Claim != "" || (len(data) == 0 && in.Secret == nil) {
		return nil
	}
	return &corev1.Secret{
		APIVersion: "v1", Kind: "Secret",
		Name: in.Owner.Base() + "-connection", Namespace: in.Owner.Namespace,
		Labels: map[string]string{topology.LabelTopology: in.Owner.Base()},
		Type:   secretType,
		Data:   data,
	}
}

// connectionDetails returns the current connection details of the cluster, or the last published ones.
func connectionDetails(in *Input) map[string][]byte {
	if len(in.Cluster.Connection) > 0 {
		return in.Cluster.Connection
	}
	return in.Secret
}

// renderUsages returns the Usages that protect the topology and its claim from deletion until the user allows it. Crossplane deletes a
// topology immediately and leaves its composed resources to the garbage collector. Without a Usage, a refused teardown would leave a
// running cluster without its topology.
func renderUsages(in *Input, p Plan) map[string]object {
	if in.Owner.AllowDelete && len(p.Endangered) == 0 && !in.Cluster.RefusesTeardown {
		return map[string]object{}
	}
	o := in.Owner
	_, seen := in.Guards[nameGuard]
	if o.Claim == "" {
		return map[string]object{nameGuard: {newUsage(in, o.Name, o.APIVersion, o.Kind), seen}}
	}
	_, claimSeen := in.Guards[nameClaimGuard]
	return map[string]object{
		nameClaimGuard: {newUsage(in, o.Claim, o.ClaimAPIVersion, o.ClaimKind), claimSeen},
		nameGuard: {&protection.ClusterUsage{
			APIVersion: protection.SchemeGroupVersion.String(), Kind: protection.ClusterUsageKind,
			Name: o.Name + "-deletion-guard",
			Spec: protection.ClusterUsageSpec{
				Of:     protection.Resource{APIVersion: o.APIVersion, Kind: o.Kind, ResourceRef: &protection.ResourceRef{Name: o.Name}},
				Reason: new(guardReason(in, o.ClaimKind, o.Claim)),
			},
		}, seen},
	}
}

func newUsage(in *Input, name, apiVersion, kind string) *protection.Usage {
	return &protection.Usage{
		APIVersion: protection.SchemeGroupVersion.String(), Kind: protection.UsageKind,
		Name: in.Owner.Base() + "-deletion-guard", Namespace: in.Owner.Namespace,
		Spec: protection.UsageSpec{
			Of:     protection.NamespacedResource{APIVersion: apiVersion, Kind: kind, ResourceRef: &protection.NamespacedResourceRef{Name: name}},
			Reason: new(guardReason(in, kind, name)),
		},
	}
}

func guardReason(in *Input, kind, name string) string {
	if in.Cluster.RefusesTeardown {
		return teardownRefusal(in).Error()
	}
	if in.Owner.AllowDelete {
		return fmt.Sprintf("The deletion would destroy the VMs of orphaned machines. The DeletionProtected condition of the %s %s names them",
			kind, name)
	}
	return fmt.Sprintf("This is a running Talos cluster. To tear down the cluster and wipe its machines, annotate the %s %s with %s: "+
		"\"true\" and delete it again. The annotation takes effect after a few seconds",
		kind, name, v1alpha1.AnnotationAllowDelete)
}

// structOf converts a Go object to the form that Crossplane applies. It omits empty values, because Crossplane would own those fields
// too.
func structOf(o any) (*structpb.Struct, error) {
	if u, ok := o.(*unstructured.Unstructured); ok {
		return structpb.NewStruct(u.Object)
	}
	m, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
	if err != nil {
		return nil, err
	}
	delete(m, "status")
	return structpb.NewStruct(withoutEmpty(m))
}

// explicitEmpty has the objects whose presence has a meaning. Each one gets a field with its default value, so that Crossplane never
// applies an empty object over one whose fields it owns.
var explicitEmpty = map[string]map[string]any{"restoreFrom": {"snapshot": ""}, "skip": {"pods": []any{}}}

// withoutEmpty removes nulls, empty lists, and empty objects that are not in explicitEmpty. It keeps the installer, in which an empty
// list selects an image.
func withoutEmpty(m map[string]any) map[string]any {
	for key, value := range m {
		switch v := value.(type) {
		case nil:
			delete(m, key)
		case []any:
			if len(v) == 0 {
				delete(m, key)
			}
		case map[string]any:
			if key == "installer" || len(withoutEmpty(v)) > 0 {
				continue
			}
			if explicit, ok := explicitEmpty[key]; ok {
				m[key] = explicit
			} else {
				delete(m, key)
			}
		}
	}
	return m
}

func teardownRefusal(in *Input) *guard.Refusal {
	return guard.SelfManaged(in.Owner.Base(), "a teardown", guard.HandOverAdvice)
}
