package talosoperation

import (
	"bytes"
	"context"
	"fmt"
	"sync"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/rotation"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// maxProbes is how many machines are queried concurrently.
const maxProbes = 32

// probeMachines queries every machine of a rotation, uncached. It returns why machines do not serve clients as the current phase requires,
// and the phases of their configurations. Before the first phase, it only checks that the machines are reachable.
func probeMachines(
	ctx context.Context, f facts.Cluster, c Clients,
) (missing map[facts.MachineID]string, progress map[facts.MachineID]rotation.Progress) {
	var mu sync.Mutex
	var all sync.WaitGroup
	missing, progress = map[facts.MachineID]string{}, map[facts.MachineID]rotation.Progress{}
	slots, bundle := make(chan struct{}, maxProbes), c.Bundle()
	for _, m := range rotation.Targets(f) {
		all.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			p, err := probeMachine(ctx, c, bundle, m)
			mu.Lock()
			defer mu.Unlock()
			if progress[m.ID] = p; err != nil {
				missing[m.ID] = err.Error()
			}
		})
	}
	all.Wait()
	return missing, progress
}

// probeMachine returns the phases of one machine, and an error unless the machine serves clients as the current phase requires.
func probeMachine(ctx context.Context, c Clients, b *machineconfig.Bundle, m facts.Machine) (rotation.Progress, error) {
	api := c.Machine(m.Address)
	system, err := api.System(ctx)
	if err != nil || b.Rotation() == nil {
		return rotation.Progress{}, err
	}
	if m.UUID != "" && system.UUID != m.UUID {
		return rotation.Progress{}, fmt.Errorf("the machine at its address has UUID %s, expected %s", system.UUID, m.UUID)
	}
	config, err := api.Config(ctx)
	if err != nil {
		return rotation.Progress{}, err
	}
	return progressOf(b, config), c.TakenOn(ctx, m.Address)
}

func progressOf(b *machineconfig.Bundle, config talos.Config) rotation.Progress {
	p := rotation.Progress{Running: phaseOf(b, config.Active)}
	switch disk, known := config.OnDisk(); {
	case !known:
		p.Disk = facts.Unknown[string]("the machine has only received configurations in try mode since it booted")
	case bytes.Equal(disk, config.Active):
		p.Disk = p.Running
	default:
		p.Disk = phaseOf(b, disk)
	}
	return p
}

func phaseOf(b *machineconfig.Bundle, config []byte) facts.Known[string] {
	phase, err := b.PhaseOf(config)
	if err != nil {
		return facts.Unknown[string](err.Error())
	}
	return facts.Of(string(phase))
}
