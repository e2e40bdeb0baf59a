// Package adopt generates manifests for an existing cluster that match the configuration of its machines, so that adoption changes as
// little as possible. It must never write to a machine or an API server.
package adopt

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/ichorctl/pins"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig/adapt"
)

// maxConcurrency is the number of machines that are queried concurrently.
const maxConcurrency = 16

// An API is the read-only part of the Talos API that this package uses.
type API interface {
	System(ctx context.Context) (talos.System, error)
	HardwareAddresses(ctx context.Context) ([]string, error)
	Version(ctx context.Context) (string, error)
	Image(ctx context.Context) (talos.Image, error)
	Nodename(ctx context.Context) (string, error)
	SystemDisk(ctx context.Context) (string, error)
	Config(ctx context.Context) (talos.Config, error)
}

// A Machine holds the observed state of a running machine.
type Machine struct {
	pins.Hardware

	Address string
	// Talos is the running Talos version.
	Talos string
	Image talos.Image
	// Node is the Kubernetes Node name, and Disk is the system disk. Each is empty if the machine does not report it.
	Node, Disk string

	// config is the active machine configuration. parsed holds the settings from it that map to spec fields.
	config *machineconfig.Config
	parsed machineconfig.Input
}

// Read queries the machines at the given addresses. It omits machines that cannot be read and returns an error for each of them.
func Read(ctx context.Context, open func(address string) API, addresses []string) ([]Machine, []error) {
	machines, errs := make([]Machine, len(addresses)), make([]error, len(addresses))
	var g errgroup.Group
	g.SetLimit(maxConcurrency)
	for i, address := range addresses {
		g.Go(func() error {
			machines[i], errs[i] = readMachine(ctx, open(address), address)
			return nil
		})
	}
	_ = g.Wait() // The errors are collected in errs.
	var found []Machine
	for i, m := range machines {
		same := slices.IndexFunc(found, func(o Machine) bool { return o.IsSameMachine(m.Hardware) && o.name() == m.name() })
		switch {
		case errs[i] != nil:
		case same >= 0:
			errs[i] = fmt.Errorf("%s is a second address of machine %s at %s", m.Address, m.name(), found[same].Address)
		default:
			found = append(found, m)
		}
	}
	slices.SortStableFunc(found, func(a, b Machine) int {
		return cmp.Or(cmp.Compare(a.parsed.Role, b.parsed.Role), cmp.Compare(a.name(), b.name())) // Control plane nodes sort first.
	})
	return found, slices.DeleteFunc(errs, func(err error) bool { return err == nil })
}

func readMachine(ctx context.Context, api API, address string) (Machine, error) {
	m := Machine{Address: address}
	system, err := api.System(ctx)
	if err != nil {
		return Machine{}, err
	}
	m.UUID = system.UUID
	if m.HardwareAddresses, err = api.HardwareAddresses(ctx); err != nil {
		return Machine{}, err
	}
	if m.Talos, err = api.Version(ctx); err != nil {
		return Machine{}, err
	}
	if m.Image, err = api.Image(ctx); err != nil {
		return Machine{}, err
	}
	if m.Node, err = api.Nodename(ctx); err != nil && talos.ClassOf(err) != talos.NotFound {
		return Machine{}, err
	}
	if m.Disk, err = api.SystemDisk(ctx); err != nil && talos.ClassOf(err) != talos.NotFound {
		return Machine{}, err
	}
	config, err := api.Config(ctx)
	switch {
	case err != nil:
		return Machine{}, err
	case config.Active == nil:
		return Machine{}, fmt.Errorf("the machine at %s has no active configuration", address)
	}
	if m.config, err = machineconfig.Parse(config.Active); err == nil {
		m.parsed, err = adapt.ReadBack(m.config)
	}
	if err != nil {
		return Machine{}, fmt.Errorf("cannot parse the configuration of the machine at %s: %w", address, err)
	}
	return m, checkNotVirtual(m)
}

// checkNotVirtual rejects a machine that was reached through a virtual IP, because that address moves to other machines.
func checkNotVirtual(m Machine) error {
	network, err := m.config.Network()
	if ip, _ := netip.ParseAddr(address.Host(m.Address)); slices.Contains(network.VirtualIPs(), ip) {
		return fmt.Errorf("%s is a virtual IP, which machine %s holds at the moment", m.Address, m.name())
	}
	return err
}

// name returns the Node name of the machine, or else its hostname or address.
func (m Machine) name() string { return cmp.Or(m.Node, m.parsed.Hostname, m.Address) }

// isControlPlane reports whether the active configuration has the control plane role. It is not based on a TalosMachine spec.
func (m Machine) isControlPlane() bool { return m.parsed.Role == machineconfig.RoleControlPlane }

func (m Machine) runningImage() installer.Running {
	r := survey.RunningImage(m.Image)
	r.IsInstalled, r.Configured = true, m.parsed.InstallImage
	return r
}
