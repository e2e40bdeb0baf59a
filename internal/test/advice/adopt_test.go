package advice

import (
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
)

// TestAdopt follows the guide to adopt a cluster that exists. Its machines run something that the declaration lacks: that shows, and is
// changed only when a person widens the policies.
func TestAdopt(t *testing.T) {
	w := newWorld(t)
	w.grown(1, "cp-1", "w-1")
	w.relabel("w-1", "a")
	w.await("w-1 has a label", applied("w-1"))
	w.abandon("cp-1", "w-1")

	data, err := w.bundle.Marshal()
	w.must(err)
	w.must(w.Create(t.Context(), &corev1.Secret{
		Namespace: namespace, Name: "prod-secrets", Data: map[string][]byte{connect.PKISecretKey: data},
	}))
	w.create(&v1alpha1.TalosCluster{
		Namespace: namespace, Name: cluster,
		Spec: v1alpha1.TalosClusterSpec{ManagedResourceSpec: managed(), ForProvider: v1alpha1.TalosClusterParameters{
			Endpoint: "https://192.0.2.100:6443", ControlPlane: v1alpha1.ControlPlaneParameters{Count: 1},
			Versions:   v1alpha1.ClusterVersions{Talos: talosVersion, Kubernetes: kubernetesVersion},
			SecretsRef: &v1alpha1.SecretsBundleReference{Name: "prod-secrets"},
		}},
	})
	runs := string(w.box("w-1").Active)
	for _, name := range []string{"cp-1", "w-1"} {
		w.declare(w.box(name), func(m *v1alpha1.TalosMachine) {
			m.SetManagementPolicies(xpv2.ManagementPolicies{xpv2.ManagementActionObserve})
		})
	}
	w.await("the difference shows", func(w *world) bool {
		return w.machine("w-1").GetCondition(v1alpha1.TypeConfigApplied).Reason == reasons.Drifted && applied("cp-1")(w)
	})
	if string(w.box("w-1").Active) != runs {
		t.Fatal("a machine was changed that is only observed")
	}
	w.editMachine("w-1", func(m *v1alpha1.TalosMachine) {
		m.SetManagementPolicies(xpv2.ManagementPolicies{xpv2.ManagementActionAll})
	})
	w.await("w-1 runs what is declared", applied("w-1"))
}

// abandon a cluster and its machines: nothing of it is left but what runs.
func (w *world) abandon(machines ...string) {
	w.t.Helper()
	for _, name := range machines {
		w.orphan(name)
		w.await(name+" is nobody's", gone(name))
	}
	w.editCluster(func(c *v1alpha1.TalosCluster) { leaveAlone(c) })
	w.kubectlDelete(w.cluster())
	w.await("the cluster is nobody's", clusterGone)
	s := &corev1.Secret{}
	w.must(w.Get(w.t.Context(), types.NamespacedName{Namespace: namespace, Name: connect.PKISecretName(cluster)}, s))
	s.SetFinalizers(nil)
	w.must(w.Update(w.t.Context(), s))
	w.must(w.Delete(w.t.Context(), s))
}
