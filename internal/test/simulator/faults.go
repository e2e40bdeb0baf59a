package simulator

import (
	"context"
	"fmt"
	"slices"
	"sync"
)

// Names of the faults that a machine can be told to have. Faults describes each.
const (
	FaultResetLocked       = "reset-locked"
	FaultResetFatal        = "reset-fatal"
	FaultWipeFails         = "wipe-fails"
	FaultResetHangs        = "reset-hangs"
	FaultRebootHangs       = "reboot-hangs"
	FaultKubeletSlowStop   = "kubelet-slow-stop"
	FaultAPIBlackhole      = "api-blackhole"
	FaultAPIDown           = "api-down"
	FaultApplyFails        = "apply-fails"
	FaultDuplicateUUID     = "duplicate-uuid"
	FaultClockBehind       = "clock-behind"
	FaultClockFarBehind    = "clock-far-behind"
	FaultTimeUnsynced      = "time-unsynced"
	FaultFingerprintChange = "fingerprint-change"
	FaultPlatformConfig    = "platform-config"
	FaultNoBootMedia       = "no-boot-media"
	FaultDiskLost          = "disk-lost"
	FaultUpgradeFails      = "upgrade-fails"
	FaultUpgradeFailsLate  = "upgrade-fails-late"
	FaultUpgradeHangs      = "upgrade-hangs"
	FaultUpgradeRollsBack  = "upgrade-rolls-back"
	FaultUpgradeNeverBoots = "upgrade-never-boots"
	FaultProxyLag          = "proxy-lag"
	FaultBootHangs         = "boot-hangs"
	FaultOtherCluster      = "other-cluster"
	FaultDuplicateHostname = "duplicate-hostname"
	FaultKubernetesDown    = "kubernetes-down"

	FaultEtcdLeaveFails       = "etcd-leave-fails"
	FaultEtcdLeaveHangs       = "etcd-leave-hangs"
	FaultEtcdLeaveOKButError  = "etcd-leave-ok-but-error"
	FaultEtcdLeaveLate        = "etcd-leave-late"
	FaultEtcdNoPromote        = "etcd-no-promote"
	FaultEtcdSnapshotTruncate = "etcd-snapshot-truncated"
	FaultEtcdJoinInterrupted  = "etcd-join-interrupted"
	FaultEtcdBootstrapFails   = "etcd-bootstrap-fails"
	FaultEtcdStopHangs        = "etcd-stop-hangs"
	FaultEtcdStopped          = "etcd-stopped"
	FaultEtcdMembersDiffer    = "etcd-members-differ"
)

// A Fault is one way in which a machine can misbehave.
type Fault struct {
	// Name is what SetFault and the command line take.
	Name string `json:"name"`
	// Doc says in one sentence what the machine does while the fault is on.
	Doc string `json:"doc"`
}

var faults = []Fault{
	{FaultResetLocked, "Reset returns OK with an actor ID, but the sequence is refused as if another were running (a LOCKED event " +
		"without an actor ID)."},
	{FaultResetFatal, "The reset sequence fails right before the services stop, so the machine reboots with its disks unchanged."},
	{FaultWipeFails, "The wipe fails after the API has stopped, so the machine reboots with its disks unchanged and reports no error."},
	{FaultResetHangs, "The reset sequence hangs in its cleanup phase until a reboot takes over or the power is cut."},
	{FaultRebootHangs, "The reboot sequence hangs in its cleanup phase until another reboot takes over or the power is cut."},
	{FaultKubeletSlowStop, "Stopping the kubelet takes its worst case of 20 minutes (scaled) in reset, reboot, shutdown and upgrade."},
	{FaultAPIBlackhole, "The Talos API accepts TCP connections but never responds; open connections hang."},
	{FaultAPIDown, "The Talos API refuses connections; open connections are closed."},
	{FaultApplyFails, "ApplyConfiguration validates the configuration and then fails to store it."},
	{FaultDuplicateUUID, "The machine reports the SMBIOS UUID of the fleet's first other machine as its own."},
	{FaultClockBehind, "The machine's clock is an hour behind, so it refuses client certificates that were issued within that hour."},
	{FaultClockFarBehind, "The machine's clock is two hours behind, so it also refuses client certificates that are backdated by an " +
		"hour."},
	{FaultTimeUnsynced, "Time never synchronizes: Bootstrap is refused and MachineStatus is not ready."},
	{FaultFingerprintChange, "In maintenance mode, every connection gets a new certificate, so a pinned fingerprint never matches."},
	{FaultPlatformConfig, "The platform supplies the last configuration again after a wipe, so the machine never enters maintenance " +
		"mode."},
	{FaultNoBootMedia, "The machine has no boot media, so it does not boot after its system disk is wiped completely."},
	{FaultDiskLost, "Each boot finds an empty system disk, as after a replacement: the machine boots from its media into maintenance " +
		"mode."},
	{FaultUpgradeFails, "The installer exits with a non-zero code: LifecycleService.Upgrade still returns OK, and the legacy " +
		"sequence fails fatally."},
	{FaultUpgradeFailsLate, "The installer exits with a non-zero code after it has made the new version the default boot entry."},
	{FaultUpgradeHangs, "The installer hangs before it writes anything, until this fault is off or the machine restarts."},
	{FaultUpgradeRollsBack, "A newly installed version fails fatally in its first boot, so the machine reverts to the previous " +
		"version."},
	{FaultUpgradeNeverBoots, "A newly installed version hangs during boot: the machine stays unreachable, even after a power cycle."},
	{FaultProxyLag, "Calls that other machines forward to this machine fail as Unavailable for 15 seconds (scaled) after its API " +
		"starts."},
	{FaultBootHangs, "A restarting machine hangs in its firmware until it is power cycled without this fault."},
	{FaultOtherCluster, "The Talos API of a configured machine presents the certificate of another cluster and accepts only that " +
		"cluster's clients."},
	{FaultDuplicateHostname, "The machine uses the hostname of the fleet's first other machine, regardless of its configuration."},
	{FaultKubernetesDown, "The Kubernetes API of the machine's cluster is down, as if the cluster endpoint pointed to this machine."},

	{FaultEtcdLeaveFails, "Leaving etcd fails; a graceful reset then reboots the member without wiping it."},
	{FaultEtcdLeaveHangs, "Leaving etcd never returns before the caller's deadline, and nothing is changed."},
	{FaultEtcdLeaveOKButError, "Leaving etcd succeeds, but the call returns an error."},
	{FaultEtcdLeaveLate, "Leaving etcd succeeds, but only after the caller has timed out."},
	{FaultEtcdNoPromote, "The learner is never promoted, so it blocks every other join."},
	{FaultEtcdSnapshotTruncate, "A snapshot is truncated, but the call returns OK."},
	{FaultEtcdJoinInterrupted, "The join is interrupted between MemberAdd and the start of etcd, which leaves a member without a " +
		"name."},
	{FaultEtcdBootstrapFails, "Bootstrap returns OK, and then the etcd service fails."},
	{FaultEtcdStopHangs, "Bootstrap waits for the etcd service to stop until this fault is off. If the caller cancels, etcd stays stopped."},
	{FaultEtcdStopped, "The etcd process is stopped; the service reports this, and the member stays in the member list."},
	{FaultEtcdMembersDiffer, "The machine's etcd member list omits the last other member in name order."},
}

// Faults returns every fault there is, in the order of the documentation.
func Faults() []Fault {
	return slices.Clone(faults)
}

func isFault(name string) bool {
	return slices.ContainsFunc(faults, func(f Fault) bool { return f.Name == name })
}

// A faultSet holds the faults that are on, for one machine. Power and resets do not change it.
type faultSet struct {
	mu       sync.Mutex
	on       map[string]bool
	changed  chan struct{}
	onChange func(name string, on bool)
}

func newFaultSet(onChange func(name string, on bool)) *faultSet {
	return &faultSet{on: map[string]bool{}, changed: make(chan struct{}), onChange: onChange}
}

func (f *faultSet) set(name string, on bool) error {
	if !isFault(name) {
		return fmt.Errorf("cannot set fault %q: there is no such fault", name)
	}
	f.mu.Lock()
	same := f.on[name] == on
	if on {
		f.on[name] = true
	} else {
		delete(f.on, name)
	}
	if !same {
		close(f.changed)
		f.changed = make(chan struct{})
	}
	f.mu.Unlock()

	if !same && f.onChange != nil {
		f.onChange(name, on)
	}
	return nil
}

func (f *faultSet) has(name string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	return f.on[name]
}

func (f *faultSet) names() []string {
	f.mu.Lock()
	defer f.mu.Unlock()

	out := make([]string, 0, len(f.on))
	for name := range f.on {
		out = append(out, name)
	}
	slices.Sort(out)
	return out
}

// wake tells those who wait for a change that something else has changed which means the same to them.
func (f *faultSet) wake() {
	f.mu.Lock()
	defer f.mu.Unlock()

	close(f.changed)
	f.changed = make(chan struct{})
}

// pass waits until a fault is off.
func (f *faultSet) pass(ctx context.Context, name string) error {
	for {
		changed := f.wait()
		if !f.has(name) {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// wait returns a channel that is closed at the next change.
func (f *faultSet) wait() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()

	return f.changed
}
