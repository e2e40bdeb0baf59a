package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/s3"
	"github.com/maesh/provider-ichor/internal/test/lab/soak"
)

const (
	bucket = "etcd-snapshots"
	// restoreMarker is the name of a ConfigMap that must survive the restore.
	restoreMarker = "remembered"
)

// takeSnapshot uses the example manifest to store an etcd snapshot in a real S3 service.
func (d *Demo) takeSnapshot(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "ichor-s3-")
	if err != nil {
		return fmt.Errorf("cannot create a directory for snapshots: %w", err)
	}
	d.buckets = dir
	if d.store, err = s3.Start(ctx, dir, bucket, d.out); err != nil {
		return err
	}
	manifest, err := os.ReadFile(example("snapshots.yaml"))
	if err != nil {
		return fmt.Errorf("cannot read the example: %w", err)
	}
	text := strings.NewReplacer(
		"accesskey: CHANGE-ME", "accesskey: "+s3.AccessKey, "secretkey: CHANGE-ME", "secretkey: "+s3.SecretKey,
		"https://s3.example.org", d.store.Endpoint,
	).Replace(string(manifest))
	if err := d.apply(ctx, text); err != nil {
		return err
	}
	if err := d.awaitPhase(ctx, "snapshot-now", v1alpha1.OperationSucceeded); err != nil {
		return err
	}
	op, err := d.operation(ctx, "snapshot-now")
	if err != nil {
		return err
	}
	kept, err := d.store.Objects(bucket)
	size := int64(len(kept[op.Status.Snapshot.Name+".db"]))
	if err != nil || size == 0 || size != op.Status.Snapshot.Size {
		return errors.Join(err, fmt.Errorf("the stored snapshot has %d bytes, but the operation reports %d", size, op.Status.Snapshot.Size))
	}
	d.printf("        %s: %d KiB from %s, at revision %d\n",
		op.Status.Snapshot.Name, size>>10, op.Status.Snapshot.Machine, op.Status.Snapshot.Revision)
	return nil
}

// loseQuorum destroys two of the three control planes, including their disks.
func (d *Demo) loseQuorum(ctx context.Context) error {
	if err := d.stopEtcdWatch(ctx); err != nil { // The next steps break quorum on purpose.
		return err
	}
	kube, err := d.workload(ctx)
	if err != nil {
		return err
	}
	c := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: restoreMarker}}
	if _, err := kube.CoreV1().ConfigMaps(namespace).Create(ctx, c, metav1.CreateOptions{}); err != nil {
		return err
	}
	names, err := d.controlPlanes(ctx)
	if err != nil {
		return err
	}
	d.gone = names[1:]
	for _, name := range d.gone {
		m, err := d.simulatedMachine(ctx, name)
		if err != nil {
			return err
		}
		if err := d.lab.Fleet.Lose(ctx, m.Name); err != nil {
			return err
		}
	}
	err = d.await(ctx, "the cluster reports that etcd has lost quorum", func(ctx context.Context) error {
		c, err := d.cluster(ctx)
		if err != nil {
			return err
		}
		return probe.QuorumLost(c)
	})
	if err != nil {
		return err
	}
	return d.status(ctx)
}

// restoreEtcd uses the example manifest to restore etcd from the surviving control plane.
func (d *Demo) restoreEtcd(ctx context.Context) error {
	c, err := d.cluster(ctx)
	if err != nil {
		return err
	}
	manifest, err := os.ReadFile(example("restore.yaml"))
	if err != nil {
		return fmt.Errorf("cannot read the example: %w", err)
	}
	text := strings.NewReplacer("CHANGE-ME", c.Status.AtProvider.ClusterID, "[cp-2, cp-3]", "["+strings.Join(d.gone, ", ")+"]").
		Replace(string(manifest))
	if err := d.apply(ctx, text); err != nil {
		return err
	}
	if err := d.restartProviderDuring(ctx, "restore"); err != nil {
		return err
	}
	if err := d.awaitPhase(ctx, "restore", v1alpha1.OperationSucceeded); err != nil {
		return err
	}
	kube, err := d.workload(ctx)
	if err != nil {
		return err
	}
	if _, err := kube.CoreV1().ConfigMaps(namespace).Get(ctx, restoreMarker, metav1.GetOptions{}); err != nil {
		return fmt.Errorf("the cluster lost its data: %w", err)
	}
	return nil
}

// rejoinLostMachines boots the two lost control planes with empty disks, and follows the next step in their conditions.
func (d *Demo) rejoinLostMachines(ctx context.Context) error {
	for _, name := range d.gone {
		m, err := d.simulatedMachine(ctx, name)
		if err != nil {
			return err
		}
		if err := d.lab.Fleet.SetPower(ctx, m.Name, true); err != nil {
			return err
		}
		err = d.await(ctx, name+" reports that its disk is lost", func(ctx context.Context) error {
			return d.checkCondition(ctx, name, "Ready", string(reasons.DiskLost))
		})
		if err != nil {
			return err
		}
		if err := errors.Join(d.lab.Fleet.KeepDisk(ctx, m.Name), d.confirmRejoin(ctx, name)); err != nil {
			return err
		}
	}
	if err := d.awaitControlPlanes(ctx, 3); err != nil {
		return err
	}
	if _, err := d.kubectl(ctx, "delete", "secret", "snapshot-store"); err != nil {
		return err
	}
	return d.restartEtcdWatch(ctx)
}

// restartEtcdWatch starts a new etcd watch after an intentional outage.
func (d *Demo) restartEtcdWatch(ctx context.Context) error {
	last, err := d.lab.Fleet.LastCall(ctx)
	return errors.Join(err, d.watchEtcd(ctx, last))
}

// watchEtcd starts to monitor etcd independently of the provider. It also checks the calls after the given sequence number.
func (d *Demo) watchEtcd(ctx context.Context, after uint64) (err error) {
	cluster := client.ObjectKey{Namespace: namespace, Name: clusterName}
	d.etcd, err = soak.NewWatch(ctx, d.lab, d.kube, cluster, after, func(format string, args ...any) { d.printf(format+"\n", args...) })
	return err
}
