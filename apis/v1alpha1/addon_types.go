package v1alpha1

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// An Addon is a set of Kubernetes manifests that the provider applies to the cluster once, such as a CNI or a GitOps controller. Set
// exactly one of configMapRef and secretRef.
// +kubebuilder:validation:XValidation:rule="has(self.configMapRef) != has(self.secretRef)",message="exactly one of configMapRef and secretRef must be set"
type Addon struct {
	// Name identifies the add-on in the cluster. The provider treats a new name as a new add-on. Required.
	// +kubebuilder:validation:MaxLength=53
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`

	// ConfigMapRef references a ConfigMap whose values are YAML or JSON manifests, plain or compressed with gzip.
	// +optional
	ConfigMapRef *AddonSource `json:"configMapRef,omitempty"`

	// SecretRef references a Secret with the same format. Messages about the add-on then quote no values.
	// +optional
	SecretRef *AddonSource `json:"secretRef,omitempty"`

	// Substitute replaces ${vars.<name>} with a value from vars, in the strings of the manifests. It also replaces ${cluster.<field>} for
	// the fields name, namespace, endpoint, host, port, podCIDR, podCIDRs, serviceCIDR, serviceCIDRs and dnsDomain. Default: false.
	// +optional
	Substitute bool `json:"substitute,omitempty"`
}

// An AddonSource references the ConfigMap or the Secret of an add-on.
type AddonSource struct {
	// Name is the name of the object. Required.
	// +kubebuilder:validation:MaxLength=249
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$`
	Name string `json:"name"`

	// Namespace is the namespace of the object. In another namespace than that of the cluster, the object must list the namespace of the
	// cluster in its annotation ichor.maesh.dev/addon-namespaces. Default: the namespace of the cluster.
	// +optional
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Namespace string `json:"namespace,omitempty"`
}

// An AddonState is the progress of an add-on.
type AddonState string

// Add-on states.
const (
	AddonPending    AddonState = "Pending"
	AddonInstalling AddonState = "Installing"
	AddonFinished   AddonState = "Finished"
)

// An AddonObservation is the observed state of an add-on.
type AddonObservation struct {
	// Name is the name of the add-on.
	Name string `json:"name"`

	// State is Pending, Installing or Finished. The provider never changes the objects of a finished add-on.
	State AddonState `json:"state"`

	// Since is when the provider started the add-on, or last applied one of its objects. It is set only in the state Installing.
	// +optional
	Since *metav1.Time `json:"since,omitempty"`
}

// UnfinishedAddon returns the name of the first add-on in the spec that the status does not report as finished, or an empty string.
func (c *TalosCluster) UnfinishedAddon() string {
	for _, a := range c.Spec.ForProvider.Addons {
		if !slices.Contains(c.Status.AtProvider.Addons, AddonObservation{Name: a.Name, State: AddonFinished}) {
			return a.Name
		}
	}
	return ""
}
