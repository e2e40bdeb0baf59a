//go:build slow

package faults

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

// TestInstallation installs Talos 1.14 from older boot media. Its installer runs in stage booting, and retries within the same boot.
func TestInstallation(t *testing.T) {
	const (
		version               = "v1.14.1"
		right, wrong, delayed = "registry.example.org/right:" + version, "registry.example.org/wrong:" + version, "registry.example.org/delayed:" + version
	)
	w := newWorld(t)
	w.talosVersion = version
	w.declareCluster(1)
	w.fleet.SetImage(wrong, simulator.Image{Missing: true})
	w.fleet.SetImage(delayed, simulator.Image{Held: true})
	withImage := func(image string) func(*v1alpha1.TalosMachine) {
		return func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Installer = &v1alpha1.Installer{Image: image} }
	}
	start := func(name string, role v1alpha1.MachineRole, medium, image string) {
		_, err := w.fleet.AddMachine(simulator.MachineSpec{Name: name, TalosVersion: medium})
		must(t, err)
		w.declare(name, role, withImage(image))
	}

	start("cp-1", v1alpha1.RoleControlPlane, "v1.14.0", wrong)
	w.awaitReadyMessage("cp-1", "the installer reports: ")
	w.change("cp-1", withImage(right))
	w.ready("cp-1")

	start("w-1", v1alpha1.RoleWorker, "v1.14.0", delayed)
	start("w-2", v1alpha1.RoleWorker, "v1.14.0", wrong)
	start("w-3", v1alpha1.RoleWorker, "v1.13.9", right)
	w.awaitReadyMessage("w-1", "is installing Talos")
	w.awaitReadyMessage("w-2", "the installer reports: ")
	w.ready("w-3")
	w.remove("w-2")
	w.removed("w-2")
	w.fleet.SetImage(delayed, simulator.Image{})
	w.ready("w-1")

	for name, want := range map[string][]string{
		"cp-1": {"ApplyConfiguration", "ApplyConfiguration", "Bootstrap"}, "w-1": {"ApplyConfiguration"}, "w-2": {"ApplyConfiguration", "Reboot"},
	} {
		var got []string
		for _, call := range w.sent(0) {
			if method, ok := strings.CutPrefix(call, name+": "); ok && method != "MetaWrite" {
				got = append(got, method)
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("mutating calls to %s: -want, +got:\n%s", name, diff)
		}
	}
	w.rolledOut()
	for _, name := range []string{"cp-1", "w-1", "w-3"} {
		m, err := w.machine(t.Context(), name)
		must(t, err)
		if at := m.Status.AtProvider; at.TalosVersion != version || at.EarlierTalosVersion != "" {
			t.Errorf("%s runs Talos %s and offers a rollback to %q, want %s and no rollback", name, at.TalosVersion, at.EarlierTalosVersion, version)
		}
	}
	if slices.ContainsFunc(w.sent(0), func(call string) bool { return strings.HasSuffix(call, "Upgrade") }) {
		t.Errorf("a machine was upgraded: %q", w.sent(0))
	}
}

func (w *world) awaitReadyMessage(name, words string) {
	w.t.Helper()
	w.eventually(name+" reports "+words, func(ctx context.Context) error {
		m, err := w.machine(ctx, name)
		if err == nil && !strings.Contains(m.GetCondition(xpv2.TypeReady).Message, words) {
			err = fmt.Errorf("its conditions are %+v", m.Status.Conditions)
		}
		return err
	})
}
