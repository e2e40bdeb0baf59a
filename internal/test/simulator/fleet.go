package simulator

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"uuid"

	"golang.org/x/mod/semver"
)

// DefaultTalosVersion is what a machine runs that says nothing else.
const DefaultTalosVersion = "v1.13.9"

// Options say how a fleet is simulated.
type Options struct {
	// Dir holds the machines' EPHEMERAL partitions (etcd's data) and the clusters' files. Empty: a temporary directory that
	// Close removes.
	Dir string
	// Subnet is where machines without an address of their own get one: a range within 127.0.0.0/8. Default 127.10.0.0/24.
	Subnet netip.Prefix
	// Scale divides Talos's long waits: 1 is real time, 20 makes a minute of three seconds. Default 1.
	Scale float64
	// Kubernetes starts the API server and what belongs to it for each bootstrapped cluster. Without it nodes count as ready
	// once etcd is healthy.
	Kubernetes bool
	// SharedAPIServer has one API server stand for those of all control planes of a cluster: each one costs 350 MiB, and some
	// seconds of a CPU for its start. What users set for it then breaks it by unknown flags only, not by their values.
	SharedAPIServer bool
	// Binaries are the programs that Kubernetes needs. With Etcd37, which does not need Kubernetes, control planes of Talos 1.14 run
	// that, and an older Talos no longer gets along with what it has written. Without it they run etcd 3.6 as all others do, and only
	// say that it is 3.7: there is a way back that real machines do not have.
	Binaries Binaries
	// EtcdProcesses runs etcd 3.6 as child processes of Binaries.Etcd. With the race detector on a busy host, embedded members respond so
	// slowly that an API server needs more than a minute to start.
	EtcdProcesses bool
	// Behind is where the Kubernetes API answers instead of at the declared endpoint, if somebody else stands there. Nodes use it, too.
	Behind netip.Addr
	// Light leaves out what thousands of machines would cost: they do not list the members of their cluster, workers hear of their Nodes
	// only when those change, and a Node that falls silent stays as it is.
	Light bool
	// FakeClusters replaces etcd and Kubernetes with fakes in this process, so that a benchmark can run hundreds of clusters. They serve
	// the etcd status and Nodes, and need no bootstrap. It requires Kubernetes and Light, but no Binaries.
	FakeClusters bool
	// Log gets what a console would show. Default: nothing.
	Log *slog.Logger
	// Answering is told each call that a machine has carried out and that may have changed something, before its caller is:
	// the answer waits for it. Calls that are passed on show where they arrive. Default: nobody is told.
	Answering func(RPC)
}

// A Fleet is a set of simulated machines on loopback addresses, and the clusters that they form.
type Fleet struct {
	opts      Options
	log       *slog.Logger
	defs      *definitionSet
	defs114   *definitionSet
	rpcs      *RPCLog
	discovery *discovery
	registry  *registries
	traffic   traffic
	tempDir   string
	newEtcd   func(*system) (etcdService, error)

	otherCluster *authority // of the fault of that name
	cniInstalled atomic.Bool
	schematics   sync.Map // maps a schematic ID to its YAML definition

	mu       sync.Mutex
	machines []*Machine
	byName   map[string]*Machine
	byIP     map[netip.Addr]*Machine
	next     netip.Addr                  // where the search for a free address starts
	shared   *sharedPort                 // nil before the first machine that needs it
	strays   map[*system][]netip.Prefix  // what configurations give to machines that is not their own address
	planes   map[*system]string          // that run as control planes, with their cluster IDs
	clusters map[string]*workloadCluster // by cluster ID
	closed   bool
}

// NewFleet makes a fleet without machines.
func NewFleet(opts Options) (*Fleet, error) {
	defs, err := definitions()
	defs114, err114 := definitions114()
	if err := errors.Join(err, err114); err != nil {
		return nil, fmt.Errorf("cannot make fleet: %w", err)
	}
	if opts.Scale == 0 {
		opts.Scale = 1
	}
	if opts.Scale < 0 {
		return nil, fmt.Errorf("cannot make fleet: scale %v is negative", opts.Scale)
	}
	if !opts.Subnet.IsValid() {
		opts.Subnet = netip.MustParsePrefix("127.10.0.0/24")
	}
	if !opts.Subnet.Addr().IsLoopback() {
		return nil, fmt.Errorf("cannot make fleet: subnet %q is not within 127.0.0.0/8", opts.Subnet)
	}
	if opts.Log == nil {
		opts.Log = slog.New(slog.DiscardHandler)
	}
	f := &Fleet{
		opts: opts, log: opts.Log, defs: defs, defs114: defs114, rpcs: newRPCLog(), registry: newRegistries(),
		byName: map[string]*Machine{}, byIP: map[netip.Addr]*Machine{}, next: opts.Subnet.Masked().Addr(),
		strays: map[*system][]netip.Prefix{}, planes: map[*system]string{}, clusters: map[string]*workloadCluster{},
	}
	for range 11 {
		f.next = f.next.Next()
	}
	if f.otherCluster, err = newAuthority(); err != nil {
		return nil, fmt.Errorf("cannot make fleet: %w", err)
	}
	f.discovery = newDiscovery(f.clusterChanged)
	f.newEtcd = f.newEtcdMember
	if opts.Dir == "" {
		if f.tempDir, err = os.MkdirTemp("", "talossim-"); err != nil {
			return nil, fmt.Errorf("cannot make fleet: %w", err)
		}
		f.opts.Dir = f.tempDir
	}
	return f, nil
}

// A MachineSpec describes a machine that never changes: its hardware.
type MachineSpec struct {
	// Name is how the fleet calls it; Talos knows nothing of it. Required, unique.
	Name string
	// Address is where its API, etcd and so on listen. Default: the next free one of the subnet, from .11 on.
	Address netip.Addr
	// DHCPAddress is the address that DHCP assigns. If it is set, the Talos API responds at Address only while the configuration has that
	// static address. etcd and the Node always use Address. It cannot be combined with SharesPort. Default: DHCP assigns Address.
	DHCPAddress netip.Addr
	// SharesPort has its Talos API answer at a port that all such machines share, instead of 50000: see sharedPort.
	SharesPort bool
	// UUID is the SMBIOS UUID, which several machines may share. Default: a random one.
	UUID string
	// TalosVersion is what its boot media (and at first its disk) run, such as "v1.13.9". A v1.12 machine has that version's
	// maintenance mode. Default DefaultTalosVersion.
	TalosVersion string
	// Schematic is what an image factory made its boot media (and at first its disk) from. Default: no factory did.
	Schematic string
	// PlatformConfig is a configuration that its platform supplies at each boot that finds none on disk.
	PlatformConfig []byte
	// Config is a configuration that lies on its disk already, as on a machine that has been running. It needs Installed.
	Config []byte
	// Installed says that Talos is on the first disk already, as with a disk image. Otherwise it boots from its media, and the
	// first configuration installs it.
	Installed bool
	// BIOS makes the machine boot with GRUB. Default: UEFI and systemd-boot.
	BIOS bool
	// Disks are its block devices. Default: one of 20 GiB at /dev/sda.
	Disks []Disk
	// Memory is in bytes. Default: 4 GiB.
	Memory uint64
	// Cores is how many the processor has. Default: 2.
	Cores uint32
	// PoweredOff leaves the machine off until PowerOn.
	PoweredOff bool
}

// AddMachine adds a machine and, unless its spec says otherwise, powers it on. The address must be free.
func (f *Fleet) AddMachine(spec MachineSpec) (*Machine, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.closed {
		return nil, errors.New("cannot add machine: the fleet is closed")
	}
	if err := f.complete(&spec); err != nil {
		return nil, fmt.Errorf("cannot add machine: %w", err)
	}
	m := newMachine(f, spec)
	f.machines = append(f.machines, m)
	f.byName[spec.Name], f.byIP[spec.Address], f.byIP[spec.DHCPAddress] = m, m, m
	if !spec.PoweredOff {
		m.PowerOn()
	}
	return m, nil
}

// complete fills in the defaults and checks what the caller gave.
func (f *Fleet) complete(spec *MachineSpec) error {
	if spec.Name == "" {
		return errors.New("it needs a name")
	}
	if err := f.completeAddresses(spec); err != nil {
		return err
	}
	if spec.UUID == "" {
		spec.UUID = uuid.New().String()
	}
	if spec.TalosVersion == "" {
		spec.TalosVersion = DefaultTalosVersion
	}
	if !semver.IsValid(spec.TalosVersion) {
		return fmt.Errorf("talos version %q is not of the form v1.2.3", spec.TalosVersion)
	}
	if len(spec.Disks) == 0 {
		spec.Disks = []Disk{{DevPath: "/dev/sda", Size: 20 * gibibyte, Transport: "virtio"}}
	}
	if spec.SharesPort && f.shared == nil {
		var err error
		if f.shared, err = newSharedPort(); err != nil {
			return err
		}
	}
	spec.Memory, spec.Cores = cmp.Or(spec.Memory, 4*gibibyte), cmp.Or(spec.Cores, 2)
	spec.Disks = slices.Clone(spec.Disks)
	for i := range spec.Disks {
		nameDisk(&spec.Disks[i], spec.Name)
	}
	return nil
}

// completeAddresses sets the default addresses, and checks that the name and the addresses are unused.
func (f *Fleet) completeAddresses(spec *MachineSpec) error {
	if !spec.Address.IsValid() {
		spec.Address = f.freeAddress()
	}
	spec.DHCPAddress = cmp.Or(spec.DHCPAddress, spec.Address)
	if spec.SharesPort && spec.DHCPAddress != spec.Address {
		return errors.New("a machine that shares a port cannot have a separate DHCP address")
	}
	for _, address := range []netip.Addr{spec.Address, spec.DHCPAddress} {
		if !address.Is4() || !address.IsLoopback() {
			return fmt.Errorf("address %q is not within 127.0.0.0/8", address)
		}
	}
	if m := cmp.Or(f.byName[spec.Name], f.byIP[spec.Address], f.byIP[spec.DHCPAddress]); m != nil {
		return fmt.Errorf("%q at %q is there already", m.spec.Name, m.spec.Address)
	}
	return nil
}

// Destroy powers a machine off permanently and deletes its disks. Another machine can then use its name and addresses.
func (f *Fleet) Destroy(m *Machine) error {
	if m.destroyed.Swap(true) {
		return nil
	}
	m.PowerOff()
	err := os.RemoveAll(m.disks.dir)

	f.mu.Lock()
	defer f.mu.Unlock()
	f.machines = slices.DeleteFunc(f.machines, func(other *Machine) bool { return other == m })
	delete(f.byName, m.spec.Name)
	delete(f.byIP, m.spec.Address)
	delete(f.byIP, m.spec.DHCPAddress)
	if err != nil {
		return fmt.Errorf("cannot delete the disks of %q: %w", m.spec.Name, err)
	}
	return nil
}

func nameDisk(d *Disk, machine string) {
	base := filepath.Base(d.DevPath)
	if d.Size == 0 {
		d.Size = 20 * gibibyte
	}
	if d.Model == "" {
		d.Model = "SIMULATED"
	}
	if d.Serial == "" {
		d.Serial = machine + "-" + base
	}
	if d.WWID == "" {
		d.WWID = "sim." + machine + "." + base
	}
	if d.BusPath == "" {
		d.BusPath = "/pci0000:00/" + base
	}
}

func (f *Fleet) freeAddress() netip.Addr {
	for f.byIP[f.next] != nil {
		f.next = f.next.Next()
	}
	return f.next
}

// Machine returns the machine of that name, nil if there is none.
func (f *Fleet) Machine(name string) *Machine {
	f.mu.Lock()
	defer f.mu.Unlock()

	return f.byName[name]
}

func (f *Fleet) byAddress(addr string) *Machine {
	ip, err := netip.ParseAddr(addr)
	if err != nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()

	return f.byIP[ip]
}

// Machines returns all machines in the order in which they were added.
func (f *Fleet) Machines() []*Machine {
	f.mu.Lock()
	defer f.mu.Unlock()

	return slices.Clone(f.machines)
}

// Log returns the record of every call that reached a machine.
func (f *Fleet) Log() *RPCLog { return f.rpcs }

// Scale returns the factor that divides Talos's waits.
func (f *Fleet) Scale() float64 { return f.opts.Scale }

// Close cuts the power of all machines, stops the clusters and removes the temporary directory, if there is one.
func (f *Fleet) Close() error {
	f.mu.Lock()
	f.closed = true
	machines := slices.Clone(f.machines)
	if f.shared != nil {
		_ = f.shared.socket.Close() // nothing was written to it
	}
	f.mu.Unlock()

	wg := sync.WaitGroup{}
	f.closeClusters()
	for _, m := range machines {
		wg.Go(m.PowerOff)
	}
	wg.Wait()
	if f.tempDir == "" {
		return nil
	}
	if err := os.RemoveAll(f.tempDir); err != nil {
		return fmt.Errorf("cannot remove the fleet's directory: %w", err)
	}
	return nil
}

// scaled turns one of Talos's durations into this fleet's.
func (f *Fleet) scaled(d time.Duration) time.Duration {
	return time.Duration(float64(d) / f.opts.Scale)
}

// clusterChanged tells the machines of a cluster that its membership changed. In a light fleet only control planes matter, to each other.
func (f *Fleet) clusterChanged(clusterID string, who affiliate) {
	if f.opts.Light {
		if who.spec.ControlPlane != nil {
			for _, s := range f.controlPlanes(clusterID) {
				s.kick()
			}
		}
		return
	}
	for _, a := range f.discovery.list(clusterID) {
		a.owner.kick()
	}
}
