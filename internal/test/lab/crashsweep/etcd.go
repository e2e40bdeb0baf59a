package crashsweep

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"filippo.io/age"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/s3"
)

const (
	bucket = "etcd-snapshots"
	// waste is how much is written to etcd and deleted again: many times what a new cluster has.
	waste = 16 << 20
)

// controlPlanes are the addresses of all of them.
func (s *sweep) controlPlanes(ctx context.Context) (addresses, names []string, err error) {
	all, err := s.machines(ctx)
	if err != nil {
		return nil, nil, err
	}
	for i := range all {
		if all[i].Spec.ForProvider.Role == v1alpha1.RoleControlPlane {
			addresses, names = append(addresses, all[i].Spec.ForProvider.Address), append(names, all[i].GetName())
		}
	}
	return addresses, names, nil
}

// withEtcd asks the member at an address itself.
func (s *sweep) withEtcd(ctx context.Context, address string, call func(*clientv3.Client) error) error {
	pki := &corev1.Secret{}
	if err := s.kube.Get(ctx, client.ObjectKey{Namespace: namespace, Name: pkiSecret}, pki); err != nil {
		return err
	}
	config, err := lab.EtcdTLS(pki.Data["secrets.yaml"])
	if err != nil {
		return err
	}
	c, err := lab.DialEtcd(ctx, lab.EtcdURL(address), config)
	if err != nil {
		return err
	}
	return errors.Join(call(c), c.Close())
}

// wasteful brings the cluster to where no member of etcd uses most of its database.
func (s *sweep) wasteful(ctx context.Context) error {
	if err := s.up(ctx); err != nil {
		return err
	}
	addresses, _, err := s.controlPlanes(ctx)
	if err != nil {
		return err
	}
	err = s.withEtcd(ctx, addresses[0], func(c *clientv3.Client) error {
		const piece = 1 << 20
		for range waste / piece {
			if _, err := c.Put(ctx, "/sweep", strings.Repeat("x", piece)); err != nil {
				return fmt.Errorf("cannot fill etcd: %w", err)
			}
		}
		gone, err := c.Delete(ctx, "/sweep")
		if err != nil {
			return fmt.Errorf("cannot empty etcd: %w", err)
		}
		_, err = c.Compact(ctx, gone.Header.Revision, clientv3.WithCompactPhysical())
		return err
	})
	if err != nil {
		return err
	}
	// Each member does that in its own time, and has nothing to give back before.
	return s.await(ctx, "the database of every etcd member is mostly unused space", func(ctx context.Context) error {
		for _, address := range addresses {
			if is, err := s.unused(ctx, address); err != nil || is <= waste/2 {
				return errors.Join(err, fmt.Errorf("the etcd member on %s has only %d unused bytes", address, is))
			}
		}
		return nil
	})
}

// unused is how many bytes the member at an address could give back.
func (s *sweep) unused(ctx context.Context, address string) (bytes int64, err error) {
	err = s.withEtcd(ctx, address, func(c *clientv3.Client) error {
		is, err := c.Status(ctx, lab.EtcdURL(address))
		if err == nil {
			bytes = is.DbSize - is.DbSizeInUse
		}
		return err
	})
	return bytes, err
}

func (s *sweep) defragment(ctx context.Context) (request, error) {
	return request{}, s.request(ctx, v1alpha1.TalosOperationSpec{
		Kind: v1alpha1.OperationDefragment, Targets: v1alpha1.OperationTargets{Role: v1alpha1.RoleControlPlane},
	})
}

// gaveBack wants each member to use most of its database.
func (s *sweep) gaveBack(ctx context.Context, _ request) error {
	if err := s.succeeded(ctx); err != nil {
		return err
	}
	addresses, _, err := s.controlPlanes(ctx)
	if err != nil {
		return err
	}
	for _, address := range addresses {
		if is, err := s.unused(ctx, address); err != nil {
			return err
		} else if is > waste/2 {
			return fmt.Errorf("the etcd member on %s still has %d unused bytes", address, is)
		}
	}
	return s.serves(ctx, declared, workers)
}

// defragmented wants one member after the other to have done so, and nothing else.
func (s *sweep) defragmented(ctx context.Context, a request) error {
	sent, err := s.lab.Fleet.Changes(ctx, "", a.From)
	if err != nil {
		return err
	}
	for _, c := range sent {
		if c.Method != probe.CallDefragment {
			return fmt.Errorf("unexpected call %s to %s", c.Method, c.Machine)
		}
	}
	order, err := probe.InTurns(sent, probe.CallDefragment)
	if err == nil && len(order) != declared {
		err = fmt.Errorf("%d members were defragmented, want %d", len(order), declared)
	}
	return err
}

// stored brings the cluster up, with a place for its snapshots.
func (s *sweep) stored(ctx context.Context) (err error) {
	if err := s.up(ctx); err != nil {
		return err
	}
	if s.store == nil {
		if s.store, err = s3.Start(ctx, filepath.Join(s.lab.Dir, "s3"), bucket, s.o.Out); err != nil {
			return err
		}
		h, err := forward("store", &rest.Config{Host: s.store.Endpoint}, s.killSwitch, nil)
		if err != nil {
			return err
		}
		if s.storeProxy, err = serve(ctx, "127.0.0.1:0", nil, h); err != nil {
			return err
		}
		keys := &corev1.Secret{ // Nothing may remain in the namespace of the cluster.
			Namespace: metav1.NamespaceSystem, Name: "snapshot-store",
			StringData: map[string]string{"accesskey": s3.AccessKey, "secretkey": s3.SecretKey},
		}
		if err := s.kube.Create(ctx, keys); err != nil {
			return err
		}
	}
	if err := s.useStore(ctx); err != nil {
		return err
	}
	return s.await(ctx, "the first automatic snapshot is stored", func(ctx context.Context) error {
		c := &v1alpha1.TalosCluster{}
		err := s.kube.Get(ctx, client.ObjectKey{Namespace: namespace, Name: clusterName}, c)
		if got := c.GetCondition(v1alpha1.TypeBackedUp); err == nil && got.Reason != reasons.PKINotSaved {
			return fmt.Errorf("BackedUp is %s: %s", got.Reason, got.Message)
		}
		return err
	})
}

// storeKey lets the sweep decrypt the snapshots without code of the provider.
var storeKey, _ = age.GenerateX25519Identity()

func (s *sweep) useStore(ctx context.Context) error {
	site := &v1alpha1.ClusterProviderConfig{}
	if err := s.kube.Get(ctx, client.ObjectKey{Name: "default"}, site); err != nil || site.Spec.Snapshots != nil {
		return err
	}
	site.Spec.Snapshots = &v1alpha1.SnapshotStore{S3: &v1alpha1.SnapshotBucket{
		Endpoint: "http://" + s.storeProxy.listener.Addr().String(), Bucket: bucket,
	}}
	site.Spec.Snapshots.Encryption = &v1alpha1.SnapshotEncryption{Recipients: []string{storeKey.Recipient().String()}}
	site.Spec.Snapshots.S3.SecretRef.Namespace, site.Spec.Snapshots.S3.SecretRef.Name = metav1.NamespaceSystem, "snapshot-store"
	return s.kube.Update(ctx, site)
}

func (s *sweep) takeSnapshot(ctx context.Context) (request, error) {
	return request{}, s.operate(ctx, v1alpha1.OperationSnapshot)
}

func (s *sweep) snapshotTaken(ctx context.Context, _ request) error {
	if err := s.succeeded(ctx); err != nil {
		return err
	}
	return s.serves(ctx, declared, workers)
}

// keptOne wants the store to have one snapshot of the operation, whole, and nothing to have been sent to any machine.
func (s *sweep) keptOne(ctx context.Context, a request) error {
	objects, err := s.store.Objects(bucket)
	if err != nil {
		return err
	}
	if objects, err = decryptSnapshots(objects); err != nil {
		return err
	}
	op := &v1alpha1.TalosOperation{}
	if err := s.kube.Get(ctx, client.ObjectKey{Namespace: namespace, Name: s.operation()}, op); err != nil {
		return err
	}
	if got := op.Status.Snapshot; got == nil || got.Size != int64(len(objects[got.Name+".db"])) {
		return fmt.Errorf("the store does not have the snapshot that the operation reports: %+v", got)
	}
	return errors.Join(wholeSnapshot(objects, s.operation()), probe.Untouched(ctx, s.lab.Fleet, "", a.From))
}

// decryptSnapshots returns the encrypted objects of a store in plain text, without the suffix .age.
func decryptSnapshots(objects map[string][]byte) (map[string][]byte, error) {
	plain := map[string][]byte{}
	for name, data := range objects {
		if name, isEncrypted := strings.CutSuffix(name, ".age"); isEncrypted {
			r, err := age.Decrypt(bytes.NewReader(data), storeKey)
			if err == nil {
				plain[name], err = io.ReadAll(r)
			}
			if err != nil {
				return nil, fmt.Errorf("cannot decrypt %s: %w", name, err)
			}
		}
	}
	return plain, nil
}

// wholeSnapshot wants one of an operation to be among the objects of a store. The last bytes of a snapshot are the sum of all others.
func wholeSnapshot(objects map[string][]byte, operation string) error {
	kept := 0
	for name, data := range objects {
		if !strings.HasSuffix(name, "-"+operation+".db") {
			continue
		}
		kept++
		at := len(data) - sha256.Size
		if at <= 0 {
			return fmt.Errorf("snapshot %s has %d bytes", name, len(data))
		}
		if sum := sha256.Sum256(data[:at]); !bytes.Equal(sum[:], data[at:]) {
			return fmt.Errorf("snapshot %s is incomplete", name)
		}
	}
	if kept != 1 {
		return fmt.Errorf("the store has %d snapshots of %s, want 1", kept, operation)
	}
	return nil
}

// quorumLost brings the cluster to where two of three control planes are gone for good, with their disks.
func (s *sweep) quorumLost(ctx context.Context) error {
	if err := s.stored(ctx); err != nil {
		return err
	}
	if err := errors.Join(s.createMarker(ctx), s.stopWatch()); err != nil {
		return err
	}
	addresses, _, err := s.controlPlanes(ctx)
	if err != nil {
		return err
	}
	for _, address := range addresses[1:] {
		m, err := s.lab.Fleet.At(ctx, address)
		if err != nil {
			return err
		}
		if err := s.lab.Fleet.Lose(ctx, m.Name); err != nil {
			return err
		}
	}
	return s.await(ctx, "the cluster reports that etcd has lost quorum", func(ctx context.Context) error {
		c := &v1alpha1.TalosCluster{}
		if err := s.kube.Get(ctx, client.ObjectKey{Namespace: namespace, Name: clusterName}, c); err != nil {
			return err
		}
		return probe.QuorumLost(c)
	})
}

// restore the cluster to what the last control plane has.
func (s *sweep) restore(ctx context.Context) (request, error) {
	c := &v1alpha1.TalosCluster{}
	if err := s.kube.Get(ctx, client.ObjectKey{Namespace: namespace, Name: clusterName}, c); err != nil {
		return request{}, err
	}
	_, names, err := s.controlPlanes(ctx)
	if err != nil {
		return request{}, err
	}
	a, err := s.about(ctx, names[0])
	if err != nil {
		return a, err
	}
	spec, err := s.exampleOperation("restore.yaml")
	if err != nil {
		return a, err
	}
	spec.Restore.ClusterID, spec.Restore.Lost = c.Status.AtProvider.ClusterID, names[1:]
	return a, s.request(ctx, spec)
}

// restored wants the cluster to know what it knew.
func (s *sweep) restored(ctx context.Context, _ request) error {
	if err := s.succeeded(ctx); err != nil {
		return err
	}
	return s.checkMarker(ctx)
}

// createMarker creates a ConfigMap that must survive the job. Each run has its own, so that older data does not pass.
func (s *sweep) createMarker(ctx context.Context) error {
	c := &corev1.ConfigMap{GenerateName: "marker-"}
	c, err := s.nodes.CoreV1().ConfigMaps(namespace).Create(ctx, c, metav1.CreateOptions{})
	s.marker = c.GetName()
	return err
}

func (s *sweep) checkMarker(ctx context.Context) error {
	if _, err := s.nodes.CoreV1().ConfigMaps(namespace).Get(ctx, s.marker, metav1.GetOptions{}); err != nil {
		return fmt.Errorf("the cluster lost its data: %w", err)
	}
	return nil
}

// beganOnce wants etcd to have begun anew once, with one member, and nothing to have been sent to anybody else.
func (s *sweep) beganOnce(ctx context.Context, a request) error {
	sent, err := s.lab.Fleet.Changes(ctx, "", a.From)
	if err != nil {
		return err
	}
	if err := restorations(sent, a.Before.Name); err != nil {
		return err
	}
	return s.withEtcd(ctx, a.Before.Address, func(c *clientv3.Client) error {
		l, err := c.MemberList(ctx)
		if err == nil && (len(l.Members) != 1 || !slices.Contains(l.Members[0].ClientURLs, lab.EtcdURL(a.Before.Address))) {
			err = fmt.Errorf("etcd has the members %v", l.Members)
		}
		return err
	})
}

// restorations wants a machine to have been wiped once, and etcd to have begun on it once, with a snapshot.
func restorations(sent []lab.RPC, machine string) error {
	for _, c := range sent {
		if c.Machine != machine || !slices.Contains([]string{probe.CallReset, probe.CallRecover, probe.CallBootstrap}, c.Method) {
			return fmt.Errorf("unexpected call %s to %s", c.Method, c.Machine)
		}
	}
	wiped, given, began := probe.Count(sent, probe.CallReset), probe.Count(sent, probe.CallRecover), probe.Count(sent, probe.CallBootstrap)
	if wiped != 1 || given < 1 || began != 1 {
		return fmt.Errorf("%s was wiped %d times, sent a snapshot %d times, and bootstrapped %d times", machine, wiped, given, began)
	}
	return nil
}
