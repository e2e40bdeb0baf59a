package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/vm"
)

// faultDuration is how long a fault lasts after it is reported. It covers more than one reconcile of a changing topology.
const faultDuration = 8 * time.Second

// awaitVMsReady waits until the VMsReady condition has this status and these words. It records the wait under the given name.
func (c *classRun) awaitVMsReady(ctx context.Context, name string, status corev1.ConditionStatus, words ...string) error {
	c.recorder.record(faultChanged, name)
	err := c.await(ctx, "the topology reports: "+name, func(ctx context.Context) error {
		t, err := c.topology(ctx, c.kind, c.name)
		if err != nil {
			return err
		}
		return wants(t, topology.TypeVMsReady, status, words...)
	})
	c.recorder.record(faultReported, name)
	return err
}

// exceedQuota requests four workers while the quota allows three. The monitor detects any additional VM.
func (c *classRun) exceedQuota(ctx context.Context) error {
	c.vms.SetQuota(c.controlPlanes + 3)
	if err := c.resize(ctx, c.controlPlanes, 4); err != nil {
		return err
	}
	err := c.await(ctx, "a VM reports the quota error", func(ctx context.Context) error {
		vms, err := c.listVMs(ctx)
		if slices.ContainsFunc(vms, func(o unstructured.Unstructured) bool { return wants(&o, "Synced", corev1.ConditionFalse) == nil }) {
			return nil
		}
		return errors.Join(errors.New("no VM has failed"), err)
	})
	if err != nil {
		return err
	}
	if err := c.awaitVMsReady(ctx, "quota exceeded", corev1.ConditionFalse, topology.ReasonVMFailed, vm.QuotaExceeded); err != nil {
		return err
	}
	err = c.await(ctx, "the other workers join", func(ctx context.Context) error { return probe.NodesReady(ctx, c.admin, c.controlPlanes+3) })
	if err == nil && c.monitor.Checked() > 0 {
		return errors.New("a VM was deleted because of the quota error")
	}
	return err
}

// listIdentities returns the UID of each VM and TalosMachine, its deletion timestamp, and the address of each TalosMachine.
func (c *classRun) listIdentities(ctx context.Context) (string, error) {
	return c.quietKubectl(ctx, "get", "virtualmachines,talosmachines",
		"-o=custom-columns=NAME:.metadata.name,UID:.metadata.uid,DELETED:.metadata.deletionTimestamp,ADDRESS:.spec.forProvider.address")
}

func (c *classRun) injectFaults(ctx context.Context) error {
	before, err := c.listIdentities(ctx)
	if err != nil {
		return err
	}
	from, err := c.lab.Fleet.LastCall(ctx)
	if err != nil {
		return err
	}
	for _, f := range []struct {
		reason     string
		start, end func() error
	}{
		{
			topology.ReasonAddressLost,
			func() error { c.vms.HideAddress(c.name + "-cp-2"); return nil },
			func() error { c.vms.HideAddress(""); return nil },
		},
		{
			topology.ReasonClassNotFound,
			func() error { _, err := c.kubectl(ctx, "delete", "talosmachineclass", className); return err },
			func() error { return c.applyClass(ctx) },
		},
	} {
		for _, step := range []func() error{
			f.start,
			func() error { return c.awaitVMsReady(ctx, f.reason, corev1.ConditionFalse, f.reason) },
			func() error { return lab.Pause(ctx, faultDuration) },
			func() error { return c.nodes(ctx, secretOf(c.name), c.controlPlanes+c.workers) },
			f.end,
			func() error { return c.awaitVMsReady(ctx, "end of "+f.reason, corev1.ConditionTrue) },
		} {
			if err := step(); err != nil {
				return err
			}
		}
	}
	after, err := c.listIdentities(ctx)
	if err == nil && after != before {
		err = fmt.Errorf("the machines changed from\n%s to\n%s", before, after)
	}
	return errors.Join(err, probe.Untouched(ctx, c.lab.Fleet, "", from))
}

// findWorker returns the VM of a worker.
func (c *classRun) findWorker(ctx context.Context) (*unstructured.Unstructured, error) {
	vms, err := c.listVMs(ctx)
	i := slices.IndexFunc(vms, func(o unstructured.Unstructured) bool { return o.GetLabels()[topology.LabelPool] != "" })
	if i < 0 {
		return nil, errors.Join(errors.New("no worker has a VM"), err)
	}
	return &vms[i], nil
}

func (c *classRun) repairWorker(ctx context.Context) error {
	c.repairAfter = repairAfter
	if err := c.resize(ctx, c.controlPlanes, c.workers); err != nil {
		return err
	}
	worker, err := c.findWorker(ctx)
	if err != nil {
		return err
	}
	machine, earliest := vm.MachineName(worker), time.Now().Add(repairAfter)
	c.monitor.ExpectDead(machine)
	if err := c.lab.Fleet.SetPower(ctx, machine, false); err != nil {
		return err
	}
	err = c.await(ctx, "the Node is NotReady", func(ctx context.Context) error {
		node, err := c.admin.CoreV1().Nodes().Get(ctx, worker.GetName(), metav1.GetOptions{})
		if err == nil && probe.IsReady(node) {
			return errors.New("the Node is Ready")
		}
		return err
	})
	if err != nil {
		return err
	}
	// The Node condition has a resolution of one second, so a repair can start up to one second before this time.
	c.recorder.recordAt(time.Now().Add(repairAfter-time.Second-pollSlack), repairDue, machine)
	if err := lab.Pause(ctx, time.Until(earliest)); err != nil {
		return err
	}
	if _, err := c.admin.CoreV1().Nodes().Get(ctx, worker.GetName(), metav1.GetOptions{}); err != nil {
		return fmt.Errorf("the Node must exist until repair.after has elapsed: %w", err)
	}
	c.monitor.SetLimit(c.controlPlanes + c.workers + 1)
	return c.awaitSizeAndPods(ctx)
}

// checkTenantRefused grants the tenant every verb on VMs, so that only admission can refuse the requests. All requests are dry runs.
func (c *classRun) checkTenantRefused(ctx context.Context) error {
	if _, err := c.kubectl(ctx, "create", "rolebinding", vm.Role, "--clusterrole="+vm.Role, "--user="+tenant); err != nil {
		return err
	}
	worker, err := c.findWorker(ctx)
	if err != nil {
		return err
	}
	name := "virtualmachine/" + worker.GetName()
	if _, err := c.kubectl(ctx, "get", name, "--as="+tenant); err != nil {
		return err
	}
	for _, args := range [][]string{
		{"patch", name, "--type=merge", `--patch={"spec":{"image":"other"}}`},
		{"patch", name, "--type=merge", "--subresource=status", `--patch={"status":{"address":"` + vm.Address(worker) + `:50001"}}`},
	} {
		if err := c.refused(ctx, []string{"denied", "TalosMachineClass"}, append(args, "--dry-run=server", "--as="+tenant)...); err != nil {
			return err
		}
	}
	return nil
}

// quietKubectl runs kubectl on the management cluster, and returns its standard output without printing it.
func (e *E2E) quietKubectl(ctx context.Context, args ...string) (string, error) {
	output, err := newCommand(ctx, e.lab.Kubectl, append(args, "--kubeconfig="+e.lab.Kubeconfig)...).Output()
	if err != nil {
		return "", fmt.Errorf("cannot run kubectl %s: %w", args[0], err)
	}
	return strings.TrimSpace(string(output)), nil
}
