package simulator

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/maesh/provider-ichor/internal/test/fakevolumes"
)

// Labels of the partitions that Talos keeps on its system disk.
const (
	labelEFI       = "EFI"
	labelBIOS      = "BIOS"
	labelBoot      = "BOOT"
	labelMeta      = "META"
	labelState     = "STATE"
	labelEphemeral = "EPHEMERAL"
)

// partitionOrder is the order on disk.
var partitionOrder = []string{labelEFI, labelBIOS, labelBoot, labelMeta, labelState, labelEphemeral}

const (
	mebibyte = 1 << 20
	gibibyte = 1 << 30
)

// partitionSizes are the sizes in bytes that Talos gives its partitions; EPHEMERAL takes the rest.
var partitionSizes = map[string]uint64{
	labelEFI: 100 * mebibyte, labelBIOS: mebibyte, labelBoot: 1000 * mebibyte, labelMeta: mebibyte, labelState: 100 * mebibyte,
}

// A Disk is one block device of a machine.
type Disk struct {
	// DevPath is the device, such as "/dev/sda".
	DevPath string
	// Size is in bytes.
	Size uint64
	// Model, Serial, WWID and BusPath identify the disk; empty ones are made up from the machine's name.
	Model, Serial, WWID, BusPath string
	// Transport is "sata", "nvme", "virtio" and so on.
	Transport string
	// Rotational, ReadOnly and CDROM say what kind of disk it is.
	Rotational, ReadOnly, CDROM bool
}

// A bootEntry is what one of the two boot entries starts.
type bootEntry struct {
	version   string // of Talos; empty: there is no such entry
	schematic string // that an image factory made the image from; empty: none did
	platform  string
	cmdline   string // of the kernel
	index     int    // distinguishes two entries of one version
}

// fileName is the name under which systemd-boot knows the entry.
func (e bootEntry) fileName() string {
	if e.index == 0 {
		return "Talos-" + e.version + ".efi"
	}
	return fmt.Sprintf("Talos-%s~%d.efi", e.version, e.index)
}

// A diskSet is everything of a machine that outlives a reboot: its disks and what lies on them. The content of the
// EPHEMERAL partition is a real directory, since etcd lives there; the other partitions are kept in memory.
type diskSet struct {
	mu         sync.Mutex
	disks      []Disk
	dir        string
	systemDisk string          // device that holds the partitions; empty: none is installed
	partitions map[string]bool // by label
	volumes    fakevolumes.Disks

	// META
	meta          map[uint8][]byte // by key
	stagedUpgrade string           // image to install at the next boot
	unproved      bool             // the default entry is new and has not proved itself: until then, the other one is the way back

	// BOOT: the default entry and the other one of the A/B pair.
	boot, other bootEntry
	chosen      bool // somebody chose the other one for the next boot

	// STATE
	config []byte // nil: no config.yaml
	nodeID string // empty: made at the next boot that has STATE

	// EPHEMERAL, beside the directory
	images map[string]bool // by instance and reference
	// kubeletIssuer is the CA, in PEM, of the kubelet's client certificate. It is empty if the kubelet has no certificate.
	kubeletIssuer string

	wiped map[string]int // how often each user disk was wiped, by device
}

func newDiskSet(dir string, disks []Disk) *diskSet {
	return &diskSet{
		disks: disks, dir: dir, partitions: map[string]bool{}, images: map[string]bool{}, wiped: map[string]int{},
		meta: map[uint8][]byte{},
	}
}

// install puts Talos on a disk, keeping what the partitions already hold.
func (s *diskSet) install(disk string, entry bootEntry) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.systemDisk != "" {
		disk = s.systemDisk
	}
	if !slices.ContainsFunc(s.disks, func(d Disk) bool { return d.DevPath == disk }) {
		return fmt.Errorf("cannot install on %q: there is no such disk", disk)
	}
	s.systemDisk = disk
	for _, label := range []string{labelEFI, labelBIOS, labelBoot, labelMeta} {
		s.partitions[label] = true
	}
	if s.boot != entry {
		s.other, s.boot = s.boot, entry
	}
	return nil
}

// upgrade installs an entry beside the default one and makes it the default. Twice within a boot, it takes the place of the version
// that runs.
func (s *diskSet) upgrade(entry bootEntry) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, e := range []bootEntry{s.boot, s.other} {
		if e.version == entry.version {
			entry.index = max(entry.index, e.index+1)
		}
	}
	s.other, s.boot, s.unproved = s.boot, entry, true
}

// dropOther deletes the entry that is not the default, which is the first write of an installer.
func (s *diskSet) dropOther() {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.other = bootEntry{}
}

// rollback makes the other boot entry the default; it reports false if there is none.
func (s *diskSet) rollback() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.other.version == "" {
		return false
	}
	s.boot, s.other, s.unproved = s.other, s.boot, false
	return true
}

// choose has the next boot start the other entry, if there is one.
func (s *diskSet) choose() {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.chosen = s.other.version != ""
}

// chosenEntry is what somebody chose for this boot, if anybody did.
func (s *diskSet) chosenEntry() (entry bootEntry, chosen bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	chosen, s.chosen = s.chosen, false
	return s.other, chosen
}

// revert is what a fatal error does while the new version has not proved itself: back to the other entry, for good.
func (s *diskSet) revert() (version string, ok bool) {
	if !s.unprovedUpgrade() || !s.rollback() {
		return "", false
	}
	return s.entry().version, true
}

// proved is called once the version that runs has proved itself. Where somebody chose the other entry, that says nothing of the default
// one.
func (s *diskSet) proved(runs bootEntry) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.unproved = s.unproved && runs != s.boot
}

// unprovedUpgrade reports whether the default entry still waits to prove itself.
func (s *diskSet) unprovedUpgrade() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.unproved
}

// installed is true if META exists, which is how Talos sees it.
func (s *diskSet) installed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.partitions[labelMeta]
}

// bootable is true if the system disk still has a boot loader.
func (s *diskSet) bootable() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.partitions[labelBoot] && s.partitions[labelEFI]
}

// entry is the default boot entry, without a version if there is none.
func (s *diskSet) entry() bootEntry {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.boot
}

func (s *diskSet) stageUpgrade(image string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.stagedUpgrade = image
}

// takeStagedUpgrade returns and clears the staged image; clearing first is why a failed staged upgrade is not retried.
func (s *diskSet) takeStagedUpgrade() string {
	s.mu.Lock()
	defer s.mu.Unlock()

	v := s.stagedUpgrade
	s.stagedUpgrade = ""
	return v
}

// provision creates STATE and EPHEMERAL where they are missing, as a boot with a configuration does.
func (s *diskSet) provision() error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.systemDisk == "" {
		return nil
	}
	s.partitions[labelState] = true
	s.partitions[labelEphemeral] = true
	if s.nodeID == "" {
		s.nodeID = newNodeID()
	}
	// Talos makes /var/lib at once, and there a snapshot is uploaded before etcd has ever run.
	if err := os.MkdirAll(filepath.Dir(s.etcdDir()), 0o700); err != nil {
		return fmt.Errorf("cannot provision EPHEMERAL: %w", err)
	}
	return nil
}

// nodeIdentity returns the identity on STATE, or, before STATE exists, one that lasts for this boot.
func (s *diskSet) nodeIdentity() string {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.nodeID == "" {
		s.nodeID = newNodeID()
	}
	return s.nodeID
}

func newNodeID() string {
	b := make([]byte, 22)
	_, _ = rand.Read(b) // never fails: it would end the process
	return hex.EncodeToString(b)
}

// writeConfig stores the configuration on STATE, creating it on an installed machine; on another one it is lost with the boot.
func (s *diskSet) writeConfig(data []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.systemDisk == "" {
		return
	}
	s.partitions[labelState] = true
	s.config = slices.Clone(data)
}

// readConfig returns what STATE holds; nil if that is nothing.
func (s *diskSet) readConfig() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()

	if !s.partitions[labelState] {
		return nil
	}
	return slices.Clone(s.config)
}

// wipe deletes partitions by label and forgets what they held.
func (s *diskSet) wipe(labels ...string) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, label := range labels {
		if err := s.wipeLocked(label); err != nil {
			return err
		}
	}
	return nil
}

// blank erases what a partition holds, and the partition itself if it is to be dropped.
func (s *diskSet) blank(label string, drop bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if err := s.wipeLocked(label); err != nil {
		return err
	}
	if !drop {
		s.partitions[label] = true
	}
	return nil
}

func (s *diskSet) wipeLocked(label string) error {
	delete(s.partitions, label)
	s.volumes.Wipe(label)
	switch label {
	case labelMeta:
		s.stagedUpgrade, s.unproved = "", false
		clear(s.meta)
	case labelBoot:
		s.boot, s.other = bootEntry{}, bootEntry{}
	case labelState:
		s.config, s.nodeID = nil, ""
		delete(s.meta, metaOfState)
	case labelEphemeral:
		s.images, s.kubeletIssuer = map[string]bool{}, ""
		if err := os.RemoveAll(s.dir); err != nil {
			return fmt.Errorf("cannot wipe EPHEMERAL: %w", err)
		}
	}
	return nil
}

// wipeSystemDisk takes everything, the boot loader too.
func (s *diskSet) wipeSystemDisk() error {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, label := range partitionOrder {
		if err := s.wipeLocked(label); err != nil {
			return err
		}
	}
	s.systemDisk = ""
	return nil
}

func (s *diskSet) wipeUserDisk(dev string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.wiped[dev]++
}

// has reports whether a partition exists.
func (s *diskSet) has(label string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.partitions[label]
}

// system returns the device that holds the partitions, empty if there is none.
func (s *diskSet) system() string {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.systemDisk
}

func (s *diskSet) addImages(keys ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, key := range keys {
		s.images[key] = true
	}
}

func (s *diskSet) hasImage(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.images[key]
}

// dropImages forgets the images of a container runtime that keeps them in memory.
func (s *diskSet) dropImages(driver string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	maps.DeleteFunc(s.images, func(key string, _ bool) bool { return strings.HasPrefix(key, driver+"/") })
}

func (s *diskSet) imageRefs() []string {
	s.mu.Lock()
	defer s.mu.Unlock()

	out := make([]string, 0, len(s.images))
	for ref := range s.images {
		out = append(out, ref)
	}
	slices.Sort(out)
	return out
}

// etcdDir and etcdSnapshot are where Talos keeps etcd's data and a snapshot to recover from, on EPHEMERAL.
func (s *diskSet) etcdDir() string      { return filepath.Join(s.dir, "lib", "etcd") }
func (s *diskSet) etcdSnapshot() string { return filepath.Join(s.dir, "lib", "etcd.snapshot") }
