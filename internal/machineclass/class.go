// Package machineclass evaluates a TalosMachineClass: who may use it, its parameters, its templates and its expressions. The composition
// function, the webhook and ichorctl share it. It must never read from or write to a cluster.
package machineclass

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A Problem explains why a class cannot be used.
type Problem struct {
	// Reason is a reason of the VMsReady condition.
	Reason string
	// Message gives the cause and the next step.
	Message string
}

func (p *Problem) Error() string { return p.Message }

// Invalid returns the Problem for an error in a class.
func Invalid(err error) *Problem {
	return &Problem{topology.ReasonTemplateInvalid, err.Error() + ". An administrator must correct the class"}
}

// A Use is a class together with the cluster and the parameters of one pool or control plane.
type Use struct {
	// Class is approved, and allows the namespace.
	Class *v1alpha1.TalosMachineClass

	namespace, cluster string
	params             map[string]any
}

// Resolve checks that a cluster may use a class with the given parameters. class is nil if it does not exist.
func Resolve(class *v1alpha1.TalosMachineClass, from topology.Source, namespace, cluster string) (*Use, *Problem) {
	switch {
	case class == nil:
		return nil, &Problem{topology.ReasonClassNotFound, fmt.Sprintf("TalosMachineClass %q does not exist. Create it, or correct "+
			"from.class", from.Class)}
	case !class.Spec.Approved:
		return nil, &Problem{topology.ReasonClassNotAllowed, fmt.Sprintf("TalosMachineClass %q is not approved. A user with the verb approve "+
			"on talosmachineclasses must set its spec.approved", from.Class)}
	case !slices.Contains(class.Spec.Namespaces, namespace) && !slices.Contains(class.Spec.Namespaces, v1alpha1.AllNamespaces):
		return nil, &Problem{topology.ReasonClassNotAllowed, fmt.Sprintf("TalosMachineClass %q does not allow namespace %q. An "+
			"administrator must add the namespace to its spec.namespaces", from.Class, namespace)}
	}

	params, err := resolveParameters(class.Spec.Parameters, ptr.Deref(from.Parameters, nil))
	if err != nil {
		return nil, &Problem{topology.ReasonTemplateInvalid, fmt.Sprintf("TalosMachineClass %q: %v. Correct from.parameters", from.Class, err)}
	}

	return &Use{Class: class, namespace: namespace, cluster: cluster, params: params}, nil
}

// A Machine identifies the machine that a VM is rendered for.
type Machine struct {
	// Name is the name of the machine within its topology.
	Name string
	Role v1alpha1.MachineRole
	// Pool is empty for a control plane node.
	Pool string
	// FailureDomain and Address are empty unless the class assigns them. TalosVersion is the version that the VM is created with.
	FailureDomain, Address, TalosVersion string
}

// RenderVM returns the VM of a machine, without a name and a namespace.
func (u *Use) RenderVM(m Machine) (map[string]any, error) {
	object, err := render(u.Class.Spec.VM.Template, vmScope, u.vmVariables(m))
	if err != nil {
		return nil, fmt.Errorf("cannot render spec.vm.template of TalosMachineClass %q: %w", u.Class.GetName(), err)
	}

	return object, nil
}

// RenderEndpointResource returns an endpoint resource, without a name and a namespace. hosts are the control plane hosts.
func (u *Use) RenderEndpointResource(r v1alpha1.EndpointResource, hosts []string) (map[string]any, error) {
	object, err := render(r.Template, endpointScope, u.variables(varControlPlanes, append([]string{}, hosts...)))
	if err != nil {
		return nil, fmt.Errorf("cannot render the endpoint resource %q of TalosMachineClass %q: %w", r.Name, u.Class.GetName(), err)
	}

	return object, nil
}

// EndpointURL evaluates the endpoint of a class that has one. resources holds the existing endpoint resources by name.
func (u *Use) EndpointURL(resources map[string]any) (string, error) {
	return evaluateAs[string](u.Class.Spec.Endpoint.URL, urlScope, u.variables(varResources, resources))
}

// variables returns the variables that all templates have, and one more.
func (u *Use) variables(name string, value any) map[string]any {
	return map[string]any{varCluster: map[string]any{"name": u.cluster, "namespace": u.namespace}, varParams: u.params, name: value}
}

// machineVariables returns the variables of a VM template and of a patch.
func (u *Use) machineVariables(m Machine) map[string]any {
	all := u.variables(varMachine, map[string]any{
		"name": u.cluster + "-" + m.Name, "role": string(m.Role), "pool": m.Pool, fieldDomain: m.FailureDomain, fieldAddress: m.Address,
	})
	all[varCluster] = map[string]any{"name": u.cluster, "namespace": u.namespace, fieldVersion: m.TalosVersion}

	return all
}

// vmVariables omits the fields that the VM template cannot use. Earlier releases lacked them, so a template that uses a whole variable
// would otherwise have another revision after a provider upgrade.
func (u *Use) vmVariables(m Machine) map[string]any {
	all, class := u.machineVariables(m), u.Class.Spec
	machine, _ := all[varMachine].(map[string]any)
	cluster, _ := all[varCluster].(map[string]any)

	if len(class.FailureDomains) == 0 {
		delete(machine, fieldDomain)
	}

	if len(class.Addresses) == 0 {
		delete(machine, fieldAddress)
	}

	if !bytes.Contains(class.VM.Template.Raw, []byte(fieldVersion)) {
		delete(cluster, fieldVersion)
	}

	return all
}

// versionReference matches both a field selection and an index.
var versionReference = regexp.MustCompile(varCluster + `\s*(\.|\[)\W*` + fieldVersion)

// HasImage reports whether the VMs of a class depend on the Talos version.
func HasImage(class *v1alpha1.TalosMachineClass) bool {
	return versionReference.Match(class.Spec.VM.Template.Raw)
}

// Revision returns a digest of a rendered VM and the name of its class. A VM whose revision changes is replaced, so the result must stay
// the same in later releases.
func Revision(class string, object map[string]any) string {
	data, _ := json.Marshal([]any{class, object}) // The object was decoded from JSON. Map keys are sorted.
	sum := sha256.Sum256(data)

	return hex.EncodeToString(sum[:5])
}

// VMKind returns the kind of the VMs of a class. It is empty if the template is invalid.
func VMKind(class *v1alpha1.TalosMachineClass) metav1.TypeMeta { return kindOf(class.Spec.VM.Template) }

// Kinds returns the kinds of all resources that a class creates.
func Kinds(class *v1alpha1.TalosMachineClass) []metav1.TypeMeta {
	kinds := []metav1.TypeMeta{VMKind(class)}
	for _, r := range ptr.Deref(class.Spec.Endpoint, v1alpha1.ClassEndpoint{}).Resources {
		kinds = append(kinds, kindOf(r.Template))
	}

	return kinds
}

func kindOf(template runtime.RawExtension) metav1.TypeMeta {
	var kind metav1.TypeMeta
	if json.Unmarshal(template.Raw, &kind) != nil {
		return metav1.TypeMeta{}
	}

	return kind
}
