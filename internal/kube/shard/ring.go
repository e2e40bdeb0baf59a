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

// kubernetes-controller-sharding uses these labels to find the Leases of replicas and to assign objects.
const (
	labelRing        = "alpha.sharding.timebertt.dev/controllerring"
	labelShardPrefix = "shard.alpha.sharding.timebertt.dev/"
	labelDrainPrefix = "drain.alpha.sharding.timebertt.dev/"
)

// A ring is a set of replicas across which kubernetes-controller-sharding distributes clusters. The sharder labels each cluster with a
// replica name. To move a cluster, it adds a drain label, and the replica releases the cluster by removing both labels.
type ring struct{ name, replica string }

// Join returns the shard of the clusters that a ring assigns to the named replica.
func Join(name, replica string) (Shard, error) {
	selector, err := labels.Parse(fmt.Sprintf("%s%s=%s,!%s%s", labelShardPrefix, name, replica, labelDrainPrefix, name))
	if err != nil {
		return Shard{}, fmt.Errorf("cannot join ring %q as %q: %w", name, replica, err)
	}
	return Shard{&part{selector: selector, ring: &ring{name: name, replica: replica}}}, nil
}

// Lease returns the lock that a ring member must hold to show that it is alive. It returns nil outside a ring, where replicas use leader
// election.
func (s Shard) Lease(api *rest.Config, namespace string, renewDeadline time.Duration) (resourcelock.Interface, error) {
	if s.part == nil || s.ring == nil {
		return nil, nil
	}
	api = rest.CopyConfig(api)
	api.Timeout = renewDeadline / 2 // A single hung request must not lose the Lease.
	leases, err := coordinationclient.NewForConfig(api)
	if err != nil {
		return nil, fmt.Errorf("cannot create the Lease client for ring %q: %w", s.ring.name, err)
	}
	return &resourcelock.LeaseLock{
		LeaseMeta:  metav1.ObjectMeta{Namespace: namespace, Name: s.ring.replica},
		Client:     leases,
		LockConfig: resourcelock.ResourceLockConfig{Identity: s.ring.replica}, // The sharder treats any other holder as a dead replica.
		Labels:     map[string]string{labelRing: s.ring.name},
	}, nil
}

// isDraining reports whether the sharder has requested that this replica release a cluster.
func (r *ring) isDraining(c *v1alpha1.TalosCluster) bool {
	if r == nil {
		return false
	}
	_, draining := c.GetLabels()[labelDrainPrefix+r.name]
	return draining && c.GetLabels()[labelShardPrefix+r.name] == r.replica
}

// isFirst reports whether this replica has the lowest name among the live replicas. The Lease of a dead replica has another holder or no
// holder.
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
