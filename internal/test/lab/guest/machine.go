package guest

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

const (
	// Disk is the device path of a machine's only disk.
	Disk = "/dev/vda"
	// Link is the name that udev derives from the PCI address of a machine's only network interface.
	Link = "enp0s3"
	// DirectBootArgument is on the kernel command line only if QEMU loaded the kernel, as a network boot would.
	DirectBootArgument = "lab.direct_boot=1"
)

// virtualizationFlag matches the CPU flag of Intel VT-x or AMD-V in /proc/cpuinfo.
var virtualizationFlag = regexp.MustCompile(`(?m)^flags\s*:.* (vmx|svm)( |$)`)

// A Spec describes how a machine differs from the default.
type Spec struct {
	// UUID is the SMBIOS UUID. Default: a unique UUID.
	UUID string
	// StaticAddress makes Address differ from MaintenanceAddress. The machine configuration must then set Address.
	StaticAddress bool
	// BIOS replaces UEFI, so that Talos installs GRUB instead of systemd-boot.
	BIOS bool
	// PreviousMinor selects the previous minor Talos version as the Medium.
	PreviousMinor bool
	// CPUs is the number of processors. Default: 1.
	CPUs int
}

// A Machine is a QEMU guest with one disk.
type Machine struct {
	// Name identifies the machine in file names and messages.
	Name string
	// Address is the address of the configured machine. MaintenanceAddress is assigned by DHCP.
	Address, MaintenanceAddress netip.Addr
	// HardwareAddress is the MAC address of the only network interface.
	HardwareAddress string
	// UUID is the SMBIOS UUID.
	UUID string
	// Medium is the Talos version that boots while the disk is empty. It may be changed while the machine is off.
	Medium string

	network   *Network
	tap, disk string
	hasBIOS   bool
	cpus      int

	mu sync.Mutex
	// qemu is nil while the machine is off.
	qemu *labkube.Process
	// restartErr is the error of an automatic restart.
	restartErr error
}

func newMachine(n *Network, number int, spec Spec) *Machine {
	name := fmt.Sprintf("guest-%d", number)
	m := &Machine{
		Name: name, Address: addressOf(10 + number), MaintenanceAddress: addressOf(10 + number),
		HardwareAddress: fmt.Sprintf("52:54:00:00:00:%02x", number),
		UUID:            cmp.Or(spec.UUID, fmt.Sprintf("1c402000-0000-4000-8000-%012d", number)),
		network:         n, hasBIOS: spec.BIOS, cpus: max(spec.CPUs, 1),
		tap: fmt.Sprintf("tap%d", number), disk: filepath.Join(n.dir, name+".disk"),
	}
	if m.Medium = n.artifacts.Talos; spec.PreviousMinor {
		m.Medium = n.artifacts.PreviousTalos
	}
	if spec.StaticAddress {
		m.Address = addressOf(110 + number)
	}
	return m
}

// addressOf returns the address with the given last byte in the guests' network.
func addressOf(last int) netip.Addr {
	address := Host.As4()
	address[3] = byte(last)
	return netip.AddrFrom4(address)
}

// PowerOn boots the machine from its disk. If the disk has no boot loader, QEMU loads the kernel directly.
func (m *Machine) PowerOn() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.qemu != nil {
		return fmt.Errorf("cannot power on %s: it is already running", m.Name)
	}
	return m.start()
}

// PowerOff cuts the power. Data that the guest has not written to its disk is lost.
func (m *Machine) PowerOff() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.qemu == nil {
		return nil
	}
	err := m.qemu.Kill()
	m.qemu = nil
	m.network.delegates.endAll(m.Address)
	return err
}

// CheckShutDown returns nil if the machine is off. After a guest has shut itself down, it makes PowerOn possible again.
func (m *Machine) CheckShutDown() error {
	m.mu.Lock()
	stopped := m.qemu == nil || m.qemu.Succeeded()
	m.mu.Unlock()
	if !stopped {
		return fmt.Errorf("%s is still running", m.Name)
	}
	return m.PowerOff()
}

func (m *Machine) exitError() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.qemu == nil || m.qemu.Succeeded() {
		return m.restartErr
	}
	return m.qemu.Err()
}

func (m *Machine) start() error {
	installed, err := m.prepareStorage()
	if err != nil {
		return fmt.Errorf("cannot prepare the disk of %s: %w", m.Name, err)
	}
	command := m.network.artifacts.Debian.Command("usr/bin/qemu-system-x86_64", m.qemuArgs(installed, hasKVM())...)
	qemu, err := labkube.StartProcess(labkube.Command{
		Name: m.Name, Path: command[0], Args: command[1:], Log: m.consoleLog(),
		Env: []string{"QEMU_MODULE_DIR=" + m.network.artifacts.Debian.Path("usr/lib/x86_64-linux-gnu/qemu")},
	})
	if err != nil {
		return err
	}
	m.qemu = qemu
	if !installed {
		go m.restartAfter(qemu)
	}
	return nil
}

// restartAfter handles the firmware reboot of a directly booted guest. QEMU exits then, so that the next boot can use the disk.
func (m *Machine) restartAfter(qemu *labkube.Process) {
	<-qemu.Died()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.qemu == qemu && qemu.Succeeded() && !m.hasPoweredDown() {
		m.restartErr = m.start()
	}
}

func (m *Machine) consoleLog() string { return filepath.Join(m.network.dir, m.Name+"-console.log") }

// hasPoweredDown distinguishes a shutdown from a reboot by the kernel's last message. QEMU exits with the same code for both.
func (m *Machine) hasPoweredDown() bool {
	console, err := os.ReadFile(m.consoleLog())
	return err == nil && bytes.HasSuffix(bytes.TrimSpace(console), []byte("reboot: Power down"))
}

func (m *Machine) qemuArgs(installed, kvm bool) []string {
	a := m.network.artifacts
	args := []string{
		"-machine", "q35,smm=off,sata=off", "-m", "2560", "-uuid", m.UUID, "-nodefaults", "-no-user-config", "-display", "none",
		"-smp", strconv.Itoa(m.cpus),
		"-L", a.Debian.Path("usr/share/seabios"), "-L", a.Debian.Path("usr/share/qemu"), "-serial", "stdio",
		// The host does not lose power, so its page cache is as durable as a disk for the guest.
		"-drive", "if=none,id=disk,format=raw,cache=unsafe,discard=unmap,file=" + m.disk,
		"-device", "virtio-blk-pci,addr=2,drive=disk,serial=" + m.Name,
		"-netdev", "tap,id=net,script=no,downscript=no,ifname=" + m.tap,
		"-device", "virtio-net-pci,addr=3,netdev=net,romfile=,mac=" + m.HardwareAddress,
		"-device", "virtio-rng-pci",
	}
	if !m.hasBIOS {
		args = append(args,
			"-drive", "if=pflash,format=raw,readonly=on,file="+a.Debian.Path("usr/share/OVMF/OVMF_CODE_4M.fd"),
			"-drive", "if=pflash,format=raw,cache=unsafe,file="+m.variables())
	}
	if kvm {
		args = append(args, "-accel", "kvm", "-cpu", "host")
	} else {
		// Talos needs x86-64-v2. A smaller translation cache overflows before the kubelet starts.
		args = append(args, "-accel", "tcg,tb-size=1536", "-cpu", "Westmere")
	}
	if !installed {
		args = append(args, "-no-reboot", "-kernel", a.Kernel, "-initrd", a.Initramfs[m.Medium], "-append", a.Cmdline+" "+DirectBootArgument)
	}
	return args
}

// hasKVM reports whether QEMU can use hardware virtualization. Some hosts provide /dev/kvm through a paravirtual backend (PVM),
// which needs a modified guest kernel.
func hasKVM() bool {
	cpuinfo, err := os.ReadFile("/proc/cpuinfo")
	if err != nil || !virtualizationFlag.Match(cpuinfo) {
		return false
	}
	device, err := os.OpenFile("/dev/kvm", os.O_RDWR, 0)
	return err == nil && device.Close() == nil
}
