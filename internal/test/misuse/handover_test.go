package misuse

import (
	"fmt"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/logging"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/utils/clock"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/shard"
	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/test/kit/product"
)

// What kubernetes-controller-sharding writes for a ring with this name.
const (
	ring   = "ichor"
	mine   = "shard.alpha.sharding.timebertt.dev/" + ring
	moving = "drain.alpha.sharding.timebertt.dev/" + ring
)

// handedOverMidRemoval: two replicas work, and the cluster goes from one to the other and back while a control plane is removed. The
// removal goes on where it was, and nothing is done twice.
func (w *world) handedOverMidRemoval(*transcript) {
	m := w.fourthControlPlane()
	w.stop()
	endA, endB := w.startReplica("replica-a", w.hook), w.startReplica("replica-b", nil)
	w.assign("replica-a")
	o := w.watch()
	w.change(m, ns, fourth, func() { meta.AddAnnotations(m, map[string]string{hold: "replicas move"}) })
	w.allowAndDelete(fourth)
	w.awaitReason(m, ns, fourth, v1alpha1.TypeRemoval, reasons.Held)

	w.takeBack()
	w.assign("replica-b")
	w.change(m, ns, fourth, func() { meta.RemoveAnnotations(m, hold) })
	w.await("it leaves etcd", func() error {
		if sent := o.sent(); !slices.Contains(sent, "m5 EtcdLeaveCluster") {
			return fmt.Errorf("sent was %q", sent)
		}
		return nil
	})
	w.takeBack()
	w.assign("replica-a")
	w.awaitGone(m, ns, fourth)
	if sent := slices.DeleteFunc(o.sent(), func(call string) bool { return call == "m5 EtcdForfeitLeadership" }); !slices.Equal(
		sent, []string{"m5 EtcdLeaveCluster", "m5 Reset"},
	) {
		w.t.Errorf("sent was %q", sent)
	}

	w.takeBack()
	op := w.unclaimed()
	w.assign("replica-b")
	w.await("an operation begins when a replica gets its cluster", func() error {
		if w.find(op, ns, op.GetName()); op.Status.Phase != v1alpha1.OperationSucceeded {
			return fmt.Errorf("it is %s: %s", op.Status.Phase, op.Status.Message)
		}
		return nil
	})
	endA()
	endB()
	w.startProvider()
}

// startReplica starts one that works on the clusters that it is assigned.
func (w *world) startReplica(name string, hook *kit.Hook) (stop func()) {
	w.t.Helper()
	s, err := shard.Join(ring, name)
	w.must(err)
	lease, err := s.Lease(w.as(user), "default", time.Minute)
	w.must(err)
	mgr := product.Manager(w.life, w.as(user), func(o *ctrl.Options) {
		if hook != nil {
			o.WebhookServer = hook.Server()
		}
		o.LeaderElection, o.LeaderElectionResourceLockInterface, o.LeaderElectionReleaseOnCancel = true, lease, true
	})
	o := product.Options(w.life, poll)
	o.Logger, o.Clock, o.Wait, o.Shard = logging.NewLogrLogger(w.log.logger()), clock.RealClock{}, pause, s
	end := product.Start(w.ctx, w.life, mgr, o, hook)
	l := &coordinationv1.Lease{}
	w.await(name+" says that it is there", func() error {
		if !w.find(l, "default", name) || l.Labels["alpha.sharding.timebertt.dev/controllerring"] != ring ||
			ptr.Deref(l.Spec.HolderIdentity, "") != name {
			return fmt.Errorf("its Lease has labels %q and holder %q", l.Labels, ptr.Deref(l.Spec.HolderIdentity, ""))
		}
		return nil
	})
	return end
}

// assign the cluster to a replica, as the ring does.
func (w *world) assign(replica string) {
	w.t.Helper()
	c := &v1alpha1.TalosCluster{}
	w.change(c, ns, cluster, func() { meta.AddLabels(c, map[string]string{mine: replica}) })
}

// takeBack asks the replica for the cluster, as the ring does, and waits until it has given it back.
func (w *world) takeBack() {
	w.t.Helper()
	c := &v1alpha1.TalosCluster{}
	w.change(c, ns, cluster, func() { meta.AddLabels(c, map[string]string{moving: "true"}) })
	w.await("the cluster is given back", func() error {
		w.find(c, ns, cluster)
		if c.Labels[mine] != "" || c.Labels[moving] != "" {
			return fmt.Errorf("it has the labels %q", c.Labels)
		}
		return nil
	})
}

// unclaimed has somebody ask for an operation while no replica has the cluster.
func (w *world) unclaimed() *v1alpha1.TalosOperation {
	w.t.Helper()
	op := &v1alpha1.TalosOperation{
		Namespace: ns, Name: "between-replicas",
		Spec: v1alpha1.TalosOperationSpec{
			Kind: v1alpha1.OperationDefragment, ClusterRef: v1alpha1.ClusterReference{Name: cluster},
			Targets: v1alpha1.OperationTargets{Machines: []string{"cp-1"}},
		},
	}
	w.must(w.Create(w.ctx, op))
	return op
}
