package webhook

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

const (
	// countBudget leaves time for the response. The API server waits ten seconds.
	countBudget = 5 * time.Second
	// maxConcurrentReads limits the concurrent reads of topologies.
	maxConcurrentReads = 16

	replacementEffect = "They are replaced one at a time, and their disks are lost. A VM with local PersistentVolumes waits for the " +
		"deletion of their claims, unless they are in reset.expendableVolumes"
)

// topologyReplacements warns about the VMs that an edit of a topology replaces.
func topologyReplacements(before, now *topology.TalosTopology, classes []*v1alpha1.TalosMachineClass) []string {
	if before == nil {
		return nil
	}
	if n := roster.CountReplaced(now, before.Status.VMs, classes...); n > 0 {
		return []string{fmt.Sprintf("This edit replaces %d of the %d VMs. %s", n, len(before.Status.VMs), replacementEffect)}
	}
	return nil
}

// classReplacements warns about the VMs that an edit of a class replaces in all clusters.
func classReplacements(ctx context.Context, r client.Reader, before, now *v1alpha1.TalosMachineClass) []string {
	if before == nil || !now.Spec.Approved || equality.Semantic.DeepEqual(before.Spec, now.Spec) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, countBudget)
	defer cancel()
	switch vms, clusters, err := countReplaced(ctx, r, now); {
	case err != nil:
		return []string{
			fmt.Sprintf("If this edit changes the rendered template, it replaces every VM of the class. They were not counted: %v", err),
		}
	case vms > 0:
		return []string{fmt.Sprintf("This edit replaces %d of the VMs, in %d of the clusters. %s", vms, clusters, replacementEffect)}
	}
	return nil
}

// countReplaced finds the topologies through their clusters, because the provider may not list them.
func countReplaced(ctx context.Context, r client.Reader, class *v1alpha1.TalosMachineClass) (vms, clusters int64, err error) {
	l := &v1alpha1.TalosClusterList{}
	if err := r.List(ctx, l, client.HasLabels{topology.LabelTopology}); err != nil {
		return 0, 0, err
	}
	var vmCount, clusterCount atomic.Int64
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(maxConcurrentReads)
	for i := range l.Items {
		g.Go(func() error {
			t, err := readOwner(ctx, r, &l.Items[i])
			if t == nil || !slices.ContainsFunc(t.Status.VMs, func(vm topology.VMStatus) bool { return vm.Class == class.GetName() }) {
				return err
			}
			n := int64(roster.CountReplaced(t, t.Status.VMs, class))
			vmCount.Add(n)
			clusterCount.Add(min(n, 1))
			return nil
		})
	}
	err = g.Wait()
	return vmCount.Load(), clusterCount.Load(), err
}

// readOwner returns the topology that has composed a cluster, with the namespace and the name of that cluster. It is nil if there is none.
func readOwner(ctx context.Context, r client.Reader, c *v1alpha1.TalosCluster) (*topology.TalosTopology, error) {
	owner := metav1.GetControllerOf(c)
	if owner == nil || owner.APIVersion != topology.SchemeGroupVersion.String() {
		return nil, nil
	}
	u, key := &unstructured.Unstructured{}, client.ObjectKey{Name: owner.Name}
	if u.SetGroupVersionKind(topology.SchemeGroupVersion.WithKind(owner.Kind)); owner.Kind != topology.KindLegacyTopology {
		key.Namespace = c.GetNamespace()
	}
	if err := r.Get(ctx, key, u); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	data, _ := u.MarshalJSON() // The object was decoded from JSON.
	t := &topology.TalosTopology{}
	if err := json.Unmarshal(data, t); err != nil {
		return nil, fmt.Errorf("cannot decode topology %q: %w", owner.Name, err)
	}
	t.Namespace, t.Name = c.GetNamespace(), c.GetName()
	return t, nil
}
