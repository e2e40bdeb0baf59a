package demo

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// survivesPowerCut cuts the power of every machine after a rollout, and checks that each one boots with the change.
func (d *Demo) survivesPowerCut(ctx context.Context) error {
	if err := d.stopEtcdWatch(ctx); err != nil { // The power cut interrupts etcd, so the watch ends before it.
		return err
	}
	from, err := d.lab.Fleet.LastCall(ctx)
	if err != nil {
		return err
	}
	machines, err := d.powerCycle(ctx)
	if err != nil {
		return err
	}
	err = d.await(ctx, "every machine has booted with the change", func(ctx context.Context) error {
		for _, before := range machines {
			if err := d.bootedWithChange(ctx, before); err != nil {
				return err
			}
		}
		return errors.Join(d.checkAllHealthy(ctx), d.checkRollout(ctx, corev1.ConditionTrue, reasons.AllUpdated))
	})
	if err != nil {
		return err
	}
	return errors.Join(probe.Untouched(ctx, d.lab.Fleet, "", from), d.restartEtcdWatch(ctx))
}

// powerCycle turns all machines of the cluster off and then on. It returns their state before the power cut.
func (d *Demo) powerCycle(ctx context.Context) ([]lab.Machine, error) {
	declared, err := d.listMachines(ctx)
	if err != nil {
		return nil, err
	}
	machines := make([]lab.Machine, len(declared))
	for i := range declared {
		if machines[i], err = d.simulatedMachine(ctx, declared[i].GetName()); err != nil {
			return nil, err
		}
	}
	for _, on := range []bool{false, true} {
		for _, m := range machines {
			if err := d.lab.Fleet.SetPower(ctx, m.Name, on); err != nil {
				return nil, err
			}
		}
	}
	return machines, nil
}

// bootedWithChange returns an error unless a machine is ready in a new boot and runs the sysctl of probe.Harmless.
func (d *Demo) bootedWithChange(ctx context.Context, before lab.Machine) error {
	now, err := d.lab.Fleet.At(ctx, before.Address)
	if err != nil {
		return err
	}
	if now.BootID == before.BootID || now.Stage != probe.StageRunning || !now.Ready {
		return fmt.Errorf("%s has not finished booting", before.Name)
	}
	config, err := d.activeConfig(ctx, before.Address)
	if err != nil {
		return err
	}
	if got := config.SysctlConfig()["vm.swappiness"]; got != "17" {
		return fmt.Errorf("%s runs with vm.swappiness=%q", before.Name, got)
	}
	return nil
}
