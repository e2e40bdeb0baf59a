package talosmachine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/volume"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
	"github.com/maesh/provider-ichor/internal/test/fakevolumes"
)

func encryptState(keys ...string) string {
	return "apiVersion: v1alpha1\nkind: VolumeConfig\nname: STATE\nencryption: {provider: luks2, keys: [" + strings.Join(keys, ",") + "]}"
}

// userVolume returns a document for a volume on the system disk or on another disk.
func userVolume(kind, name, disk string, keys ...string) string {
	text := fmt.Sprintf("\n---\napiVersion: v1alpha1\nkind: %sVolumeConfig\nname: %s\nprovisioning: {diskSelector: {match: %q}, maxSize: 1GB}",
		kind, name, disk)
	if len(keys) > 0 {
		text += "\nencryption: {provider: luks2, keys: [" + strings.Join(keys, ",") + "]}"
	}
	return text
}

func encryptData(keys ...string) string { return userVolume("User", "data", "system_disk", keys...) }

const (
	oldKey, newKey = "{slot: 0, nodeID: {}}", "{slot: 1, tpm: {}}"
	brokenKey      = `{slot: 2, kms: {endpoint: "https://kms.invalid"}}`
	sealOnlyKey    = `{slot: 4, kms: {endpoint: "https://seal-only.example"}}`
	lockedKey      = "{slot: 3, tpm: {}, lockToState: true}"
)

// newEncrypted returns a bench whose worker was installed with a patch.
func newEncrypted(t *testing.T, patch string) (*bench, *fakecluster.Machine) {
	t.Helper()
	b := newConfigured(t, four[:1], []string{"w-1"})
	b.pass("cp-1")
	b.patchMachine("w-1", patch)
	x := b.Machine("w-1")
	x.Active, x.Persistent = b.rendered("w-1"), b.rendered("w-1")
	x.FormatVolumes()
	return b, x
}

func TestUnbootableEncryptionIsRefused(t *testing.T) {
	for name, tc := range map[string]struct {
		installed, desired string
		tried              bool
	}{
		"Enabled":                  {desired: encryptState(oldKey)},
		"EnabledInMainDocument":    {desired: "machine: {systemDiskEncryption: {ephemeral: {provider: luks2, keys: [" + oldKey + "]}}}"},
		"Disabled":                 {installed: encryptState(oldKey)},
		"KeyReplaced":              {installed: encryptState(oldKey), desired: encryptState(newKey)},
		"UserKeyReplaced":          {installed: encryptData(oldKey), desired: encryptData(newKey)},
		"RawKeyReplaced":           {installed: userVolume("Raw", "osd", "!system_disk", oldKey), desired: userVolume("Raw", "osd", "!system_disk", newKey)},
		"SwapEnabled":              {installed: userVolume("Swap", "s", "system_disk"), desired: userVolume("Swap", "s", "system_disk", oldKey)},
		"OtherFilesystem":          {installed: encryptData(), desired: encryptData() + "\nfilesystem: {type: ext4}"},
		"EnabledByReleasedVersion": {desired: encryptState(oldKey), tried: true},
	} {
		t.Run(name, func(t *testing.T) {
			b, x := newEncrypted(t, tc.installed)
			b.patchMachine("w-1", tc.desired)
			if tc.tried {
				b.leaveUnconfirmed("w-1", v1alpha1.ChangeKept)
			}
			for range tryIntervals {
				b.pass("w-1")
			}
			x.GoBack()
			for range tryIntervals {
				b.pass("w-1")
			}
			b.wantReason("w-1", v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.ConfigRejected)
			if len(b.sent()) > 0 || b.lockHolder() != nil {
				t.Fatalf("sent %q, lock: %v", b.sent(), b.lockHolder())
			}
			b.patchMachine("w-1", tc.installed)
			b.rollOut([]string{"w-1"})
		})
	}
}

func TestKeyRotation(t *testing.T) {
	type change struct {
		keys  []string
		slots []int
		boots int
	}
	for name, tc := range map[string]struct {
		volume    string
		encrypt   func(...string) string
		installed []string
		changes   []change
	}{
		"State":         {"STATE", encryptState, []string{oldKey}, []change{{[]string{oldKey, newKey}, []int{0, 1}, 2}, {[]string{newKey}, []int{1}, 5}}},
		"User":          {"u-data", encryptData, []string{oldKey}, []change{{[]string{oldKey, newKey}, []int{0, 1}, 1}, {[]string{newKey}, []int{1}, 3}}},
		"WithoutRecord": {"STATE", encryptState, []string{oldKey, newKey}, []change{{[]string{newKey}, []int{1}, 4}}},
	} {
		t.Run(name, func(t *testing.T) {
			b, x := newEncrypted(t, tc.encrypt(tc.installed...))
			for _, c := range tc.changes {
				b.patchMachine("w-1", tc.encrypt(c.keys...))
				if b.rollOut([]string{"w-1"}); x.Boots != c.boots || !slices.Equal(x.Storage.Slots(tc.volume), c.slots) {
					t.Fatalf("%d boots, slots %d; want %d, %d; sent: %q", x.Boots, x.Storage.Slots(tc.volume), c.boots, c.slots, b.sent())
				}
			}
		})
	}
}

// TestUnenrolledKeyIsFoundBeforeRemoval starts where an earlier provider version ends: META has a key that Talos has not attempted yet.
func TestUnenrolledKeyIsFoundBeforeRemoval(t *testing.T) {
	b, x := newEncrypted(t, encryptState(oldKey))
	b.patchMachine("w-1", encryptState(oldKey, brokenKey))
	x.Persistent = b.rendered("w-1")
	x.PowerCycle()
	b.patchMachine("w-1", encryptState(brokenKey))
	b.passUntil("w-1", func() bool {
		return b.condition("w-1", v1alpha1.TypeConfigApplied).Reason == reasons.ConfigRejected && b.lockHolder() == nil
	})
	b.wantMessage("w-1", v1alpha1.TypeConfigApplied, reasons.ConfigRejected, "not enrolled")
	if ready := b.condition("w-1", xpv2.TypeReady).Message; !strings.Contains(ready, "Volume STATE reports: error adding key slot 2") ||
		b.node("w-1").Spec.Unschedulable {
		t.Errorf("Ready has the message %q; cordoned: %t", ready, b.node("w-1").Spec.Unschedulable)
	}
}

// TestKeyThatCannotUnseal has a key whose enrollment succeeds. Talos tests it only in the following boot.
func TestKeyThatCannotUnseal(t *testing.T) {
	for _, encrypt := range []func(...string) string{encryptState, encryptData} {
		b, _ := newEncrypted(t, encrypt(oldKey))
		b.patchMachine("w-1", encrypt(oldKey, sealOnlyKey))
		b.rollOut([]string{"w-1"})
		b.patchMachine("w-1", encrypt(sealOnlyKey))
		b.passUntil("w-1", func() bool { return b.condition("w-1", v1alpha1.TypeConfigApplied).Reason == reasons.ConfigRejected })
	}
}

// newKMSRotation returns a worker that is about to lose the key that opens STATE. Its remaining key is a KMS key that still works.
func newKMSRotation(t *testing.T) (*bench, *fakecluster.Machine) {
	t.Helper()
	b, x := newEncrypted(t, encryptState(oldKey, brokenKey))
	x.Storage.HasKMS = true
	x.PowerCycle()
	b.patchMachine("w-1", encryptState(brokenKey))
	return b, x
}

// TestFailingLastKeyStopsReboots has a key that fails after its test. The first boot still opens STATE with the removed key.
func TestFailingLastKeyStopsReboots(t *testing.T) {
	b, x := newKMSRotation(t)
	b.passUntil("w-1", func() bool { return !slices.Equal(x.Active, x.Persistent) })
	x.Storage.HasKMS = false
	boots := x.Boots + 1
	for _, patch := range []string{encryptState(brokenKey), encryptState(oldKey, brokenKey)} {
		b.patchMachine("w-1", patch)
		for range 20 {
			b.pass("w-1")
		}
		if b.wantMessage("w-1", v1alpha1.TypeConfigApplied, reasons.LastKeyFailed, "may not boot again"); x.Boots != boots {
			t.Fatalf("%d boots, want %d", x.Boots, boots)
		}
	}
	for _, fault := range []*bool{&x.Unreachable, &x.Secretive} { // Operations read the record, so a failed read must not clear it.
		*fault = true
		b.pass("w-1")
		if c := b.condition("w-1", v1alpha1.TypeConfigApplied); !b.get("w-1").KeyRecord().Failed || !strings.Contains(c.Message, "may not boot") {
			t.Errorf("a failed read has cleared the record or the warning: %s", c.Message)
		}
		*fault = false
	}
}

// TestOldKeyTestIsRepeated has a removal that is withdrawn after its test. The key fails before the next removal.
func TestOldKeyTestIsRepeated(t *testing.T) {
	b, x := newKMSRotation(t)
	b.passUntil("w-1", func() bool { return b.get("w-1").KeyRecord().EnrolledIn != "" })
	x.PowerCycle()
	b.patchMachine("w-1", encryptState(oldKey, brokenKey))
	b.rollOut([]string{"w-1"})
	x.Storage.HasKMS = false
	b.clock.Step(48 * time.Hour)
	b.patchMachine("w-1", encryptState(brokenKey))
	b.passUntil("w-1", func() bool { return b.condition("w-1", v1alpha1.TypeConfigApplied).Reason == reasons.ConfigRejected })
}

// TestLeftoverKeyRecordKeepsTry has the record of a key change that a crash has left behind. A reverted try must not be staged.
func TestLeftoverKeyRecordKeepsTry(t *testing.T) {
	b, x := newEncrypted(t, "")
	b.annotate("w-1", v1alpha1.AnnotationVolumeKeys, `{"changed":["STATE"]}`)
	b.patchMachine("w-1", "machine: {sysctls: {vm.swappiness: '1'}}")
	b.passUntil("w-1", x.IsTrying)
	x.GoBack()
	b.clock.Step(time.Hour)
	b.passUntil("w-1", func() bool { return b.condition("w-1", v1alpha1.TypeConfigApplied).Reason == reasons.Reverted })
}

// bootTwice returns the volumes after two boots with a configuration. The second boot opens STATE with the keys of that configuration.
func bootTwice(disks *fakevolumes.Disks, config []byte) (*fakevolumes.Disks, error) {
	cfg, err := configloader.NewFromBytes(config)
	disks = disks.Clone()
	for range 2 {
		if err == nil {
			err = disks.Boot()
		}
		if err == nil {
			err = disks.Activate(cfg)
		}
	}
	return disks, err
}

func someOf(random *rand.Rand, all ...string) []string {
	return slices.DeleteFunc(all, func(string) bool { return random.IntN(2) == 0 })
}

// TestNoChangeLosesTheLastKey checks I20. At any moment, the user edits keys, the power fails or the key record is lost.
func TestNoChangeLosesTheLastKey(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 20))
			keys := [][]string{{oldKey}, {oldKey}}
			b, x := newEncrypted(t, encryptState(oldKey)+encryptData(oldKey))
			for range 10 {
				k := &keys[[]int{0, 1, random.IntN(2)}[seed%3]]
				switch key := []string{oldKey, oldKey, newKey, brokenKey, sealOnlyKey}[random.IntN(5)]; {
				case !slices.Contains(*k, key):
					*k = append(*k, key)
				case len(*k) > 1:
					*k = slices.DeleteFunc(*k, func(other string) bool { return other == key })
				}
				b.patchMachine("w-1", encryptState(keys[0]...)+encryptData(keys[1]...))
				if random.IntN(8) == 0 {
					b.annotate("w-1", v1alpha1.AnnotationVolumeKeys, "")
				}
				for range random.IntN(16) {
					if b.pass("w-1"); random.IntN(15) == 0 {
						x.PowerCycle()
					}
					if _, err := bootTwice(x.Storage, x.Persistent); err != nil {
						t.Fatalf("I20: %v with the keys %q; sent: %q", err, keys, b.sent())
					}
				}
			}
		})
	}
}

// TestRemovalDestroysOnlyListedVolumes checks I21 for removals, by installing the machine again. A blocked removal must continue when the
// user has listed the volumes of the plan.
func TestRemovalDestroysOnlyListedVolumes(t *testing.T) {
	for seed := range uint64(16) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 21))
			patch := encryptState(oldKey) + "\n---\n{apiVersion: v1alpha1, kind: UserVolumeConfig, name: dir, volumeType: directory}"
			for _, name := range []string{"a", "b"} {
				keys := slices.Concat([]string{lockedKey}[:random.IntN(2)], someOf(random, newKey))
				if len(keys) > 0 {
					keys = append(keys, someOf(random, brokenKey)...)
				}
				patch += userVolume("User", name, []string{"system_disk", "!system_disk"}[random.IntN(2)], keys...)
			}
			b, x := newEncrypted(t, patch)
			config, before, wipe := x.Active, x.Storage.Data(), someOf(random, "META", "u-dir", "u-a")
			b.change("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Reset.Wipe = wipe })
			b.pass("w-1")
			plan := volume.DescribeReset(survey.SpecFacts(b.get("w-1")))
			b.remove("w-1")
			if b.pass("w-1"); b.removalReason("w-1") == reasons.VolumeNotListed {
				for _, name := range []string{"u-a", "u-b", "u-dir"} {
					if strings.Contains(plan, name) && !slices.Contains(wipe, name) {
						wipe = append(wipe, name)
					}
				}
				b.change("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Reset.Wipe = wipe })
			}
			b.walk("w-1")
			after, err := bootTwice(x.Storage, config)
			b.must(err)
			for _, name := range []string{"u-a", "u-b", "u-dir"} {
				if isLost := after.Data()[name] != before[name]; isLost != slices.Contains(wipe, name) || isLost != strings.Contains(plan, name) {
					t.Errorf("I21: %s is lost: %t; reset.wipe is %q, and the plan is %q", name, isLost, wipe, plan)
				}
			}
		})
	}
}

func TestInstallDisk(t *testing.T) {
	disk := func(device, serial string) talos.Disk {
		return talos.Disk{Device: device, Serial: serial, Spec: block.DiskSpec{DevPath: device, Serial: serial, Transport: "sata"}}
	}
	sda, sdb := v1alpha1.MatchedDisk{Device: "/dev/sda", Serial: "one"}, v1alpha1.MatchedDisk{Device: "/dev/sdb", Serial: "two"}
	type status = v1alpha1.InstallDiskObservation
	for name, tc := range map[string]struct {
		selector                  *v1alpha1.DiskSelector
		patch, installed, refusal string
		want                      status
	}{
		"Path":     {want: status{Matches: []v1alpha1.MatchedDisk{sda}}},
		"Selector": {selector: &v1alpha1.DiskSelector{Serial: "two"}, want: status{Matches: []v1alpha1.MatchedDisk{sdb}}},
		"Patched":  {patch: "machine: {install: {disk: /dev/sdb}}", want: status{Patched: "/dev/sdb", Matches: []v1alpha1.MatchedDisk{sdb}}},
		"Ambiguous": {
			selector: &v1alpha1.DiskSelector{Type: "ssd"}, want: status{Matches: []v1alpha1.MatchedDisk{sda, sdb}},
			refusal: "matches 2 disks: /dev/sda (serial one), /dev/sdb (serial two)",
		},
		"AmbiguousPatch": {
			patch: "machine: {install: {diskSelector: {serial: '*o*'}}}", refusal: "matches 2 disks",
			want: status{
				Patched: `glob("*o*", disk.serial) && disk.transport != "" && !disk.readonly && !disk.cdrom`, Matches: []v1alpha1.MatchedDisk{sda, sdb},
			},
		},
		"AlreadyInstalled": {
			selector: &v1alpha1.DiskSelector{Type: "ssd"}, installed: "/dev/sdb",
			want: status{Installed: "/dev/sdb", Matches: []v1alpha1.MatchedDisk{sda, sdb}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			b, x := newBlank(t)
			x.Disks, x.SystemDisk = []talos.Disk{disk("/dev/sda", "one"), disk("/dev/sdb", "two")}, tc.installed
			b.patchMachine("w-1", tc.patch)
			b.change("w-1", func(m *v1alpha1.TalosMachine) {
				if m.Spec.ForProvider.Approved = false; tc.selector != nil {
					m.Spec.ForProvider.Install = v1alpha1.MachineInstall{DiskSelector: tc.selector}
				}
			})
			b.passUntil("w-1", func() bool { return b.get("w-1").Status.AtProvider.InstallDisk != nil })
			if diff := cmp.Diff(&tc.want, b.get("w-1").Status.AtProvider.InstallDisk); diff != "" {
				t.Errorf("the status before the approval: -want, +got:\n%s", diff)
			}
			b.change("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Approved = true })
			b.wantFirstConfig(x, tc.refusal)
		})
	}
}

// wantFirstConfig checks that w-1 is configured, or that it is not if a refusal is given.
func (b *bench) wantFirstConfig(x *fakecluster.Machine, refusal string) {
	b.t.Helper()
	b.passUntil("w-1", func() bool {
		return x.Active != nil || b.condition("w-1", v1alpha1.TypeConfigApplied).Reason == reasons.ConfigRejected
	})
	if (x.Active == nil) != (refusal != "") {
		b.t.Fatalf("configured: %t; %+v", x.Active != nil, b.condition("w-1", v1alpha1.TypeConfigApplied))
	}
	if refusal != "" {
		b.wantMessage("w-1", v1alpha1.TypeConfigApplied, reasons.ConfigRejected, refusal)
	}
}

func TestNodeIDKeyNeedsUsableUUID(t *testing.T) {
	b, x := newBlank(t)
	x.UUID = "1c402000-0000-4000-8000-000000000001"
	b.change("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.UUID = x.UUID })
	b.patchMachine("w-1", encryptState(oldKey))
	b.wantFirstConfig(x, "encrypt STATE with a nodeID key")
}
