package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/google/go-cmp/cmp"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/shard"
	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/test/kit/product"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// TestNamespaceShards has three replicas on a real API server, with its sharded list and watch and without. Each works on the same
// namespaces either way. With it, a replica is sent no cluster of another one, but still all machines and usages.
func TestNamespaceShards(t *testing.T) {
	// The first of each part is there before the replicas start and is listed. The second is watched.
	parts := map[string][]string{"1/3": {"paris", "tokyo"}, "2/3": {"berlin", "rome"}, "3/3": {"oslo", "lima"}}
	var all []string
	for _, namespaces := range parts {
		all = append(all, namespaces...)
	}
	for _, on := range []bool{true, false} {
		t.Run(fmt.Sprintf("ShardedListAndWatch=%t", on), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
			defer cancel()
			api := kit.Management(ctx, t, labkube.Options{APIServerArgs: []string{fmt.Sprintf("--feature-gates=ShardedListAndWatch=%t", on)}})
			kit.InstallKinds(ctx, t, api)
			kube := product.Client(t, api.RESTConfig())
			for _, namespaces := range parts {
				populate(ctx, t, kube, namespaces[0])
			}
			replicas := map[string]replica{}
			for part := range parts {
				replicas[part] = startReplica(ctx, t, api.RESTConfig(), part)
			}
			for _, namespaces := range parts {
				populate(ctx, t, kube, namespaces[1])
			}
			for part, own := range parts {
				sent := all
				if on {
					sent = own
				}
				replicas[part].sees(ctx, t, own, sent, all)
			}
		})
	}
}

// A replica has its cache, and no controllers.
type replica struct {
	ctrl.Manager

	shard shard.Shard
}

func startReplica(ctx context.Context, t *testing.T, api *rest.Config, part string) replica {
	t.Helper()
	f := &options{namespaceShard: part, sync: time.Hour, metricsAddress: "0"}
	s, err := shardOf(f)
	if err != nil {
		t.Fatalf("shardOf(...): %v", err)
	}
	mgr, err := newManager(api, f, s)
	if err != nil {
		t.Fatalf("newManager(...): %v", err)
	}
	stop := kit.Run(ctx, mgr)
	t.Cleanup(func() {
		if err := stop(); err != nil {
			t.Errorf("replica %s failed: %v", part, err)
		}
	})
	for _, l := range slices.Concat(ofClusters(), ofEverybody()) {
		kit.Eventually(t, "the cache is filled", func() error { return mgr.GetCache().List(ctx, l) })
	}
	return replica{Manager: mgr, shard: s}
}

// ofClusters are kinds that only the replica of a cluster needs.
func ofClusters() []client.ObjectList {
	secrets := &metav1.PartialObjectMetadataList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "SecretList"}}
	return []client.ObjectList{
		&v1alpha1.TalosClusterList{}, &v1alpha1.TalosOperationList{}, &v1alpha1.TalosInventoryList{}, &v1alpha1.ProviderConfigList{},
		&coordinationv1.LeaseList{}, secrets,
	}
}

// ofEverybody are kinds that each replica needs all of.
func ofEverybody() []client.ObjectList {
	return []client.ObjectList{&v1alpha1.TalosMachineList{}, &v1alpha1.ProviderConfigUsageList{}}
}

// sees holds which namespaces a replica works on, of which it is sent the clusters, and that it can find out about all.
func (r replica) sees(ctx context.Context, t *testing.T, own, sent, all []string) {
	t.Helper()
	for _, l := range ofClusters() {
		kit.Eventually(t, "the cache has the clusters", func() error { return listed(ctx, r.GetCache(), l, sent) })
		if err := listed(ctx, r.GetAPIReader(), l, all); err != nil {
			t.Errorf("uncached: %v", err)
		}
	}
	for _, l := range ofEverybody() {
		kit.Eventually(t, "the cache has what is everybody's", func() error { return listed(ctx, r.GetCache(), l, all) })
	}
	machines := &v1alpha1.TalosMachineList{}
	err := errors.Join(r.GetCache().List(ctx, machines), r.shard.Filter(ctx, r.GetClient(), machines), areIn(machines, own))
	if err != nil {
		t.Errorf("the machines that it works on: %v", err)
	}
}

func listed(ctx context.Context, r client.Reader, l client.ObjectList, namespaces []string) error {
	return errors.Join(r.List(ctx, l, client.HasLabels{v1alpha1.LabelCluster}), areIn(l, namespaces))
}

// areIn returns an error unless a list has one object of each of the namespaces, and no others.
func areIn(l client.ObjectList, namespaces []string) error {
	var got []string
	err := meta.EachListItem(l, func(o runtime.Object) error {
		namespace, err := meta.NewAccessor().Namespace(o)
		got = append(got, namespace)
		return err
	})
	slices.Sort(got)
	if diff := cmp.Diff(slices.Sorted(slices.Values(namespaces)), got); diff != "" {
		return fmt.Errorf("namespaces of %T: -want, +got:\n%s", l, diff)
	}
	return err
}

// populate creates a namespace with a cluster and what belongs to it.
func populate(ctx context.Context, t *testing.T, kube client.Client, namespace string) {
	t.Helper()
	if err := kube.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}); err != nil {
		t.Fatalf("cannot create namespace %q: %v", namespace, err)
	}
	usage := &v1alpha1.ProviderConfigUsage{}
	usage.SetProviderConfigReference(xpv2.ProviderConfigReference{Kind: v1alpha1.ClusterProviderConfigKind, Name: "default"})
	usage.SetResourceReference(xpv2.TypedReference{APIVersion: v1alpha1.SchemeGroupVersion.String(), Kind: "TalosCluster", Name: "prod"})
	operation, inventory, config := &v1alpha1.TalosOperation{}, &v1alpha1.TalosInventory{}, &v1alpha1.ProviderConfig{}
	operation.Spec.Kind, operation.Spec.ClusterRef.Name = v1alpha1.OperationDefragment, "prod"
	operation.Spec.Targets.Machines = []string{"prod"}
	inventory.Spec.Machines = []v1alpha1.InventoryMachine{{Name: "spare", Address: "192.0.2.1"}}
	config.Spec.Credentials.Source = xpv2.CredentialsSourceNone
	for _, o := range append(undeletable()[1:], usage, operation, inventory, config, &coordinationv1.Lease{}, &corev1.Secret{}) {
		o.SetNamespace(namespace)
		o.SetName("prod")
		o.SetLabels(map[string]string{v1alpha1.LabelCluster: "prod"})
		if err := kube.Create(ctx, o); err != nil {
			t.Fatalf("cannot create %T in %q: %v", o, namespace, err)
		}
	}
}
