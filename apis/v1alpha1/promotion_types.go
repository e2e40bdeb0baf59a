package v1alpha1

import (
	"cmp"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// A Predecessor is the cluster that runs a change first.
// +kubebuilder:validation:XValidation:rule="has(self.cluster)",message="cluster must be set, such as cluster: staging"
type Predecessor struct {
	// Cluster is the name of its TalosCluster, topology or claim. Required.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-z][-0-9a-z.]*$')",message="must be a name without a namespace, such as staging"
	Cluster string `json:"cluster"`

	// Namespace is its namespace. A cluster in another namespace must list this one in rollout.followerNamespaces. Default: this namespace.
	// +optional
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-z][-0-9a-z]*$')",message="must be the name of a namespace"
	Namespace string `json:"namespace,omitempty"`

	// Soak is how long it must run a change without becoming Blocked or Degraded, up to 720h. Default: 0s.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]+([.][0-9]+)?(ns|us|ms|s|m|h))+$') && duration(self) <= duration('720h')",message="must be a duration of at most 720h, such as 24h"
	Soak string `json:"soak,omitempty"`

	// OwnConfigMaps names the ConfigMaps with patches for only this cluster. Their changes do not wait. Default: none.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=253
	OwnConfigMaps []string `json:"ownConfigMaps,omitempty"`
}

// Key identifies the predecessor of a cluster in a namespace. It is zero if p is nil.
func (p *Predecessor) Key(namespace string) types.NamespacedName {
	if p == nil {
		return types.NamespacedName{}
	}
	return types.NamespacedName{Namespace: cmp.Or(p.Namespace, namespace), Name: p.Cluster}
}

// Shares reports whether the changes of a ConfigMap wait for the predecessor.
func (p *Predecessor) Shares(configMap string) bool {
	return p != nil && !slices.Contains(p.OwnConfigMaps, configMap)
}

// PredecessorKey identifies the cluster in rollout.after, or is zero.
func (c *TalosCluster) PredecessorKey() types.NamespacedName {
	return c.Spec.ForProvider.Rollout.After.Key(c.GetNamespace())
}

// AllowsFollowers reports whether the clusters of a namespace may learn the state of this one.
func (c *TalosCluster) AllowsFollowers(namespace string) bool {
	allowed := c.Spec.ForProvider.Rollout.FollowerNamespaces
	return namespace == c.GetNamespace() || slices.Contains(allowed, namespace) || slices.Contains(allowed, "*")
}

// PromotionObservation describes the place of a cluster in an order of clusters.
type PromotionObservation struct {
	// Release identifies the versions and the patches from ConfigMaps that the machines get.
	// +optional
	Release string `json:"release,omitempty"`
	// HealthySince is when the cluster was first Healthy with that release, after it was last Blocked or Degraded.
	// +optional
	HealthySince *metav1.Time `json:"healthySince,omitempty"`
	// Pending identifies the change that waits. To skip the wait, copy it to the annotation ichor.maesh.dev/promote.
	// +optional
	Pending string `json:"pending,omitempty"`
	// Change describes the change that waits.
	// +optional
	Change string `json:"change,omitempty"`
	// PatchVersions lists the resource versions of the ConfigMaps that were last read.
	// +optional
	PatchVersions string `json:"patchVersions,omitempty"`
}
