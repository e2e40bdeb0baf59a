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
	"sigs.k8s.io/controller-runtime/pkg/client"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/soak"
	"github.com/maesh/provider-ichor/internal/test/lab/vm"
)

const (
	// editLength is the duration of the edits of one seed.
	editLength = 3 * time.Minute
	// maxVMs covers three control planes, two workers, and a replacement in each group.
	maxVMs = 7
)

// An editRun is the state of the Edits part.
type editRun struct {
	*classRun

	// listed holds the manifests of the listed machines.
	listed []string
	wipes  *wipeMonitor
	etcd   *soak.Watch
	// operation is closed when the last operation has ended, and operationErr is then its result.
	operation    chan struct{}
	operationErr error
	operations   int
	succeeded    []v1alpha1.OperationKind
}

// runEdits runs one campaign of random edits for each seed, on one cluster.
func (e *E2E) runEdits(ctx context.Context, seeds []uint64) (err error) {
	c := &classRun{E2E: e, class: vm.Class, image: "first"}
	r := &editRun{classRun: c, wipes: &wipeMonitor{classRun: c}, operation: make(chan struct{})}
	close(r.operation)
	defer r.stop()
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		if <-r.operation; r.etcd != nil {
			err = errors.Join(err, r.etcd.Stop())
		}
	}()
	checks := []probe.Check{
		{Name: "the commands in the manual install a release, and all three packages are healthy", Run: e.install},
		{Name: "an administrator installs the VM kind and approves a class", Run: r.start},
		{Name: "a topology has VMs, listed machines and pods", Run: r.createCluster},
	}
	for _, seed := range seeds {
		checks = append(checks, probe.Check{
			Name: fmt.Sprintf("seed %d converges to its last spec, and wipes only requested machines", seed),
			Run:  func(ctx context.Context) error { return r.runCampaign(ctx, seed) },
		})
	}
	if len(seeds) > 2 { // A single campaign may miss a case by chance.
		checks = append(checks, probe.Check{Name: "the campaigns have canceled a removal, and completed each operation", Run: r.checkCoverage})
	}
	return probe.RunChecks(ctx, "soak", checks, e.out)
}

func (r *editRun) checkCoverage(context.Context) error {
	if r.wipes.canceled == 0 || !slices.Contains(r.succeeded, v1alpha1.OperationShutdown) ||
		!slices.Contains(r.succeeded, v1alpha1.OperationReset) {
		return fmt.Errorf("%s; these operations have succeeded: %q", r.wipes, r.succeeded)
	}
	return nil
}

func (r *editRun) createCluster(ctx context.Context) error {
	for i := 1; i <= 3; i++ {
		m, err := r.lab.Fleet.Add(ctx, lab.MachineSpec{Name: fmt.Sprintf("metal-%d", i), Address: fmt.Sprintf("127.10.0.%d", 240+i)})
		if err != nil {
			return err
		}
		r.listed = append(r.listed, fmt.Sprintf("{name: %s, address: %s, approved: true}", m.Name, m.Address))
	}
	r.kind, r.name = topology.KindTopology, classTopology
	r.monitor.SetLimit(maxVMs)
	if err := r.commit(ctx, soak.FirstSpec); err != nil {
		return err
	}
	err := r.await(ctx, "the PKI Secret exists", func(ctx context.Context) (err error) {
		r.admin, err = r.monitor.Connect(ctx, namespace)
		return err
	})
	if err != nil {
		return err
	}
	r.recorder.follow(r.name, r.admin)
	if err := r.await(ctx, "the cluster has its first spec", r.checkSpec); err != nil {
		return err
	}
	last, err := r.lab.Fleet.LastCall(ctx)
	if err != nil {
		return err
	}
	r.etcd, err = soak.NewWatch(ctx, soak.WatchOptions{
		Fleet: r.lab.Fleet, Kube: r.kube, ManagementEtcd: r.lab.ManagementEtcd(), After: last, MinVoters: 1,
		Cluster: client.ObjectKey{Namespace: namespace, Name: r.name},
	})
	return errors.Join(err, r.secrets.LearnAll(ctx, r.kube, namespace), r.deployPods(ctx))
}

func (r *editRun) commit(ctx context.Context, s soak.Spec) error {
	r.recordEdit()
	r.wipes.commit(s)
	return r.apply(ctx, fmt.Sprintf(`apiVersion: %s
kind: %s
metadata: {name: %s, namespace: %s}
spec:
  controlPlanes: {count: %d, from: {class: %s}}
  pools:
    - {name: %s, replicas: %d, from: {class: %[6]s, parameters: {cpus: %[9]d}}}
    - {name: %s, replicas: %d, install: {disk: /dev/sda}, machines: [%s]}
  removals: [%s]
`, topology.SchemeGroupVersion, r.kind, r.name, namespace, s.Count, className, soak.VMs, s.VMs, s.CPUs,
		soak.Listed, s.Listed, strings.Join(r.listed, ", "), s.Removal))
}

func (r *editRun) runCampaign(ctx context.Context, seed uint64) error {
	defer probe.Again(ctx, 200*time.Millisecond, r.wipes.observe).Stop()
	if err := r.commit(ctx, soak.FirstSpec); err != nil {
		return err
	}
	for _, e := range soak.NewEdits(seed, editLength) {
		if err := errors.Join(lab.Pause(ctx, e.After), r.violations()); err != nil {
			return err
		}
		if err := r.edit(ctx, e); err != nil {
			return err
		}
	}
	err := r.await(ctx, "the cluster has its last spec", func(ctx context.Context) error {
		switch {
		case r.violations() != nil:
			return nil //nolint:nilerr // Stop polling; the error is returned below.
		case r.isOperating():
			return errors.New("an operation has not ended")
		}
		return r.checkSpec(ctx)
	})
	if r.sayf("        %s\n", r.wipes); err != nil {
		_, _ = r.kubectl(ctx, "get", "talosmachines,talosoperations", "-o=wide")
		return err
	}
	return r.violations()
}

func (r *editRun) violations() error {
	errs := []error{r.wipes.err(), r.monitor.Err()}
	if !r.isOperating() {
		errs = append(errs, r.operationErr)
	}
	for _, v := range r.etcd.Broken() {
		errs = append(errs, errors.New(v))
	}
	return errors.Join(errs...)
}

func (r *editRun) isOperating() bool {
	select {
	case <-r.operation:
		return false
	default:
		return true
	}
}

func (r *editRun) edit(ctx context.Context, e soak.Edit) error {
	next, members := r.wipes.next(e)
	if e.Kind != soak.Shutdown && e.Kind != soak.Reset {
		r.sayf("      %s %s: %+v\n", time.Now().Format(time.TimeOnly), e.Kind, next)
		return r.commit(ctx, next)
	}
	workers := slices.DeleteFunc(members, func(m soak.Member) bool { return m.Group == soak.ControlPlanes || m.IsDeleted })
	if len(workers) == 0 || r.isOperating() {
		return nil
	}
	name := r.name + "-" + soak.Choose(e, workers...).Name
	r.sayf("      %s %s: %s\n", time.Now().Format(time.TimeOnly), e.Kind, name)
	r.operation = make(chan struct{})
	go func() {
		defer close(r.operation)
		r.operationErr = r.takeOutAndReturn(ctx, e.Kind, name)
	}()
	return nil
}

// takeOutAndReturn runs a Shutdown or a Reset, and then the counterpart that the manual describes. The topology may remove the machine at
// any time.
func (r *editRun) takeOutAndReturn(ctx context.Context, kind soak.EditKind, name string) error {
	m := &v1alpha1.TalosMachine{}
	if err := r.object(ctx, name, m); err != nil {
		return client.IgnoreNotFound(err)
	}
	down := map[soak.EditKind]v1alpha1.OperationKind{soak.Shutdown: v1alpha1.OperationShutdown, soak.Reset: v1alpha1.OperationReset}[kind]
	if err := r.operate(ctx, down, name); err != nil {
		return err
	}
	return r.E2E.await(ctx, name+" is back or removed", func(ctx context.Context) error {
		now := &v1alpha1.TalosMachine{}
		if err := r.object(ctx, name, now); err != nil || now.UID != m.UID {
			return client.IgnoreNotFound(err)
		}
		machine, err := r.lab.Fleet.At(ctx, now.Spec.ForProvider.Address)
		switch {
		case err != nil:
		case !machine.PoweredOn:
			err = r.lab.Fleet.SetPower(ctx, machine.Name, true)
		case machine.Stage == probe.StageMaintenance && !now.IsLeaving():
			err = r.operate(ctx, v1alpha1.OperationReinstall, name)
		case machine.Stage == probe.StageRunning:
			return nil
		}
		return errors.Join(err, fmt.Errorf("the machine is in stage %q", machine.Stage))
	})
}

// operate runs an operation to its end. Admission may refuse it, and it may fail, because the topology changes meanwhile.
func (r *editRun) operate(ctx context.Context, kind v1alpha1.OperationKind, machine string) error {
	r.operations++
	op := &v1alpha1.TalosOperation{
		Namespace: namespace, Name: fmt.Sprintf("soak-%d", r.operations),
		Spec: v1alpha1.TalosOperationSpec{
			Kind: kind, ClusterRef: v1alpha1.ClusterReference{Name: r.name}, Targets: v1alpha1.OperationTargets{Machines: []string{machine}},
		},
	}
	if err := probe.StartOperation(ctx, r.kube, op); err != nil {
		r.sayf("        the %s was refused: %v\n", kind, err)
		return lab.Pause(ctx, poll)
	}
	err := r.E2E.await(ctx, op.Name+" has ended", func(ctx context.Context) error {
		if err := r.object(ctx, op.Name, op); err != nil || op.Status.FinishedAt != nil {
			return err
		}
		return fmt.Errorf("its phase is %s: %s", op.Status.Phase, op.Status.Message)
	})
	if op.Status.Phase == v1alpha1.OperationSucceeded {
		r.succeeded = append(r.succeeded, kind)
	}
	r.sayf("        the %s of %s has the phase %s: %s\n", kind, machine, op.Status.Phase, op.Status.Message)
	return err
}

// checkSpec compares the machines, etcd, the Nodes and the topology with the last spec.
func (r *editRun) checkSpec(ctx context.Context) error {
	s := r.wipes.last()
	t, err := r.topology(ctx, r.kind, r.name)
	if err != nil {
		return err
	}
	err = errors.Join(wants(t, topology.TypeRemoval, corev1.ConditionFalse, topology.ReasonNothingToRemove), checkConverged(t),
		wants(t, topology.TypeVMsReady, corev1.ConditionTrue), r.checkHealthyMembers(ctx, s.Count),
		r.nodes(ctx, secretOf(r.name), s.Count+s.VMs+s.Listed))
	if err != nil {
		return err
	}
	return errors.Join(r.checkVMs(ctx, s), r.checkMachines(ctx, s))
}

func (r *editRun) checkVMs(ctx context.Context, s soak.Spec) error {
	vms, err := r.listVMs(ctx)
	if err != nil || len(vms) != s.Count+s.VMs {
		return errors.Join(err, fmt.Errorf("%d VMs exist", len(vms)))
	}
	for name, cpus := range workerCPUs(vms) {
		if cpus != s.CPUs {
			return fmt.Errorf("VM %s has %d CPUs", name, cpus)
		}
	}
	return nil
}

// checkMachines requires that unused machines are wiped, that the named machine is gone, and that no Node is cordoned.
func (r *editRun) checkMachines(ctx context.Context, s soak.Spec) error {
	machines, err := r.lab.Fleet.Machines(ctx)
	machines = slices.DeleteFunc(machines, func(m lab.Machine) bool { return m.Stage == probe.StageMaintenance })
	if err != nil || len(machines) != s.Count+s.VMs+s.Listed {
		return errors.Join(err, fmt.Errorf("%d machines are configured", len(machines)))
	}
	nodes, err := r.admin.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for i := range nodes.Items {
		if n := &nodes.Items[i]; n.Spec.Unschedulable || n.Name == r.name+"-"+s.Removal {
			return fmt.Errorf("the Node %s is cordoned, or should be removed", n.Name)
		}
	}
	return nil
}
