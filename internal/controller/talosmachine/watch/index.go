package watch

import (
	"context"
	"slices"
	"strings"
	"sync"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A finder uses a cache index to find the machines that an event affects. With thousands of machines, events are constant, and scanning
// all machines for each event would keep a CPU core busy.
type finder struct {
	cached client.Reader
	// index creates the index on first use.
	index func(context.Context) error
}

// indexName is the name of the field index.
const indexName = "concerns"

func newFinder(cached client.Reader, indexer client.FieldIndexer) finder {
	var mu sync.Mutex
	made := false
	return finder{cached: cached, index: func(ctx context.Context) error {
		mu.Lock()
		defer mu.Unlock()
		if made {
			return nil
		}
		err := indexer.IndexField(ctx, &v1alpha1.TalosMachine{}, indexName, indexKeys)
		made = err == nil
		return err
	}}
}

// A trait is an indexed property by which the machines of a cluster are found.
type trait string

const (
	// allMachines matches every machine of a cluster.
	allMachines trait = ""
	// externalPatch matches machines whose own spec references a patch in a Secret or ConfigMap.
	externalPatch trait = "external patch"
	// controlPlane matches control planes.
	controlPlane trait = "control plane"
	// awaitsCluster matches machines in maintenance mode that wait for etcd or the Kubernetes API.
	awaitsCluster trait = "awaits cluster"
	// awaitsRemoval matches machines whose requested removal is blocked by the state of other machines.
	awaitsRemoval trait = "awaits removal"
)

func waitingFor(why xpv2.ConditionReason) trait { return trait("waits " + string(why)) }
func nodeName(name string) trait                { return trait("node " + name) }
func systemUUID(uuid string) trait              { return trait("uuid " + strings.ToLower(uuid)) }

func (t trait) in(cluster string) string { return cluster + " " + string(t) }

// indexKeys returns the index keys for all traits of a machine.
func indexKeys(o client.Object) []string {
	m, ok := o.(*v1alpha1.TalosMachine)
	if !ok || m.ClusterName() == "" {
		return nil
	}
	traits := append(transitionTraits(m), allMachines)
	if name := m.Status.AtProvider.NodeName; name != "" {
		traits = append(traits, nodeName(name))
	}
	if uuid := m.PinnedUUID(); uuid != "" {
		traits = append(traits, systemUUID(uuid))
	}
	if slices.ContainsFunc(m.Spec.ForProvider.ConfigPatches, isExternal) {
		traits = append(traits, externalPatch)
	}
	removal, change := m.GetCondition(v1alpha1.TypeRemoval).Reason, m.GetCondition(v1alpha1.TypeConfigApplied).Reason
	if removal == reasons.WaitingForLock || change == reasons.WaitingForLock {
		traits = append(traits, waitingFor(reasons.WaitingForLock))
	}
	if change == reasons.WaitingForTurn {
		traits = append(traits, waitingFor(reasons.WaitingForTurn))
	}
	keys := make([]string, 0, len(traits))
	for _, t := range traits {
		keys = append(keys, t.in(m.ClusterName()))
	}
	return keys
}

// find returns the machines of a cluster that have a trait. They are shared with the cache and must not be modified.
func (f finder) find(ctx context.Context, cluster types.NamespacedName, t trait) []v1alpha1.TalosMachine {
	l := &v1alpha1.TalosMachineList{}
	if f.index(ctx) != nil {
		return nil // The next poll detects the change.
	}
	_ = f.cached.List(ctx, l, client.InNamespace(cluster.Namespace), client.MatchingFields{indexName: t.in(cluster.Name)},
		client.UnsafeDisableDeepCopy)
	return l.Items
}

func requests(machines []v1alpha1.TalosMachine) []reconcile.Request {
	out := make([]reconcile.Request, 0, len(machines))
	for i := range machines {
		out = append(out, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(&machines[i])})
	}
	return out
}
