package preview

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/validation"
)

// admit returns the first error that the API server or the webhook would report for the change. It omits the checks that need a user
// or other objects: approval permissions and machine policies.
func (f *Files) admit(ctx context.Context, before, after ClusterObjects) error {
	v := validation.New(nil)
	if after.Cluster == nil {
		return nil
	}
	if t := after.topology; t != nil {
		previous := before.topology
		if previous == nil && before.Cluster != nil { // The management cluster provides only the composed objects.
			previous = &topology.TalosTopology{Spec: topology.TalosTopologySpec{Versions: before.Cluster.DesiredVersions()}}
		}
		if err := v.Topology(ctx, before.Cluster, previous, t); err != nil {
			return f.errorIn(t.Kind, t, err)
		}
	} else if _, err := v.Cluster(ctx, before.Cluster, after.Cluster); err != nil {
		return f.errorIn(v1alpha1.TalosClusterKind, after.Cluster, err)
	}
	if before.Cluster != nil {
		gvk := v1alpha1.SchemeGroupVersion.WithKind(v1alpha1.TalosClusterKind)
		if err := checkTransition(ctx, gvk, before.Cluster, after.Cluster); err != nil {
			return f.errorIn(gvk.Kind, after.Cluster, err)
		}
	}
	owners := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(after.Machines)) {
		m := after.Machines[name]
		err := admitMachine(ctx, v, after.Cluster, before.Machines[name], m)
		if !strings.Contains(name, placeholderMark) {
			err = cmp.Or(err, checkUnique(owners, m))
		}
		if err = f.errorIn(v1alpha1.TalosMachineKind, m, err); err != nil && after.topology != nil {
			return f.errorIn(after.topology.Kind, after.topology, err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

func admitMachine(ctx context.Context, v *validation.Validator, c *v1alpha1.TalosCluster, before, m *v1alpha1.TalosMachine) error {
	if before != nil {
		if equality.Semantic.DeepEqual(before.Spec.ForProvider, m.Spec.ForProvider) {
			return nil
		}
		if err := checkTransition(ctx, v1alpha1.SchemeGroupVersion.WithKind(v1alpha1.TalosMachineKind), before, m); err != nil {
			return err
		}
	}
	_, err := v.Machine(ctx, c, before, m)
	return cmp.Or(validation.CheckAddresses(m.Spec.ForProvider), err)
}

// checkUnique returns an error if another machine has the address or UUID of m. It records both in owners.
func checkUnique(owners map[string]string, m *v1alpha1.TalosMachine) error {
	p := m.Spec.ForProvider
	for _, id := range []struct{ field, value string }{{"address", address.Normalize(p.Address)}, {"uuid", strings.ToLower(p.UUID)}} {
		if other := owners[id.field+id.value]; other != "" && id.value != "" {
			return fmt.Errorf("spec.forProvider.%s %q is already used by TalosMachine %s", id.field, id.value, other)
		}
		owners[id.field+id.value] = m.GetName()
	}
	return nil
}

// mayHaveOlderForm reports whether a cluster from previous manifests could have been created with an older Talos version whose
// configuration has a different form. Only the management cluster records that version.
func (d *ClusterObjects) mayHaveOlderForm() bool {
	if !d.isFromFiles || d.Cluster == nil {
		return false
	}
	p := d.Cluster.Spec.ForProvider
	return (p.SecretsRef == nil || p.SecretsRef.TalosVersion == "") &&
		compat.Minor(d.Cluster.DesiredVersions().Talos) != compat.Minor(validation.LastSingleDocumentVersion) &&
		compat.Newer(d.Cluster.DesiredVersions().Talos, validation.LastSingleDocumentVersion)
}

// canRender reports whether the configurations of all machines are valid.
func (d *ClusterObjects) canRender(ctx context.Context) bool {
	v := validation.New(nil)
	_, err := v.Cluster(ctx, nil, d.Cluster)
	for _, m := range d.Machines {
		if err == nil {
			_, err = v.Machine(ctx, d.Cluster, nil, m)
		}
	}
	return err == nil
}
