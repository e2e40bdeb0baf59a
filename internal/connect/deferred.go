package connect

import (
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// IsFromFirstRelease reports whether a PKI Secret with these annotations was last written by v0.0.1. All later releases record
// the cluster endpoints on it.
func IsFromFirstRelease(annotations map[string]string) bool {
	return annotations[v1alpha1.AnnotationClusterUID] != "" && annotations[v1alpha1.AnnotationEndpoints] == ""
}

// DefersUpgrade reports whether a PKI Secret with these annotations forbids upgrades to a Talos build. v0.0.1 accepted a new
// Talos version without upgrading any machine, and a provider upgrade must not start those upgrades.
func DefersUpgrade(annotations map[string]string, build string) bool {
	return IsFromFirstRelease(annotations) || annotations[v1alpha1.AnnotationDeferredUpgrade] == build
}

// DefersUpgrade reports whether the cluster's PKI Secret forbids upgrades to a Talos build.
func (a *Access) DefersUpgrade(build string) bool { return DefersUpgrade(a.pkiAnnotations, build) }
