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
	"sigs.k8s.io/controller-runtime/pkg/client"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/vm"
)

const (
	// outageRepairAfter is the repair delay in an outage. The worker returns lateBoot after the control plane of its host.
	outageRepairAfter, lateBoot = 40 * time.Second, 15 * time.Second
	newerTalos                  = "v1.14.1"
)

// runDomains runs the Domains part.
func (e *E2E) runDomains(ctx context.Context) error {
	c := &classRun{E2E: e, class: vm.SpreadClass, image: "first"}
	defer c.stop()
	return probe.RunChecks(ctx, "e2e", []probe.Check{
		{Name: "the commands in the manual install a release, and all three packages are healthy", Run: e.install},
		{Name: "an administrator installs the VM kind and approves a class", Run: c.start},
		{Name: "three control planes land in three failure domains, with addresses that no other namespace uses", Run: c.createSpread},
		{Name: "a canceled removal keeps its VM", Run: c.cancelRemoval},
		{Name: "a domain fails and returns: etcd keeps quorum, and the recovering worker is not deleted", Run: c.failDomain},
		{Name: "a control plane VM is destroyed, and one edit replaces it", Run: c.replaceDestroyed},
		{Name: "a handover to a second management cluster and back keeps every VM, and changes no machine", Run: c.handOver},
		{Name: "the control planes stay spread after a template change", Run: c.changeSpreadTemplate},
		{Name: "a new Talos version replaces the VMs, and upgrades none in place", Run: c.replaceForUpgrade},
		{Name: "a VM that the API server refuses does not stop the status", Run: c.refuseVM},
		{Name: "deleting the topology deletes every machine before its VM, and no objects remain", Run: c.deleteTopology},
	}, e.out)
}

func firstAddress() string {
	first, _, _ := strings.Cut(vm.Range, "-")
	return first
}

func (c *classRun) createSpread(ctx context.Context) error {
	err := c.apply(ctx, fmt.Sprintf(`apiVersion: v1
kind: ConfigMap
metadata:
  name: other-address
  namespace: kube-public
  labels: {%s: other, %s: "true"}
  annotations: {%s: '{"assignedAddress": %q}'}
`, topology.LabelClass, topology.LabelReservation, topology.AnnotationRecord, firstAddress()))
	if err != nil {
		return err
	}
	if err := c.create(ctx, topology.KindTopology, classTopology, 3, 1); err != nil {
		return err
	}
	if vms, _ := c.listVMs(ctx); slices.ContainsFunc(vms, func(o unstructured.Unstructured) bool { return vm.Field(&o, "serial") != "" }) {
		return errors.New("a VM was late-initialized")
	}
	return errors.Join(c.checkSpread(ctx), c.deployPods(ctx))
}

// checkSpread compares the hosts and the addresses of the VMs with each other and with their Nodes.
func (c *classRun) checkSpread(ctx context.Context) error {
	vms, err := c.listVMs(ctx)
	hosts, addresses := map[string]bool{}, map[string]bool{firstAddress(): true}
	for i := range vms {
		o := &vms[i]
		host, at := vm.Field(o, "host"), vm.Field(o, "address")
		node, failed := c.admin.CoreV1().Nodes().Get(ctx, o.GetName(), metav1.GetOptions{})
		if failed != nil {
			return failed
		}
		if zone := node.Labels[corev1.LabelTopologyZone]; zone != host || addresses[at] {
			return fmt.Errorf("VM %s has the spec %v and the zone %q; the addresses %v are in use", o.GetName(), o.Object["spec"], zone, addresses)
		}
		if addresses[at] = true; isControlPlane(o) {
			hosts[host] = true
		}
		c.sayf("        %s runs on %s at %s\n", o.GetName(), host, at)
	}
	if len(hosts) != c.controlPlanes {
		return errors.Join(fmt.Errorf("the control planes run on the hosts %v", hosts), err)
	}
	return err
}

func isControlPlane(o *unstructured.Unstructured) bool {
	return o.GetLabels()[topology.LabelPool] == ""
}

func (c *classRun) awaitSpread(ctx context.Context) error {
	if err := c.awaitSizeAndPods(ctx); err != nil {
		return err
	}
	return c.checkSpread(ctx)
}

func (c *classRun) changeSpreadTemplate(ctx context.Context) error {
	c.monitor.SetLimit(c.controlPlanes + c.workers + 1)
	c.image = "second"
	c.recordEdit()
	if err := c.applyClass(ctx); err != nil {
		return err
	}
	return c.awaitSpread(ctx)
}

// failDomain powers off the host of the worker for longer than the repair delay. Its control plane then returns first.
func (c *classRun) failDomain(ctx context.Context) error {
	c.repairAfter = outageRepairAfter
	before, err := c.listIdentities(ctx)
	worker, missing := c.findWorker(ctx)
	vms, unlisted := c.listVMs(ctx)
	if err := errors.Join(err, missing, unlisted, c.resize(ctx, c.controlPlanes, c.workers)); err != nil {
		return err
	}
	host := vm.Field(worker, "host")
	member := &vms[slices.IndexFunc(vms, func(o unstructured.Unstructured) bool { return isControlPlane(&o) && vm.Field(&o, "host") == host })]
	power := func(o *unstructured.Unstructured, on bool) func() error {
		return func() error { return c.lab.Fleet.SetPower(ctx, vm.MachineName(o), on) }
	}
	c.vms.SetHostDown(host)
	err = inOrder(power(member, false), power(worker, false),
		func() error {
			return c.awaitVMsReady(ctx, "host down", corev1.ConditionFalse, topology.ReasonRepairStopped)
		},
		func() error { return c.checkQuorum(ctx, member) },
		func() error { c.vms.SetHostDown(""); return nil },
		power(member, true),
		func() error { return c.awaitVMsReady(ctx, "host up", corev1.ConditionTrue) },
		func() error { return lab.Pause(ctx, lateBoot) },
		power(worker, true),
		func() error { return c.awaitSpread(ctx) },
	)
	after, failed := c.listIdentities(ctx)
	if c.repairAfter = 0; err == nil && after != before {
		err = fmt.Errorf("the machines changed from\n%s to\n%s", before, after)
	}
	return errors.Join(err, failed)
}

// checkQuorum requires a healthy etcd member on each control plane except one, and a successful write.
func (c *classRun) checkQuorum(ctx context.Context, down *unstructured.Unstructured) error {
	machines, err := c.lab.Fleet.Machines(ctx)
	if healthy := slices.DeleteFunc(machines, func(m lab.Machine) bool { return !m.EtcdHealthy }); len(healthy) != c.controlPlanes-1 {
		return errors.Join(fmt.Errorf("%d etcd members are healthy while %s is down", len(healthy), down.GetName()), err)
	}
	written := &corev1.ConfigMap{Name: "written-in-outage"}
	_, err = c.admin.CoreV1().ConfigMaps(namespace).Create(ctx, written, metav1.CreateOptions{})
	return err
}

func inOrder(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (c *classRun) replaceDestroyed(ctx context.Context) error {
	vms, err := c.listVMs(ctx)
	if err != nil {
		return err
	}
	lost := &vms[1]
	c.monitor.ExpectDead(vm.MachineName(lost))
	c.extraSpec = []string{"removals: [" + lost.GetLabels()[topology.LabelMachine] + "]"}
	return inOrder(
		func() error { return c.lab.Fleet.Destroy(ctx, vm.MachineName(lost)) },
		func() error { return c.resizeWithSurge(ctx, c.workers) },
		func() error { return c.awaitSpread(ctx) },
	)
}

// resizeWithSurge applies the topology, and allows one VM for a replacement.
func (c *classRun) resizeWithSurge(ctx context.Context, workers int) error {
	c.monitor.SetLimit(c.controlPlanes + max(workers, c.workers) + 1)
	return c.applyTopology(ctx, c.controlPlanes, workers)
}

func (c *classRun) replaceForUpgrade(ctx context.Context) error {
	from, err := c.lab.Fleet.LastCall(ctx)
	c.extraSpec = append(c.extraSpec, fmt.Sprintf("versions: {talos: %s, kubernetes: v1.35.4}", newerTalos))
	if err := errors.Join(err, c.resizeWithSurge(ctx, c.workers)); err != nil {
		return err
	}
	err = c.await(ctx, "all machines run Talos "+newerTalos, func(ctx context.Context) error {
		machines, err := c.lab.Fleet.Machines(ctx)
		if i := slices.IndexFunc(machines, func(m lab.Machine) bool { return m.TalosVersion != newerTalos }); i >= 0 {
			return fmt.Errorf("%s runs Talos %s", machines[i].Name, machines[i].TalosVersion)
		}
		return err
	})
	calls, failed := c.lab.Fleet.RPCs(ctx, from)
	if i := slices.IndexFunc(calls, func(call lab.RPC) bool { return strings.Contains(call.Method, "Upgrade") }); i >= 0 {
		return fmt.Errorf("%s was upgraded in place", calls[i].Machine)
	}
	if err := errors.Join(err, failed); err != nil {
		return err
	}
	return c.awaitSpread(ctx)
}

// refuseVM denies new VMs with the status Forbidden, as a ResourceQuota does.
func (c *classRun) refuseVM(ctx context.Context) error {
	const message = "exceeded the quota of the lab"
	policy := `apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: quota}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [lab.example.org], apiVersions: [v1], operations: [CREATE], resources: [virtualmachines]}]
  validations: [{expression: "false", reason: Forbidden, message: ` + message + `}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: quota}
spec: {policyName: quota, validationActions: [Deny]}
`
	isEnforced := func(ctx context.Context) error {
		o := &unstructured.Unstructured{}
		o.SetGroupVersionKind(vm.VirtualMachines.GroupVersion().WithKind("VirtualMachine"))
		o.SetNamespace(namespace)
		o.SetName("probe")
		if c.kube.Create(ctx, o, client.DryRunAll) == nil {
			return errors.New("a VM is admitted")
		}
		return nil
	}
	return inOrder(
		func() error { return c.apply(ctx, policy) },
		func() error { return c.await(ctx, "the quota applies", isEnforced) },
		func() error { return c.resize(ctx, c.controlPlanes, c.workers+1) },
		func() error {
			return c.awaitVMsReady(ctx, "VM refused", corev1.ConditionFalse, topology.ReasonVMFailed, message)
		},
		func() error { return c.kubectlAll(ctx, "delete validatingadmissionpolicybinding quota") },
		func() error { return c.awaitSize(ctx) },
	)
}
