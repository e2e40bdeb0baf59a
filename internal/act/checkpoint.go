package act

import (
	"context"
	"fmt"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// A CheckpointWriter stores a checkpoint on a machine. *talos.Client implements it.
type CheckpointWriter interface {
	SystemReader
	SetCheckpoint(ctx context.Context, value string) error
}

// WriteCheckpoint stores a checkpoint on a machine. It disrupts nothing, so it needs no lock. The next survey reads it back.
func WriteCheckpoint(ctx context.Context, c Clients, m facts.Machine, value string) error {
	session := c.Session(m.Address)
	defer session.Close()
	err := verifyIdentity(ctx, Target{Name: m.Name, UUID: m.UUID, HardwareAddress: m.HardwareAddress}, session)
	if err == nil {
		err = session.SetCheckpoint(ctx, value)
	}
	if err != nil {
		return fmt.Errorf("cannot write the checkpoint to %q: %w", m.Name, err)
	}
	return nil
}
