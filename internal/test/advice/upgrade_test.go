package advice

import (
	"slices"
	"strings"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
)

// upgradeStories follow what is said of a machine that does not get another Talos, or does not come back with it.
var upgradeStories = []story{
	{
		name:  "InstallerRefuses",
		begin: upgrading(func(b *box) { b.Rejects = "the installer ended with exit code 2: machine configuration is invalid" }),
		told:  configOf("w-1"), ends: runsTalos("w-1"),
		ways: []follow{
			{
				words: "If the configuration is the cause, correct the spec. Resumes automatically when the spec is corrected",
				do: func(w *world, _ string) {
					once(w.box("w-1"), "TryConfig", func(b *box) { b.Rejects = "" })
					w.patchAll("1")
				},
			},
			{words: "Otherwise, check talosctl dmesg for the full installer output, and correct the cause. Then, to retry the same " +
				"change, set the annotation ichor.maesh.dev/retry to a new value, such as the current date",
				do: func(w *world, _ string) {
					w.box("w-1").Rejects = ""
					w.annotate("w-1", v1alpha1.AnnotationRetry, "2026-03-01")
				}},
			{words: "Or specify a different version", do: func(w *world, _ string) { w.box("w-1").Rejects = ""; w.talos("v1.13.11") }},
		},
	},
	{
		name: "InstallerFailsWithGRUB", told: configOf("w-1"),
		begin: booted("", talos.Image{}, useGRUB, func(w *world, _ string) { w.box("w-1").FailsLate = true }, upgradeTalos),
		ways: []follow{{
			words: "Correct the cause, drain its Node, and run talosctl reboot --mode=powercycle", ends: runsTalos("w-1"),
			do: func(w *world, _ string) {
				w.annotate("w-1", v1alpha1.AnnotationRetry, "1")
				w.expectUntouched("w-1")
				w.reboot("w-1")
			},
		}},
	},
	{
		name: "OtherInstaller",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.installer("v1.13.9")
			w.talos("v1.13.10")
		},
		told: configOf("w-1"), ends: runsTalos("w-1"),
		ways: []follow{{words: "Set the image tag to v1.13.10", do: func(w *world, _ string) { w.installer("v1.13.10") }}},
	},
	{
		name: "ExperimentsOfEtcd",
		begin: func(w *world) {
			w.grown(3, three...)
			w.patchEtcd("experimental-x")
			w.await("all have it", func(w *world) bool { return applied("cp-1")(w) && applied("cp-2")(w) && applied("cp-3")(w) })
			w.talos("v1.14.1")
		},
		told: condition("cp-1", xpv2.TypeSynced), ends: runsTalos("cp-1"),
		ways: []follow{{
			words: "Set the version back to v1.13.9, remove the listed flags from cluster.etcd.extraArgs, and retry the upgrade when all " +
				"control planes run that configuration",
			do: func(w *world, _ string) {
				w.talos("v1.13.9")
				w.patchEtcd("election-timeout")
				w.await("all run that", func(w *world) bool { return applied("cp-1")(w) && applied("cp-2")(w) && applied("cp-3")(w) })
				w.talos("v1.14.1")
			},
		}},
	},
	{
		name: "NewerAsTheClusterSays",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.box("cp-1").Talos, w.box("w-1").Talos = "v1.13.10", "v1.13.10"
		},
		told: ofCluster(v1alpha1.TypeRolledOut), ends: func(w *world) bool { return applied("cp-1")(w) && applied("w-1")(w) },
		ways: []follow{{words: "Set talos: v1.13.10 under versions", do: func(w *world, _ string) { w.talos("v1.13.10") }}},
	},
	{
		name: "ControlPlaneNotBackFromUpgrade",
		begin: func(w *world) {
			w.grown(3, three...)
			w.box("cp-2").StuckIn = rebooting
			w.talos("v1.13.10")
			w.await("cp-2 reboots", func(w *world) bool { return w.box("cp-2").Stage == rebooting })
			silence(w.box("cp-2"))
		},
		told: configOf("cp-2"),
		ways: []follow{
			{words: "choose the previous version in its boot menu, and keep that version with talosctl rollback", ends: rolledBackOf("cp-2"),
				do: func(w *world, _ string) { w.box("cp-2").Next = ""; w.reboot("cp-2") }},
			{words: "replace it instead", ends: gone("cp-2"), do: func(w *world, _ string) { w.replace("cp-2", "cp-4") }},
		},
	},
}

// TestRetryAfterFailedInstaller relies on the fake, which reports a second installation that would overwrite the running image.
func TestRetryAfterFailedInstaller(t *testing.T) {
	for name, isLate := range map[string]bool{"EntryUnchanged": false, "EntryChanged": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			upgrading(func(b *box) { b.FailsEarly, b.FailsLate = !isLate, isLate })(w)
			b := w.box("w-1")
			boots := b.Boots
			w.await("the failure is recorded", func(w *world) bool { return strings.Contains(configOf("w-1")(w), "keeps its running version") })
			if b.Talos != talosVersion || b.Next != "" || (b.Boots > boots) != isLate {
				t.Fatalf("w-1 runs %s after %d boots, and boots %q next", b.Talos, b.Boots-boots, b.Next)
			}
			b.FailsEarly, b.FailsLate = false, false
			w.annotate("w-1", v1alpha1.AnnotationRetry, "1")
			w.await("w-1 is upgraded", runsTalos("w-1"))
		})
	}
}

func TestSchematicReplacesTheOtherBootEntry(t *testing.T) {
	w := newWorld(t)
	booted(schematicA, talos.Image{}, upgradeTalos)(w)
	w.await("w-1 is upgraded", runsTalos("w-1"))
	earlier := func() string { return w.machine("w-1").Status.AtProvider.EarlierTalosVersion }
	if earlier() != talosVersion {
		t.Fatalf("the earlier version is %q after the upgrade", earlier())
	}
	b := w.box("w-1")
	boots := b.Boots
	setInstaller(&v1alpha1.Installer{Schematic: schematicB})(w, "")
	w.await("the schematic is installed", func(*world) bool { return b.Next != "" })
	setInstaller(&v1alpha1.Installer{Schematic: schematicA})(w, "")
	w.await("w-1 has restarted", func(w *world) bool { return b.Boots > boots && applied("w-1")(w) })
	if b.Schematic != schematicA || b.Boots != boots+1 || earlier() != "" {
		t.Errorf("w-1 runs %s after %d boots, and its earlier version is %q", b.Schematic, b.Boots-boots, earlier())
	}
}

func TestRebootMode(t *testing.T) {
	for mode, want := range map[v1alpha1.RebootMode][]talos.RebootMode{
		"":                        {talos.PowerCycle, talos.Kexec},
		v1alpha1.RebootPowerCycle: {talos.PowerCycle, talos.PowerCycle},
		v1alpha1.RebootKexec:      {talos.Kexec, talos.Kexec},
	} {
		w := newWorld(t)
		w.grown(1, "cp-1", "w-1")
		w.editCluster(func(c *v1alpha1.TalosCluster) {
			c.Spec.ForProvider.Rollout = v1alpha1.Rollout{AcceptDowntime: true, RebootMode: mode}
		})
		w.talos(nextTalos)
		w.await("w-1 is upgraded", runsTalos("w-1"))
		if got := []talos.RebootMode{w.box("cp-1").RebootMode, w.box("w-1").RebootMode}; !slices.Equal(got, want) {
			t.Errorf("mode %q: the machines rebooted with %v, want %v", mode, got, want)
		}
	}
}

// patchEtcd gives all control planes an argument of etcd.
func (w *world) patchEtcd(argument string) {
	w.editCluster(func(c *v1alpha1.TalosCluster) {
		c.Spec.ForProvider.ConfigPatches = []v1alpha1.ClusterConfigPatch{
			{Scope: v1alpha1.PatchScopeControlPlane,
				Inline: "cluster: {etcd: {extraArgs: {" + argument + ": \"5000\"}}}"},
		}
		c.Generation++ // As a real API server counts.
	})
}

// runsTalos reports whether a machine has got the Talos that is declared, and works with it.
func runsTalos(name string) func(w *world) bool {
	return func(w *world) bool {
		return w.box(name).Talos == w.cluster().Spec.ForProvider.Versions.Talos && applied(name)(w)
	}
}

// installer declares an image of some version.
func (w *world) installer(version string) {
	w.editCluster(func(c *v1alpha1.TalosCluster) {
		c.Spec.ForProvider.Installer = &v1alpha1.Installer{Image: "registry.example.org/installer:" + version}
		c.Spec.ForProvider.Rollout.AcceptDowntime = true
	})
}
