// Package scaffold makes the first topology of a cluster from machines that wait in maintenance mode. It asks them what they are, and must
// never change anything on one.
package scaffold

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/maesh/provider-ichor/internal/talos"
)

const (
	// atOnce is how many machines are asked at the same time.
	atOnce = 64
	// leastDisk is what Talos needs, in bytes.
	leastDisk = 10 << 30

	stageMaintenance = "maintenance"
)

// An API is what a blank machine is asked through.
type API interface {
	Status(ctx context.Context) (talos.Status, error)
	System(ctx context.Context) (talos.System, error)
	Version(ctx context.Context) (string, error)
	Disks(ctx context.Context) ([]talos.Disk, error)
}

// A Machine that waits for its configuration.
type Machine struct {
	Address, UUID string
	// Talos is the version of its boot medium, or empty if it cannot be read.
	Talos string
	Disks []talos.Disk
}

// Look at each address. Whoever cannot join is told about with what to do, in the order of the addresses.
func Look(ctx context.Context, open func(address string) API, addresses []string) (found []Machine, others []string) {
	machines, why := make([]Machine, len(addresses)), make([]string, len(addresses))
	var g errgroup.Group
	g.SetLimit(atOnce)
	for i, a := range addresses {
		g.Go(func() error {
			machines[i], why[i] = ask(ctx, open(a), a)
			return nil
		})
	}
	_ = g.Wait() // Whoever does not answer says so.
	seen := map[string]string{}
	for i, m := range machines {
		if why[i] == "" && seen[m.UUID] != "" {
			why[i] = "the same machine as at " + seen[m.UUID] + ", or its maker gave two machines the same UUID. It is left out"
		}
		if why[i] != "" {
			others = append(others, addresses[i]+": "+why[i])
			continue
		}
		seen[m.UUID] = m.Address
		found = append(found, m)
	}
	return found, others
}

// ask one machine what it is, and say why it cannot join if it cannot.
func ask(ctx context.Context, api API, at string) (m Machine, why string) {
	m.Address = at
	status, err := api.Status(ctx)
	if err == nil {
		var system talos.System
		system, err = api.System(ctx)
		m.UUID = system.UUID
	}
	switch class := talos.ClassOf(err); {
	case class == talos.CertificateRequired:
		return m, "it runs already, as a machine of some cluster. Import that cluster, or reset the machine: talosctl reset"
	case class == talos.Unreachable:
		return m, "nothing answers. Boot the machine from Talos's media, and let port 50000 through"
	case err != nil:
		return m, err.Error()
	case status.Stage != stageMaintenance:
		return m, fmt.Sprintf("it is in stage %q. Wait until it is in maintenance mode", status.Stage)
	}
	m.Talos, _ = api.Version(ctx) // The version only selects defaults.
	if m.Disks, err = api.Disks(ctx); err != nil {
		return m, err.Error()
	}
	if _, ok := m.disk(); !ok {
		return m, "it has no disk of 10 GiB or more that Talos could be installed on"
	}
	return m, ""
}

// disk that Talos is installed on: one that does not turn, and the smallest of these, so that larger ones are left for data. What is
// plugged in from outside is not for Talos.
func (m Machine) disk() (talos.Disk, bool) {
	fit := slices.DeleteFunc(slices.Clone(m.Disks), func(d talos.Disk) bool { return d.Bytes < leastDisk || d.Transport == "usb" })
	if len(fit) == 0 {
		return talos.Disk{}, false
	}
	turns := map[bool]int{true: 1}
	return slices.MinFunc(fit, func(a, b talos.Disk) int {
		return cmp.Or(cmp.Compare(turns[a.Rotational], turns[b.Rotational]), cmp.Compare(a.Bytes, b.Bytes), cmp.Compare(a.Device, b.Device))
	}), true
}
