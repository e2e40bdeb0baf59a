package demo

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// declaredMachines is the number of machines in examples/cluster/machines.yaml. Half of them are control planes.
const declaredMachines = 6

// Machines is the number of machines that the demo needs, including one spare. Machines are reused after a reset.
const Machines = declaredMachines + 1

func (d *Demo) awaitMaintenanceMode(ctx context.Context) error {
	return d.await(ctx, "all machines are in maintenance mode", func(ctx context.Context) error {
		return probe.AllBlank(ctx, d.lab.Fleet)
	})
}

// startManagement starts the management cluster and the provider.
func (d *Demo) startManagement(ctx context.Context) (err error) {
	if err := d.lab.StartManagementCluster(ctx); err != nil {
		return err
	}
	if d.keep {
		d.printf("%s", indent(InspectCommands(d.lab)))
	}
	d.kube, err = probe.Client(d.lab.Config())
	return err
}

func (d *Demo) checkNoCallsBeforeApproval(ctx context.Context) error {
	if _, err := d.kubectl(
		ctx,
		"apply",
		"-f",
		example("providerconfig.yaml"),
		"-f",
		example("cluster.yaml"),
		"-f",
		example("machines.yaml"),
	); err != nil {
		return err
	}
	err := d.await(ctx, "every machine reports that it awaits approval", func(ctx context.Context) error {
		all, err := d.listMachines(ctx)
		for i := range all {
			err = errors.Join(err, d.checkCondition(ctx, all[i].GetName(), "Ready", string(reasons.AwaitingApproval)))
		}
		return err
	})
	if err != nil {
		return err
	}
	return probe.Untouched(ctx, d.lab.Fleet, "", 0)
}

func (d *Demo) approveAndBootstrap(ctx context.Context) error {
	if err := d.lab.StartControllers(ctx); err != nil {
		return err
	}
	_, err := d.kubectl(
		ctx,
		"patch",
		"talosmachines",
		"cp-1",
		"cp-2",
		"cp-3",
		"worker-1",
		"worker-2",
		"worker-3",
		"--type=merge",
		"-p",
		`{"spec":{"forProvider":{"approved":true}}}`,
	)
	if err != nil {
		return err
	}
	err = d.await(ctx, "three voters are healthy and the cluster is Ready", func(ctx context.Context) error {
		return d.checkVoters(ctx, 3)
	})
	if err != nil {
		return err
	}
	sent, err := d.lab.Fleet.Changes(ctx, "", 0)
	if err != nil {
		return err
	}
	if n := probe.Count(sent, probe.CallBootstrap); n != 1 {
		return fmt.Errorf("the machines received %d Bootstrap calls", n)
	}
	return d.watchEtcd(ctx, 0)
}

func (d *Demo) awaitNodesReady(ctx context.Context) error {
	err := d.await(ctx, "the Kubernetes API reports every Node as Ready", func(ctx context.Context) error {
		return d.checkNodes(ctx, declaredMachines)
	})
	if err != nil {
		return err
	}
	// On a busy host, a Node can briefly miss its heartbeat.
	err = d.await(ctx, "kubectl lists every Node as Ready", func(ctx context.Context) error {
		text, err := d.kubectlDemo(ctx, "", "get", "nodes", "--no-headers")
		ready := 0
		for line := range strings.Lines(text) {
			if f := strings.Fields(line); len(f) > 1 && f[1] == "Ready" {
				ready++
			}
		}
		if err == nil && ready != declaredMachines {
			err = fmt.Errorf("kubectl lists %d Nodes as Ready, want %d", ready, declaredMachines)
		}
		return err
	})
	if err != nil {
		return err
	}
	return d.status(ctx)
}
