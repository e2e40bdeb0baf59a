package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/vm"
)

const (
	className     = "lab"
	classClaim    = "cloud"
	classTopology = "small"
	// classPatience limits each step. The longest step replaces six machines and waits for one leader election.
	classPatience = 10 * time.Minute
	// stallLimit ends a step in which no event occurs. It is longer than a leader election.
	stallLimit = 2 * time.Minute
	// repairAfter is longer than a Node is NotReady on a busy host.
	repairAfter = 15 * time.Second
	// webPods is the number of pods that run on the workers.
	webPods = 8
)

// ClassAPIAddress returns the address at which the simulator must serve the Kubernetes API in the Class part. A load balancer listens on
// the cluster endpoint instead.
func ClassAPIAddress() netip.Addr { return netip.MustParseAddr("127.10.0.9") }

func secretOf(cluster string) string { return cluster + "-connection" }

// A classRun is the state of the Class part.
type classRun struct {
	*E2E

	vms      *vm.Provider
	monitor  *vm.Monitor
	recorder *recorder
	kills    killPlan
	cleanups []func() error

	// class returns the manifest of the class, and extraSpec holds further lines for the spec of the topology.
	class     func(name, namespace, image string) string
	extraSpec []string
	// image is the image in the VM template, and edits counts the edits of the class and the topology.
	image string
	edits int
	// The remaining fields describe the current cluster. admin is the monitor's client for it.
	kind, name             string
	controlPlanes, workers int
	repairAfter            time.Duration
	// reset is the reset field of the pool, or is empty.
	reset string
	// byAge holds the first workers of the Volumes part, the oldest first.
	byAge []string
	admin kubernetes.Interface
}

// runClass runs the Class part. It prints the measured waits even if a step fails.
func (e *E2E) runClass(ctx context.Context, skip []string) error {
	c := &classRun{E2E: e, class: vm.Class, image: "first"}
	defer c.stop()
	var checks []probe.Check
	add := func(name, description string, run func(context.Context) error) {
		if !slices.Contains(skip, name) {
			checks = append(checks, probe.Check{Name: description, Run: run})
		}
	}
	add("", "the commands in the manual install a release, and all three packages are healthy", e.install)
	add("", "an administrator installs the VM kind and approves a class", c.start)
	add("", "a tenant's claim with two counts and a class creates 3+0 VMs, a load balancer and a cluster", c.createClaim)
	add("", "the claim scales to 3+4; a quota error is reported and creates no additional VM", c.addWorkers)
	add("faults", "a lost address and a deleted class are reported, and no machine changes", c.injectFaults)
	add("scale", "the claim scales to 5+1: two control plane nodes join, and three workers are drained and deleted", c.rescale)
	add("template", "a template change replaces every VM, one at a time", c.changeTemplate)
	add("repair", "a dead worker is replaced after repair.after", c.repairWorker)
	add("", "deleting the claim deletes every machine before its VM, and no objects remain", c.deleteClaim)
	add("foreground", "a TalosTopology creates 1+1 VMs", c.createTopology)
	add("foreground", "a tenant with RBAC access to VMs cannot edit a VM or its status", c.checkTenantRefused)
	add("foreground", "foreground deletion of the topology keeps the same order", c.deleteTopology)
	reported := false
	add("", fmt.Sprintf("no step waited more than %s for the function and the provider", waitLimit), func(context.Context) error {
		reported = true
		return c.report(e.out)
	})
	err := probe.RunChecks(ctx, "e2e", checks, e.out)
	if !reported && c.recorder != nil {
		_ = c.report(e.out) // The failed step is the result.
	}
	return err
}

// SkippableSteps returns the names of the steps that the Class part can omit.
func SkippableSteps() []string {
	return []string{"faults", "scale", "template", "repair", "foreground"}
}

func (c *classRun) report(out io.Writer) error {
	c.sayf("        the monitor checked %d VM deletions; Crossplane's circuit breaker opened: %t\n",
		c.monitor.Checked(), c.recorder.wasThrottled())
	return errors.Join(c.recorder.report(out), c.monitor.Err())
}

func (c *classRun) start(ctx context.Context) (err error) {
	if err := c.apply(ctx, vm.Manifests); err != nil {
		return err
	}
	for _, args := range [][]string{
		{"apply", "-f", filepath.Join("cluster", "rbac", "tenant.yaml")},
		{"create", "rolebinding", tenant, "--clusterrole=ichor-tenant", "--user=" + tenant, "--namespace=" + namespace},
	} {
		if _, err := c.kubectl(ctx, args...); err != nil {
			return err
		}
	}
	c.monitor = &vm.Monitor{Kube: c.kube, Fleet: c.lab.Fleet, API: netip.AddrPortFrom(ClassAPIAddress(), vm.Port)}
	if c.recorder, err = startRecorder(ctx, c.lab, c.monitor, func(e event) { c.triggerKills(ctx, e) }); err != nil {
		return err
	}
	c.vms, err = vm.Start(ctx, vm.Options{
		Config: c.lab.Config(), Fleet: c.lab.Fleet, FirstAddress: ClassAPIAddress().Next(), Monitor: c.monitor,
	})
	if err != nil {
		return err
	}
	c.recordEdit()
	return c.await(ctx, "the class is accepted", c.applyClass)
}

func (c *classRun) stop() {
	if c.vms != nil {
		c.vms.Stop()
	}
	for _, stop := range slices.Backward(c.cleanups) {
		_ = stop() // The checks have ended.
	}
	if c.recorder != nil {
		c.recorder.stop()
	}
}

// await polls a check. It returns immediately after a violation, if the VM provider has failed, or if the run has stalled.
func (c *classRun) await(ctx context.Context, state string, check func(context.Context) error) error {
	var fatal error
	err := c.lab.Await(ctx, state, classPatience, func(ctx context.Context) error {
		if fatal = errors.Join(c.monitor.Err(), c.vms.Err()); fatal != nil {
			return nil //nolint:nilerr // Stop polling; the error is returned below.
		}
		err := check(ctx)
		if err != nil && time.Since(c.recorder.lastEventTime()) > stallLimit {
			fatal = fmt.Errorf("no event occurred for %s while waiting until %s: %w", stallLimit, state, err)
			return nil
		}
		return err
	})
	if err != nil {
		err = errors.Join(err, c.crossplane.Err())
	}
	return errors.Join(fatal, err)
}

func (c *classRun) applyClass(ctx context.Context) error {
	return c.apply(ctx, c.class(className, namespace, c.image))
}

func (c *classRun) recordEdit() {
	c.edits++
	c.recorder.record(edited, "edit "+strconv.Itoa(c.edits))
}

// resize applies the topology as the tenant. The monitor allows the larger of the old and the new count for each role.
func (c *classRun) resize(ctx context.Context, controlPlanes, workers int) error {
	c.monitor.SetLimit(max(controlPlanes, c.controlPlanes) + max(workers, c.workers))
	return c.applyTopology(ctx, controlPlanes, workers)
}

func (c *classRun) applyTopology(ctx context.Context, controlPlanes, workers int) error {
	c.controlPlanes, c.workers = controlPlanes, workers
	repair, extra := "", slices.Clone(c.extraSpec)
	if c.repairAfter > 0 {
		repair = fmt.Sprintf(", repair: {after: %s}", c.repairAfter)
	}
	if c.reset != "" {
		repair += ", reset: " + c.reset
	}
	if c.kind == topology.KindClaim {
		extra = append(extra, fmt.Sprintf("writeConnectionSecretToRef: {name: %s}", secretOf(c.name)))
	}
	manifest := fmt.Sprintf(`apiVersion: %s
kind: %s
metadata: {name: %s, namespace: %s}
spec:
  controlPlanes: {count: %d, from: {class: %s}}
  pools: [{name: workers, replicas: %d, from: {class: %[6]s}%[8]s}]
  %[9]s
`, topology.SchemeGroupVersion, c.kind, c.name, namespace, controlPlanes, className, workers, repair, strings.Join(extra, "\n  "))
	c.recordEdit()
	_, err := c.pipe(ctx, manifest, "apply", "-f", "-", "--as="+tenant)
	return err
}

func (c *classRun) listVMs(ctx context.Context) ([]unstructured.Unstructured, error) {
	list := &unstructured.UnstructuredList{}
	list.SetGroupVersionKind(vm.VirtualMachines.GroupVersion().WithKind("VirtualMachineList"))
	err := c.kube.List(ctx, list, client.InNamespace(namespace))
	return list.Items, err
}

// awaitSize waits until the VMs, etcd, the Nodes and the conditions of the topology all match the desired counts and template.
func (c *classRun) awaitSize(ctx context.Context) error {
	want := c.controlPlanes + c.workers
	return c.await(ctx, fmt.Sprintf("the cluster has %d+%d machines", c.controlPlanes, c.workers), func(ctx context.Context) error {
		if err := c.checkFleet(ctx); err != nil {
			return err
		}
		t, err := c.topology(ctx, c.kind, c.name)
		if err != nil {
			return err
		}
		for _, kind := range []string{topology.TypeVMsReady, topology.TypeMachinesReady, topology.TypeMachinesUpToDate, "Ready"} {
			if err := wants(t, kind, corev1.ConditionTrue); err != nil {
				return err
			}
		}
		vms, err := c.listVMs(ctx)
		if err != nil || len(vms) != want {
			return errors.Join(fmt.Errorf("%d VMs exist, want %d", len(vms), want), err)
		}
		for _, o := range vms {
			if image := vm.Field(&o, "image"); image != c.image {
				return fmt.Errorf("VM %s has the image %q, want %q", o.GetName(), image, c.image)
			}
		}
		if err := c.nodes(ctx, secretOf(c.name), want); err != nil { // The kubeconfig in the Secret uses the load balancer.
			return err
		}
		c.recorder.record(settled, "edit "+strconv.Itoa(c.edits))
		return nil
	})
}

// checkFleet compares the simulated machines with the desired counts.
func (c *classRun) checkFleet(ctx context.Context) error {
	machines, err := c.lab.Fleet.Machines(ctx)
	if err != nil {
		return err
	}
	members, running := 0, 0
	for _, m := range machines {
		if m.EtcdHealthy {
			members++
		}
		if m.Stage == probe.StageRunning {
			running++
		}
	}
	if members != c.controlPlanes || running != len(machines) || running != c.controlPlanes+c.workers {
		return fmt.Errorf("%d of %d machines are running, and %d have a healthy etcd member", running, len(machines), members)
	}
	return nil
}

func (c *classRun) create(ctx context.Context, kind, name string, controlPlanes, workers int) error {
	if err := c.connect(ctx, kind, name, controlPlanes, workers); err != nil {
		return err
	}
	return c.awaitSize(ctx)
}

// connect applies a new topology, and returns when the cluster has its keys.
func (c *classRun) connect(ctx context.Context, kind, name string, controlPlanes, workers int) error {
	c.kind, c.name, c.controlPlanes, c.workers, c.repairAfter = kind, name, 0, 0, 0
	if err := c.resize(ctx, controlPlanes, workers); err != nil {
		return err
	}
	err := c.await(ctx, "the PKI Secret exists", func(ctx context.Context) (err error) {
		c.admin, err = c.monitor.Connect(ctx, namespace)
		return err
	})
	if err != nil {
		return err
	}
	c.recorder.follow(name, c.admin)
	return c.secrets.LearnAll(ctx, c.kube, namespace)
}

func (c *classRun) createClaim(ctx context.Context) error {
	return c.create(ctx, topology.KindClaim, classClaim, 3, 0)
}

func (c *classRun) createTopology(ctx context.Context) error {
	return c.create(ctx, topology.KindTopology, classTopology, 1, 1)
}

func (c *classRun) addWorkers(ctx context.Context) error {
	if err := c.exceedQuota(ctx); err != nil {
		return err
	}
	err := c.withKills(func() error {
		c.vms.SetQuota(0)
		return c.awaitSize(ctx)
	}, plannedKill{functionPackage, vmAddress, 1})
	if err != nil {
		return err
	}
	return c.deployPods(ctx)
}

// deployPods runs pods on the workers. Each pod takes one second to stop, so a drain has to wait for it.
func (c *classRun) deployPods(ctx context.Context) error {
	labels := map[string]string{"app": "web"}
	_, err := c.admin.AppsV1().Deployments(namespace).Create(ctx, &appsv1.Deployment{
		Name: "web",
		Spec: appsv1.DeploymentSpec{
			Replicas: ptr.To[int32](webPods), Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels, Annotations: map[string]string{"simulator.ichor.maesh.dev/stop": "slow"}},
				Spec: corev1.PodSpec{
					TerminationGracePeriodSeconds: ptr.To[int64](40),
					Containers:                    []corev1.Container{{Name: "web", Image: "registry.k8s.io/pause:3.10"}},
				},
			},
		},
	}, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("cannot create a Deployment: %w", err)
	}
	return c.awaitPods(ctx)
}

func (c *classRun) awaitPods(ctx context.Context) error {
	return c.await(ctx, "all pods are ready", func(ctx context.Context) error {
		pods, err := c.admin.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		ready, nodes := 0, map[string]bool{}
		for i := range pods.Items {
			if p := &pods.Items[i]; p.DeletionTimestamp == nil && probe.Serves(p) {
				ready++
				nodes[p.Spec.NodeName] = true
			}
		}
		if ready != webPods {
			return fmt.Errorf("%d of %d pods are ready", ready, webPods)
		}
		c.sayf("        %d pods are ready on %d workers\n", ready, len(nodes))
		return nil
	})
}

func (c *classRun) rescale(ctx context.Context) error {
	return c.withKills(func() error {
		if err := c.resize(ctx, 5, 1); err != nil {
			return err
		}
		return c.awaitSizeAndPods(ctx)
	}, plannedKill{core, machineGone, 1}, plannedKill{functionPackage, machineGone, 3})
}

func (c *classRun) awaitSizeAndPods(ctx context.Context) error {
	if err := c.awaitSize(ctx); err != nil {
		return err
	}
	return c.awaitPods(ctx)
}

func (c *classRun) changeTemplate(ctx context.Context) error {
	c.monitor.SetLimit(c.controlPlanes + c.workers + 1)
	c.image = "second"
	return c.withKills(func() error {
		c.recordEdit()
		if err := c.applyClass(ctx); err != nil {
			return err
		}
		return c.awaitSizeAndPods(ctx)
	}, plannedKill{providerPackage, leaveSent, 1}, plannedKill{core, usageGone, 3})
}

func (c *classRun) deleteClaim(ctx context.Context) error {
	return c.withKills(func() error { return c.delete(ctx, "background") },
		plannedKill{core, clusterDeleting, 1}, plannedKill{functionPackage, clusterDeleting, 1},
		plannedKill{providerPackage, resetSent, 2}, plannedKill{core, machineGone, 1})
}

func (c *classRun) deleteTopology(ctx context.Context) error { return c.delete(ctx, "foreground") }

// delete allows and requests the deletion of the topology as the tenant, and waits until nothing remains.
func (c *classRun) delete(ctx context.Context, cascade string) error {
	c.monitor.ExpectTeardown()
	c.recorder.follow("", nil)
	c.recorder.record(deleteAllowed, c.name)
	if _, err := c.kubectl(ctx, "annotate", c.kind, c.name, v1alpha1.AnnotationAllowDelete+"=true", "--as="+tenant); err != nil {
		return err
	}
	err := c.await(ctx, "the delete is accepted", func(ctx context.Context) error {
		t, err := c.topology(ctx, c.kind, c.name)
		if err != nil {
			return err
		}
		if err := wants(t, topology.TypeDeletionProtected, corev1.ConditionFalse); err != nil {
			return err
		}
		_, err = c.kubectl(ctx, "delete", c.kind, c.name, "--wait=false", "--cascade="+cascade, "--as="+tenant)
		return err
	})
	if err != nil {
		return err
	}
	c.recorder.record(deleteAccepted, c.name)
	c.controlPlanes, c.workers = 0, 0
	return c.await(ctx, "no machines and no objects remain", func(ctx context.Context) error {
		if err := c.checkFleet(ctx); err != nil {
			return err
		}
		left, err := c.quietKubectl(ctx, "get", "-o=name", "virtualmachines,loadbalancers,usages.protection.crossplane.io,talosclusters")
		if err != nil || left != "" {
			return errors.Join(fmt.Errorf("objects remain: %s", left), err)
		}
		// The Secret of a handover belongs to the tenant, so the teardown keeps it.
		imported := &corev1.Secret{Namespace: namespace, Name: importedSecret}
		return errors.Join(client.IgnoreNotFound(c.kube.Delete(ctx, imported)), c.nothingRemains(ctx))
	})
}
