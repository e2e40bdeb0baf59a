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
	"github.com/maesh/provider-ichor/internal/crd"
	"github.com/maesh/provider-ichor/internal/decide/identity"
	"github.com/maesh/provider-ichor/internal/identify"
	"github.com/maesh/provider-ichor/internal/validation"
)

// admit returns the first error that the API server or the webhook would report for the change. It omits the checks that need a user
// or other objects: approval permissions and machine policies.
func (f *Files) admit(ctx context.Context, before, after ClusterObjects) error {
	v := validation.New(after.ConfigMaps.lookup)
	if after.Cluster == nil {
		return nil
	}
	if t := after.topology; t != nil {
		previous := before.topology
		if previous == nil && before.Cluster != nil { // The management cluster provides only the composed objects.
			previous = &topology.TalosTopology{Spec: topology.TalosTopologySpec{
				Versions: before.Cluster.DesiredVersions(), ConfigVersion: before.Cluster.Spec.ForProvider.ConfigVersion,
				SecretsRef: before.Cluster.Spec.ForProvider.SecretsRef,
			}}
		}
		if err := cmp.Or(v.Topology(ctx, before.Cluster, previous, t), after.specErr); err != nil {
			return f.errorIn(t.Kind, t, err)
		}
	} else if _, err := v.Cluster(ctx, before.Cluster, after.Cluster); err != nil {
		return f.errorIn(v1alpha1.TalosClusterKind, after.Cluster, err)
	}
	if before.Cluster != nil {
		gvk := v1alpha1.SchemeGroupVersion.WithKind(v1alpha1.TalosClusterKind)
		if err := crd.CheckTransition(ctx, gvk, before.Cluster, after.Cluster); err != nil {
			return f.errorIn(gvk.Kind, after.Cluster, err)
		}
	}
	return f.admitMachines(ctx, v, before, after)
}

// review applies the validation rules, and returns the first refusal as an error.
func (f *Files) review(ctx context.Context, before, after ClusterObjects) (validation.Report, error) {
	if after.Cluster == nil {
		return nil, nil
	}
	v, from := validation.New(after.ConfigMaps.lookup), before.state()
	v.UsePrevious(before.ConfigMaps.lookup)
	if t := after.topology; t != nil {
		report := v.ReviewTopology(ctx, from.Cluster, from.Machines, cmp.Or(before.topology, before.Stored), t)
		return report, f.errorIn(t.Kind, t, report.Err())
	}
	report := v.Review(ctx, from, after.state())
	refusal, _ := report.Refusal()
	if m, was := after.Machines[refusal.Machine], before.Machines[refusal.Machine]; m != nil &&
		(was == nil || !validation.IsSpecUnchanged(was, m)) && !strings.Contains(refusal.Message, "of TalosCluster") {
		return report, f.errorIn(v1alpha1.TalosMachineKind, m, report.Err())
	}
	return report, f.errorIn(v1alpha1.TalosClusterKind, after.Cluster, report.Err())
}

func (d *ClusterObjects) state() validation.State {
	s := validation.State{Cluster: d.Cluster}
	for _, name := range slices.Sorted(maps.Keys(d.Machines)) {
		s.Machines = append(s.Machines, d.Machines[name])
	}
	return s
}

func (f *Files) admitMachines(ctx context.Context, v *validation.Validator, before, after ClusterObjects) error {
	owners := identity.Index{}
	for _, name := range slices.Sorted(maps.Keys(after.Machines)) {
		m := after.Machines[name]
		err := admitMachine(ctx, v, after.Cluster, before.Machines[name], m)
		if !strings.Contains(name, placeholderMark) && !after.vms[name].isSample {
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
		if err := crd.CheckTransition(ctx, v1alpha1.SchemeGroupVersion.WithKind(v1alpha1.TalosMachineKind), before, m); err != nil {
			return err
		}
	}
	_, err := v.Machine(ctx, c, before, m)
	return cmp.Or(validation.CheckAddresses(m.Spec.ForProvider), err)
}

// checkUnique returns an error if another machine has the address or the identity in the spec of m. It records m in owners.
func checkUnique(owners identity.Index, m *v1alpha1.TalosMachine) error {
	p := m.Spec.ForProvider
	c := &identity.Claim{
		Name:    m.GetName(),
		Address: identify.At(p.Site, p.Address),
		UUID:    strings.ToLower(p.UUID),
		Pin:     m.PinnedHardwareAddress(),
	}
	switch other, field := owners.AddUnique(c); field {
	case "":
		return nil
	case "uuid":
		return fmt.Errorf("spec.forProvider.uuid %q is already used by TalosMachine %s. If the machines share a UUID, set a different "+
			"hardwareAddress for each of them", c.UUID, other)
	default:
		value := map[string]string{"address": c.Address, "hardwareAddress": c.Pin}[field]
		return fmt.Errorf("spec.forProvider.%s %q is already used by TalosMachine %s", field, value, other)
	}
}

// admitConfigMaps validates the objects with changed ConfigMaps. The webhook does not see such a change, and admit skips unchanged specs.
func (f *Files) admitConfigMaps(ctx context.Context, before, after ClusterObjects) error {
	if after.Cluster == nil {
		return nil
	}
	if err := f.checkConfigMaps(after.Cluster.GetNamespace(), after); err != nil || after.hasSameConfigMaps(before.ConfigMaps) {
		return err
	}
	return after.validate(ctx)
}

// validate returns the first configuration error of the cluster or its machines.
func (d *ClusterObjects) validate(ctx context.Context) error {
	v := validation.New(d.ConfigMaps.lookup)
	if _, err := v.Cluster(ctx, nil, d.Cluster); err != nil {
		return fmt.Errorf("TalosCluster %q: %w", d.Cluster.GetName(), err)
	}
	for _, name := range slices.Sorted(maps.Keys(d.Machines)) {
		if _, err := v.Machine(ctx, d.Cluster, nil, d.Machines[name]); err != nil {
			return fmt.Errorf("machine %q: %w", name, err)
		}
	}
	return nil
}
