// Package v1alpha1 contains the API types, condition types and annotations of provider-ichor. It must never import a package under
// internal, so that the public API does not depend on the implementation.
// +kubebuilder:object:generate=true
// +groupName=ichor.maesh.dev
// +versionName=v1alpha1
package v1alpha1

import (
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/scheme"
)

// API group and version of all kinds in this package.
const (
	Group   = "ichor.maesh.dev"
	Version = "v1alpha1"
)

var (
	// SchemeGroupVersion is the API group and version of all kinds in this package.
	SchemeGroupVersion = schema.GroupVersion{Group: Group, Version: Version}

	// SchemeBuilder registers the kinds of this package.
	SchemeBuilder = &scheme.Builder{GroupVersion: SchemeGroupVersion}

	// AddToScheme adds the kinds of this package to a scheme.
	AddToScheme = SchemeBuilder.AddToScheme
)
