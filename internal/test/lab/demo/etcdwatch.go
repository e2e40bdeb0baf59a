package demo

import (
	"context"
	"errors"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/internal/test/lab/soak"
)

// restartEtcdWatch starts a new etcd watch after an intentional outage.
func (d *Demo) restartEtcdWatch(ctx context.Context) error {
	last, err := d.lab.Fleet.LastCall(ctx)
	return errors.Join(err, d.watchEtcd(ctx, last))
}

// watchEtcd starts to monitor etcd independently of the provider. It also checks the calls after the given sequence number.
func (d *Demo) watchEtcd(ctx context.Context, after uint64) (err error) {
	d.etcd, err = soak.NewWatch(ctx, soak.WatchOptions{
		Fleet: d.lab.Fleet, Kube: d.kube, ManagementEtcd: d.lab.ManagementEtcd(), After: after,
		Cluster: client.ObjectKey{Namespace: namespace, Name: clusterName},
		Printf:  func(format string, args ...any) { d.printf(format+"\n", args...) },
	})
	return err
}
