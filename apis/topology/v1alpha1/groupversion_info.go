// Package v1alpha1 contains the API types of TalosTopology and TalosTopologyClaim, which describe a whole cluster in one object. The XRDs
// in package/configuration are generated from these types. It must never import a package under internal.
// +kubebuilder:object:generate=true
// +groupName=topology.ichor.maesh.dev
// +versionName=v1alpha1
package v1alpha1

import "k8s.io/apimachinery/pkg/runtime/schema"

// API group and version of all kinds in this package.
const (
	Group   = "topology.ichor.maesh.dev"
	Version = "v1alpha1"
)

// Topology kinds. Crossplane creates their CRDs from the XRDs.
const (
	// KindTopology is the namespaced XR.
	KindTopology = "TalosTopology"
	// KindLegacyTopology is the cluster-scoped XR that belongs to a claim.
	KindLegacyTopology = "XTalosTopology"
	// KindClaim is the claim.
	KindClaim = "TalosTopologyClaim"
)

// SchemeGroupVersion is the API group and version of all kinds in this package.
var SchemeGroupVersion = schema.GroupVersion{Group: Group, Version: Version}

// LabelTopology on a TalosMachine names the topology that composed it. The function uses it to find machines that were dropped from the
// topology and are still being removed.
const LabelTopology = Group + "/name"

// LabelPool on a TalosMachine names its pool.
const LabelPool = Group + "/pool"
