package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/maesh/provider-ichor/internal/test/lab/crossplane"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/vm"
)

// hubKubeconfig is the file of the second management cluster.
const hubKubeconfig = "hub.kubeconfig"

// handOver moves the cluster to a second management cluster, and back with a kill after each step.
func (c *classRun) handOver(ctx context.Context) error {
	from, err := c.lab.Fleet.LastCall(ctx)
	if err != nil {
		return err
	}
	deleted, there := c.monitor.Checked(), fmt.Sprintf("ichorctl handover %s --to %s --yes --timeout=4m", c.name, hubKubeconfig)
	script := func(text string) func(context.Context) error {
		return func(ctx context.Context) error { _, err := c.shell(ctx, text); return err }
	}
	err = sequence(ctx, c.startHub,
		func(ctx context.Context) error {
			return errors.Join(c.fails(ctx, there, "the target lacks the TalosMachineClass"),
				c.fails(ctx, "ichorctl handover "+c.name+" --to $KUBECONFIG --yes", "the same management cluster"))
		},
		func(ctx context.Context) error { return c.applyInHub(ctx, c.class(className, namespace, c.image)) },
		script(there), c.checkHandedOver,
		func(ctx context.Context) error {
			return c.fails(ctx, "kubectl get secret "+c.name+"-talos-pki", "NotFound")
		},
		script(fmt.Sprintf("ichorctl wait %s --timeout=3m --kubeconfig %s", c.name, hubKubeconfig)),
		func(ctx context.Context) error {
			_, err := c.killAfterEachStep(ctx, fmt.Sprintf("ichorctl handover %s --kubeconfig %s --to $KUBECONFIG --yes", c.name, hubKubeconfig))
			return err
		},
		c.awaitSpread)
	if err == nil && c.monitor.Checked() != deleted {
		return errors.New("a VM was destroyed")
	}
	return errors.Join(err, probe.Untouched(ctx, c.lab.Fleet, "", from))
}

// startHub starts a management cluster with Crossplane, the packages and the VM kind.
func (c *classRun) startHub(ctx context.Context) error {
	binaries, err := labkube.EnsureBinaries(ctx, c.out)
	if err != nil {
		return err
	}
	hub, err := labkube.Start(ctx, labkube.Options{
		Binaries: binaries, Dir: filepath.Join(c.lab.Dir, "hub"), Controllers: labkube.ManagementControllers(),
	})
	if err != nil {
		return err
	}
	c.cleanups = append(c.cleanups, hub.Stop)
	core, err := crossplane.Start(ctx, crossplane.Options{
		Config: hub.RESTConfig(), Dir: filepath.Join(c.lab.Dir, "hub-crossplane"), Environment: environment(Domains), Registry: c.packages,
		Out: c.out,
	})
	if err != nil {
		return err
	}
	c.cleanups = append(c.cleanups, core.Stop)
	kubeconfig, err := hub.Kubeconfig()
	if err = errors.Join(err, os.WriteFile(filepath.Join(c.workDir(), hubKubeconfig), kubeconfig, 0o600)); err == nil {
		_, err = c.shell(ctx, "ichorctl install --kubeconfig "+hubKubeconfig)
	}
	if err == nil {
		err = c.applyInHub(ctx, vm.Manifests)
	}
	return errors.Join(err, c.vms.Connect(hub.RESTConfig()))
}

func (c *classRun) applyInHub(ctx context.Context, manifests string) error {
	return c.await(ctx, "the second management cluster accepts the manifests", func(ctx context.Context) error {
		_, err := c.run(ctx, c.workDir(), manifests, c.lab.Kubectl, "apply", "-f", "-", "--kubeconfig", hubKubeconfig)
		return err
	})
}
