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
func (e *external) observeSelfManagement(c *v1alpha1.TalosCluster, p *clusterPKI) {
	c.Status.AtProvider.SelfManaged = shareCertificate(e.managementCA, p.bundle.K8sCA())
	switch {
	case c.Status.AtProvider.SelfManaged && p.isSaved():
		e.setConditions(c, conditions.New(v1alpha1.TypeSelfManaged, corev1.ConditionTrue, reasons.ProviderInside, ""))
	case c.Status.AtProvider.SelfManaged:
		e.setConditions(c, conditions.New(v1alpha1.TypeSelfManaged, corev1.ConditionTrue, reasons.PKINotSaved,
			"The provider runs in this cluster, so a loss of etcd would also lose the PKI. "+exportAdvice(c)))
	case c.GetCondition(v1alpha1.TypeSelfManaged).Reason != "":
		e.setConditions(c, conditions.New(v1alpha1.TypeSelfManaged, corev1.ConditionFalse, reasons.ProviderOutside, ""))
	}
}

func exportAdvice(c *v1alpha1.TalosCluster) string {
	return fmt.Sprintf("Save it outside of the management cluster: ichorctl export %[1]s --namespace %s -o %[1]s-secrets.yaml",
		c.GetName(), c.GetNamespace())
}

// isSaved reports whether the PKI equals the imported file, or the file that a user has saved. Only an exported file has endpoints.
func (p *clusterPKI) isSaved() bool {
	current, notes := connect.PKIDigest(p.secret.Data[connect.PKISecretKey]), p.secret.GetAnnotations()
	return current == notes[v1alpha1.AnnotationInputsDigest] || current == notes[v1alpha1.AnnotationSavedPKI] || len(p.bundle.Endpoints()) > 0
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
