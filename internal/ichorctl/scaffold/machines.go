// Package scaffold generates the initial topology of a cluster from machines in maintenance mode. It queries their hardware and must
// never modify them.
package scaffold

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/maesh/provider-ichor/internal/ichorctl/pins"
	"github.com/maesh/provider-ichor/internal/talos"
)

const (
	// maxConcurrency is the number of machines that are queried concurrently.
	maxConcurrency = 64
	// minDiskSize is the minimum size of a Talos install disk in bytes.
	minDiskSize = 10 << 30

	stageMaintenance = "maintenance"

	// Unreachable is the reason for skipping an address that does not respond.
	Unreachable = "the machine is unreachable. Boot it from Talos installation media, and allow traffic to port 50000"
)

// An API is the part of the Talos API that is used to query a machine in maintenance mode.
type API interface {
	Status(ctx context.Context) (talos.Status, error)
	System(ctx context.Context) (talos.System, error)
	HardwareAddresses(ctx context.Context) ([]string, error)
	Image(ctx context.Context) (talos.Image, error)
	Version(ctx context.Context) (string, error)
	Disks(ctx context.Context) ([]talos.Disk, error)
	Links(ctx context.Context) ([]talos.Link, error)
}

// A Machine describes a machine in maintenance mode.
type Machine struct {
	pins.Hardware

	Address string
	// Image describes the boot medium. It is empty if it cannot be read.
	Image talos.Image
	// Talos is the Talos version of the boot medium, or empty if it cannot be read.
	Talos string
	Disks []talos.Disk
	Links []talos.Link
}

// Discover queries each address and returns the usable machines. For each other address, it returns the reason and the next step. Both
// results are in address order.
func Discover(ctx context.Context, open func(address string) API, addresses []string) (found []Machine, others []string) {
	machines, why := make([]Machine, len(addresses)), make([]string, len(addresses))
	var g errgroup.Group
	g.SetLimit(maxConcurrency)
	for i, a := range addresses {
		g.Go(func() error {
			machines[i], why[i] = probeMachine(ctx, open(a), a)
			return nil
		})
	}
	_ = g.Wait() // The failures are collected in why.
	for i, m := range machines {
		if same := slices.IndexFunc(found, func(o Machine) bool { return o.IsSameMachine(m.Hardware) }); why[i] == "" && same >= 0 {
			why[i] = "the UUID is the same as at " + found[same].Address + ", and the hardware addresses do not distinguish them. Both " +
				"addresses probably belong to one machine"
		}
		if why[i] != "" {
			others = append(others, addresses[i]+": "+why[i])
			continue
		}
		found = append(found, m)
	}
	return found, others
}

// probeMachine queries one machine. If the machine cannot join a cluster, it also returns the reason.
func probeMachine(ctx context.Context, api API, at string) (m Machine, why string) {
	m.Address = at
	status, err := api.Status(ctx)
	if err == nil {
		var system talos.System
		system, err = api.System(ctx)
		m.UUID = system.UUID
	}
	switch class := talos.ClassOf(err); {
	case class == talos.CertificateRequired:
		return m, "the machine already belongs to a cluster. Import that cluster, or reset the machine: talosctl reset"
	case class == talos.Unreachable:
		return m, Unreachable
	case err != nil:
		return m, err.Error()
	case status.Stage != stageMaintenance:
		return m, fmt.Sprintf("the machine is in stage %q. Wait until it is in maintenance mode", status.Stage)
	}
	m.Talos, _ = api.Version(ctx)                 // The version only selects defaults.
	if image, err := api.Image(ctx); err == nil { // Without an installer, the provider also keeps the schematic of the boot medium.
		m.Image = image
	}
	if m.HardwareAddresses, err = api.HardwareAddresses(ctx); err != nil {
		return m, err.Error()
	}
	if m.Links, err = api.Links(ctx); err != nil {
		return m, err.Error()
	}
	if m.Disks, err = api.Disks(ctx); err != nil {
		return m, err.Error()
	}
	if _, ok := m.selectDisk(); !ok {
		return m, "the machine has no suitable install disk of at least 10 GiB"
	}
	return m, ""
}

// selectDisk returns the install disk. It prefers non-rotational disks and then the smallest disk, to leave larger disks for data. It
// ignores USB disks.
func (m Machine) selectDisk() (talos.Disk, bool) {
	fit := slices.DeleteFunc(slices.Clone(m.Disks), func(d talos.Disk) bool { return d.Bytes < minDiskSize || d.Transport == "usb" })
	if len(fit) == 0 {
		return talos.Disk{}, false
	}
	rank := map[bool]int{true: 1}
	return slices.MinFunc(fit, func(a, b talos.Disk) int {
		return cmp.Or(cmp.Compare(rank[a.Rotational], rank[b.Rotational]), cmp.Compare(a.Bytes, b.Bytes), cmp.Compare(a.Device, b.Device))
	}), true
}
