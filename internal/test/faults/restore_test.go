//go:build slow

package faults

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"testing"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/informers"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// TestRestore restores a cluster twice, with real etcd members and a real API server. One informer stays open throughout.
func TestRestore(t *testing.T) {
	w := newWorld(t)
	w.declareCluster(3)
	config := &v1alpha1.ClusterProviderConfig{}
	must(t, w.Get(t.Context(), client.ObjectKey{Name: "default"}, config))
	before := config.DeepCopy()
	config.Spec.Snapshots = &v1alpha1.SnapshotStore{Directory: t.TempDir()}
	must(t, w.Patch(t.Context(), config, client.MergeFrom(before)))
	for _, name := range []string{"cp-1", "cp-2", "cp-3"} {
		w.declare(name, v1alpha1.RoleControlPlane)
	}
	w.declare("w-1", v1alpha1.RoleWorker)
	w.declare("w-2", v1alpha1.RoleWorker)
	w.ready("cp-1", "cp-2", "cp-3", "w-1", "w-2")
	sees := w.watchNotes()
	restoreSurvivor(w, sees)
	rollBack(w, sees)
}

// rollBack restores a snapshot that has a cordon of the provider, and the Node of a machine that is removed afterwards.
func rollBack(w *world, sees func(map[string]string)) {
	w.writeNote("kept", "early")
	w.runStuckPod("stuck")
	w.needReboot("w-1")
	w.awaitNode("w-1", "is cordoned", func(n *corev1.Node) bool { return n != nil && n.Spec.Unschedulable })
	snapshot := w.operate("nightly", v1alpha1.TalosOperationSpec{Kind: v1alpha1.OperationSnapshot}).Status.Snapshot.Name
	must(w.t, w.kubernetes().CoreV1().Pods(apps).Delete(w.t.Context(), "stuck", metav1.DeleteOptions{GracePeriodSeconds: new(int64)}))
	w.reconfigured("w-1")
	w.remove("w-2")
	w.removed("w-2")
	w.writeNote("kept", "late")
	w.writeNote("discarded", "late")
	sees(map[string]string{"kept": "late", "discarded": "late"})

	w.restore("rollback", v1alpha1.RestoreParameters{Snapshot: snapshot})
	sees(map[string]string{"kept": "early"})
	w.awaitNode("w-2", "is deleted", func(n *corev1.Node) bool { return n == nil })
	w.awaitNode("w-1", "is uncordoned", func(n *corev1.Node) bool { return n != nil && !n.Spec.Unschedulable })
	w.ready("cp-1", "cp-2", "cp-3", "w-1")
}

// restoreSurvivor restores the data of a member that was restarted without a quorum. The lost machines return afterwards.
func restoreSurvivor(w *world, sees func(map[string]string)) {
	w.writeNote("kept", "newer than every snapshot")
	w.etcdDoes("cp-1 has the write", readLinearizable)
	w.box("cp-2").PowerOff()
	w.box("cp-3").PowerOff()
	w.powerCycle("cp-1")
	w.eventually("the provider has observed the restart", func(ctx context.Context) error {
		m, err := w.machine(ctx, "cp-1")
		if err == nil && m.Status.AtProvider.BootID != w.box("cp-1").BootID() {
			return errors.New("the status has the earlier boot ID")
		}
		return err
	})
	w.restore("survivor", v1alpha1.RestoreParameters{Lost: []string{"cp-2", "cp-3"}})
	sees(map[string]string{"kept": "newer than every snapshot"})
	w.writeNote("kept", "restored")
	sees(map[string]string{"kept": "restored"})

	w.box("cp-2").PowerOn()
	w.box("cp-3").PowerOn()
	w.members(3)
	w.ready("cp-1", "cp-2", "cp-3")
	w.votes("cp-2")
	w.votes("cp-3")
}

func readLinearizable(ctx context.Context, c *clientv3.Client) error {
	_, err := c.Get(ctx, "health")
	return err
}

// watchNotes starts an informer, and returns a function that waits until its cache has exactly the given notes.
func (w *world) watchNotes() func(map[string]string) {
	factory := informers.NewSharedInformerFactoryWithOptions(w.kubernetes(), 0, informers.WithNamespace(apps))
	lister := factory.Core().V1().ConfigMaps().Lister()
	factory.Start(w.t.Context().Done())
	return func(want map[string]string) {
		w.t.Helper()
		w.eventually(fmt.Sprintf("the informer has %v", want), func(context.Context) error {
			all, err := lister.List(labels.Everything())
			got := map[string]string{}
			for _, c := range all {
				if note, ok := c.Data["note"]; ok {
					got[c.Name] = note
				}
			}
			if !maps.Equal(got, want) {
				return fmt.Errorf("it has %v", got)
			}
			return err
		})
	}
}

func (w *world) writeNote(name, note string) {
	w.t.Helper()
	all, c := w.kubernetes().CoreV1().ConfigMaps(apps), &corev1.ConfigMap{Data: map[string]string{"note": note}}
	c.Name = name
	w.eventually("note "+name+" is written", func(ctx context.Context) error {
		_, err := all.Update(ctx, c, metav1.UpdateOptions{})
		if kerrors.IsNotFound(err) {
			_, err = all.Create(ctx, c, metav1.CreateOptions{})
		}
		return err
	})
}

// awaitNode waits for a state of the Node of a machine, which is nil if it does not exist.
func (w *world) awaitNode(machine, what string, is func(*corev1.Node) bool) {
	w.t.Helper()
	nodes := w.kubernetes().CoreV1().Nodes()
	w.eventually("the Node of "+machine+" "+what, func(ctx context.Context) error {
		n, err := nodes.Get(ctx, hostname(machine), metav1.GetOptions{})
		if kerrors.IsNotFound(err) {
			n, err = nil, nil
		}
		if err == nil && !is(n) {
			return errors.New("it is not")
		}
		return err
	})
}

func (w *world) restore(name string, r v1alpha1.RestoreParameters) {
	w.t.Helper()
	c, err := w.cluster(w.t.Context())
	must(w.t, err)
	r.ClusterID = meta.GetExternalName(c)
	w.operate(name, v1alpha1.TalosOperationSpec{Kind: v1alpha1.OperationRestore, Restore: &r})
}

// operate creates an operation and waits until it has succeeded.
func (w *world) operate(name string, spec v1alpha1.TalosOperationSpec) *v1alpha1.TalosOperation {
	w.t.Helper()
	spec.ClusterRef.Name = clusterName
	op := &v1alpha1.TalosOperation{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}, Spec: spec}
	if err := probe.StartOperation(w.t.Context(), w, op); err != nil {
		w.t.Fatal(err)
	}
	w.eventually("operation "+name+" has succeeded", func(ctx context.Context) error {
		err := w.Get(ctx, client.ObjectKeyFromObject(op), op)
		if err == nil && op.Status.Phase != v1alpha1.OperationSucceeded {
			return fmt.Errorf("it is %s: %s", op.Status.Phase, op.Status.Message)
		}
		return err
	})
	return op
}
