package watch

import (
	"slices"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	apiwatch "k8s.io/apimachinery/pkg/watch"
	metadatafake "k8s.io/client-go/metadata/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// TestPatchSecrets: a machine that is polled rarely learns of another patch at once, and nobody else is disturbed.
func TestPatchSecrets(t *testing.T) {
	patched := func(secret string) []v1alpha1.ConfigPatch {
		return []v1alpha1.ConfigPatch{
			{SecretKeyRef: &xpv2.LocalSecretKeySelector{Name: secret, Key: "p"}},
		}
	}
	kube := kit.FakeIndexed(t)
	cluster := &v1alpha1.TalosCluster{Namespace: namespace, Name: clusterName}
	cluster.Spec.ForProvider.ConfigPatches = []v1alpha1.ClusterConfigPatch{{ConfigPatch: patched("all")[0]}}
	shared := &corev1.Secret{Namespace: namespace, Name: "all"}
	objects := []client.Object{cluster, shared}
	for _, name := range []string{"polled", "w-1", "w-2"} {
		m := workerAt("192.0.2.9")
		m.Name, m.UID = name, types.UID(name)
		m.Spec.ForProvider.ClusterRef = &v1alpha1.ClusterReference{Name: clusterName}
		if name == "w-2" {
			m.Spec.ForProvider.ConfigPatches = patched("own")
		}
		objects = append(objects, m)
	}
	for _, o := range objects {
		if err := kube.Create(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}

	watchOver(t, func(t *testing.T, w *Machines, m *watchedMachine, wakes func() int) {
		for _, o := range objects[3:] {
			w.Ensure(o.(*v1alpha1.TalosMachine), talos.StateDigest(7), m.watch) //nolint:forcetypeassert // A test may panic.
		}
		s := newPatchSources(newFinder(kube, kit.Informers{From: kube}), kube, w, clock.RealClock{}, time.Minute)
		var got []int
		for _, change := range []func() error{
			func() error { return nil },
			func() error { return nil },
			func() error {
				shared.Data = map[string][]byte{"p": []byte("x")}
				return kube.Update(t.Context(), shared)
			},
			func() error {
				return kube.Create(t.Context(), &corev1.Secret{Namespace: namespace, Name: "own"})
			},
			func() error { return kube.Delete(t.Context(), shared) },
			func() error {
				cluster.Spec.ForProvider.ConfigPatches = nil
				return kube.Update(t.Context(), cluster)
			},
			func() error {
				return kube.Delete(t.Context(), &corev1.Secret{Namespace: namespace, Name: "own"})
			},
		} {
			if err := change(); err != nil {
				t.Fatal(err)
			}
			s.checkSources(t.Context())
			got = append(got, wakes())
		}
		if want := []int{0, 0, 2, 1, 2, 0, 1}; !slices.Equal(got, want) {
			t.Errorf("machines were woken %v times, want %v", got, want)
		}
	})
}

// TestPatchConfigMaps checks that the poll and the watch detect changes to a ConfigMap, and not to a Secret of the same name.
func TestPatchConfigMaps(t *testing.T) {
	kube, name := kit.FakeIndexed(t), metav1.ObjectMeta{Namespace: namespace, Name: "patches"}
	cluster, machine := &v1alpha1.TalosCluster{Namespace: namespace, Name: clusterName}, workerAt("192.0.2.9")
	machine.Spec.ForProvider.ClusterRef = &v1alpha1.ClusterReference{Name: clusterName}
	machine.Spec.ForProvider.ConfigPatches = []v1alpha1.ConfigPatch{
		{ConfigMapKeyRef: &v1alpha1.ConfigMapKeySelector{Name: name.Name, Key: "p"}},
	}
	for _, o := range []client.Object{cluster, machine} {
		if err := kube.Create(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
	watchOver(t, func(t *testing.T, w *Machines, m *watchedMachine, wakes func() int) {
		w.Ensure(machine, talos.StateDigest(7), m.watch)
		s, cm := newPatchSources(
			newFinder(kube, kit.Informers{From: kube}),
			kube,
			w,
			clock.RealClock{},
			time.Minute,
		), &corev1.ConfigMap{
			ObjectMeta: name,
		}
		var got []int
		for _, change := range []func() error{
			func() error { return nil },
			func() error { return kube.Create(t.Context(), cm) },
			func() error { return kube.Create(t.Context(), &corev1.Secret{ObjectMeta: name}) },
			func() error {
				cm.Data = map[string]string{"p": "x"}
				return kube.Update(t.Context(), cm)
			},
			func() error { return kube.Delete(t.Context(), cm) },
		} {
			if err := change(); err != nil {
				t.Fatal(err)
			}
			s.checkSources(t.Context())
			got = append(got, wakes())
		}
		if want := []int{0, 1, 0, 1, 1}; !slices.Equal(got, want) {
			t.Errorf("the machine was enqueued %v times, want %v", got, want)
		}

		api, events := metadatafake.NewSimpleMetadataClient(kube.Scheme()), apiwatch.NewFakeWithChanSize(2, false)
		api.PrependWatchReactor("configmaps", clienttesting.DefaultWatchReactor(events, nil))
		events.Add(&metav1.PartialObjectMetadata{ResourceVersion: "1"})
		events.Modify(&metav1.PartialObjectMetadata{ResourceVersion: "2"})
		events.Stop()
		last := s.follow(t.Context(), api, patchSource{"ConfigMap", client.ObjectKeyFromObject(cm)}, "1")
		if n := wakes(); n != 1 || last != "2" {
			t.Errorf("a watch from version 1 has enqueued the machine %d times and ends at version %s, want once and 2", n, last)
		}
	})
}
