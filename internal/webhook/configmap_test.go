package webhook

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// TestConfigMapPatchIsValidated checks that admission reads the current content of a ConfigMap, and only in the namespace of the object.
func TestConfigMapPatchIsValidated(t *testing.T) {
	ns, other := newNamespace(t), newNamespace(t)
	cm := &corev1.ConfigMap{Namespace: ns, Name: "patches", Data: map[string]string{"p": "machine: {}"}}
	cluster := newCluster(ns, "prod", 3)
	create(t, cm, cluster)
	patch := v1alpha1.ConfigPatch{ConfigMapKeyRef: &v1alpha1.ConfigMapKeySelector{Name: cm.Name, Key: "p"}}
	submit := func(namespace string) []error {
		m, c := newMachine(namespace, "cp-1"), newCluster(namespace, "second", 3)
		m.Spec.ForProvider.ConfigPatches = []v1alpha1.ConfigPatch{patch}
		c.Spec.ForProvider.ConfigPatches = []v1alpha1.ClusterConfigPatch{{ConfigPatch: patch}}
		return []error{api.Create(t.Context(), m, client.DryRunAll), api.Create(t.Context(), c, client.DryRunAll)}
	}
	for _, err := range submit(ns) {
		expectAdmitted(t, err)
	}
	cm.Data["p"] = "machine: {typo: a}"
	expectAdmitted(t, api.Update(t.Context(), cm))
	for _, err := range submit(ns) {
		expectRefusal(t, err, "configPatches[0]", "machine.typo")
	}
	for _, err := range submit(other) {
		expectAdmitted(t, err)
	}
}
