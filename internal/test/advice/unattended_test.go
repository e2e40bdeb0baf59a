package advice

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/resources/block"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
)

// addUnattended adds a machine with an older boot medium, whose installer runs in stage booting as in Talos 1.14. The machine may receive
// only first configurations, and reboots.
func (w *world) addUnattended(name, image string, installer func(*machineconfig.Config) error) {
	b := w.AddUnconfigured(name)
	b.Talos, b.Installer = "v1.13.8", installer
	b.OnChange = func(call string) {
		if b.SystemDisk == "" && !strings.HasPrefix(call, "ApplyConfig") && !strings.HasPrefix(call, "Reboot") {
			w.t.Errorf("%s has received %.20s during its installation", name, call)
		}
	}
	w.declare(b, withInstaller(image))
}

// addHalfInstalled adds a machine whose installer fails after the partitioning.
func (w *world) addHalfInstalled(name string) {
	w.addUnattended(name, "right", func(*machineconfig.Config) error { return fakecluster.ErrNoBootLoader })
	w.box(name).Talos = talosVersion
}

func withInstaller(repository string) func(*v1alpha1.TalosMachine) {
	return func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.Installer = &v1alpha1.Installer{Image: "registry.example.org/" + repository + ":" + talosVersion}
	}
}

// pullsIf returns an installer that fails unless the configuration contains a text.
func pullsIf(text string) func(*machineconfig.Config) error {
	return func(c *machineconfig.Config) error {
		if !bytes.Contains(c.Bytes, []byte(text)) {
			return errors.New("the image was not found")
		}
		return nil
	}
}

func addPatch(w *world, text string) {
	w.editCluster(func(c *v1alpha1.TalosCluster) {
		c.Spec.ForProvider.ConfigPatches = []v1alpha1.ClusterConfigPatch{{Inline: text}}
	})
}

// isInstalledOnce reports whether a machine is ready without an upgrade, and without its boot medium as the target of a rollback.
func isInstalledOnce(name string) func(*world) bool {
	return func(w *world) bool {
		return ready(name)(w) && w.box(name).Talos == talosVersion && w.box(name).Image == "" &&
			w.machine(name).Status.AtProvider.EarlierTalosVersion == ""
	}
}

// removeWithVolume removes a worker whose reset lists a volume that Talos has not created yet.
func removeWithVolume(w *world, _ string) {
	w.editMachine("w-2", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Reset.Wipe = []string{"u-data"} })
	w.annotate("w-2", v1alpha1.AnnotationAllowDelete, "true")
	w.await("w-2 is removable", func(w *world) bool {
		return w.machine("w-2").GetCondition(v1alpha1.TypeRemovable).Reason == reasons.Removable
	})
	w.remove("w-2")
}

const correctInstaller = "Correct its installer, its install disk or its registry settings in the spec"

// unattendedStories follow the messages for an installer that Talos retries without a reboot.
var unattendedStories = []story{
	{
		name: "WrongInstaller", told: readyOf("w-2"), ends: isInstalledOnce("w-2"),
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.addUnattended("w-2", "wrong", pullsIf("right"))
			w.wait(4)
			addPatch(w, "machine: {sysctls: {a.b: c}}") // The failed installer does not stop a rollout.
			w.await("w-1 has the patch", func(w *world) bool { return bytes.Contains(w.box("w-1").Persistent, []byte("a.b")) })
			w.clock.Step(20 * time.Minute)
		},
		ways: []follow{
			{words: correctInstaller, do: func(w *world, _ string) { w.editMachine("w-2", withInstaller("right")) }},
			{words: "its install disk or its registry settings", do: func(w *world, _ string) {
				b := w.box("w-2")
				b.Disks = append(b.Disks, talos.Disk{Device: "/dev/sdb", Spec: block.DiskSpec{DevPath: "/dev/sdb"}})
				b.Installer = func(c *machineconfig.Config) error {
					if b.Boots == 0 && bytes.Contains(c.Bytes, []byte("right")) {
						w.t.Error("an attempt that has selected the earlier disk can pull its installer")
					}
					return pullsIf("/dev/sdb")(c)
				}
				w.editMachine("w-2", func(m *v1alpha1.TalosMachine) {
					withInstaller("right")(m)
					m.Spec.ForProvider.Install.Disk = "/dev/sdb"
				})
			}},
			{words: "or check its console", do: removeWithVolume, ends: func(w *world) bool {
				return gone("w-2")(w) && w.box("w-2").Stage == maintenance
			}},
		},
	},
	{
		name: "NewClusterNeedsMirror", told: readyOf("cp-1"), ends: isInstalledOnce("cp-1"),
		begin: func(w *world) {
			w.declareCluster(1)
			w.addUnattended("cp-1", "right", pullsIf("mirror.example.org"))
			w.wait(4)
			if versions := w.cluster().Status.AtProvider.Versions.Talos; slices.Contains(versions, "v1.13.8") {
				w.t.Errorf("the cluster reports the version of a boot medium: %q", versions)
			}
			w.clock.Step(20 * time.Minute)
		},
		ways: []follow{{words: correctInstaller, do: func(w *world, _ string) {
			addPatch(
				w,
				`{apiVersion: v1alpha1, kind: RegistryMirrorConfig, name: registry.example.org, endpoints: [{url: "https://mirror.example.org"}]}`,
			)
		}}},
	},
	{
		name: "InstallerFailsAfterPartitioning", told: readyOf("cp-1"), ends: ready("cp-1"),
		begin: func(w *world) {
			w.declareCluster(1)
			w.addHalfInstalled("cp-1")
			if w.wait(8); w.box("cp-1").Member != 0 {
				w.t.Error("etcd was bootstrapped on a disk that may not boot")
			}
		},
		ways: []follow{
			{words: "Check its console, and reboot it", do: func(w *world, _ string) { w.reboot("cp-1") }},
			{words: "If it does not boot from its disk, erase that disk", do: func(w *world, _ string) {
				b := w.box("cp-1")
				b.SystemDisk, b.Installer = "", pullsIf("right")
				w.wipe("cp-1")
			}},
		},
	},
	{
		name: "WorkerJoinsFromBootMedium", told: readyOf("w-2"), ends: ready("w-2"),
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.addHalfInstalled("w-2")
			w.await("it runs", func(w *world) bool { return w.box("w-2").Stage == running })
			w.wait(4)
		},
		ways: []follow{{words: "Check its console, and reboot it", do: func(w *world, _ string) { w.reboot("w-2") }}},
	},
	{
		name: "MemberJoinsFromBootMedium", told: readyOf("cp-4"), ends: gone("cp-4"),
		begin: func(w *world) {
			w.grown(3, "cp-1", "cp-2", "cp-3")
			w.addHalfInstalled("cp-4")
			w.await("it has joined etcd", func(w *world) bool { return w.box("cp-4").Member != 0 })
			w.wait(4)
		},
		ways: []follow{{words: "so remove it, and erase its disk before you add it again", do: func(w *world, _ string) { w.remove("cp-4") }}},
	},
	{
		name: "RemovalDuringInstaller", told: removalOf("w-2"), ends: gone("w-2"),
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			w.addUnattended("w-2", "right", pullsIf("right"))
			w.await("the installer writes the disk", func(w *world) bool { return w.box("w-2").SystemDisk != "" })
			w.box("w-2").StuckIn = booting
			w.remove("w-2")
		},
		ways: []follow{{words: "Resumes automatically when the installer has finished", do: func(w *world, _ string) {
			if w.wait(2); w.cluster().Status.AtProvider.Disruption != nil {
				w.t.Error("the removal holds the lock while it waits for the installer")
			}
			w.box("w-2").StuckIn = ""
		}}},
	},
}
