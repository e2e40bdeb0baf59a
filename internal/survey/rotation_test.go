package survey

import (
	"bytes"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// TestRotation has a machine take on one phase after the other. It shows each to who asks, not before it has, and answers all the while.
func TestRotation(t *testing.T) {
	l := newLab(t, "v1.13.9")
	l.settled(t)
	address := l.fleet.Machine("cp").Address().String()
	secret := &corev1.Secret{}
	if err := l.kube.Get(
		t.Context(),
		types.NamespacedName{Namespace: home.Namespace, Name: connect.PKISecretName(home.Name)},
		secret,
	); err != nil {
		t.Fatal(err)
	}
	advance := func() *connect.Access {
		t.Helper()
		judged, err := l.connect.Cluster(t.Context(), l.cluster)
		if err != nil {
			t.Fatal(err)
		}
		if err := connect.Advance(secret.Data, judged.Bundle(), pki.TalosCA); err != nil {
			t.Fatal(err)
		}
		next := secret.DeepCopy()
		if connect.Advance(next.Data, judged.Bundle(), pki.TalosCA) == nil || !maps.EqualFunc(next.Data, secret.Data, bytes.Equal) {
			t.Error("it was taken on from a phase that no machine was asked about")
		}
		if err := l.kube.Update(t.Context(), secret); err != nil {
			t.Fatal(err)
		}
		a, err := l.connect.Cluster(t.Context(), l.cluster)
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	original, err := l.connect.Cluster(t.Context(), l.cluster)
	if err != nil {
		t.Fatal(err)
	}
	copies := map[string]*pki.Bundle{"original": original.Bundle()}
	working := map[pki.RotationPhase][]string{
		pki.RotationAccept: {"Accept", "original"},
		pki.RotationSwap:   {"Accept", "Swap"},
		pki.RotationDrop:   {"Drop", "Swap"},
	}
	for _, want := range []pki.RotationPhase{pki.RotationAccept, pki.RotationSwap, pki.RotationDrop} {
		a := advance()
		if r := a.Bundle().Rotation(); r.Phase != want {
			t.Fatalf("the PKI is in a %v", r)
		}
		if a.TakenOn(t.Context(), address) == nil {
			t.Errorf("%s: it has taken on what it was not given", want)
		}
		data := render(t, a.Bundle().WithHistory("v1.13.9"), "cp", machineconfig.RoleControlPlane)
		if err := a.Machine(address).ApplyConfig(t.Context(), data, talos.NoReboot); err != nil {
			t.Fatalf("%s: it does not answer before it has taken it on: %v", want, err)
		}
		kit.Eventually(t, "the machine is in phase "+string(want), func() error { return a.TakenOn(t.Context(), address) })
		copies[string(want)] = a.Bundle()
		if diff := cmp.Diff(working[want], workingCopies(t, copies, address)); diff != "" {
			t.Errorf("%s: talosconfigs that work, by the phase in which they were copied: -want, +got:\n%s", want, diff)
		}
	}
	if a := advance(); a.Bundle().Rotation() != nil {
		t.Errorf("after its end the PKI is in a %v", a.Bundle().Rotation())
	} else if _, err := a.Machine(address).System(t.Context()); err != nil {
		t.Errorf("it does not answer clients of the new authority: %v", err)
	}
}

// workingCopies returns the names of the bundles whose talosconfig can open a new connection to a machine.
func workingCopies(t *testing.T, copies map[string]*pki.Bundle, address string) (names []string) {
	t.Helper()
	pool := talos.NewPool(talos.Options{})
	defer pool.Close()
	for _, name := range slices.Sorted(maps.Keys(copies)) {
		ca, crt, key, err := copies[name].TalosClient([]string{"os:admin"}, time.Hour, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := pool.Machine(address, talos.Credentials{CA: ca, Cert: crt, Key: key}).System(t.Context()); err == nil {
			names = append(names, name)
		}
	}
	return names
}

// TestUnverifiedRotationReachesOriginalConfig checks that the provider can read a machine that has never received the new CA, whichever
// phase a provider version without disk checks has stored.
func TestUnverifiedRotationReachesOriginalConfig(t *testing.T) {
	l := newLab(t, "v1.13.9")
	l.settled(t)
	a, err := l.connect.Cluster(t.Context(), l.cluster)
	if err != nil {
		t.Fatal(err)
	}
	r, err := a.Bundle().NewRotation(pki.TalosCA)
	if err != nil {
		t.Fatal(err)
	}
	secret := &corev1.Secret{}
	key := types.NamespacedName{Namespace: home.Namespace, Name: connect.PKISecretName(home.Name)}
	if err := l.kube.Get(t.Context(), key, secret); err != nil {
		t.Fatal(err)
	}
	phases := []pki.RotationPhase{pki.RotationAccept, pki.RotationSwap, pki.RotationDrop}
	for _, stored := range phases {
		r.Phase, r.Verified = stored, false
		if secret.Data[connect.PKIRotationKey], err = r.Marshal(); err != nil {
			t.Fatal(err)
		}
		if err := l.kube.Update(t.Context(), secret); err != nil {
			t.Fatal(err)
		}
		if a, err = l.connect.Cluster(t.Context(), l.cluster); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"cp", "worker"} {
			if _, err := a.Machine(l.fleet.Machine(name).Address().String()).Config(t.Context()); err != nil {
				t.Errorf("stored phase %s: cannot read %s: %v", stored, name, err)
			}
		}
	}
}
