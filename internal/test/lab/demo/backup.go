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

// afterBackup is a patch for all machines that no other chapter gives them.
const afterBackup = "machine: {sysctls: {vm.dirty_ratio: '17'}}"

// managementLost loses the management cluster while a change goes out and a worker is being removed, and restores it from a backup. All
// objects have other UIDs then and no status, nobody deletes them any more, and the lock is gone.
func (d *Demo) managementLost(ctx context.Context) (err error) {
	if _, err := d.lastJoins(ctx); err != nil {
		return err
	}
	if d.restoredWorker, err = d.beginRemoval(ctx, lastWorker); err != nil {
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
			err = errors.New("its removal has not begun")
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := errors.Join(d.quorumHeld(ctx), d.lab.KillProvider()); err != nil { // Who watches takes what is lost for removed.
		return err
	}
	if err := d.kube.DeleteAllOf(ctx, &admissionv1.ValidatingWebhookConfiguration{}); err != nil { // Nobody answers them now.
		return err
	}
	restored := 0
	for _, list := range []client.ObjectList{
		&v1alpha1.TalosMachineList{}, &v1alpha1.TalosClusterList{}, &v1alpha1.TalosOperationList{}, &corev1.SecretList{},
		&coordinationv1.LeaseList{},
	} {
		n, err := d.loseAndRestore(ctx, list)
		if err != nil {
			return err
		}
		restored += n
	}
	d.sayf("        %d objects were restored from a backup, with other UIDs\n", restored)
	return errors.Join(d.lab.StartProvider(ctx), d.lab.AwaitProvider(ctx), d.lab.AskProvider(ctx))
}

// loseAndRestore deletes all objects of a kind, whatever holds them, and creates them as a backup has them. Leases are in none.
func (d *Demo) loseAndRestore(ctx context.Context, of client.ObjectList) (int, error) {
	gvk, err := d.kube.GroupVersionKindFor(of)
	if err != nil {
		return 0, err
	}
	all := &unstructured.UnstructuredList{}
	all.SetGroupVersionKind(gvk)
	if err := d.kube.List(ctx, all, client.InNamespace(namespace)); err != nil {
		return 0, fmt.Errorf("cannot make a backup: %w", err)
	}
	for i := range all.Items {
		o := &all.Items[i]
		saved := backup(o)
		o.SetFinalizers(nil)
		if err := d.kube.Update(ctx, o); client.IgnoreNotFound(err) != nil {
			return 0, fmt.Errorf("cannot lose %s %q: %w", o.GetKind(), o.GetName(), err)
		}
		if err := d.kube.Delete(ctx, o); client.IgnoreNotFound(err) != nil {
			return 0, fmt.Errorf("cannot lose %s %q: %w", o.GetKind(), o.GetName(), err)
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

// backup of an object, as the usual tools make one.
func backup(o *unstructured.Unstructured) *unstructured.Unstructured {
	saved := o.DeepCopy()
	for _, field := range []string{"uid", "resourceVersion", "generation", "creationTimestamp", "deletionTimestamp",
		"deletionGracePeriodSeconds", "managedFields", "ownerReferences"} {
		unstructured.RemoveNestedField(saved.Object, "metadata", field)
	}
	unstructured.RemoveNestedField(saved.Object, "status")
	return saved
}

// goesOn wants the change and the removal to come to their ends, and nothing else to have happened to any machine.
func (d *Demo) goesOn(ctx context.Context) error {
	r := d.restoredWorker
	err := d.await(ctx, "the change has reached everybody, and the worker is blank", func(ctx context.Context) error {
		now, err := d.lab.Fleet.At(ctx, r.Before.Address)
		if err == nil && now.Stage != probe.StageMaintenance {
			err = fmt.Errorf("%s is in stage %q", lastWorker, now.Stage)
		}
		return errors.Join(err, d.rolledOut(ctx, corev1.ConditionTrue, reasons.AllUpdated))
	})
	if err != nil {
		return err
	}
	// Nobody deletes the object any more, so that is asked for once more.
	if _, err := d.kubectl(ctx, "delete", "talosmachine", lastWorker); err != nil {
		return err
	}
	sent, err := d.lab.Fleet.Changes(ctx, "", r.From)
	if err != nil {
		return err
	}
	for _, c := range sent {
		if c.Method != probe.CallApply && (c.Method != probe.CallReset || c.Machine != r.Before.Name) {
			return fmt.Errorf("%s was sent to %s, which nobody asked for", c.Method, c.Machine)
		}
	}
	all, err := d.declared(ctx) // An earlier chapter may have removed a worker.
	if err != nil {
		return err
	}
	order, err := probe.InTurns(slices.DeleteFunc(sent, func(c lab.RPC) bool { return c.Machine == r.Before.Name }), probe.CallApply)
	if err == nil && len(order) != len(all) {
		err = fmt.Errorf("%d machines were changed, want %d", len(order), len(all))
	}
	return errors.Join(err, d.watchAgain(ctx))
}
