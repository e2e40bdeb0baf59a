package advice

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/resources/block"

	"github.com/maesh/provider-ichor/apis/reasons"
	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
)

const (
	poolWorker = cluster + "-w-1"

	staticKey, lockedKey = "{slot: 0, static: {passphrase: sesame}}", "{slot: 1, tpm: {}, lockToState: true}"
	brokenKey            = `{slot: 2, kms: {endpoint: "https://kms.invalid"}}`
)

// defineVolume sets the only user volume of the pool.
func (w *world) defineVolume(name string, keys ...string) {
	w.topology.Spec.Pools[0].ConfigPatches = []v1alpha1.ConfigPatch{{Inline: fmt.Sprintf(
		"{apiVersion: v1alpha1, kind: UserVolumeConfig, name: %s, provisioning: {diskSelector: {match: system_disk}, maxSize: 1GB}, "+
			"encryption: {provider: luks2, keys: [%s]}}", name, strings.Join(keys, ","))}}
}

func hasVolume(name string) func(w *world) bool {
	return func(w *world) bool { return applied(poolWorker)(w) && w.box("w-1").Storage.Data()[name] != 0 }
}

// withVolume creates a topology whose worker has the volume u-data, and then continues.
func withVolume(key string, then func(w *world)) func(w *world) {
	return func(w *world) {
		composing(1, unchanged, "cp-1")(w)
		w.box("w-1").FormatVolumes()
		w.defineVolume("data", key)
		w.await("the volume exists", hasVolume("u-data"))
		then(w)
	}
}

func wipeInPool(labels ...string) func(w *world, _ string) {
	return func(w *world, _ string) { w.topology.Spec.Pools[0].Reset = &v1alpha1.MachineReset{Wipe: labels} }
}

// withSpareWorker adds a machine in maintenance mode to the pool of a topology.
func withSpareWorker(prepare func(b *box, m *topologyv1.Machine)) func(w *world) {
	return func(w *world) {
		composing(1, unchanged, "cp-1")(w)
		m := w.listed("w-2")
		prepare(w.box("w-2"), &m)
		w.topology.Spec.Pools[0].Machines = append(w.topology.Spec.Pools[0].Machines, m)
	}
}

func editSpareWorker(change func(m *topologyv1.Machine)) func(w *world, _ string) {
	return func(w *world, _ string) { change(&w.topology.Spec.Pools[0].Machines[1]) }
}

func encryptSpareWorker(key string) func(m *topologyv1.Machine) {
	return func(m *topologyv1.Machine) {
		m.ConfigPatches = []v1alpha1.ConfigPatch{{
			Inline: "{apiVersion: v1alpha1, kind: VolumeConfig, name: STATE, encryption: {provider: luks2, keys: [" + key + "]}}",
		}}
	}
}

// failLastKey makes the KMS server fail after the removal of the other key of STATE is staged.
func failLastKey(w *world) {
	withSpareWorker(func(b *box, m *topologyv1.Machine) {
		b.FormatVolumes()
		b.Storage.HasKMS = true
		encryptSpareWorker(staticKey + "," + brokenKey)(m)
	})(w)
	b := w.box("w-2")
	w.await("the machine is installed", func(w *world) bool { return len(b.Storage.Slots("STATE")) == 2 && applied(cluster+"-w-2")(w) })
	editSpareWorker(encryptSpareWorker(brokenKey))(w, "")
	w.await("the removal is staged", func(*world) bool { return !bytes.Equal(b.Active, b.Persistent) })
	b.Storage.HasKMS = false
}

func repairLastKey(w *world, _ string) {
	w.box("w-2").Storage.HasKMS = true
	w.reboot("w-2")
}

func useDHCPOn(link string) func(m *topologyv1.Machine) {
	return func(m *topologyv1.Machine) {
		m.ConfigPatches = []v1alpha1.ConfigPatch{{Inline: "{apiVersion: v1alpha1, kind: DHCPv4Config, name: " + link + "}"}}
	}
}

func withTwoSSDs(b *box, m *topologyv1.Machine) {
	b.Disks = nil
	for _, name := range []string{"sda", "sdb"} {
		spec := block.DiskSpec{DevPath: "/dev/" + name, Serial: name, Transport: "sata"}
		b.Disks = append(b.Disks, talos.Disk{Device: spec.DevPath, Spec: spec})
	}
	m.Install = &v1alpha1.MachineInstall{DiskSelector: &v1alpha1.DiskSelector{Type: "ssd"}}
}

// volumeStories cover the hardware of a machine: its links, disks, volumes and their keys.
var volumeStories = []story{
	{
		name: "VolumeNotListed", begin: withVolume(lockedKey, func(w *world) { w.removals("w-1") }),
		told: saysOf(topologyv1.TypeRemoval), ends: gone(poolWorker),
		ways: []follow{{words: "Copy the data that you need. Then add u-data to reset.wipe of the machine", do: wipeInPool("u-data")}},
	},
	{
		name:  "VolumeNotListedInTeardown",
		begin: withVolume(lockedKey, func(w *world) { w.topology = nil; w.takeDown(); w.kubectlDelete(w.machine(poolWorker)) }),
		told:  removalOf(poolWorker), ends: gone(poolWorker),
		ways: []follow{{words: "add u-data to spec.forProvider.reset.wipe of this TalosMachine", do: func(w *world, _ string) {
			w.editMachine(poolWorker, func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Reset.Wipe = []string{"u-data"} })
		}}},
	},
	{
		name: "VolumeNotFound", begin: withVolume(staticKey, func(w *world) { wipeInPool("u-date")(w, ""); w.wait(2); w.removals("w-1") }),
		told: saysOf(topologyv1.TypeRemoval), ends: gone(poolWorker),
		ways: []follow{{words: "Correct or remove the label in reset.wipe of the machine", do: wipeInPool("u-data")}},
	},
	{
		name: "VolumesUnknown", begin: withVolume(staticKey, func(w *world) { w.box("w-1").Denies = "Volumes"; w.removals("w-1") }),
		told: removalOf(poolWorker), ends: gone(poolWorker),
		ways: []follow{{
			words: "Resumes automatically when they can be read. If the error persists, reboot the machine",
			do:    func(w *world, _ string) { w.box("w-1").Denies = ""; w.reboot("w-1") },
		}},
	},
	{
		name: "UserVolumeKeyReplaced", begin: withVolume(staticKey, func(w *world) { w.defineVolume("data", lockedKey) }),
		told: configOf(poolWorker), ends: hasVolume("u-new"),
		ways: []follow{{
			words: "add a volume with another name, and move the data to it", do: func(w *world, _ string) { w.defineVolume("new", lockedKey) },
		}},
	},
	{
		name: "KeyNotEnrolled", begin: withVolume(staticKey, func(w *world) { w.defineVolume("data", staticKey, brokenKey) }),
		told: configOf(poolWorker), ends: applied(poolWorker),
		ways: []follow{
			{words: "Remove the key from the spec", do: func(w *world, _ string) { w.defineVolume("data", staticKey) }},
			{words: "Or correct the cause, and reboot the machine: talosctl reboot", do: func(w *world, _ string) {
				w.box("w-1").Storage.HasKMS = true
				w.reboot("w-1")
			}},
		},
	},
	{
		name: "LinkMissing", begin: withSpareWorker(func(_ *box, m *topologyv1.Machine) { useDHCPOn("eth0")(m) }),
		told: configOf(cluster + "-w-2"), ends: applied(cluster + "-w-2"),
		ways: []follow{{words: "Correct the link in the patch", do: editSpareWorker(useDHCPOn(fakecluster.Link))}},
	},
	{
		name: "LastKeyFailed", begin: failLastKey, told: configOf(cluster + "-w-2"), ends: applied(cluster + "-w-2"),
		ways: []follow{{words: "Correct the cause, and only then reboot the machine with talosctl", do: repairLastKey}},
	},
	{
		name: "RebootAfterLastKeyFailed",
		begin: func(w *world) {
			failLastKey(w)
			w.await("the key has failed", func(w *world) bool {
				return w.machine(cluster+"-w-2").GetCondition(v1alpha1.TypeConfigApplied).Reason == reasons.LastKeyFailed
			})
			operationOn(v1alpha1.OperationReboot)(w, cluster+"-w-2")
		},
		told: saidBy("workflow"), ends: succeeded("workflow"),
		ways: []follow{{words: "Correct the cause that the ConfigApplied condition of its TalosMachine names", do: repairLastKey}},
	},
	{
		name: "VolumeFailsWithNewKey",
		begin: withVolume(staticKey, func(w *world) {
			b := w.box("w-1")
			b.Storage.HasKMS = true
			w.defineVolume("data", staticKey, brokenKey)
			w.await("the key is enrolled", func(w *world) bool { return applied(poolWorker)(w) && len(b.Storage.Slots("u-data")) == 2 })
			w.defineVolume("data", brokenKey)
			w.await("the removal is staged", func(*world) bool { return !bytes.Equal(b.Active, b.Persistent) })
			b.Storage.HasKMS, b.VolumesMayFail = false, true
		}),
		told: configOf(poolWorker), ends: func(w *world) bool { return w.box("w-1").Storage.Data()["u-data"] != 0 },
		ways: []follow{{words: "Restore the previous keys in the spec", do: func(w *world, _ string) {
			w.defineVolume("data", staticKey, brokenKey)
		}}},
	},
	{
		name: "VolumeStaysClosed",
		begin: withVolume(staticKey, func(w *world) {
			w.box("w-1").ClosedVolume = "u-data"
			w.defineVolume("data", staticKey, lockedKey)
		}),
		told: configOf(poolWorker), ends: applied(poolWorker),
		ways: []follow{{
			words: "Waiting until Talos has opened volume u-data on " + poolWorker + ". If it stays closed, check its status: talosctl get " +
				"volumestatus u-data",
			do: func(w *world, _ string) { w.box("w-1").ClosedVolume = "" },
		}},
	},
	{
		name: "SeveralDisks", begin: withSpareWorker(withTwoSSDs), told: configOf(cluster + "-w-2"), ends: ready(cluster + "-w-2"),
		ways: []follow{{
			words: "Add serial or wwid to install.diskSelector, or set install.disk. If a patch selects the disk, change the patch",
			do:    editSpareWorker(func(m *topologyv1.Machine) { m.Install.DiskSelector.Serial = "sdb" }),
		}},
	},
	{
		name: "PredictableUUID",
		begin: withSpareWorker(func(b *box, m *topologyv1.Machine) {
			b.UUID = "1c402000-0000-4000-8000-000000000001"
			encryptSpareWorker("{slot: 0, nodeID: {}}")(m)
		}),
		told: configOf(cluster + "-w-2"), ends: ready(cluster + "-w-2"),
		ways: []follow{{words: "Use a tpm, kms or static key instead", do: editSpareWorker(encryptSpareWorker(staticKey))}},
	},
}
