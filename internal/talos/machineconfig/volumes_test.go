package machineconfig

import (
	"slices"
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

func TestVolumeKeys(t *testing.T) {
	const nodeID, tpm = "{slot: 0, nodeID: {}}", "{slot: 0, tpm: {}}"
	const first, second = "{slot: 1, static: {passphrase: first}}", "{slot: 1, static: {passphrase: second}}"
	document := func(keys string) []byte {
		return patched(t, "apiVersion: v1alpha1\nkind: VolumeConfig\nname: STATE\nencryption: {provider: luks2, keys: ["+keys+"]}\n")
	}
	legacy := patched(t, "machine: {systemDiskEncryption: {state: {provider: luks2, keys: ["+nodeID+"]}}}")
	for name, tc := range map[string]struct {
		running, desired []byte
		// shared is how many keys are in both configurations, and total how many are in the desired one.
		shared, total int
		reboot        Tristate
	}{
		"Enabled":        {render(t, nil), document(nodeID), 0, 1, No},
		"Disabled":       {document(nodeID), render(t, nil), 0, 0, No},
		"KeyAdded":       {document(nodeID), document(nodeID + "," + first), 1, 2, Yes},
		"KeyRemoved":     {document(nodeID + "," + first), document(first), 1, 1, Yes},
		"KeysReordered":  {document(nodeID + "," + first), document(first + "," + nodeID), 2, 2, No},
		"NewPassphrase":  {document(first), document(second), 0, 1, Yes},
		"NewKeyType":     {document(nodeID), document(tpm), 0, 1, Yes},
		"MovedToVolumes": {legacy, document(nodeID), 1, 1, Yes},
	} {
		t.Run(name, func(t *testing.T) {
			have, want := parse(t, tc.running).Volumes(), parse(t, tc.desired).Volumes()
			shared := slices.DeleteFunc(have["STATE"].Keys, func(k facts.VolumeKey) bool { return !slices.Contains(want["STATE"].Keys, k) })
			if len(shared) != tc.shared || len(want["STATE"].Keys) != tc.total || len(want["EPHEMERAL"].Keys) != 0 {
				t.Errorf("%d shared keys and desired keys %v, want %d of %d for STATE only", len(shared), want, tc.shared, tc.total)
			}
			if c := compare(t, tc.desired, tc.running); c.Equal || c.NeedsReboot != tc.reboot {
				t.Errorf("equal: %t, needs a reboot: %s, want a difference and %s", c.Equal, c.NeedsReboot, tc.reboot)
			}
		})
	}
}

// TestInstallDiskOf covers both layouts, because Talos 1.14 expresses a device path in CEL too.
func TestInstallDiskOf(t *testing.T) {
	for _, version := range []string{"v1.13.9", "v1.14.1"} {
		for path, selector := range map[string]*DiskSelector{"/dev/sdb": nil, "/dev/disk/by-id/wwn-1": nil, "": {Size: ">= 100GB", Type: "ssd"}} {
			var spec Input
			disk, err := parse(t, render(t, func(in *Input) {
				in.Bundle, in.ContractVersion = in.Bundle.WithHistory(version), version
				in.InstallDisk, in.InstallDiskSelector = path, selector
				spec = *in
			})).InstallDisk()
			if err != nil || disk.Path != path || !spec.SelectsDisk(disk) || spec.SelectsDisk(diskAt("/dev/sdz")) {
				t.Errorf("%s, %q: %+v, %v", version, path, disk, err)
			}
		}
	}
}
