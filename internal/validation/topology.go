package validation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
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
	if err := checkSize(before, now); err != nil {
		return err
	}
	approved := indexApproved(classes)
	if to := approved.versions(existing, now.Spec).Normalized(); existing != nil && before != nil && before.Spec.Versions.Normalized() != to {
		if err := checkVersionChange(existing, to, "spec"); err != nil {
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
	samples := classes.allSamples(t.Spec)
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
		return renameField(err, func(field string) string {
			return "spec." + strings.TrimSuffix(strings.TrimPrefix(field, "spec.forProvider."), fmt.Sprintf(" of TalosCluster %q", c.GetName()))
		})
	}
	var validated []*v1alpha1.TalosMachine
	for i, m := range slices.Concat(listed, samples) {
		render := j.render
		if i >= len(listed) {
			render = j.renderSample
		}
		one := machineOf(c, m)
		err := cmp.Or(checkIdentity(m.Parameters), checkSettings(m.Parameters), checkInstaller(m.Parameters.Installer), validateFields(c, one))
		if err == nil && !slices.ContainsFunc(validated, func(o *v1alpha1.TalosMachine) bool { return hasSamePatchInputs(o, one) }) {
			err = render(ctx, c, one, "").err
			validated = append(validated, one)
		}
		if err != nil {
			return fmt.Errorf("machine %q: %w", m.Name, renameField(err, func(field string) string {
				return strings.TrimPrefix(names.translate(one.GetName(), field), "spec.forProvider.")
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
	return one
}

// hasSamePatchInputs reports whether two machines have the same patches, role and install settings. If one renders, the other does too.
func hasSamePatchInputs(a, b *v1alpha1.TalosMachine) bool {
	x, y := a.Spec.ForProvider, b.Spec.ForProvider
	return x.Role == y.Role && hasSameVariables(a, b) && x.HostnameSource == y.HostnameSource &&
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

var (
	uuid            = regexp.MustCompile(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)
	hardwareAddress = regexp.MustCompile(`^[0-9a-fA-F]{2}(:[0-9a-fA-F]{2}){5}$`)
	noUUID          = regexp.MustCompile(`^([0-]+|[fF-]+)$`)
	fingerprint     = regexp.MustCompile(`^[0-9A-Za-z+/]{43}=$`)
	schematic       = regexp.MustCompile(`^[0-9a-f]{64}$`)
	volume          = regexp.MustCompile(
		`^(META|STATE|EPHEMERAL|IMAGECACHE|ETCD|CRI|KUBELET|LOG|[ursxe]-[0-9A-Za-z]([-0-9A-Za-z]*[0-9A-Za-z])?)$`,
	)
)

func fieldError(field, value, problem string) error {
	return &machineconfig.FieldError{Field: field, Value: value, Problem: problem}
}

// checkIdentity enforces the CEL rules of the TalosMachine CRD for addresses and pins. A topology has too many machines for its schema to
// include these rules.
func checkIdentity(p v1alpha1.TalosMachineParameters) error {
	if _, err := address.Parse(p.Address); err != nil {
		return fieldError("address", p.Address, err.Error())
	}
	if _, err := address.Parse(cmp.Or(p.MaintenanceAddress, p.Address)); err != nil {
		return fieldError("maintenanceAddress", p.MaintenanceAddress, err.Error())
	}
	switch {
	case p.HardwareAddress != "" && !hardwareAddress.MatchString(p.HardwareAddress):
		return fieldError("hardwareAddress", p.HardwareAddress, "it must be a MAC address, such as 00:00:5e:00:53:01")
	case p.UUID != "" && (!uuid.MatchString(p.UUID) || noUUID.MatchString(p.UUID)):
		return fieldError(
			"uuid",
			p.UUID,
			"it must be an SMBIOS UUID, such as 4c4c4544-0044-4a10-8030-b9c04f303733. All zeros or all Fs means that "+
				"the manufacturer did not set a UUID; use hardwareAddress instead",
		)
	case p.MaintenanceFingerprint != "" && !fingerprint.MatchString(p.MaintenanceFingerprint):
		return fieldError("maintenanceFingerprint", p.MaintenanceFingerprint, "it must be the fingerprint that Talos prints on the machine's "+
			"console: a base64-encoded SHA-256 digest of 44 characters")
	}
	return nil
}

// checkSettings is like checkIdentity for the settings that a machine can inherit from its pool.
func checkSettings(p v1alpha1.TalosMachineParameters) error {
	switch {
	case p.Drain.Timeout != nil && p.Drain.Timeout.Duration <= 0:
		return fieldError("drain.timeout", p.Drain.Timeout.Duration.String(), "it must be a positive duration, such as 10m or 1h30m")
	case !slices.Contains([]v1alpha1.DrainTimeoutPolicy{"", v1alpha1.DrainWait, v1alpha1.DrainProceed}, p.Drain.AfterTimeout):
		return fieldError("drain.afterTimeout", string(p.Drain.AfterTimeout), "it must be Wait or Proceed")
	case !slices.Contains([]v1alpha1.UnreachablePolicy{"", v1alpha1.UnreachableWait, v1alpha1.UnreachableRemoveMember}, p.Unreachable.Policy):
		return fieldError("unreachable.policy", string(p.Unreachable.Policy), "it must be Wait or RemoveMember")
	}
	if !slices.Contains([]v1alpha1.HostnameSource{"", v1alpha1.HostnameFromSpec, v1alpha1.HostnameFromPlatform}, p.HostnameSource) {
		return fieldError("hostnameSource", string(p.HostnameSource), "it must be Spec or Platform")
	}
	for i, label := range p.Reset.Wipe {
		if !volume.MatchString(label) {
			return fieldError(
				fmt.Sprintf("reset.wipe[%d]", i),
				label,
				"it must be the label of a Talos volume (META, STATE, EPHEMERAL, IMAGECACHE, "+
					"ETCD, CRI, KUBELET or LOG) or of your own volume, such as u-data",
			)
		}
	}
	return nil
}

// checkInstaller enforces the CEL rules of an installer for the machines of a pool. Rendering validates the image reference.
func checkInstaller(i *v1alpha1.Installer) error {
	switch {
	case i == nil:
	case i.IsCustomized() && i.Image == "" && i.Schematic == "" && i.Factory != "":
		return fieldError("installer.factory", i.Factory, "it requires schematic. For extensions, kernelArgs and overlay, an administrator "+
			"sets imageFactory in a ClusterProviderConfig")
	case i.IsCustomized() && i.Image == "" && i.Schematic == "":
	case i.IsCustomized() || (i.Image == "") == (i.Schematic == ""):
		return fieldError("installer.image", i.Image, "set exactly one of these: image, schematic, or any of extensions, kernelArgs and overlay")
	case i.Image == "" && !schematic.MatchString(i.Schematic):
		return &machineconfig.FieldError{
			Field: "installer.schematic", Value: i.Schematic, Problem: "it must be an Image Factory schematic ID: 64 lowercase hexadecimal digits",
		}
	case strings.Contains(i.Factory, "://"):
		return &machineconfig.FieldError{Field: "installer.factory", Value: i.Factory, Problem: "it must be a host without https://"}
	}
	return nil
}

// renameField returns the error with its field path translated to the corresponding path in a topology.
func renameField(err error, name func(string) string) error {
	var fe *machineconfig.FieldError
	if errors.As(err, &fe) {
		return &machineconfig.FieldError{Field: name(fe.Field), Value: fe.Value, Problem: fe.Problem}
	}
	var pe *machineconfig.PatchError
	if errors.As(err, &pe) {
		return &machineconfig.PatchError{Name: name(pe.Name), Problem: pe.Problem, Malformed: pe.Malformed}
	}
	return err
}
