package model

import (
	"context"
	"strconv"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
)

// sharedUUID is the SMBIOS UUID of every modeled machine. It is short because the guards compare it millions of times.
const sharedUUID = "u"

// strangerIndex is the hardware of a machine without a TalosMachine.
const strangerIndex = maxMachines

// hardware implements talos.IdentityReader with the hardware addresses of a machine.
type hardware []string

func (hardware) System(context.Context) (talos.System, error) {
	return talos.System{UUID: sharedUUID}, nil
}
func (h hardware) HardwareAddresses(context.Context) ([]string, error) { return h, nil }

func hardwareAddressOf(machine int) string { return strconv.Itoa(machine + 1) }

// An identities table holds the result of talos.Pin.Identify for the pin of each TalosMachine and for each machine.
type identities [maxMachines][maxMachines + 1]string

var (
	// uuids are the pinned, qualified UUIDs.
	uuids = func() (all [maxMachines]string) {
		for i := range all {
			all[i] = v1alpha1.QualifyUUID(sharedUUID, hardwareAddressOf(i))
		}
		return all
	}()
	reported = identifyAll(func(_, machine int) hardware { return hardware{hardwareAddressOf(machine)} })
	// reportedByUUIDAlone is the table of a product that finds the pinned hardware address on every machine.
	reportedByUUIDAlone = identifyAll(func(pin, _ int) hardware { return hardware{hardwareAddressOf(pin)} })
)

func identifyAll(hardwareOf func(pin, machine int) hardware) *identities {
	all := &identities{}
	for i := range all {
		for k := range all[i] {
			pin := talos.Pin{UUID: uuids[i], HardwareAddress: hardwareAddressOf(i)}
			all[i][k], _ = pin.Identify(context.Background(), hardwareOf(i, k)) // The modeled hardware returns no error.
		}
	}
	return all
}

// identities returns the table that the surveys and the proofs use.
func (r rules) identities() *identities {
	if r.broken == ignoresHardwareAddress {
		return reportedByUUIDAlone
	}
	return reported
}

// acceptsProof reports whether the machine that a call reaches, or -1 for none, passes as the machine of a TalosMachine.
func (r rules) acceptsProof(pin uint8, machine int) bool {
	table := r.identities()
	if r.broken == provesUUIDAlone {
		table = reportedByUUIDAlone
	}
	return machine >= 0 && (r.broken == forgetsToProve || table[pin][machine] == uuids[pin])
}
