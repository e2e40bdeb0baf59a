package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// LimitedCredentials are client credentials with fewer rights than those in the connection Secret. Set kubernetesGroups, talosRoles or
// both.
// +kubebuilder:validation:XValidation:rule="has(self.kubernetesGroups) || has(self.talosRoles)",message="set kubernetesGroups, talosRoles or both"
type LimitedCredentials struct {
	// Name identifies the credentials. The provider publishes them in the Secret <cluster>-<name>-credentials. Required.
	// +kubebuilder:validation:MaxLength=40
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`

	// KubernetesGroups lists the groups of the user ichor:<name> in the kubeconfig. The groups have no rights until you bind roles to them
	// in the workload cluster. Groups with the prefix system: are not allowed. Default: no kubeconfig.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=64
	// +kubebuilder:validation:items:XValidation:rule="self.matches('^[!-~]+$') && !self.startsWith('system:')",message="must be a group name without spaces and without the prefix system:"
	KubernetesGroups []string `json:"kubernetesGroups,omitempty"`

	// TalosRoles lists the roles in the talosconfig: os:reader, os:operator or os:etcd:backup. Default: no talosconfig.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=3
	// +kubebuilder:validation:items:MaxLength=64
	// +kubebuilder:validation:items:XValidation:rule="self in ['os:reader', 'os:operator', 'os:etcd:backup']",message="must be os:reader, os:operator or os:etcd:backup"
	TalosRoles []string `json:"talosRoles,omitempty"`

	// Lifetime is how long each copy of the credentials is valid, from 10m to 2160h. The provider renews the Secret after half of that
	// time. Default: 2160h (90 days).
	// +optional
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('10m') && duration(self) <= duration('2160h')",message="must be a duration from 10m to 2160h, such as 8h"
	Lifetime *metav1.Duration `json:"lifetime,omitempty"`
}

// CredentialSecretName returns the name of the Secret for an entry of spec.forProvider.credentials.
func (c *TalosCluster) CredentialSecretName(entry string) string {
	return c.GetName() + "-" + entry + "-credentials"
}
