package act

import (
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
)

// Connected implements Clients over the network.
type Connected struct{ *connect.Access }

// Machine implements Clients.
func (c Connected) Machine(address string) Machine { return c.Access.Machine(address) }

// Session implements Clients.
func (c Connected) Session(address string) Session { return c.Access.Machine(address).Session() }

// MaintenanceSession implements Clients.
func (c Connected) MaintenanceSession(address, fingerprint string) MaintenanceSession {
	return c.Maintenance(address, fingerprint).Session()
}

// Drain returns the default drain settings.
func (c Connected) Drain() v1alpha1.MachineDrain { return c.Settings.Drain }

// ImageFactory returns the default image factory host.
func (c Connected) ImageFactory() string { return c.Settings.ImageFactory }

// KeepsSnapshots reports whether a snapshot store is configured.
func (c Connected) KeepsSnapshots() bool { return c.Settings.KeepsSnapshots }
