package v1alpha1

import (
	"maps"
	"slices"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
)

// PatchScope selects the machines of a cluster that a patch applies to.
// +kubebuilder:validation:MaxLength=253
// +kubebuilder:validation:XValidation:rule="self in ['All', 'ControlPlane', 'Worker']",message="must be All, ControlPlane or Worker"
type PatchScope string

// Patch scopes.
const (
	// PatchScopeAll applies a patch to every machine.
	PatchScopeAll PatchScope = "All"
	// PatchScopeControlPlane applies a patch to control plane nodes only.
	PatchScopeControlPlane PatchScope = "ControlPlane"
	// PatchScopeWorker applies a patch to workers only.
	PatchScopeWorker PatchScope = "Worker"
)

// A ClusterConfigPatch is a strategic merge patch or a JSON 6902 patch for the configuration of the machines in its scope. Set exactly
// one of inline, configMapKeyRef and secretKeyRef.
type ClusterConfigPatch struct {
	// Scope selects the machines that the patch applies to: All, ControlPlane or Worker. Default: All.
	// +optional
	// +kubebuilder:default=All
	Scope PatchScope `json:"scope,omitempty"`

	ConfigPatch `json:",inline"`
}

// Do not put validation rules on ConfigPatch.Inline. The API server includes the full value of a rejected field in its error, and a patch
// may contain secrets.

// A ConfigPatch modifies a machine configuration. It is a strategic merge patch (YAML documents, as for talosctl) or a JSON 6902 patch (a
// YAML or JSON list of operations). Set exactly one of inline, configMapKeyRef and secretKeyRef.
// +kubebuilder:validation:XValidation:rule="(has(self.inline) ? 1 : 0) + (has(self.configMapKeyRef) ? 1 : 0) + (has(self.secretKeyRef) ? 1 : 0) == 1",message="exactly one of inline, configMapKeyRef and secretKeyRef must be set"
// +kubebuilder:validation:XValidation:rule="!has(self.inline) || (self.inline.size() > 0 && self.inline.size() <= 262144)",message="inline must be a patch of 1 to 262144 characters"
type ConfigPatch struct {
	// Inline is the text of the patch, at most 256 KiB. Use secretVars or secretKeyRef for keys and tokens.
	// +optional
	Inline string `json:"inline,omitempty"`

	// SecretKeyRef reads the patch from a Secret in the same namespace. Set name to the name of the Secret, and key to the data key that
	// contains the patch. Both are required.
	// +optional
	SecretKeyRef *xpv2.LocalSecretKeySelector `json:"secretKeyRef,omitempty"`

	// ConfigMapKeyRef reads the patch from a ConfigMap in the same namespace. A change to the ConfigMap starts a rollout within one poll
	// interval.
	// +optional
	ConfigMapKeyRef *ConfigMapKeySelector `json:"configMapKeyRef,omitempty"`

	// Substitute replaces ${variable} in the values of the patch. The variables are those in vars, plus name, hostname, address,
	// hardwareAddress, role and zone of the machine. An unknown variable is an error. Write $${ for a literal ${. Default: false.
	// +optional
	Substitute bool `json:"substitute,omitempty"`

	// SecretVars defines variables of this patch whose values are in Secrets in the same namespace, and implies substitute. Each Secret needs
	// the label ichor.maesh.dev/patch-values: "true". A value is always a string, is never shown, and takes precedence over vars. At most 16
	// entries.
	// +optional
	// +kubebuilder:validation:MaxProperties=16
	SecretVars map[string]xpv2.LocalSecretKeySelector `json:"secretVars,omitempty"`
}

// Substitutes reports whether the variables in the patch are replaced.
func (p ConfigPatch) Substitutes() bool { return p.Substitute || len(p.SecretVars) > 0 }

// SecretKeys returns the Secret keys that the patch needs, first the one in secretKeyRef.
func (p ConfigPatch) SecretKeys() []xpv2.LocalSecretKeySelector {
	var all []xpv2.LocalSecretKeySelector
	if p.SecretKeyRef != nil {
		all = append(all, *p.SecretKeyRef)
	}
	for _, name := range slices.Sorted(maps.Keys(p.SecretVars)) {
		all = append(all, p.SecretVars[name])
	}
	return all
}

// A ConfigMapKeySelector selects a key of a ConfigMap in the same namespace.
type ConfigMapKeySelector struct {
	// Name is the name of the ConfigMap. Required.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`

	// Key is the key in the data of the ConfigMap. Required.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Key string `json:"key"`
}
