package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/vm"
)

const (
	databaseReplicas = 2

	statefulSet = `
metadata: {name: db}
spec:
  replicas: 2
  minReadySeconds: 1
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: db, image: "registry.k8s.io/pause:3.10", volumeMounts: [{name: data, mountPath: /data}]}]}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local, resources: {requests: {storage: 1Gi}}}`

	localVolume = `
metadata: {name: disk-%[1]s}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  storageClassName: local
  local: {path: /var/mnt/data}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [%[1]s]}]}]}}`
)

// runVolumes runs the Volumes part.
func (e *E2E) runVolumes(ctx context.Context) error {
	c := &classRun{E2E: e, class: vm.Class, image: "first"}
	defer c.stop()
	return probe.RunChecks(ctx, "e2e", []probe.Check{
		{Name: "the commands in the manual install a release, and all three packages are healthy", Run: e.install},
		{Name: "an administrator installs the VM kind and approves a class", Run: c.start},
		{Name: "a StatefulSet runs on the local volumes of two workers", Run: c.createDatabase},
		{Name: "a class edit warns about three VMs, and destroys no volume", Run: c.editUnderDatabase},
		{Name: "deleting one claim lets its machine go, and no other", Run: c.deleteFirstClaim},
		{Name: "naming the other volume completes the replacement, and the database recovers", Run: c.nameSecondVolume},
		{Name: "a teardown needs no consent for the volumes", Run: c.deleteTopology},
	}, e.out)
}

func (c *classRun) createDatabase(ctx context.Context) error {
	set := &appsv1.StatefulSet{}
	if err := errors.Join(yaml.Unmarshal([]byte(statefulSet), set), c.create(ctx, topology.KindTopology, classTopology, 1, 2)); err != nil {
		return err
	}
	if _, err := c.admin.AppsV1().StatefulSets(namespace).Create(ctx, set, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("cannot create a StatefulSet: %w", err)
	}
	return errors.Join(c.await(ctx, "the database is ready", c.isDatabaseReady), c.sortWorkers(ctx))
}

// isDatabaseReady also gives each worker one volume, as a static provisioner does.
func (c *classRun) isDatabaseReady(ctx context.Context) error {
	nodes, err := c.admin.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: "!node-role.kubernetes.io/control-plane"})
	if err != nil {
		return err
	}
	for i := range nodes.Items {
		if name, pv := nodes.Items[i].Name, (&corev1.PersistentVolume{}); strings.Contains(name, "workers") {
			err := yaml.Unmarshal(fmt.Appendf(nil, localVolume, name), pv)
			_, createErr := c.admin.CoreV1().PersistentVolumes().Create(ctx, pv, metav1.CreateOptions{})
			if err := errors.Join(err, client.IgnoreAlreadyExists(createErr)); err != nil {
				return err
			}
		}
	}
	set, err := c.admin.AppsV1().StatefulSets(namespace).Get(ctx, "db", metav1.GetOptions{})
	if err == nil && set.Status.AvailableReplicas != databaseReplicas {
		return fmt.Errorf("%d replicas are available", set.Status.AvailableReplicas)
	}
	return err
}

// sortWorkers sets byAge. The oldest VM is replaced first, and Crossplane creates the VMs in any order.
func (c *classRun) sortWorkers(ctx context.Context) error {
	vms, err := c.listVMs(ctx)
	slices.SortStableFunc(vms, func(a, b unstructured.Unstructured) int {
		return a.GetCreationTimestamp().Compare(b.GetCreationTimestamp().Time)
	})
	for _, o := range vms {
		if strings.Contains(o.GetName(), "workers") {
			c.byAge = append(c.byAge, o.GetName())
		}
	}
	return err
}

// awaitBlocked waits until the topology reports the volume of a worker, and checks that the worker then keeps running untouched.
func (c *classRun) awaitBlocked(ctx context.Context, worker string) error {
	isBlocked := func(ctx context.Context) error {
		t, err := c.topology(ctx, c.kind, c.name)
		if err != nil {
			return err
		}
		node, err := c.admin.CoreV1().Nodes().Get(ctx, worker, metav1.GetOptions{})
		if err != nil || node.Spec.Unschedulable {
			return errors.Join(err, fmt.Errorf("the Node %s is cordoned or gone", worker))
		}
		return errors.Join(c.isDatabaseReady(ctx),
			wants(t, topology.TypeRemoval, corev1.ConditionFalse, reasons.LocalVolumes, "disk-"+worker))
	}
	// The topology first checks the other machines, which may have no volumes.
	settled := func(ctx context.Context) error {
		return errors.Join(isBlocked(ctx), lab.Pause(ctx, 2*poll), isBlocked(ctx))
	}
	return c.await(ctx, "the removal of "+worker+" waits for consent", settled)
}

func (c *classRun) editUnderDatabase(ctx context.Context) error {
	preview, err := c.pipe(ctx, "", "patch", "talostopology", classTopology, "--dry-run=server", "--type=json",
		`--patch=[{"op": "add", "path": "/spec/pools/0/from/parameters", "value": {"cpus": 4}}]`)
	if err := errors.Join(err, probe.ContainsAll(preview, "replaces 2 of the 3 VMs")); err != nil {
		return err
	}
	c.monitor.SetLimit(c.controlPlanes + c.workers + 1)
	c.image = "second"
	c.recordEdit()
	warning, err := c.pipe(ctx, c.class(className, namespace, c.image), "apply", "-f", "-")
	if err := errors.Join(err, probe.ContainsAll(warning, "replaces 3 of the VMs"), c.awaitBlocked(ctx, c.byAge[0])); err != nil {
		return err
	}
	for _, command := range [][]string{{"explain", classTopology}, {"explain", c.byAge[0]}, {"plan", "remove", c.byAge[0]}} {
		text, _ := c.run(ctx, c.lab.Root(), "", c.lab.Program("ichorctl"), command...) // A blocked plan has the exit code 3.
		err = errors.Join(err, probe.ContainsAll(strings.Join(strings.Fields(text), " "), "disk-"+c.byAge[0]+" (claim default/data-db-"))
	}
	return err
}

func (c *classRun) deleteFirstClaim(ctx context.Context) error {
	pv, err := c.admin.CoreV1().PersistentVolumes().Get(ctx, "disk-"+c.byAge[0], metav1.GetOptions{})
	if err != nil {
		return err
	}
	if err := c.admin.CoreV1().PersistentVolumeClaims(namespace).Delete(ctx, pv.Spec.ClaimRef.Name, metav1.DeleteOptions{}); err != nil {
		return err
	}
	return c.awaitBlocked(ctx, c.byAge[1])
}

func (c *classRun) nameSecondVolume(ctx context.Context) error {
	c.reset = "{expendableVolumes: [disk-" + c.byAge[1] + "]}"
	if err := c.applyTopology(ctx, c.controlPlanes, c.workers); err != nil {
		return err
	}
	return errors.Join(c.awaitSize(ctx), c.await(ctx, "the database is ready", c.isDatabaseReady))
}
