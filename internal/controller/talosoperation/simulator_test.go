package talosoperation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"strconv"
	"testing"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	kubefake "k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
	"github.com/maesh/provider-ichor/internal/migrate"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

// TestRestoreWithRealEtcd restores a cluster whose only survivor was restarted without a quorum. A key that was written after the last
// snapshot must survive.
func TestRestoreWithRealEtcd(t *testing.T) {
	kit.SkipIfShort(t)
	s := newSimulation(t)
	survivor := s.fleet.Machines()[0]
	api := s.access.Machine(survivor.Address().String())
	s.await("etcd is bootstrapped", func(ctx context.Context) error {
		if state, _ := survivor.EtcdState(); state != "Preparing" {
			return fmt.Errorf("etcd is in state %q", state)
		}
		return api.Bootstrap(ctx)
	})
	s.await("all machines are ready", func(context.Context) error {
		for _, m := range s.fleet.Machines() {
			if _, healthy := m.EtcdState(); !healthy || !m.Ready() {
				return fmt.Errorf("%s is not ready", m.Name())
			}
		}
		return nil
	})
	s.operate("nightly", v1alpha1.TalosOperationSpec{Kind: v1alpha1.OperationSnapshot})

	etcd, err := s.fleet.Etcd(survivor.Name())
	s.must(err)
	defer func() { _ = etcd.Close() }()
	s.await("the key is written", func(ctx context.Context) error {
		_, err := etcd.Put(ctx, "key", "written after the snapshot")
		return err
	})
	for _, m := range s.fleet.Machines()[1:] {
		m.PowerOff()
	}
	survivor.PowerOff()
	survivor.PowerOn()
	s.await("the survivor runs etcd", func(context.Context) error {
		if state, _ := survivor.EtcdState(); state != "Running" || !survivor.APIUp() {
			return fmt.Errorf("etcd is in state %q", state)
		}
		return nil
	})
	if _, err := api.EtcdStatus(t.Context()); err == nil {
		t.Fatal("a member that was restarted without a quorum reports its status")
	}

	s.operate("restore", v1alpha1.TalosOperationSpec{Kind: v1alpha1.OperationRestore, Restore: &v1alpha1.RestoreParameters{
		ClusterID: s.access.Bundle().ClusterID(), Lost: []string{"cp-2", "cp-3"},
	}})
	s.await("etcd responds", func(ctx context.Context) error {
		got, err := etcd.Get(ctx, "key")
		if err == nil && len(got.Kvs) != 1 {
			t.Error("the key that was written after the snapshot is lost")
		}
		return err
	})
}

// A simulation connects the reconciler to three simulated control planes with real etcd members.
type simulation struct {
	*reconciler

	t      *testing.T
	fleet  *simulator.Fleet
	access *connect.Access
}

func newSimulation(t *testing.T) *simulation {
	t.Helper()
	s, mgmt, now := &simulation{t: t}, kit.FakeManagement(t, interceptor.Funcs{}), clock.RealClock{}
	cluster := s.declare(mgmt)
	pool, background := talos.NewPool(talos.Options{}), act.NewBackground()
	t.Cleanup(pool.Close)
	t.Cleanup(background.Stop)
	connector := connect.New(mgmt, pool, now)
	var err error
	s.access, err = connector.Cluster(t.Context(), cluster)
	s.must(err)
	surveyor, locks := survey.New(
		mgmt,
		kit.Unindexed{Reader: mgmt},
		connector,
		now,
	), disruption.NewLocker(
		clusterlock.New(mgmt, mgmt, now),
		mgmt,
	)
	keeper := snapshotstore.NewRepository(snapshotstore.Directory(t.TempDir()), clusterName, snapshotstore.Keys{})
	s.reconciler = &reconciler{
		kube:       mgmt,
		migrator:   migrate.Migrator{Kube: mgmt, Uncached: mgmt, Clock: now},
		reader:     mgmt,
		survey:     surveyor,
		cache:      surveyor.Cache(),
		clock:      now,
		events:     event.NewNopRecorder(),
		wait:       time.Second,
		hints:      requeue.NewHints(time.Second),
		locks:      locks,
		runner:     disruption.NewRunner(locks, surveyor, surveyor.Cache(), act.New(mgmt, now, background)),
		background: background,
		snapshots:  func(context.Context, *v1alpha1.TalosCluster) (*snapshotstore.Repository, error) { return keeper, nil },
		open: func(context.Context, *v1alpha1.TalosCluster, bool) (wiring.Clients, error) {
			return simulatedClients{s: s}, nil
		},
	}
	return s
}

// declare starts the machines and creates their objects.
func (s *simulation) declare(mgmt client.Client) *v1alpha1.TalosCluster {
	const version = "v1.13.9"
	subnet := freeSubnet(s.t)
	endpoint := "https://" + net.JoinHostPort(subnet.Addr().Next().String(), "6443")
	var err error
	s.fleet, err = simulator.NewFleet(simulator.Options{Dir: s.t.TempDir(), Subnet: subnet, Scale: 30})
	s.must(err)
	s.t.Cleanup(func() { s.must(s.fleet.Close()) })
	bundle, err := pki.NewBundle(version)
	s.must(err)
	pki, err := bundle.Marshal()
	s.must(err)

	cluster := &v1alpha1.TalosCluster{Namespace: namespace, Name: clusterName, UID: "cluster"}
	cluster.Spec.ForProvider.Endpoint, cluster.Spec.ForProvider.ControlPlane.Count = endpoint, 3
	meta.SetExternalName(cluster, bundle.ClusterID())
	config := &v1alpha1.ClusterProviderConfig{Name: "default"}
	config.Spec.Credentials.Source, config.Spec.Timeouts.Request = xpv2.CredentialsSourceNone, &metav1.Duration{Duration: 2 * time.Second}
	objects := []client.Object{cluster, config, &corev1.Secret{
		Namespace: namespace, Name: connect.PKISecretName(clusterName),
		Data: map[string][]byte{connect.PKISecretKey: pki},
	}}
	for _, name := range []string{"cp-1", "cp-2", "cp-3"} {
		data, err := machineconfig.Render(machineconfig.Input{
			Bundle: bundle, ClusterName: clusterName, Endpoint: endpoint, KubernetesVersion: "v1.35.4", TalosVersion: version,
			Role: machineconfig.RoleControlPlane, Hostname: name, InstallDisk: "/dev/sda",
			InstallImage: installer.Spec{Version: version}.Default(),
		})
		s.must(err)
		m, err := s.fleet.AddMachine(simulator.MachineSpec{Name: name, TalosVersion: version, Installed: true, PlatformConfig: data})
		s.must(err)
		mg := &v1alpha1.TalosMachine{Namespace: namespace, Name: name, UID: types.UID(name)}
		mg.Spec.ForProvider = v1alpha1.TalosMachineParameters{
			ClusterRef: &v1alpha1.ClusterReference{Name: clusterName}, Role: v1alpha1.RoleControlPlane, Approved: true,
			Address: m.Address().String(), UUID: m.UUID(),
		}
		mg.SetManagementPolicies(xpv2.ManagementPolicies{xpv2.ManagementActionAll})
		objects = append(objects, mg)
	}
	meta.AddAnnotations(cluster, map[string]string{v1alpha1.AnnotationBootstrapped: s.fleet.Machines()[0].UUID()})
	for _, o := range objects {
		s.must(mgmt.Create(s.t.Context(), o))
	}
	return cluster
}

// freeSubnet returns a loopback range in which the Talos API port is free.
func freeSubnet(t *testing.T) netip.Prefix {
	t.Helper()
	for range 100 {
		a := netip.AddrFrom4([4]byte{127, byte(20 + rand.IntN(200)), byte(rand.IntN(250)), 0})
		if l, err := net.Listen("tcp", net.JoinHostPort(a.Next().String(), "50000")); err == nil {
			_ = l.Close()
			return netip.PrefixFrom(a, 24)
		}
	}
	t.Fatal("no loopback subnet is free")
	return netip.Prefix{}
}

func (s *simulation) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// await repeats an attempt until it succeeds.
func (s *simulation) await(what string, attempt func(context.Context) error) {
	s.t.Helper()
	if err := lab.Poll(s.t.Context(), what, 4*time.Minute, 200*time.Millisecond, attempt); err != nil {
		s.t.Fatal(err)
	}
}

// operate creates an operation and reconciles it until it has ended. The operation must succeed.
func (s *simulation) operate(name string, spec v1alpha1.TalosOperationSpec) {
	s.t.Helper()
	spec.ClusterRef.Name, spec.Confirm = clusterName, name
	op := &v1alpha1.TalosOperation{
		Namespace: namespace, Name: name, UID: types.UID(name), CreationTimestamp: metav1.Now(), Spec: spec,
	}
	s.must(s.kube.Create(s.t.Context(), op))
	s.cache.Invalidate(clusterOf(op)) // The cached survey may predate the outage.
	last := ""
	s.await(name+" has ended", func(ctx context.Context) error {
		_, err := s.Reconcile(ctx, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(op)})
		s.must(s.kube.Get(s.t.Context(), client.ObjectKeyFromObject(op), op))
		if op.Status.Message != last {
			last = op.Status.Message
			s.t.Logf("%s: %s", name, last)
		}
		if op.Status.FinishedAt == nil {
			return errors.Join(err, errors.New(op.Status.Message))
		}
		return nil
	})
	if op.Status.Phase != v1alpha1.OperationSucceeded {
		s.t.Fatalf("%s ended in phase %s: %s", name, op.Status.Phase, op.Status.Message)
	}
}

// simulatedClients replaces the clients that a snapshot and a restore use.
type simulatedClients struct {
	clients

	s *simulation
}

func (c simulatedClients) Machine(address string) act.Machine { return c.s.access.Machine(address) }

func (c simulatedClients) Session(address string) act.Session {
	return c.s.access.Machine(address).Session()
}

// Kubernetes returns an API that reports the revision of the first etcd member, as an API server does.
func (c simulatedClients) Kubernetes() (kubernetes.Interface, error) {
	kube := kubefake.NewClientset()
	kube.PrependReactor("list", "namespaces", func(clienttesting.Action) (bool, runtime.Object, error) {
		ctx, cancel := context.WithTimeout(c.s.t.Context(), 2*time.Second)
		defer cancel()
		etcd, err := c.s.fleet.Etcd("cp-1")
		if err != nil {
			return true, nil, err
		}
		defer func() { _ = etcd.Close() }()
		got, err := etcd.Get(ctx, "key")
		if err != nil {
			return true, nil, err
		}
		return true, &corev1.NamespaceList{ResourceVersion: strconv.FormatInt(got.Header.Revision, 10)}, nil
	})
	return kube, nil
}
