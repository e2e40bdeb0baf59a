package taloscluster

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
)

// observeSelfManagement reports whether the management cluster has the Kubernetes CA of this cluster. The comparison needs no request, so
// its result is also known while the cluster endpoint is down. Crossplane does not allow a provider to read the UID of a namespace.
func (e *external) observeSelfManagement(c *v1alpha1.TalosCluster, p *pki) {
	c.Status.AtProvider.SelfManaged = shareCertificate(e.managementCA, p.bundle.K8sCA())
	switch {
	case c.Status.AtProvider.SelfManaged && p.isSaved():
		e.setConditions(c, conditions.New(v1alpha1.TypeSelfManaged, corev1.ConditionTrue, reasons.ProviderInside, ""))
	case c.Status.AtProvider.SelfManaged:
		e.setConditions(c, conditions.New(v1alpha1.TypeSelfManaged, corev1.ConditionTrue, reasons.PKINotSaved, fmt.Sprintf(
			"The provider runs in this cluster, so a loss of etcd would also lose the PKI. Save key %s of Secret %s outside of the cluster, "+
				"and set the annotation %s of the Secret to the SHA-256 digest of that file",
			connect.PKISecretKey, p.secret.GetName(), v1alpha1.AnnotationSavedPKI)))
	case c.GetCondition(v1alpha1.TypeSelfManaged).Reason != "":
		e.setConditions(c, conditions.New(v1alpha1.TypeSelfManaged, corev1.ConditionFalse, reasons.ProviderOutside, ""))
	}
}

// isSaved reports whether the PKI equals the file that was imported, or the file that a user has saved.
func (p *pki) isSaved() bool {
	current, notes := digest(p.secret.Data[connect.PKISecretKey]), p.secret.GetAnnotations()
	return current == notes[v1alpha1.AnnotationInputsDigest] || current == notes[v1alpha1.AnnotationSavedPKI]
}

// shareCertificate reports whether two PEM bundles have a certificate in common.
func shareCertificate(a, b []byte) bool {
	var known [][]byte
	for block, rest := pem.Decode(b); block != nil; block, rest = pem.Decode(rest) {
		known = append(known, block.Bytes)
	}
	for block, rest := pem.Decode(a); block != nil; block, rest = pem.Decode(rest) {
		if slices.ContainsFunc(known, func(der []byte) bool { return bytes.Equal(der, block.Bytes) }) {
			return true
		}
	}
	return false
}
