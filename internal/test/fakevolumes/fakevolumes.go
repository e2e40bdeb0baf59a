// Package fakevolumes models how Talos creates, opens and wipes volumes, for all fake machines. It must never use the product's rules,
// which it exists to check.
package fakevolumes

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
)

// The volumes that every installed machine has.
const (
	State     = "STATE"
	Ephemeral = "EPHEMERAL"
)

// DataDisk is the device of each volume whose disk selector is not system_disk.
const DataDisk = "/dev/sdz"

// A key is one entry of an encryption setting. A KMS key cannot be used if its server is in the domain invalid, and can be enrolled but
// opens nothing if its server is named seal-only.
type key struct {
	slot          int
	kind, setting string
	isLocked      bool
}

func (k key) canUnseal() bool { return !strings.Contains(k.setting, "seal-only") }

// A spec is the configuration of one volume.
type spec struct {
	keys                      []key
	filesystem                block.FilesystemType
	isDirectory, onSystemDisk bool
}

// A volume is formatted with its spec. slots maps each LUKS key slot to its secret, and is empty without encryption.
type volume struct {
	spec
	slots map[int]string
	data  int
}

// Disks holds the volumes of one machine. The zero value has none. It is not safe for concurrent use.
type Disks struct {
	// UUID is the SMBIOS UUID, from which Talos derives a nodeID key.
	UUID string
	// HasKMS makes the KMS servers in the domain invalid reachable.
	HasKMS bool

	volumes map[string]volume
	// stateKeys is the copy of the keys of STATE in META.
	stateKeys []key
	// formats counts the volumes that were created. The data of STATE is also the salt for lockToState.
	formats int
	// statuses holds the volumes that Talos has attempted to open in this boot.
	statuses map[string]block.VolumeStatusSpec
}

// Clone returns an independent copy.
func (d *Disks) Clone() *Disks {
	c := *d
	c.volumes, c.statuses = maps.Clone(d.volumes), maps.Clone(d.statuses)
	return &c
}

// Boot closes all volumes, and opens STATE with the keys in META, because the configuration is stored in STATE.
func (d *Disks) Boot() error {
	d.statuses = nil
	if _, exists := d.volumes[State]; !exists {
		return nil
	}
	return d.open(State, spec{keys: d.stateKeys, onSystemDisk: true})
}

// Activate applies the active configuration. It writes the keys of STATE to META, and opens or creates each volume that is not open. An
// open volume is not synchronized again. The error lists the volumes that have failed, and IsBootable tells whether that is fatal.
func (d *Disks) Activate(cfg config.Config) error {
	specs := specsOf(cfg)
	d.stateKeys = specs[State].keys
	maps.DeleteFunc(d.statuses, func(name string, _ block.VolumeStatusSpec) bool { _, ok := specs[name]; return !ok })
	var errs []error
	for _, name := range slices.Concat([]string{State}, slices.Sorted(maps.Keys(specs))) {
		if !d.isOpen(name) {
			errs = append(errs, d.open(name, specs[name]))
		}
	}
	return errors.Join(errs...)
}

// IsBootable reports whether STATE and EPHEMERAL are open.
func (d *Disks) IsBootable() bool { return d.isOpen(State) && d.isOpen(Ephemeral) }

func (d *Disks) isOpen(name string) bool { return d.statuses[name].Phase == block.VolumePhaseReady }

// Statuses returns the status of each configured volume, on a machine with the given system disk.
func (d *Disks) Statuses(systemDisk string) map[string]block.VolumeStatusSpec {
	all := maps.Clone(d.statuses)
	for name, s := range all {
		if s.Type == block.VolumeTypePartition && s.ParentLocation == "" {
			s.ParentLocation = systemDisk
		}
		if s.ParentLocation != "" {
			s.Location = s.ParentLocation + "-" + name
		}
		all[name] = s
	}
	return all
}

// Data identifies the content of each open volume.
func (d *Disks) Data() map[string]int {
	data := map[string]int{}
	for name, v := range d.volumes {
		if d.isOpen(name) {
			data[name] = v.data
		}
	}
	return data
}

// Slots returns the key slots of a volume.
func (d *Disks) Slots(name string) []int { return slices.Sorted(maps.Keys(d.volumes[name].slots)) }

// Wipe erases a volume. Without META, the next installation overwrites the system disk, which this anticipates.
func (d *Disks) Wipe(label string) {
	maps.DeleteFunc(d.volumes, func(name string, v volume) bool {
		return name == label || (label == Ephemeral && v.isDirectory) || (label == "META" && v.onSystemDisk)
	})
	if delete(d.statuses, label); label == State || label == "META" {
		d.stateKeys = nil
	}
}

func (d *Disks) open(name string, s spec) error {
	status := block.VolumeStatusSpec{Type: block.VolumeTypePartition, Phase: block.VolumePhaseReady}
	switch {
	case s.isDirectory:
		status.Type = block.VolumeTypeDirectory
	case !s.onSystemDisk:
		status.ParentLocation = DataDisk
	}
	if d.statuses == nil {
		d.statuses = map[string]block.VolumeStatusSpec{}
	}
	err := d.unlock(name, s, &status)
	if err != nil {
		status.Phase, status.ErrorMessage = block.VolumePhaseFailed, err.Error()
		err = fmt.Errorf("cannot open volume %s: %w", name, err)
	}
	d.statuses[name] = status
	return err
}

func (d *Disks) unlock(name string, s spec, status *block.VolumeStatusSpec) error {
	v, exists := d.volumes[name]
	opens := func(k key) bool {
		secret, err := d.secretOf(k)
		return err == nil && (!exists || (v.slots[k.slot] == secret && k.canUnseal()))
	}
	switch {
	case exists && (len(v.slots) == 0) != (len(s.keys) == 0):
		return errors.New("block dev type mismatch")
	case len(s.keys) > 0 && !slices.ContainsFunc(s.keys, opens):
		return errors.New("no handlers available to get encryption keys from")
	case exists && v.filesystem != s.filesystem:
		return fmt.Errorf("filesystem type mismatch: %s != %s", v.filesystem, s.filesystem)
	case !exists:
		d.formats++
		v = volume{spec: s, data: d.formats}
	}
	if i := slices.IndexFunc(s.keys, opens); i >= 0 {
		status.EncryptionSlot, status.EncryptionLockedToState = &s.keys[i].slot, s.keys[i].isLocked
	}
	v.slots, status.Filesystem = d.synchronize(v.slots, s.keys, status), s.filesystem
	if d.volumes == nil {
		d.volumes = map[string]volume{}
	}
	d.volumes[name] = v
	return nil
}

// synchronize returns the key slots after Talos has opened a volume. A key that cannot be enrolled is only reported.
func (d *Disks) synchronize(before map[int]string, keys []key, status *block.VolumeStatusSpec) map[int]string {
	slots := map[int]string{}
	for _, k := range keys {
		status.EncryptionProvider = block.EncryptionProviderLUKS2
		status.ConfiguredEncryptionKeys = append(status.ConfiguredEncryptionKeys, k.kind)
		secret, err := d.secretOf(k)
		if slots[k.slot] = secret; err == nil && before[k.slot] != "" && !k.canUnseal() { // Talos tests only a key that has a slot.
			err = errors.New("failed to unseal KMS passphrase")
		}
		if err == nil {
			continue
		}
		if slots[k.slot] = before[k.slot]; before[k.slot] == "" {
			delete(slots, k.slot)
		}
		verb := "adding"
		if before[k.slot] != "" {
			verb = "updating"
		}
		status.EncryptionFailedSyncs = append(status.EncryptionFailedSyncs, fmt.Sprintf("error %s key slot %d: %s", verb, k.slot, err))
	}
	return slots
}

func (d *Disks) secretOf(k key) (string, error) {
	switch {
	case k.kind == "kms" && strings.Contains(k.setting, ".invalid") && !d.HasKMS:
		return "", errors.New("failed to seal KMS passphrase")
	case k.kind == "nodeID" && (d.UUID == "" || strings.Count(d.UUID, "0") > len(d.UUID)/2):
		return "", fmt.Errorf("machine UUID %s entropy check failed", d.UUID)
	case k.isLocked:
		return fmt.Sprint(k, d.volumes[State].data), nil
	}
	return fmt.Sprint(k), nil
}

func specsOf(cfg config.Config) map[string]spec {
	specs := map[string]spec{}
	for _, name := range []string{State, Ephemeral} {
		own, _ := cfg.Volumes().ByName(name)
		encryption := own.Encryption()
		if encryption == nil {
			encryption = cfg.Machine().SystemDiskEncryption().Get(name)
		}
		specs[name] = spec{keys: keysOf(encryption), onSystemDisk: true}
	}
	for _, v := range cfg.UserVolumeConfigs() {
		s := partition(v.Provisioning(), v.Encryption())
		if s.isDirectory = v.Type().ValueOrZero() == block.VolumeTypeDirectory; !s.isDirectory {
			s.filesystem = v.Filesystem().Type()
		}
		specs["u-"+v.Name()] = s
	}
	for _, v := range cfg.RawVolumeConfigs() {
		specs["r-"+v.Name()] = partition(v.Provisioning(), v.Encryption())
	}
	for _, v := range cfg.SwapVolumeConfigs() {
		specs["s-"+v.Name()] = partition(v.Provisioning(), v.Encryption())
	}
	return specs
}

func partition(p config.VolumeProvisioningConfig, encryption config.EncryptionConfig) spec {
	selector, isSet := p.DiskSelector().Get()
	return spec{keys: keysOf(encryption), onSystemDisk: isSet && selector.String() == "system_disk"}
}

func keysOf(encryption config.EncryptionConfig) []key {
	if encryption == nil {
		return nil
	}
	var keys []key
	for _, k := range encryption.Keys() {
		one := key{slot: k.Slot(), kind: "tpm", isLocked: k.LockToSTATE()}
		switch {
		case k.Static() != nil:
			one.kind, one.setting = "static", string(k.Static().Key())
		case k.NodeID() != nil:
			one.kind = "nodeID"
		case k.KMS() != nil:
			one.kind, one.setting = "kms", k.KMS().Endpoint()
		}
		keys = append(keys, one)
	}
	slices.SortFunc(keys, func(a, b key) int { return a.slot - b.slot })
	return keys
}
