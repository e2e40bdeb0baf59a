package demo

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

const (
	// rackLabel is a Node label, which Talos can change without a reboot.
	rackLabel = "topology.example.org/rack"
	// envName is an environment variable, which Talos can change only with a reboot.
	envName  = "DEMO"
	envPatch = `{"spec":{"forProvider":{"configPatches":[{"scope":"ControlPlane","inline":"machine:\n  env:\n    DEMO: reboots\n"}]}}}`
)

func (d *Demo) changeWithoutReboot(ctx context.Context) error {
	before, err := d.simulatedMachine(ctx, "worker-1")
	if err != nil {
		return err
	}
	from, err := d.lab.Fleet.LastCall(ctx)
	if err != nil {
		return err
	}
	if _, err := d.kubectl(
		ctx,
		"patch",
		"talosmachine",
		"worker-1",
		"--type=merge",
		"-p",
		`{"spec":{"forProvider":{"node":{"labels":{"`+rackLabel+`":"r1"}}}}}`,
	); err != nil {
		return err
	}
	err = d.await(ctx, "worker-1 runs the new configuration and its Node has the label", func(ctx context.Context) error {
		runs, err := d.activeConfig(ctx, before.Address)
		if err != nil {
			return err
		}
		if got := runs.K8sNodeConfig().Labels()[rackLabel]; got != "r1" {
			return fmt.Errorf("the machine runs with label %s=%q", rackLabel, got)
		}
		return d.checkNodeLabel(ctx, before.Hostname, "r1")
	})
	if err != nil {
		return err
	}
	sent, err := d.lab.Fleet.Changes(ctx, before.Name, from)
	if err != nil {
		return err
	}
	after, err := d.simulatedMachine(ctx, "worker-1")
	if err != nil {
		return err
	}
	if after.BootID != before.BootID || probe.Count(sent, probe.CallReboot) > 0 {
		return errors.New("the machine was rebooted")
	}
	return nil
}

// activeConfig reads the active configuration from a machine, using the talosconfig from the connection Secret.
func (d *Demo) activeConfig(ctx context.Context, address string) (config.Config, error) {
	s := &corev1.Secret{}
	if err := d.object(ctx, connectionSecret, s); err != nil {
		return nil, fmt.Errorf("cannot get the connection Secret: %w", err)
	}
	credentials, err := talos.ParseTalosconfig(s.Data["talosconfig"])
	if err != nil {
		return nil, err
	}
	pool := talos.NewPool(talos.Options{})
	defer pool.Close()
	runs, err := pool.Machine(address, credentials).Config(ctx)
	if err != nil {
		return nil, err
	}
	provider, err := configloader.NewFromBytes(runs.Active)
	if err != nil {
		return nil, fmt.Errorf("cannot parse the active configuration of %s: %w", address, err)
	}
	return provider, nil
}

func (d *Demo) checkNodeLabel(ctx context.Context, node, want string) error {
	kube, err := d.workload(ctx)
	if err != nil {
		return err
	}
	n, err := kube.CoreV1().Nodes().Get(ctx, node, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if got := n.Labels[rackLabel]; got != want {
		return fmt.Errorf("Node %s has label %s=%q, want %q", node, rackLabel, got, want) //nolint:staticcheck // the kind
	}
	return nil
}

// changeWithReboot applies a change that requires a reboot to all control planes. A rebootWatch checks each reboot.
func (d *Demo) changeWithReboot(ctx context.Context) error {
	names, err := d.controlPlanes(ctx)
	if err != nil {
		return err
	}
	w, err := d.watchReboots(ctx, names, "")
	if err != nil {
		return err
	}
	defer w.Stop()
	if _, err := d.kubectl(ctx, "patch", "taloscluster", clusterName, "--type=merge", "-p", envPatch); err != nil {
		return err
	}
	err = d.await(ctx, "every control plane runs the change and is in service again", func(ctx context.Context) error {
		if err := w.violation(); err != nil {
			return nil //nolint:nilerr // Stop polling; the error is returned below.
		}
		for _, name := range names {
			if err := d.checkRebooted(ctx, name); err != nil {
				return err
			}
		}
		return d.checkVoters(ctx, len(names))
	})
	if err != nil {
		return err
	}
	w.Stop()
	for _, r := range w.order {
		d.printf("        %s rebooted: drained first, lock held, ready after %s\n", r.machine, r.took.Round(100*time.Millisecond))
	}
	return w.verdict(len(names))
}

// checkRebooted checks that a machine runs the change and that its Node is schedulable and Ready again.
func (d *Demo) checkRebooted(ctx context.Context, name string) error {
	m, err := d.simulatedMachine(ctx, name)
	if err != nil {
		return err
	}
	if m.Stage != probe.StageRunning || !m.Ready {
		return fmt.Errorf("%s is in stage %q", name, m.Stage)
	}
	runs, err := d.activeConfig(ctx, m.Address)
	if err != nil {
		return err
	}
	if runs.Machine().Env()[envName] == "" {
		return fmt.Errorf("%s does not run the change", name)
	}
	kube, err := d.workload(ctx)
	if err != nil {
		return err
	}
	n, err := kube.CoreV1().Nodes().Get(ctx, m.Hostname, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if n.Spec.Unschedulable || !probe.IsReady(n) {
		return fmt.Errorf("Node %s is cordoned or not Ready", m.Hostname) //nolint:staticcheck // the kind
	}
	return nil
}
