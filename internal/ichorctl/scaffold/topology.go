package scaffold

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"unicode"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/ichorctl/pins"
	"github.com/maesh/provider-ichor/internal/ichorctl/yamlfile"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/topology/roster"
	"github.com/maesh/provider-ichor/internal/validation"
)

// Options holds the cluster settings that the user requested. Empty fields get defaults.
type Options struct {
	Namespace, Name string
	// Endpoint is the Kubernetes API URL. With one control plane node, it defaults to the address of that node.
	Endpoint string
	// VIP is a virtual IP that the control plane nodes announce on the network interface VIPLink. Both are optional.
	VIP, VIPLink string
	// ControlPlanes is the number of control plane nodes: 1, 3 or 5.
	ControlPlanes     int
	Talos, Kubernetes string
	// CNI selects the pod network. The caller adds the add-on for Cilium.
	CNI string
	// Site is optional.
	Site string
}

// DefaultControlPlanes returns the default number of control plane nodes for a number of machines.
func DefaultControlPlanes(machines int) int {
	if machines < 3 {
		return 1
	}
	return 3
}

// Topology builds a topology in which the first machines are control plane nodes and the others are workers. It returns an error if the
// provider would reject the topology.
func Topology(ctx context.Context, w Options, found []Machine) (*topology.TalosTopology, error) {
	count := cmp.Or(w.ControlPlanes, DefaultControlPlanes(len(found)))
	vip, err := w.parseVIP(found)
	if err != nil {
		return nil, err
	}
	switch {
	case !slices.Contains([]int{1, 3, 5}, count):
		return nil, fmt.Errorf("the number of control plane nodes must be 1, 3 or 5, not %d", count)
	case len(found) < count:
		return nil, fmt.Errorf("cannot create %d control plane nodes: too few machines in maintenance mode (found %d)", count, len(found))
	case w.Endpoint == "" && count > 1:
		return nil, errors.New("multiple control plane nodes require a shared endpoint, such as a virtual IP or a load balancer. " +
			"Specify it with --endpoint, for example: --endpoint https://192.0.2.10:6443")
	}
	t := &topology.TalosTopology{
		APIVersion: topology.SchemeGroupVersion.String(), Kind: topology.KindTopology,
		Namespace: w.Namespace, Name: w.Name,
	}
	t.Spec.Endpoint = cmp.Or(w.Endpoint, "https://"+net.JoinHostPort(address.Host(found[0].Address), "6443"))
	t.Spec.Site = v1alpha1.SiteName(w.Site)
	t.Spec.Versions.Talos = cmp.Or(w.Talos, defaultTalosVersion(found))
	t.Spec.ConfigVersion = v1alpha1.ConfigVersion(v1alpha1.NormalizeVersion(compat.Minor(t.Spec.Versions.Talos)))
	t.Spec.Versions.Kubernetes = cmp.Or(w.Kubernetes, compat.NewestKubernetes(oldestTalos(t.Spec.Versions.Talos, found)))
	if !slices.ContainsFunc(found, func(m Machine) bool { return !reflect.DeepEqual(m.installer(), found[0].installer()) }) {
		t.Spec.Installer = found[0].installer()
	}
	selectCNI(&t.Spec, w.CNI)
	machines := buildMachines(found, count, t.Spec.Installer == nil)
	settings := topology.Settings{Drain: &v1alpha1.MachineDrain{DeleteEmptyDirData: true}}
	t.Spec.ControlPlanes = topology.ControlPlanes{Count: count, Settings: settings, Machines: machines[:count:count]}
	if vip.IsValid() {
		if err := announceVIP(&t.Spec.ControlPlanes, found, vip, w.VIPLink); err != nil {
			return nil, err
		}
	}
	if workers := machines[count:]; len(workers) > 0 {
		t.Spec.Pools = []topology.Pool{{Name: "default", Settings: settings, Machines: workers}}
	} else {
		t.Spec.ControlPlanes.AllowScheduling, t.Spec.Rollout.AcceptDowntime = true, count == 1
	}
	return t, validation.New(nil).Topology(ctx, nil, nil, t)
}

// EndpointOwner returns the name of the control plane node whose address is the endpoint, if there are several control plane nodes.
func EndpointOwner(t *topology.TalosTopology) string {
	endpoint, err := url.Parse(t.Spec.Endpoint)
	if err != nil || t.Spec.ControlPlanes.Count == 1 {
		return ""
	}
	for _, m := range t.Spec.ControlPlanes.Machines {
		if address.Host(m.Address) == endpoint.Hostname() {
			return m.Name
		}
	}
	return ""
}

// defaultTalosVersion returns the newest supported Talos version that the machines run. If there is none, it returns the newest supported
// version.
func defaultTalosVersion(found []Machine) string {
	newest := ""
	for _, m := range found {
		if m.Talos != "" && compat.CheckTalos(m.Talos) == nil && (newest == "" || compat.Newer(m.Talos, newest)) {
			newest = m.Talos
		}
	}
	if newest == "" {
		newest, _ = compat.Newest()
	}
	return newest
}

// oldestTalos returns the oldest supported version among the desired one and the boot media. A machine validates its first
// configuration against the Talos version of its medium.
func oldestTalos(desired string, found []Machine) string {
	oldest := desired
	for _, m := range found {
		if compat.CheckTalos(m.Talos) == nil && compat.Newer(oldest, m.Talos) {
			oldest = m.Talos
		}
	}
	return oldest
}

// buildMachines returns the entries of all machines, starting with the control plane nodes.
func buildMachines(found []Machine, controlPlanes int, hasOwnInstaller bool) []topology.Machine {
	hardware, all := make([]pins.Hardware, len(found)), make([]topology.Machine, len(found))
	for i, m := range found {
		hardware[i] = m.Hardware
	}
	for i, m := range found {
		name, install := fmt.Sprint("cp-", i+1), m.install()
		if i >= controlPlanes {
			name = fmt.Sprint("worker-", i+1-controlPlanes)
		}
		all[i] = topology.Machine{Name: name, Address: m.Address, Approved: true, Install: &install}
		all[i].UUID, all[i].HardwareAddress = pins.Identity(hardware, i)
		if hasOwnInstaller {
			all[i].Installer = m.installer()
		}
	}
	return all
}

// installer returns the installer that keeps the customizations and the signer of the boot medium, or nil if none is needed.
func (m Machine) installer() *v1alpha1.Installer {
	i := pins.Installer(survey.RunningImage(m.Image), m.Image.Definition, "") // A medium names no image that would need a version.
	if i == nil || (installer.IsPlain(m.Image.Schematic) && (i.Factory == "" || !m.Image.SecureBoot)) {
		return nil
	}
	return i
}

// install selects the disk by a stable identifier if possible, because device names can change when a disk is added.
func (m Machine) install() v1alpha1.MachineInstall {
	disk, _ := m.selectDisk()
	only := func(of func(talos.Disk) string) bool {
		n := 0
		for _, d := range m.Disks {
			if of(d) == of(disk) {
				n++
			}
		}
		return n == 1 && isLiteralSelector(of(disk))
	}
	switch {
	case only(func(d talos.Disk) string { return d.WWID }):
		return v1alpha1.MachineInstall{DiskSelector: &v1alpha1.DiskSelector{WWID: disk.WWID}}
	case only(func(d talos.Disk) string { return d.Serial }):
		return v1alpha1.MachineInstall{DiskSelector: &v1alpha1.DiskSelector{Serial: disk.Serial}}
	}
	return v1alpha1.MachineInstall{Disk: disk.Device}
}

// isLiteralSelector reports whether text matches only itself when it is used in a disk selector.
func isLiteralSelector(text string) bool {
	return text != "" && text == strings.TrimSpace(text) && !strings.Contains(text, "*") &&
		!strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) })
}

// Write returns the topology as YAML, preceded by a comment that lists the machines and their disks.
func Write(t *topology.TalosTopology, found []Machine) ([]byte, error) {
	comment := []string{"Applying this manifest installs Talos on the disks marked with >. All data on those disks is erased."}
	names := map[string]string{}
	for _, m := range roster.List(t.Spec) {
		names[m.Parameters.Address] = m.Name
	}
	for _, m := range found {
		comment = append(comment, fmt.Sprintf("%s  %s  %s", names[m.Address], m.Address, m.UUID))
		chosen, _ := m.selectDisk()
		for _, d := range m.Disks {
			mark := " "
			if d.Device == chosen.Device {
				mark = ">"
			}
			comment = append(comment, fmt.Sprintf("  %s %s  %s  %s  %s", mark, d.Device, d.Size, d.Transport, d.Model))
		}
	}
	for _, m := range found {
		for _, line := range append(pins.Comment(m.installer(), m.Image.Definition),
			pins.Warning(survey.RunningImage(m.Image), t.Spec.Versions.Talos)...) {
			if !slices.Contains(comment, line) {
				comment = append(comment, line)
			}
		}
	}
	if t.Spec.Rollout.AcceptDowntime {
		comment = append(comment, "rollout.acceptDowntime lets an upgrade reboot the only machine, which stops Kubernetes and all pods.")
	}
	return yamlfile.Write(t, append(comment, yamlfile.EmptyDirNotice)...)
}
