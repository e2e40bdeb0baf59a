package validation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/validation/field"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/crd"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

// Topology rejects a topology that cannot produce a valid cluster, unless the previous topology has the same problem. existing is the
// TalosCluster of the topology. existing and before may be nil. The checks that need a class are skipped unless it is in classes and
// approved.
func (j *Validator) Topology(
	ctx context.Context, existing *v1alpha1.TalosCluster, before, now *topology.TalosTopology, classes ...*v1alpha1.TalosMachineClass,
) error {
	if err := cmp.Or(checkSize(before, now), checkNetwork(existing, before, now)); err != nil {
		return err
	}
	approved := indexApproved(classes)
	if existing != nil && before != nil {
		from, to := roster.Cluster(before.Spec), roster.Cluster(now.Spec)
		to.Versions = approved.versions(existing, now.Spec)
		isChanged := from.Versions.Normalized() != to.Versions.Normalized() || spec.SpecifiedContract(from) != spec.SpecifiedContract(to)
		if err := checkChange(existing, to, "spec"); isChanged && err != nil {
			return err
		}
	}
	if err := approved.check(existing, before, now); err != nil {
		return err
	}
	err := j.checkResources(ctx, existing, approved, now)
	if err != nil && before != nil && roster.Size(before.GetName(), before.Spec) < roster.MaxMeasured {
		if was := j.checkResources(ctx, existing, approved, before); was != nil && was.Error() == err.Error() {
			err = nil
		}
	}
	return err
}

// checkNetwork rejects a first value of spec.network that the TalosCluster would refuse, because neither could be changed afterwards.
func checkNetwork(existing *v1alpha1.TalosCluster, before, now *topology.TalosTopology) error {
	if existing == nil || before == nil || before.Spec.Network != nil || now.Spec.Network == nil {
		return nil
	}
	if has := existing.Spec.ForProvider.Network; has == nil || equality.Semantic.DeepEqual(has, now.Spec.Network) {
		return nil
	}
	return fmt.Errorf("spec.network differs from the immutable network of TalosCluster %q. Copy its spec.forProvider.network exactly, "+
		"or omit the field", existing.GetName())
}

// checkSize rejects a topology that Crossplane cannot receive from the composition function. A stored topology that exceeds the limit can
// be edited as long as it does not grow.
func checkSize(before, now *topology.TalosTopology) error {
	size := roster.Size(now.GetName(), now.Spec)
	if size <= roster.MaxSize || (before != nil && size < roster.MaxMeasured && size <= roster.Size(before.GetName(), before.Spec)) {
		return nil
	}
	return fmt.Errorf("the topology composes at least %d KiB, and the limit is %d KiB. Each machine has its own copy of the inline "+
		"patches of its pool. Put large patches into a ConfigMap or a Secret, and use configMapKeyRef or secretKeyRef",
		size>>10, roster.MaxSize>>10)
}

// checkResources returns an error for the first resource of a topology that would be invalid.
func (j *Validator) checkResources(
	ctx context.Context, existing *v1alpha1.TalosCluster, classes approvedClasses, t *topology.TalosTopology,
) error {
	if err := roster.CheckName(t.GetName()); err != nil {
		return err
	}
	listed := roster.List(t.Spec)
	if err := roster.CheckDuplicates(listed); err != nil {
		return err
	}
	samples := classes.allSamples(t)
	names := newFieldNames(t, slices.Concat(listed, samples))
	var first error
	for _, c := range classes.clusters(existing, t) {
		err := j.checkConfigurations(ctx, c, names, listed, samples)
		if err == nil {
			return nil
		}
		first = cmp.Or(first, err)
	}
	return first
}

// checkConfigurations returns an error if the cluster of a topology or one of its machines would have an invalid configuration.
func (j *Validator) checkConfigurations(
	ctx context.Context, c *v1alpha1.TalosCluster, names fieldNames, listed, samples []roster.Machine,
) error {
	if err := j.validateCluster(ctx, c).err; err != nil {
		return renameField(err, func(path string) string {
			return "spec." + strings.TrimSuffix(strings.TrimPrefix(path, "spec.forProvider."), fmt.Sprintf(" of TalosCluster %q", c.GetName()))
		})
	}
	var validated []*v1alpha1.TalosMachine
	for i, m := range slices.Concat(listed, samples) {
		render := j.render
		if i >= len(listed) {
			render = j.renderSample
		}
		one := machineOf(c, m)
		err := cmp.Or(checkAddresses(m.Parameters), validateFields(c, one), checkSchema(ctx, one))
		if err == nil && !slices.ContainsFunc(validated, func(o *v1alpha1.TalosMachine) bool { return hasSamePatchInputs(o, one) }) {
			err = render(ctx, c, one, "").err
			validated = append(validated, one)
		}
		if err != nil {
			return fmt.Errorf("machine %q: %w", m.Name, renameField(err, func(path string) string {
				return strings.TrimPrefix(names.translate(one.GetName(), path), "spec.forProvider.")
			}))
		}
	}
	return nil
}

func machineOf(c *v1alpha1.TalosCluster, m roster.Machine) *v1alpha1.TalosMachine {
	one := &v1alpha1.TalosMachine{}
	one.SetNamespace(c.GetNamespace())
	one.SetName(c.GetName() + "-" + m.Name)
	one.Spec.ForProvider = m.Parameters
	one.Spec.ForProvider.ClusterRef = &v1alpha1.ClusterReference{Name: c.GetName()}
	return one
}

// hasSamePatchInputs reports whether two machines have the same patches, role and install settings. If one renders, the other does too.
func hasSamePatchInputs(a, b *v1alpha1.TalosMachine) bool {
	x, y := a.Spec.ForProvider, b.Spec.ForProvider
	return x.Role == y.Role && hasSameVariables(a, b) && x.HostnameSource == y.HostnameSource && x.Versions == y.Versions &&
		equality.Semantic.DeepEqual(x.Installer, y.Installer) && equality.Semantic.DeepEqual(x.Install, y.Install) &&
		equality.Semantic.DeepEqual(x.ConfigPatches, y.ConfigPatches)
}

// hasSameVariables reports whether two machines define the same variables with equally valid values. Names and addresses may differ.
func hasSameVariables(a, b *v1alpha1.TalosMachine) bool {
	x, y := a.Spec.ForProvider, b.Spec.ForProvider
	at, _ := address.Parse(x.Address) // An invalid address is rejected elsewhere.
	other, _ := address.Parse(y.Address)
	return maps.Equal(x.Vars, y.Vars) && at.IP().BitLen() == other.IP().BitLen() && (x.HardwareAddress == "") == (y.HardwareAddress == "") &&
		x.Node.Labels[corev1.LabelTopologyZone] == y.Node.Labels[corev1.LabelTopologyZone]
}

func fieldError(path, value, problem string) error {
	return &machineconfig.FieldError{Field: path, Value: value, Problem: problem}
}

// checkSchema applies the rules of the TalosMachine CRD. A topology has too many machines for its own schema to include them.
func checkSchema(ctx context.Context, m *v1alpha1.TalosMachine) error {
	problems, err := crd.CheckMachine(ctx, &m.Spec.ForProvider)
	if len(problems) == 0 {
		return err
	}
	p := slices.MinFunc(problems, func(a, b *field.Error) int { return cmp.Compare(a.Field, b.Field) })
	if value, isText := p.BadValue.(string); isText && strings.HasPrefix(p.Detail, "must ") {
		return fieldError(p.Field, value, "it "+p.Detail)
	}
	return fmt.Errorf("cannot use %s: %s", p.Field, p.Detail)
}

func checkAddresses(p v1alpha1.TalosMachineParameters) error {
	if _, err := address.Parse(p.Address); err != nil {
		return fieldError("address", p.Address, err.Error())
	}
	if _, err := address.Parse(cmp.Or(p.MaintenanceAddress, p.Address)); err != nil {
		return fieldError("maintenanceAddress", p.MaintenanceAddress, err.Error())
	}
	return nil
}

// renameField returns the error with its field path translated to the corresponding path in a topology.
func renameField(err error, name func(string) string) error {
	if fe, ok := errors.AsType[*machineconfig.FieldError](err); ok {
		return &machineconfig.FieldError{Field: name(fe.Field), Value: fe.Value, Problem: fe.Problem}
	}
	if pe, ok := errors.AsType[*machineconfig.PatchError](err); ok {
		return &machineconfig.PatchError{Name: name(pe.Name), Problem: pe.Problem, Malformed: pe.Malformed}
	}
	return err
}
