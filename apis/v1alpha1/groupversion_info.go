// Package v1alpha1 contains the API types, condition types and annotations of provider-ichor. It must never import a package under
// internal, so that the public API does not depend on the implementation.
// +kubebuilder:object:generate=true
// +groupName=ichor.maesh.dev
// +versionName=v1alpha1
package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// API group and version of all kinds in this package.
const (
	Group   = "ichor.maesh.dev"
	Version = "v1alpha1"
)

// SchemeGroupVersion is the API group and version of all kinds in this package.
var SchemeGroupVersion = schema.GroupVersion{Group: Group, Version: Version}

// AddToScheme adds the kinds of this package to a scheme.
func AddToScheme(s *runtime.Scheme) error {
	s.AddKnownTypes(SchemeGroupVersion,
		&ProviderConfig{}, &ProviderConfigList{},
		&ClusterProviderConfig{}, &ClusterProviderConfigList{},
		&ProviderConfigUsage{}, &ProviderConfigUsageList{},
		&TalosCluster{}, &TalosClusterList{},
		&TalosInventory{}, &TalosInventoryList{},
		&TalosMachine{}, &TalosMachineList{},
		&TalosMachineClass{}, &TalosMachineClassList{},
		&TalosOperation{}, &TalosOperationList{},
	)
	metav1.AddToGroupVersion(s, SchemeGroupVersion)
	return nil
}
