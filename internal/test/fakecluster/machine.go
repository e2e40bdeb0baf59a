package fakecluster

import (
	"bytes"
	"cmp"
	"net/netip"
	"time"

	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/test/fakevolumes"
)

// Stages of a machine. All but Wiping have the names that Talos reports.
const (
	Maintenance = "maintenance"
	Booting     = "booting"
	Running     = "running"
	Rebooting   = "rebooting"
	Resetting   = "resetting"
	// Wiping is a reset that keeps the configuration. Talos reports it as Resetting.
	Wiping = "wiping"
)

// A Machine holds the state and the injected faults of one machine.
type Machine struct {
	bootTime   time.Time
	checkpoint string

	cluster *Cluster

	Name, Address, UUID string
	MaintenanceAddress  string // replaces Address in maintenance mode
	// HardwareAddresses, if set, also make the kubelet keep the machine ID and the boot ID of its Node up to date.
	HardwareAddresses  []string
	NodeAddress        string // overrides the address that the kubelet reports
	FirmwareUUID       string // the UUID that the kubelet reports, if META overrides it
	Nodename           string // overrides the configured hostname
	ControlPlane       bool   // overrides the configured role
	Fingerprint        string // of the maintenance mode certificate
	Boots              int
	RebootMode         talos.RebootMode // of the last request
	Stage              string
	Active, Persistent []byte             // configurations; nil in maintenance mode
	Talos, Earlier     string             // the running version and the previous version
	Next               string             // the version of the next boot, if it differs
	Schematic          string             // of the running image
	Booted             talos.Image        // the other properties of the running image
	GRUB               bool               // boots without systemd-boot
	Image              string             // the last installed image
	Storage            *fakevolumes.Disks // nil until FormatVolumes
	Disks              []talos.Disk
	SystemDisk         string            // in maintenance mode
	VirtualIP          netip.Addr        // the virtual IP that the machine holds
	PodStatusDelay     int               // the number of Settle calls until Talos has the status of the static pods again
	Pods               []talos.StaticPod // overrides the static pods
	Kubelet            talos.Kubelet
	Member             uint64 // the etcd member whose data is on the disk; zero if none
	Database           Database
	Unused             int64  // bytes of the database, in addition to 1000 bytes in use
	Snapshot           string // the uploaded etcd snapshot
	Questions, Leaves  int    // the number of completed reads, and of started LeaveEtcd calls
	OpenLeaves         int    // the number of LeaveEtcd calls that have not returned

	// Installer, if set, runs in stage Booting after a first configuration, as in Talos 1.14. It is repeated until it returns no error.
	Installer    func(*machineconfig.Config) error
	runsMedium   bool // whether the machine is configured, and has not rebooted since Installer started
	installError error
	failedBoot   string // the boot that has continued after ErrNoBootLoader

	// Faults of the Talos API.
	Unreachable    bool
	Down           string      // the connection error; unlike an unreachable machine, a machine that is down makes no progress
	HandshakeError talos.Class // fails every call
	Firewalled     []byte      // if set, refuses new connections while the active configuration contains these bytes
	Foreign        bool        // configured with another PKI
	Denies         string      // the name of a method that is rejected as unauthorized
	Secretive      bool        // denies Config
	Bootless       bool        // denies BootID
	Imageless      bool        // denies Image
	// Fault, if set, determines the result of each write and whether the write takes effect.
	Fault func(op string) (takesEffect bool, err error)
	// OnChange, if set, receives each write with its arguments.
	OnChange func(call string)
	// AfterCall, if set, runs after each call that reached the machine, until it returns true.
	AfterCall func(op string) (done bool)

	// Faults of boots, resets and upgrades.
	VolumesMayFail bool          // a volume that does not open is no violation
	ClosedVolume   string        // a volume that Talos has not opened yet
	Unready        bool          // reports an unhealthy kubelet
	StuckIn        string        // a stage that the machine does not leave; the API stays available in it
	RebootsAfter   int           // reboots immediately after this number of reads
	StaysBroken    bool          // reverting a tried configuration does not clear Down and StuckIn
	IgnoresReset   bool          // accepts Reset and does nothing
	SurvivesReset  bool          // a reset only reboots
	PlatformConfig bool          // the platform supplies the configuration again after a reset
	PullFails      bool          // the registry has no image
	LacksTag       string        // the registry has no image with this tag
	Mirror         []byte        // if set, pulls fail unless the active configuration contains these bytes
	Rejects        string        // the error of the installer or of an etcd recovery
	FailsEarly     bool          // the installer fails before it changes the default boot entry
	FailsLate      bool          // the installer fails after that
	FallsBack      bool          // fails to boot another version
	Installing     chan struct{} // if set, an installation blocks until the channel is closed
	InstallBlocked chan struct{} // if set, receives a value when an installation starts to block; needs a buffer
	Orphan         string        // the image of an installer that outlived its caller

	// Faults of etcd.
	Etcd           talos.Service  // overrides the state of the etcd service, which then serves no clients
	EtcdStartState string         // the state in which etcd stops after the next Bootstrap or wipe
	NeverPromoted  bool           // remains a learner
	StaleMembers   []talos.Member // an outdated member list to report
	OldCluster     []talos.Member // the members of an earlier etcd cluster that the machine still serves
	CutsOff        bool           // truncates snapshots
	LeaveFails     bool           // LeaveEtcd times out
	Leaving        chan struct{}  // if set, LeaveEtcd blocks until the channel is closed
	LeaveHangs     bool           // cancellation does not end a blocked LeaveEtcd
	LeavesLate     bool           // a canceled LeaveEtcd still takes effect

	before       *Machine // the state before a tried configuration; nil outside try mode
	revertAt     time.Time
	wipes        int
	isInstalled  bool   // whether Next stands for Image
	saved, tried bool   // whether a configuration was saved, or tried, since the last boot
	opened       []byte // the configuration that Storage has applied
	identified   []byte // the configuration that identity was parsed from
	identity     machineconfig.Identity
}

// identify returns the identity in the active configuration. Only a detailed cluster parses configurations.
func (m *Machine) identify() machineconfig.Identity {
	if m.cluster.isDetailed() && !bytes.Equal(m.identified, m.Active) {
		m.identified = m.Active
		m.identity = m.Parsed().Identity
	}
	return m.identity
}

// Parsed returns the active configuration. It has no values if the machine is not configured.
func (m *Machine) Parsed() *machineconfig.Config {
	c, err := machineconfig.Parse(m.Active)
	if err != nil {
		c, _ = machineconfig.Parse(nil)
	}
	return c
}

// IsControlPlane reports whether the machine has the control plane role.
func (m *Machine) IsControlPlane() bool { return m.ControlPlane || m.identify().Role == "controlplane" }

// Hostname returns the name under which the kubelet registers.
func (m *Machine) Hostname() string { return cmp.Or(m.Nodename, m.identify().Hostname) }

// IsTrying reports whether the machine runs a configuration in try mode.
func (m *Machine) IsTrying() bool { return m.before != nil }

// HideDiskConfig makes the configuration on disk unknown, as a reverted try after a boot does.
func (m *Machine) HideDiskConfig() { m.saved, m.tried = false, true }

// LoseDisk returns the machine to maintenance mode. Its etcd member and its Node remain.
func (m *Machine) LoseDisk() {
	c := m.cluster
	c.Lock()
	defer c.Unlock()
	m.Active, m.Persistent, m.Stage, m.Boots = nil, nil, Maintenance, m.Boots+1
	m.wipes++
	was := m.Member
	m.Member += 0x100 // The ID that it gets if it joins again.
	if c.Leader == was {
		c.Leader = 0
		for id, name := range c.Members {
			if c.Machine(name).up() {
				c.Leader = max(c.Leader, id)
			}
		}
	}
}

// GoBack reverts a tried configuration and the faults that it caused, as Talos does after the timeout.
func (m *Machine) GoBack() {
	m.cluster.Lock()
	defer m.cluster.Unlock()
	m.goBack()
}

func (m *Machine) goBack() {
	if m.before == nil {
		return
	}
	if m.cluster.isDetailed() && !m.StaysBroken {
		m.Down, m.StuckIn, m.Stage = "", "", Running
	}
	m.Active, m.Unready, m.Unreachable, m.before = m.before.Active, m.before.Unready, m.before.Unreachable, nil
}

// advance moves the machine to its next stage.
func (m *Machine) advance() {
	c := m.cluster
	if c.isDetailed() && !c.clock.Now().Before(m.revertAt) {
		m.goBack()
	}
	if m.Down != "" || m.Stage == m.StuckIn {
		return
	}
	if m.runsMedium {
		m.advanceInstaller()
		return
	}
	switch m.Stage {
	case Resetting:
		m.finishReset()
	case Wiping:
		m.Stage, m.Member, m.Snapshot, m.Boots = Booting, 0, "", m.Boots+1
		m.Etcd, m.Database.Failed, m.Database.Foreign = talos.Service{State: m.EtcdStartState}, false, false
		m.Database.OnRead, m.Database.unpublished, m.OldCluster = nil, false, nil
	case Rebooting:
		m.boot()
	case Booting, Running:
		if c.isDetailed() {
			m.joinGradually()
		} else if m.Stage == Booting {
			m.join()
		}
	}
}

func (m *Machine) finishReset() {
	m.Boots++
	switch {
	case m.PlatformConfig:
		m.Stage = Booting
	case m.SurvivesReset:
		m.Stage = Rebooting
		return
	default:
		m.Stage, m.Active, m.Persistent = Maintenance, nil, nil
		m.wipes++
	}
	if m.cluster.isDetailed() {
		m.Member, m.Etcd = 0, talos.Service{}
	}
}

// boot starts the next version with the configuration on disk.
func (m *Machine) boot() {
	if m.Next != "" && !m.FallsBack {
		m.Talos, m.Earlier = m.Next, m.Talos
		m.bootImage()
	}
	m.isInstalled = false
	m.Next, m.Stage, m.Etcd = "", Running, talos.Service{}
	if m.cluster.isDetailed() {
		m.Stage = Booting
	}
	m.loadConfig()
	m.Database.unpublished = !m.cluster.HasQuorum()
}

// loadConfig starts a new boot with the configuration on disk.
func (m *Machine) loadConfig() {
	m.reopenVolumes()
	defer m.followVolumes()
	m.Active, m.Boots = m.Persistent, m.Boots+1
	m.before, m.saved, m.tried = nil, false, false
	if m.cluster != nil && m.cluster.isDetailed() {
		m.bootTime = m.cluster.clock.Now()
	}
}

// PowerCycle cuts the power of the machine and boots it from its disk.
func (m *Machine) PowerCycle() {
	m.cluster.Lock()
	defer m.cluster.Unlock()
	m.boot()
}
