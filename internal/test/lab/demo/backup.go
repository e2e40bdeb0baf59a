package demo

import (
	"context"
	"errors"
	"fmt"
	"slices"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// afterBackup is a patch for all machines that no other chapter applies.
const afterBackup = "machine: {sysctls: {vm.dirty_ratio: '17'}}"

// loseManagementCluster deletes the management cluster's objects during a rollout and a worker removal, and restores them from a backup.
// The restored objects have new UIDs, no status and no deletion timestamp, and the cluster lock is gone.
func (d *Demo) loseManagementCluster(ctx context.Context) (err error) {
	if _, err := d.addLastWorker(ctx); err != nil {
		return err
	}
	if d.restoredWorker, err = d.trackRemoval(ctx, lastWorker); err != nil {
		return err
	}
	if err := d.remove(ctx, lastWorker); err != nil {
		return err
	}
	if err := d.addPatch(ctx, afterBackup); err != nil {
		return err
	}
	err = d.await(ctx, lastWorker+" is being removed", func(ctx context.Context) error {
		m, err := d.machine(ctx, lastWorker)
		if err == nil && m.GetAnnotations()[v1alpha1.AnnotationRemovalRecord] == "" {
			err = errors.New("its removal has not started")
		}
		return err
	})
	if err != nil {
		return err
	}
	// Stop the etcd watch, which would treat the lost objects as removed machines.
	if err := errors.Join(d.stopEtcdWatch(ctx), d.lab.KillProvider()); err != nil {
		return err
	}
	if err := d.kube.DeleteAllOf(ctx, &admissionv1.ValidatingWebhookConfiguration{}); err != nil { // No provider serves the webhooks now.
		return err
	}
	restored := 0
	for _, list := range []client.ObjectList{
		&v1alpha1.TalosMachineList{}, &v1alpha1.TalosClusterList{}, &v1alpha1.TalosOperationList{}, &corev1.SecretList{},
		&coordinationv1.LeaseList{},
	} {
		n, err := d.deleteAndRestore(ctx, list)
		if err != nil {
			return err
		}
		restored += n
	}
	d.printf("        restored %d objects from a backup, with new UIDs\n", restored)
	return errors.Join(d.lab.StartProvider(ctx), d.lab.AwaitProvider(ctx), d.lab.RouteWebhooksToProvider(ctx))
}

// deleteAndRestore deletes all objects of a kind, regardless of finalizers, and re-creates them as a backup would. Backups exclude
// Leases.
func (d *Demo) deleteAndRestore(ctx context.Context, of client.ObjectList) (int, error) {
	gvk, err := d.kube.GroupVersionKindFor(of)
	if err != nil {
		return 0, err
	}
	all := &unstructured.UnstructuredList{}
	all.SetGroupVersionKind(gvk)
	if err := d.kube.List(ctx, all, client.InNamespace(namespace)); err != nil {
		return 0, fmt.Errorf("cannot create a backup: %w", err)
	}
	for i := range all.Items {
		o := &all.Items[i]
		saved := backup(o)
		o.SetFinalizers(nil)
		if err := d.kube.Update(ctx, o); client.IgnoreNotFound(err) != nil {
			return 0, fmt.Errorf("cannot remove the finalizers of %s %q: %w", o.GetKind(), o.GetName(), err)
		}
		if err := d.kube.Delete(ctx, o); client.IgnoreNotFound(err) != nil {
			return 0, fmt.Errorf("cannot delete %s %q: %w", o.GetKind(), o.GetName(), err)
		}
		if o.GroupVersionKind().Group == coordinationv1.GroupName {
			continue
		}
		if err := d.kube.Create(ctx, saved); err != nil {
			return 0, fmt.Errorf("cannot restore %s %q: %w", o.GetKind(), o.GetName(), err)
		}
	}
	return len(all.Items), nil
}

// backup returns a copy of an object without the fields that common backup tools omit.
func backup(o *unstructured.Unstructured) *unstructured.Unstructured {
	saved := o.DeepCopy()
	for _, field := range []string{"uid", "resourceVersion", "generation", "creationTimestamp", "deletionTimestamp",
		"deletionGracePeriodSeconds", "managedFields", "ownerReferences"} {
		unstructured.RemoveNestedField(saved.Object, "metadata", field)
	}
	unstructured.RemoveNestedField(saved.Object, "status")
	return saved
}

// checkResumesAfterRestore checks that the rollout and the removal complete, and that no machine received any other mutating call.
func (d *Demo) checkResumesAfterRestore(ctx context.Context) error {
	r := d.restoredWorker
	err := d.await(ctx, "every machine has the change, and the worker is in maintenance mode", func(ctx context.Context) error {
		now, err := d.lab.Fleet.At(ctx, r.Before.Address)
		if err == nil && now.Stage != probe.StageMaintenance {
			err = fmt.Errorf("%s is in stage %q", lastWorker, now.Stage)
		}
		return errors.Join(err, d.checkRollout(ctx, corev1.ConditionTrue, reasons.AllUpdated))
	})
	if err != nil {
		return err
	}
	// The restored object has no deletion timestamp, so delete it again.
	if _, err := d.kubectl(ctx, "delete", "talosmachine", lastWorker); err != nil {
		return err
	}
	sent, err := d.lab.Fleet.Changes(ctx, "", r.From)
	if err != nil {
		return err
	}
	for _, c := range sent {
		if c.Method != probe.CallApply && (c.Method != probe.CallReset || c.Machine != r.Before.Name) {
			return fmt.Errorf("unexpected call %s to %s", c.Method, c.Machine)
		}
	}
	all, err := d.listMachines(ctx) // An earlier chapter may have removed a worker.
	if err != nil {
		return err
	}
	order, err := probe.InTurns(slices.DeleteFunc(sent, func(c lab.RPC) bool { return c.Machine == r.Before.Name }), probe.CallApply)
	if err == nil && len(order) != len(all) {
		err = fmt.Errorf("%d machines were changed, want %d", len(order), len(all))
	}
	return errors.Join(err, d.restartEtcdWatch(ctx))
}
