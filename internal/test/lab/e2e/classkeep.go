package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/vm"
)

// replayTime exceeds the two seconds after which a deleted Usage deletes its resource by name. That cannot reach another cluster.
const replayTime = 5 * time.Second

// orphanCommand returns the kubectl arguments that remove Delete from the management policies of an object.
func orphanCommand(object string) string {
	return "patch " + object + ` --field-manager=ichorctl --type=merge -p={"spec":{"managementPolicies":` +
		`["Observe","Create","Update","LateInitialize"]}}`
}

// cancelRemoval scales the pool down by mistake while a budget blocks the drain, and then reverts the edit.
func (c *classRun) cancelRemoval(ctx context.Context) error {
	worker, err := c.findWorker(ctx)
	if err != nil {
		return err
	}
	budgets := c.admin.PolicyV1().PodDisruptionBudgets(namespace)
	budget := &policyv1.PodDisruptionBudget{
		Name: "web",
		Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{}, MaxUnavailable: new(intstr.FromInt32(0))},
	}
	isBlocked := func(ctx context.Context) error {
		t, err := c.topology(ctx, c.kind, c.name)
		if err != nil {
			return err
		}
		return wants(t, topology.TypeRemoval, corev1.ConditionTrue, reasons.DrainBlocked)
	}
	err = inOrder(
		func() error { _, err := budgets.Create(ctx, budget, metav1.CreateOptions{}); return err },
		func() error { return c.resize(ctx, c.controlPlanes, 0) },
		func() error { return c.await(ctx, "the drain is blocked", isBlocked) },
		func() error { return c.resize(ctx, c.controlPlanes, 1) },
		func() error { return c.awaitSizeAndPods(ctx) },
		func() error { return budgets.Delete(ctx, budget.Name, metav1.DeleteOptions{}) },
	)
	if err != nil {
		return err
	}
	now, err := c.findWorker(ctx)
	node, failed := c.admin.CoreV1().Nodes().Get(ctx, worker.GetName(), metav1.GetOptions{})
	if err = errors.Join(err, failed); err == nil && (now.GetUID() != worker.GetUID() || node.Spec.Unschedulable) {
		return fmt.Errorf("the worker has the VM %s instead of %s, or its Node is cordoned", now.GetName(), worker.GetName())
	}
	return err
}

// importedSecret has the PKI for an import.
const importedSecret = "handed-over"

// orphanAndImport deletes all objects of the cluster, and creates it again from its keys, its VMs and its topology.
func (c *classRun) orphanAndImport(ctx context.Context, settle func(context.Context) error) error {
	from, err := c.lab.Fleet.LastCall(ctx)
	objects, unlisted := c.quietKubectl(ctx, "get", "talosclusters,talosmachines", "-o=name")
	pki, deleted := &corev1.Secret{}, c.monitor.Checked()
	if err := errors.Join(err, unlisted, c.object(ctx, c.name+"-talos-pki", pki)); err != nil {
		return err
	}
	var commands []string
	for object := range strings.FieldsSeq(objects) {
		commands = append(commands, orphanCommand(object))
	}
	target := c.kind + "/" + c.name
	commands = append(commands, "annotate "+target+" "+v1alpha1.AnnotationAllowDelete+"=true",
		"wait "+target+" --for=condition="+topology.TypeDeletionProtected+"=false --timeout=3m")
	var saved []client.Object
	c.extraSpec = []string{"secretsRef: {name: " + importedSecret + "}"}
	err = inOrder(
		func() error { return c.kubectlAll(ctx, commands...) },
		func() (err error) { saved, err = c.saveInfrastructure(ctx); return err },
		func() error {
			return c.await(ctx, "the delete is accepted", func(ctx context.Context) error { return c.kubectlAll(ctx, "delete "+target) })
		},
		func() error { return c.await(ctx, "only the PKI Secret remains", c.checkHandedOver) },
		func() error { return lab.Pause(ctx, replayTime) },
		func() error {
			return c.kubectlAll(ctx, "patch secret "+pki.Name+` --type=merge -p={"metadata":{"finalizers":null}}`, "delete secret "+pki.Name)
		},
		func() error {
			err := c.kube.Create(ctx, &corev1.Secret{Namespace: namespace, Name: importedSecret, Data: pki.Data})
			for _, o := range saved {
				err = errors.Join(err, c.kube.Create(ctx, o))
			}
			return err
		},
		func() error {
			return c.kubectlAll(ctx, "wait virtualmachines,loadbalancers --all --for=condition=Ready")
		},
		func() error { return c.resize(ctx, c.controlPlanes, c.workers) },
		func() error { return settle(ctx) },
	)
	if err == nil && c.monitor.Checked() != deleted {
		return errors.New("a VM was destroyed")
	}
	return errors.Join(err, probe.Untouched(ctx, c.lab.Fleet, "", from))
}

// saveInfrastructure returns the VMs and the load balancer without their status.
func (c *classRun) saveInfrastructure(ctx context.Context) (saved []client.Object, err error) {
	for _, kind := range []string{"VirtualMachineList", "LoadBalancerList"} {
		list := &unstructured.UnstructuredList{}
		list.SetGroupVersionKind(vm.VirtualMachines.GroupVersion().WithKind(kind))
		err = errors.Join(err, c.kube.List(ctx, list, client.MatchingLabels{topology.LabelTopology: c.name}))
		for _, o := range list.Items {
			copied := &unstructured.Unstructured{Object: map[string]any{"spec": o.Object["spec"]}}
			copied.SetGroupVersionKind(o.GroupVersionKind())
			copied.SetNamespace(o.GetNamespace())
			copied.SetName(o.GetName())
			copied.SetLabels(o.GetLabels())
			copied.SetAnnotations(o.GetAnnotations())
			saved = append(saved, copied)
		}
	}
	return saved, err
}

func (c *classRun) checkHandedOver(ctx context.Context) error {
	const kinds = "virtualmachines,loadbalancers,usages.protection.crossplane.io,talosmachines,talosclusters"
	left, err := c.quietKubectl(ctx, "get", "-o=name", kinds)
	if err != nil || left != "" {
		return errors.Join(fmt.Errorf("objects remain: %s", left), err)
	}
	return c.checkFleet(ctx)
}
