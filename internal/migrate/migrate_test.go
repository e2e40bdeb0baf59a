package migrate

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// migrateTwice stores the objects, migrates their cluster, and repeats that as after a crash before the stamp. It updates the objects.
func migrateTwice(t *testing.T, objects ...client.Object) {
	t.Helper()
	kube, c := kit.FakeManagement(t, interceptor.Funcs{}), &v1alpha1.TalosCluster{Name: "prod"}
	m, err := Migrator{Kube: kube, Uncached: kube, Clock: kit.FakeClock()}, kube.Create(t.Context(), c)
	for _, o := range objects {
		withStatus, _ := o.DeepCopyObject().(client.Object)
		err = errors.Join(err, kube.Create(t.Context(), o))
		withStatus.SetResourceVersion(o.GetResourceVersion())
		err = errors.Join(err, client.IgnoreNotFound(kube.Status().Update(t.Context(), withStatus)))
	}
	err = errors.Join(err, m.Run(t.Context(), c))
	c.SetAnnotations(nil)
	err = errors.Join(err, kube.Update(t.Context(), c), m.Run(t.Context(), c))
	for _, o := range objects {
		err = errors.Join(err, kube.Get(t.Context(), client.ObjectKeyFromObject(o), o))
	}
	if err != nil || c.GetAnnotations()[v1alpha1.AnnotationFormat] != Format {
		t.Fatalf("annotations: %v, error: %v", c.GetAnnotations(), err)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestUnfinishedRotation(t *testing.T) {
	b := must(pki.NewBundle("v1.13.9"))
	for stored, want := range map[pki.RotationPhase]string{"Accept": "Accept false", "Swap": "Accept false", "Drop": "Swap true"} {
		r := must(b.NewRotation(pki.TalosCA))
		r.Phase = stored
		s := &corev1.Secret{Name: connect.PKISecretName("prod"), Data: map[string][]byte{
			connect.PKISecretKey: must(b.Marshal()), connect.PKIRotationKey: bytes.Replace(must(r.Marshal()), []byte("verified: true\n"), nil, 1),
		}}
		migrateTwice(t, s)
		got := must(b.WithRotation(s.Data[connect.PKIRotationKey])).Rotation()
		if fmt.Sprint(got.Phase, " ", got.IsUnverified()) != want || !bytes.Equal(got.CA.Key, r.CA.Key) {
			t.Errorf("phase %s became %s (unverified: %t), want %s with the same CA", stored, got.Phase, got.IsUnverified(), want)
		}
	}
}

func TestKeyFailure(t *testing.T) {
	m := &v1alpha1.TalosMachine{Name: "w-1"}
	m.Spec.ForProvider.ClusterRef = &v1alpha1.ClusterReference{Name: "prod"}
	m.SetConditions(xpv2.Condition{Type: v1alpha1.TypeConfigApplied, Reason: reasons.LastKeyFailed})
	if migrateTwice(t, m); !m.KeyRecord().Failed {
		t.Error("the failure is not in the key record")
	}
}
