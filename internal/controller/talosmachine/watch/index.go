package watch

import (
	"context"
	"slices"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/index"
)

// A finder uses a cache index to find the machines that an event affects. With thousands of machines, events are constant, and scanning
// all machines for each event would keep a CPU core busy.
type finder struct {
	cached client.Reader
	index  index.Machines
}

func newFinder(cached client.Reader, informers index.Informers) finder {
	return finder{cached: cached, index: index.Machines{Informers: informers, Name: "concerns", Keys: indexKeys}}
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

func (t trait) in(cluster types.NamespacedName) string { return cluster.String() + " " + string(t) }

// indexKeys returns the index keys for all traits of a machine.
func indexKeys(m *v1alpha1.TalosMachine) []string {
	if m.ClusterName() == "" {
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
		keys = append(keys, t.in(m.ClusterKey()))
	}
	return keys
}

// find returns the machines of a cluster that have a trait. They are shared with the cache and must not be modified.
func (f finder) find(ctx context.Context, cluster types.NamespacedName, t trait) []*v1alpha1.TalosMachine {
	found, _ := f.index.Find(ctx, t.in(cluster)) // After an error, the next poll detects the change.
	return found
}

func requests(machines []*v1alpha1.TalosMachine) []reconcile.Request {
	out := make([]reconcile.Request, 0, len(machines))
	for _, m := range machines {
		out = append(out, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(m)})
	}
	return out
}
