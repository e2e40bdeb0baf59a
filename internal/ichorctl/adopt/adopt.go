// Package adopt declares a cluster that exists as it is: from what its machines run to the objects under which nothing would change.
// It only ever reads, and it must never write anything to a machine or to an API server.
package adopt

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// atOnce is how many machines are asked at the same time.
const atOnce = 16

// An API is the part of a Talos API that a machine is read through.
type API interface {
	System(ctx context.Context) (talos.System, error)
	Version(ctx context.Context) (string, error)
	Image(ctx context.Context) (talos.Image, error)
	Nodename(ctx context.Context) (string, error)
	SystemDisk(ctx context.Context) (string, error)
	Config(ctx context.Context) (talos.Config, error)
}

// A Machine is what one says of itself.
type Machine struct {
	Address string
	// UUID of SMBIOS.
	UUID string
	// Talos that it runs, and the schematic that its image was made from.
	Talos, Schematic string
	// Node of Kubernetes that it is, and Disk that Talos is on; empty if it does not tell.
	Node, Disk string

	// config that it runs, and what can be declared of that.
	config []byte
	says   machineconfig.Input
}

// Read machines. Those that cannot be read are left out, each with an error that names it.
func Read(ctx context.Context, open func(address string) API, addresses []string) ([]Machine, []error) {
	machines, errs := make([]Machine, len(addresses)), make([]error, len(addresses))
	var g errgroup.Group
	g.SetLimit(atOnce)
	for i, address := range addresses {
		g.Go(func() error {
			machines[i], errs[i] = read(ctx, open(address), address)
			return nil
		})
	}
	_ = g.Wait() // Errors are kept, each beside its machine.
	found := slices.DeleteFunc(machines, func(m Machine) bool { return m.config == nil })
	slices.SortStableFunc(found, func(a, b Machine) int {
		return cmp.Or(cmp.Compare(a.says.Role, b.says.Role), cmp.Compare(a.name(), b.name())) // Control planes come first.
	})
	return found, slices.DeleteFunc(errs, func(err error) bool { return err == nil })
}

func read(ctx context.Context, api API, address string) (Machine, error) {
	m := Machine{Address: address}
	system, err := api.System(ctx)
	if err != nil {
		return Machine{}, err
	}
	m.UUID = system.UUID
	if m.Talos, err = api.Version(ctx); err != nil {
		return Machine{}, err
	}
	image, err := api.Image(ctx)
	if err != nil {
		return Machine{}, err
	}
	m.Schematic = image.Schematic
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
		return Machine{}, fmt.Errorf("the machine at %s runs no configuration", address)
	}
	if m.says, err = machineconfig.ReadBack(config.Active); err != nil {
		return Machine{}, fmt.Errorf("the machine at %s: %w", address, err)
	}
	m.config = config.Active
	return m, nil
}

// name of a machine, for people: that of its Node, or else its hostname or address.
func (m Machine) name() string { return cmp.Or(m.Node, m.says.Hostname, m.Address) }

// isControlPlane reports whether a machine runs one. That is no count of those that are declared.
func (m Machine) isControlPlane() bool { return m.says.Role == machineconfig.RoleControlPlane }
