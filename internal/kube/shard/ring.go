package shard

import (
	"context"
	"fmt"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// What kubernetes-controller-sharding knows the Leases of replicas by, and what it writes on the objects that it assigns.
const (
	labelRing        = "alpha.sharding.timebertt.dev/controllerring"
	labelShardPrefix = "shard.alpha.sharding.timebertt.dev/"
	labelDrainPrefix = "drain.alpha.sharding.timebertt.dev/"
)

// A ring is replicas among which kubernetes-controller-sharding spreads clusters. It gives each cluster a label with the name of a replica.
// Where one is to move, it asks for it with a second label, and the replica gives it back by taking both off.
type ring struct{ name, replica string }

// Join is the clusters that a ring assigns to the replica of this name.
func Join(name, replica string) (Shard, error) {
	selector, err := labels.Parse(fmt.Sprintf("%s%s=%s,!%s%s", labelShardPrefix, name, replica, labelDrainPrefix, name))
	if err != nil {
		return Shard{}, fmt.Errorf("cannot join ring %q as %q: %w", name, replica, err)
	}
	return Shard{&part{selector: selector, ring: &ring{name: name, replica: replica}}}, nil
}

// Lease is what a replica in a ring has to hold while it works: it says that the replica is there. It is nil for all others, which elect
// a leader.
func (s Shard) Lease(api *rest.Config, namespace string, renewDeadline time.Duration) (resourcelock.Interface, error) {
	if s.part == nil || s.ring == nil {
		return nil, nil
	}
	api = rest.CopyConfig(api)
	api.Timeout = renewDeadline / 2 // One request that hangs must not cost the Lease.
	leases, err := coordinationclient.NewForConfig(api)
	if err != nil {
		return nil, fmt.Errorf("cannot reach the Leases of ring %q: %w", s.ring.name, err)
	}
	return &resourcelock.LeaseLock{
		LeaseMeta:  metav1.ObjectMeta{Namespace: namespace, Name: s.ring.replica},
		Client:     leases,
		LockConfig: resourcelock.ResourceLockConfig{Identity: s.ring.replica}, // A replica whose Lease has another holder counts as dead.
		Labels:     map[string]string{labelRing: s.ring.name},
	}, nil
}

// wantsBack reports whether this replica is asked to give a cluster back.
func (r *ring) wantsBack(c *v1alpha1.TalosCluster) bool {
	if r == nil {
		return false
	}
	_, asked := c.GetLabels()[labelDrainPrefix+r.name]
	return asked && c.GetLabels()[labelShardPrefix+r.name] == r.replica
}

// isFirst reports whether no replica that is there comes before this one. The Lease of one that is gone gets another holder, or none.
func (r *ring) isFirst(ctx context.Context, kube client.Client) (bool, error) {
	l := &coordinationv1.LeaseList{}
	if err := kube.List(ctx, l, client.MatchingLabels{labelRing: r.name}); err != nil {
		return false, fmt.Errorf("cannot list the replicas in ring %q: %w", r.name, err)
	}
	for i := range l.Items {
		name := l.Items[i].GetName()
		if name < r.replica && ptr.Deref(l.Items[i].Spec.HolderIdentity, "") == name {
			return false, nil
		}
	}
	return true, nil
}
