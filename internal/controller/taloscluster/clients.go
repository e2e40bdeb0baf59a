package taloscluster

import (
	"context"

	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
)

// Through opens clusters by way of connect.
func Through(c *connect.Connector) Opener { return opener{c} }

type opener struct{ connect *connect.Connector }

// Open is strict: a ProviderConfig that is missing or wrong is told, unless the cluster is being deleted.
func (o opener) Open(ctx context.Context, c *v1alpha1.TalosCluster) (Access, error) {
	a, err := o.connect.Cluster(ctx, c)
	if err != nil {
		return nil, err
	}
	return access{a}, nil
}

type access struct{ *connect.Access }

// Machine opens the Talos API of a machine of the cluster.
func (a access) Machine(address string) Machine { return a.Access.Machine(address) }

// locks are the locks of clusters behind disruption. There is no other way to them from here.
type locks struct{ *disruption.Locker }

// Acquire never completes a transition: what ends one is the removal of a control plane.
func (l locks) Acquire(ctx context.Context, cluster types.NamespacedName, h clusterlock.Holder) (Lock, error) {
	held, err := l.AcquireDisruptiveLock(ctx, cluster, h, disruption.NotExempt, 0)
	if err != nil {
		return nil, err
	}
	return held, nil
}
