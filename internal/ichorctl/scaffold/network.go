package scaffold

import (
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/validation"
)

// The values of Options.CNI.
const (
	Flannel = "flannel"
	Cilium  = "cilium"
	NoCNI   = "none"
)

// These patches disable kube-proxy, which Cilium replaces, in each configuration form.
var (
	ciliumPatch = []v1alpha1.ClusterConfigPatch{{
		Inline: "cluster:\n  proxy:\n    disabled: true\n",
	}}
	ciliumDocuments = []v1alpha1.ClusterConfigPatch{{
		Scope: v1alpha1.PatchScopeControlPlane, Inline: "apiVersion: v1alpha1\nkind: KubeProxyConfig\nenabled: false\n",
	}}
)

// selectCNI removes the pod network of Talos for another CNI.
func selectCNI(s *topology.TalosTopologySpec, cni string) {
	if cni == Cilium || cni == NoCNI {
		s.Network = &v1alpha1.ClusterNetwork{CNI: NoCNI}
	}
	switch {
	case cni != Cilium:
	case compat.HasNewerMinor(s.Versions.Normalized().Talos, validation.LastSingleDocumentVersion):
		s.ConfigPatches = ciliumDocuments
	default:
		s.ConfigPatches = ciliumPatch
	}
}
