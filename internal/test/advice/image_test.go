package advice

import (
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos"
)

const (
	nextTalos       = "v1.13.10"
	customInstaller = "registry.example.org/installer:" + nextTalos
	usesImageArgs   = "machine: {install: {grubUseUKICmdline: true}}"
	ignoresArgs     = "machine: {install: {grubUseUKICmdline: false}}"
)

var schematicA, schematicB = strings.Repeat("a", 64), strings.Repeat("b", 64)

// booted returns a cluster whose worker runs an image, and has the given steps applied.
func booted(schematic string, image talos.Image, steps ...func(*world, string)) func(*world) {
	return func(w *world) {
		w.grown(1, "cp-1", "w-1")
		w.useFactory()
		w.allowFactory()
		w.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Rollout.AcceptDowntime = true })
		w.box("w-1").Schematic, w.box("w-1").Booted = schematic, image
		for _, step := range steps {
			step(w, "")
		}
		w.restart() // The provider reads the image once per boot.
	}
}

func upgradeTalos(w *world, _ string) { w.talos(nextTalos) }
func useGRUB(w *world, _ string)      { w.box("w-1").GRUB = true }

func setInstaller(i *v1alpha1.Installer) func(*world, string) {
	return func(w *world, _ string) {
		w.editMachine("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Installer = i })
	}
}

func setPatch(text string) func(*world, string) {
	return func(w *world, _ string) {
		w.editMachine("w-1", func(m *v1alpha1.TalosMachine) {
			if m.Spec.ForProvider.ConfigPatches = nil; text != "" {
				m.Spec.ForProvider.ConfigPatches = []v1alpha1.ConfigPatch{{Inline: text}}
			}
		})
	}
}

func inOrder(steps ...func(*world, string)) func(*world, string) {
	return func(w *world, told string) {
		for _, step := range steps {
			step(w, told)
		}
	}
}

func awaitPatch(part string) func(*world, string) {
	return func(w *world, _ string) {
		w.await("w-1 has the patch", func(w *world) bool { return strings.Contains(string(w.box("w-1").Active), part) && applied("w-1")(w) })
	}
}

// awaitImage waits until the status of the worker shows its self-built image.
func awaitImage(w *world, _ string) {
	w.restart()
	w.await("w-1 reports its image", func(w *world) bool { return w.machine("w-1").Status.AtProvider.Image.CustomExtension != "" })
}

// installedFrom reports whether the worker has completed an upgrade with an installer whose name contains part.
func installedFrom(part string) func(*world) bool {
	return func(w *world) bool {
		b := w.box("w-1")
		return strings.Contains(b.Image, part) && b.Next == "" && runsTalos("w-1")(w)
	}
}

var quiet = &v1alpha1.Installer{KernelArgs: &[]string{"quiet"}}

// imageStories follow the messages about an installer that would lose a part of the running image, or have no effect.
var imageStories = []story{
	{
		name: "SelfBuilt", begin: booted("", talos.Image{Extension: "driver"}, upgradeTalos), told: configOf("w-1"),
		ways: []follow{
			{
				words: "Set installer.image to your installer for Talos " + nextTalos,
				do:    setInstaller(&v1alpha1.Installer{Image: customInstaller}), ends: installedFrom(customInstaller),
			},
			{
				words: "Or set installer.extensions, which may be empty, to switch to an official image",
				do:    setInstaller(&v1alpha1.Installer{Extensions: &[]string{}}), ends: installedFrom(factoryHost),
			},
		},
	},
	{
		name: "WorkerCannotFollow", begin: booted("", talos.Image{Extension: "driver"}, awaitImage, upgradeTalos), told: configOf("cp-1"),
		ends: installedFrom(nextTalos),
		ways: []follow{
			{words: "Set installer.image to your installer", do: setInstaller(&v1alpha1.Installer{Image: customInstaller})},
			{words: "Or set installer.extensions", do: setInstaller(&v1alpha1.Installer{Extensions: &[]string{}})},
		},
	},
	{
		name: "NetworkChange", begin: booted("", talos.Image{}, setPatch("cluster: {network: {dnsDomain: example.org}}")), told: configOf("w-1"),
		ends: applied("w-1"),
		ways: []follow{
			{words: "Restore the previous value", do: setPatch("")},
			{words: "annotate the TalosCluster with " + v1alpha1.AnnotationAllowNetworkChange, do: allowNetworkChange},
		},
	},
	{
		name: "UnknownNetworks", told: configOf("w-1"), ends: applied("w-1"),
		begin: booted("", talos.Image{}, func(w *world, _ string) {
			b := w.box("w-1")
			b.Active = append(slices.Clone(b.Active), "\n---\napiVersion: v1alpha1\nkind: FutureConfig\n"...)
			w.await("w-1 is compared again", func(w *world) bool { return !applied("w-1")(w) })
		}),
		ways: []follow{
			{words: "Remove the unknown settings with talosctl edit machineconfig", do: func(w *world, _ string) {
				w.box("w-1").Active = w.box("w-1").Persistent
			}},
			{words: "annotate the TalosCluster with " + v1alpha1.AnnotationAllowNetworkChange, do: allowNetworkChange},
		},
	},
	{
		name: "UnknownSigner", begin: booted(schematicA, talos.Image{SecureBoot: true}, upgradeTalos), told: configOf("w-1"),
		ways: []follow{
			{
				words: "Set installer.image to a signed installer",
				do:    setInstaller(&v1alpha1.Installer{Image: customInstaller}), ends: installedFrom(customInstaller),
			},
			{
				words: "Or set installer.schematic and the installer.factory that has signed the running image",
				do:    setInstaller(&v1alpha1.Installer{Schematic: schematicA, Factory: "signer.example.org"}),
				ends:  installedFrom("signer.example.org/metal-installer-secureboot/" + schematicA),
			},
		},
	},
	{
		name: "OtherPlatform", told: configOf("w-1"), ends: installedFrom("/nocloud-installer/" + schematicB),
		begin: booted(schematicA, talos.Image{Platform: "nocloud"},
			setInstaller(&v1alpha1.Installer{Image: factoryHost + "/installer/" + schematicB + ":" + talosVersion})),
		ways: []follow{{words: "Set installer.schematic instead of the image", do: setInstaller(&v1alpha1.Installer{Schematic: schematicB})}},
	},
	{
		name: "OverlayLost", told: configOf("w-1"), ends: installedFrom(factoryHost),
		begin: booted(schematicA, talos.Image{Definition: "overlay: {name: rpi_generic}"},
			setInstaller(&v1alpha1.Installer{Extensions: &[]string{"i915"}})),
		ways: []follow{
			{words: "Add installer.overlay", do: setInstaller(&v1alpha1.Installer{
				Extensions: &[]string{"i915"}, Overlay: &v1alpha1.InstallerOverlay{Name: "rpi_generic", Image: "siderolabs/sbc-raspberrypi"},
			})},
			{words: "Or set installer.schematic to the ID of an image without it", do: setInstaller(&v1alpha1.Installer{Schematic: schematicB})},
		},
	},
	{
		name: "NewArgsIgnored", told: configOf("w-1"),
		begin: booted("", talos.Image{}, useGRUB, setPatch(ignoresArgs), awaitPatch("grubUseUKICmdline: false"), setInstaller(quiet)),
		ways: []follow{
			{words: "Set machine.install.grubUseUKICmdline to true in a patch", ends: installedFrom(factoryHost), do: func(w *world, _ string) {
				once(w.box("w-1"), "InstallTalos", func(b *box) {
					if !strings.Contains(string(b.Active), "grubUseUKICmdline: true") {
						w.t.Error("the installer ran before the machine had the patch")
					}
				})
				setPatch(usesImageArgs)(w, "")
			}},
			{words: "Or remove installer.kernelArgs", do: setInstaller(nil), ends: applied("w-1")},
		},
	},
	{
		name: "RunningArgsIgnored", told: configOf("w-1"), ends: hasNoImageNotice("GRUB"),
		begin: booted(schematicA, talos.Image{Definition: "customization: {extraKernelArgs: [quiet]}"}, useGRUB, setPatch(ignoresArgs)),
		ways:  []follow{{words: "Set machine.install.grubUseUKICmdline to true in a patch before the next upgrade", do: setPatch(usesImageArgs)}},
	},
	{
		name: "ExtraArgsIgnored", told: configOf("w-1"),
		begin: booted("", talos.Image{}, setPatch("machine: {install: {grubUseUKICmdline: false, extraKernelArgs: [quiet]}}")),
		ends:  func(w *world) bool { return installedFrom(factoryHost)(w) && hasNoImageNotice("systemd-boot")(w) },
		ways:  []follow{{words: "Use installer.kernelArgs instead", do: inOrder(setPatch(""), setInstaller(quiet))}},
	},
	{
		name: "PatchedImage", told: configOf("w-1"), ends: installedFrom(schematicB),
		begin: booted(schematicA, talos.Image{}, setPatch("machine: {install: {image: '"+factoryHost+"/installer/"+schematicB+":v1.13.9'}}")),
		ways: []follow{{
			words: "Set installer.image or installer.schematic instead",
			do:    inOrder(setPatch(""), setInstaller(&v1alpha1.Installer{Schematic: schematicB})),
		}},
	},
}

func allowNetworkChange(w *world, _ string) {
	w.editCluster(func(c *v1alpha1.TalosCluster) { c.Annotations[v1alpha1.AnnotationAllowNetworkChange] = "true" })
}

func hasNoImageNotice(word string) func(*world) bool {
	return func(w *world) bool { return applied("w-1")(w) && !strings.Contains(configOf("w-1")(w), word) }
}

// TestUpgradeKeepsCustomRepository covers an image that only a patch names, or only the running configuration.
func TestUpgradeKeepsCustomRepository(t *testing.T) {
	w := newWorld(t)
	booted("", talos.Image{}, setPatch("machine: {install: {image: '"+customInstaller+"'}, sysctls: {vm.swappiness: '1'}}"),
		awaitPatch(customInstaller), upgradeTalos)(w)
	w.await("w-1 has the image of the patch", installedFrom(customInstaller))

	setPatch("")(w, "")
	w.await("the sysctl is removed", func(w *world) bool {
		return !strings.Contains(string(w.box("w-1").Active), "swappiness") && applied("w-1")(w)
	})
	w.talos("v1.13.11")
	w.await("the upgrade stops", func(w *world) bool {
		return strings.Contains(configOf("w-1")(w), "is from registry.example.org/installer")
	})
	w.expectUntouched("w-1")
}

// addInstalled adds the worker w-2, which has a Talos version on its disk.
func addInstalled(version string) func(*world) {
	return func(w *world) {
		w.grown(1, "cp-1", "w-1")
		b := w.AddUnconfigured("w-2")
		b.Talos, b.SystemDisk = version, "/dev/sda"
		w.declare(b)
	}
}

func TestNewClusterFromOlderDiskImage(t *testing.T) {
	w := newWorld(t)
	young(1, func(w *world) {
		for _, b := range w.Machines {
			b.Talos, b.SystemDisk = "v1.13.8", "/dev/sda"
		}
	}, "cp-1", "w-1")(w)
	for _, name := range []string{"cp-1", "w-1"} {
		w.await(name+" has joined with the taint", func(w *world) bool { return w.Node(name) != nil && spec.AwaitsImage(w.Node(name)) })
	}
	for _, name := range []string{"cp-1", "w-1"} {
		w.await(name+" takes workloads", func(w *world) bool { return runsTalos(name)(w) && !spec.AwaitsImage(w.Node(name)) })
	}
}

// installedStories follow the messages for a machine that skips the installer.
var installedStories = []story{
	{
		name: "NewerOnDisk", begin: addInstalled("v1.14.1"), told: configOf("w-2"), ends: ready("w-2"),
		ways: []follow{
			{words: "Wipe it with the Reset entry in the boot menu of a Talos " + talosVersion + " ISO", do: func(w *world, _ string) {
				if b := w.box("w-2"); b.Persistent != nil {
					w.t.Error("the machine has received its configuration")
				}
				w.box("w-2").Talos, w.box("w-2").SystemDisk = talosVersion, ""
			}},
			{words: "Or replace its disk image with one of that version", do: func(w *world, _ string) { w.box("w-2").Talos = talosVersion }},
		},
	},
	{
		name:  "OlderOnDisk",
		told:  readyOf("w-2"),
		begin: func(w *world) { addInstalled("v1.13.8")(w); w.pause("later") },
		ends: func(w *world) bool {
			isTainted := spec.AwaitsImage(w.Node("w-2"))
			if !isTainted && w.box("w-2").Talos != talosVersion {
				w.t.Fatalf("the Node takes workloads before the upgrade:\n%s", w.state())
			}
			return !isTainted && ready("w-2")(w) && runsTalos("w-2")(w)
		},
		ways: []follow{
			{words: "Resumes automatically after the upgrade that ConfigApplied describes", do: func(w *world, _ string) { w.pause("") }},
		},
	},
}

func TestWarningInStatus(t *testing.T) {
	w := newWorld(t)
	booted("", talos.Image{}, setPatch(`machine: {nodeLabels: {node-role.kubernetes.io/db: ""}}`), awaitPatch("kubernetes.io/db"))(w)
	warnings := func(w *world) string { return strings.Join(w.machine("w-1").Status.AtProvider.Warnings, "") }
	w.await("w-1 has the warning", func(w *world) bool { return strings.HasPrefix(warnings(w), "WorkerNodeMetadata: ") })
	setPatch("")(w, "")
	w.await("the warning is gone", func(w *world) bool { return warnings(w) == "" })
}

func TestWarningBeforeApproval(t *testing.T) {
	w := newWorld(t)
	w.grown(1, "cp-1")
	w.declare(w.AddUnconfigured("w-1"), func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.Approved = false
		m.Spec.ForProvider.ConfigPatches = []v1alpha1.ConfigPatch{{Inline: "{apiVersion: v1alpha1, kind: LinkConfig, name: eth0, up: true}"}}
	})
	w.await("w-1 has the warning", func(w *world) bool {
		return strings.HasPrefix(strings.Join(w.machine("w-1").Status.AtProvider.Warnings, ""), "NoAddress: ")
	})
}

// TestRejoinWithOlderDiskImage covers a Node that already exists, so that the kubelet does not register it with the taint.
func TestRejoinWithOlderDiskImage(t *testing.T) {
	w := newWorld(t)
	w.grown(1, "cp-1", "w-1")
	w.wipe("w-1")
	w.box("w-1").Talos, w.box("w-1").SystemDisk = "v1.13.8", "/dev/sda"
	w.rejoinAsAsked("w-1")
	w.await("w-1 takes workloads after its upgrade", func(w *world) bool {
		isTainted, b := spec.AwaitsImage(w.Node("w-1")), w.box("w-1")
		if !isTainted && b.Active != nil && b.Talos != talosVersion {
			t.Fatalf("the Node takes workloads before the upgrade:\n%s", w.state())
		}
		return !isTainted && ready("w-1")(w) && runsTalos("w-1")(w)
	})
}

// TestBootMediumDoesNotLowerEtcdVersion checks that the old boot medium of one new control plane does not admit the old disk of another.
func TestBootMediumDoesNotLowerEtcdVersion(t *testing.T) {
	w := newWorld(t)
	w.declareCluster(1)
	w.talos("v1.14.1")
	w.add("cp-1")
	w.box("cp-1").Talos = "v1.14.1"
	w.await("cp-1 is ready", ready("cp-1"))
	w.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.ControlPlane.Count = 3 })
	installed := w.AddUnconfigured("cp-3")
	installed.SystemDisk = "/dev/sda"
	w.declare(w.AddUnconfigured("cp-2"), func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.ConfigPatches = []v1alpha1.ConfigPatch{
			{ConfigMapKeyRef: &v1alpha1.ConfigMapKeySelector{Name: "missing", Key: "patch"}},
		}
	})
	w.await("cp-2 reports its boot medium", func(w *world) bool { return w.machine("cp-2").Status.AtProvider.TalosVersion == talosVersion })
	w.declare(installed)
	w.await("cp-3 is refused", func(w *world) bool { return strings.Contains(configOf("cp-3")(w), "its etcd is too old to join") })
}

func TestNewControlPlaneDoesNotStartUpgrade(t *testing.T) {
	w := newWorld(t)
	w.grown(1, "cp-1")
	w.pause("not now")
	w.talos("v1.14.1")
	w.add("cp-2", "w-1")
	for name, want := range map[string]string{"cp-2": talosVersion, "w-1": "v1.14.1"} {
		w.await(name+" is configured", func(w *world) bool { return w.box(name).Active != nil })
		if image := w.box(name).Parsed().InstallImage; !strings.HasSuffix(image, ":"+want) {
			t.Errorf("%s installs %s, want Talos %s", name, image, want)
		}
	}
}

func TestBootMediumOfWipedPeersIsNotInstalled(t *testing.T) {
	w := newWorld(t)
	names := []string{"cp-1", "cp-2", "cp-3"}
	w.grown(3, names...)
	for _, name := range names {
		w.wipe(name)
	}
	w.talos("v1.14.1")
	w.rejoinAsAsked("cp-1")
	w.await("cp-1 is configured", func(w *world) bool { return w.box("cp-1").Active != nil })
	if image := w.box("cp-1").Parsed().InstallImage; !strings.HasSuffix(image, ":v1.14.1") {
		t.Errorf("cp-1 installs %s, want the desired version", image)
	}
}

func TestRenameDrainsFirst(t *testing.T) {
	w := newWorld(t)
	w.grown(1, "cp-1", "w-1")
	once(w.box("w-1"), "TryConfig", func(*box) {
		if !w.Node("w-1").Spec.Unschedulable {
			t.Error("the machine was renamed before its Node was drained")
		}
	})
	w.hostname("w-1", "shelf-2")
	w.await("the old Node is reported", func(w *world) bool { return strings.Contains(configOf("w-1")(w), "kubectl delete node") })
	w.must(w.Kube.CoreV1().Nodes().Delete(t.Context(), "w-1", metav1.DeleteOptions{}))
	w.await("the new Node takes workloads", func(w *world) bool {
		return applied("w-1")(w) && ready("w-1")(w) && !w.Node("shelf-2").Spec.Unschedulable
	})
}

// TestInstallerWithBuildTag uses machines that report the whole tag as their Talos version.
func TestInstallerWithBuildTag(t *testing.T) {
	const tag = nextTalos + "-board.4"
	w := newWorld(t)
	w.grown(1, "cp-1", "w-1")
	w.editMachine("w-1", func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.Installer = &v1alpha1.Installer{Image: "example.org/installer:" + tag}
	})
	w.versions(nextTalos, kubernetesVersion)
	w.await("both are upgraded", func(w *world) bool { return w.box("w-1").Talos == tag && isRolledOutNow(w) })
	if runs := w.cluster().Status.AtProvider.Versions.Talos; !slices.Equal(runs, []string{nextTalos}) {
		t.Errorf("the cluster reports the versions %q", runs)
	}
	w.editMachine("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Installer = nil })
	w.turn()
	if earlier := w.machine("w-1").Status.AtProvider.EarlierTalosVersion; earlier != talosVersion {
		t.Errorf("without the image in the spec, the earlier version is %q", earlier)
	}
}

// TestExtensionConfigPrecedesTheExtension adds both in one edit. Without its configuration, the extension would stop the boot.
func TestExtensionConfigPrecedesTheExtension(t *testing.T) {
	w := newWorld(t)
	w.grown(1, "cp-1", "w-1")
	image := w.box("w-1").Image
	w.editMachine("w-1", func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.Installer = &v1alpha1.Installer{Schematic: strings.Repeat("a", 64)}
		m.Spec.ForProvider.ConfigPatches = []v1alpha1.ConfigPatch{
			{Inline: "{apiVersion: v1alpha1, kind: ExtensionServiceConfig, name: tailscale, environment: [A=b]}"},
		}
	})
	w.await("the installer has run", func(w *world) bool { return w.box("w-1").Image != image })
	if !w.runs("w-1", "ExtensionServiceConfig") {
		t.Error("the machine lacks the configuration of its extension")
	}
}
