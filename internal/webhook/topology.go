package webhook

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	admissionv1 "k8s.io/api/admission/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

const topologyPath = "/validate-topology"

// A topologyValidator validates topologies and claims by the resources that they would compose. Crossplane serves both kinds, and they
// may not be installed. An XR that Crossplane creates from a claim is not validated, because the claim already was.
type topologyValidator struct {
	configs *configValidator
	reader  client.Reader
}

// Handle rejects a topology that cannot produce a valid cluster, and warns if pausing it would not pause its machines.
func (v *topologyValidator) Handle(ctx context.Context, r admission.Request) admission.Response {
	return v.validate(ctx, r).WithWarnings(v.pauseWarnings(ctx, r)...)
}

// pauseWarnings returns a warning for a paused topology that the provider has no permission to read.
func (v *topologyValidator) pauseWarnings(ctx context.Context, r admission.Request) []string {
	t := &metav1.PartialObjectMetadata{}
	if err := json.Unmarshal(r.Object.Raw, t); err != nil || !meta.IsPaused(t) {
		return nil
	}
	if !kerrors.IsForbidden(v.reader.Get(ctx, client.ObjectKeyFromObject(t), t)) {
		return nil
	}
	return []string{"crossplane.io/paused does not stop disruptions of these machines, because the provider lacks the ClusterRole " +
		"ichor-topology-reader. The same annotation on the TalosCluster stops them"}
}

// validate rejects a topology that cannot produce a valid cluster, unless the stored topology has the same problem.
func (v *topologyValidator) validate(ctx context.Context, r admission.Request) admission.Response {
	now, before := &topology.TalosTopology{}, &topology.TalosTopology{}
	if err := json.Unmarshal(r.Object.Raw, now); err != nil {
		// The schema has validated all field types except durations.
		return admission.Denied(fmt.Sprintf("cannot decode the topology: %v. Every drain.timeout must be a positive duration, such as "+
			"10m or 1h30m", err))
	}
	if now.GetDeletionTimestamp() != nil {
		return admission.Allowed("")
	}
	if r.Operation != admissionv1.Update {
		if err := checkSize(nil, now); err != nil {
			return toResponse(err)
		}
		return toResponse(v.checkResources(ctx, now))
	}
	if err := json.Unmarshal(r.OldObject.Raw, before); err != nil {
		before = nil // The old object predates this rule, and users must be able to fix it.
	}
	if before != nil && equality.Semantic.DeepEqual(before.Spec, now.Spec) {
		return admission.Allowed("") // Crossplane also writes fields that users do not set.
	}
	return toResponse(v.checkUpdate(ctx, before, now))
}

// checkUpdate returns an error for a problem that the update introduces. The old topology is nil if it cannot be decoded.
func (v *topologyValidator) checkUpdate(ctx context.Context, before, now *topology.TalosTopology) error {
	if err := checkSize(before, now); err != nil {
		return err
	}
	if before != nil {
		if err := v.checkVersions(ctx, before, now); err != nil {
			return err
		}
	}
	err := v.checkResources(ctx, now)
	if err != nil && before != nil && roster.Size(before.GetName(), before.Spec) < roster.MaxMeasured {
		if was := v.checkResources(ctx, before); was != nil && was.Error() == err.Error() {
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
		"patches of its pool. Put large patches into a Secret and use secretKeyRef", size>>10, roster.MaxSize>>10)
}

func toResponse(err error) admission.Response {
	if err != nil {
		return admission.Denied(err.Error())
	}
	return admission.Allowed("")
}

// checkVersions rejects a version change that the existing cluster cannot make.
func (v *topologyValidator) checkVersions(ctx context.Context, before, now *topology.TalosTopology) error {
	if before.Spec.Versions == now.Spec.Versions {
		return nil
	}
	c := &v1alpha1.TalosCluster{}
	err := v.reader.Get(ctx, types.NamespacedName{Namespace: now.GetNamespace(), Name: now.GetName()}, c)
	if err != nil {
		return client.IgnoreNotFound(err)
	}
	return checkVersionChange(c, now.Spec.Versions, "spec")
}

// checkResources returns an error for the first resource of a topology that would be invalid.
func (v *topologyValidator) checkResources(ctx context.Context, t *topology.TalosTopology) error {
	if err := roster.CheckName(t.GetName()); err != nil {
		return err
	}
	machines := roster.List(t.Spec)
	if err := roster.CheckDuplicates(machines); err != nil {
		return err
	}
	for _, p := range t.Spec.Pools {
		if p.From != nil { // Inventory machines are selected later, so a sample machine is validated instead.
			machines = append(machines, roster.FromInventory(p, v1alpha1.InventoryMachine{Name: "any", Address: "192.0.2.1"}))
		}
	}
	c := &v1alpha1.TalosCluster{}
	err := v.reader.Get(ctx, types.NamespacedName{Namespace: t.GetNamespace(), Name: t.GetName()}, c)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("cannot get TalosCluster %q: %w", t.GetName(), err)
	}
	c.SetName(t.GetName())
	c.Spec.ForProvider = roster.Cluster(t.Spec)
	if err := v.configs.validateCluster(ctx, c).err; err != nil {
		return renameField(err, func(field string) string {
			return "spec." + strings.TrimSuffix(strings.TrimPrefix(field, "spec.forProvider."), fmt.Sprintf(" of TalosCluster %q", c.GetName()))
		})
	}
	var validated []*v1alpha1.TalosMachine
	for _, m := range machines {
		one := &v1alpha1.TalosMachine{}
		one.SetName(t.GetName() + "-" + m.Name)
		one.Spec.ForProvider = m.Parameters
		err := cmp.Or(checkMachineFields(m.Parameters), validateFields(c, one))
		if err == nil && !slices.ContainsFunc(validated, func(o *v1alpha1.TalosMachine) bool { return hasSamePatchInputs(o, one) }) {
			err = v.configs.render(ctx, c, one).err
			validated = append(validated, one)
		}
		if err != nil {
			return fmt.Errorf("machine %q: %w", m.Name,
				renameField(err, func(field string) string { return strings.TrimPrefix(field, "spec.forProvider.") }))
		}
	}
	return nil
}

// hasSamePatchInputs reports whether two machines have the same patches, role and install settings. If one renders, the other does too.
func hasSamePatchInputs(a, b *v1alpha1.TalosMachine) bool {
	x, y := a.Spec.ForProvider, b.Spec.ForProvider
	return x.Role == y.Role && equality.Semantic.DeepEqual(x.Install, y.Install) &&
		equality.Semantic.DeepEqual(x.ConfigPatches, y.ConfigPatches)
}

var (
	uuid        = regexp.MustCompile(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)
	noUUID      = regexp.MustCompile(`^([0-]+|[fF-]+)$`)
	fingerprint = regexp.MustCompile(`^[0-9A-Za-z+/]{43}=$`)
	volume      = regexp.MustCompile(`^(META|STATE|EPHEMERAL|IMAGECACHE|ETCD|CRI|KUBELET|LOG|[ursxe]-[0-9A-Za-z]([-0-9A-Za-z]*[0-9A-Za-z])?)$`)
)

// checkMachineFields enforces the CEL rules of the TalosMachine CRD. A topology has too many machines for its schema to include these
// rules.
func checkMachineFields(p v1alpha1.TalosMachineParameters) error {
	bad := func(field, value, problem string) error {
		return &machineconfig.FieldError{Field: field, Value: value, Problem: problem}
	}
	if _, err := address.Parse(p.Address); err != nil {
		return bad("address", p.Address, err.Error())
	}
	switch {
	case p.UUID != "" && (!uuid.MatchString(p.UUID) || noUUID.MatchString(p.UUID)):
		return bad("uuid", p.UUID, "it must be an SMBIOS UUID, such as 4c4c4544-0044-4a10-8030-b9c04f303733. All zeros or all Fs means that "+
			"the manufacturer did not set a UUID")
	case p.MaintenanceFingerprint != "" && !fingerprint.MatchString(p.MaintenanceFingerprint):
		return bad("maintenanceFingerprint", p.MaintenanceFingerprint, "it must be the fingerprint that Talos prints on the machine's "+
			"console: a base64-encoded SHA-256 digest of 44 characters")
	case p.Drain.Timeout != nil && p.Drain.Timeout.Duration <= 0:
		return bad("drain.timeout", p.Drain.Timeout.Duration.String(), "it must be a positive duration, such as 10m or 1h30m")
	case !slices.Contains([]v1alpha1.DrainTimeoutPolicy{"", v1alpha1.DrainWait, v1alpha1.DrainProceed}, p.Drain.AfterTimeout):
		return bad("drain.afterTimeout", string(p.Drain.AfterTimeout), "it must be Wait or Proceed")
	case !slices.Contains([]v1alpha1.UnreachablePolicy{"", v1alpha1.UnreachableWait, v1alpha1.UnreachableRemoveMember}, p.Unreachable.Policy):
		return bad("unreachable.policy", string(p.Unreachable.Policy), "it must be Wait or RemoveMember")
	}
	for i, label := range p.Reset.Wipe {
		if !volume.MatchString(label) {
			return bad(fmt.Sprintf("reset.wipe[%d]", i), label, "it must be the label of a Talos volume (META, STATE, EPHEMERAL, IMAGECACHE, "+
				"ETCD, CRI, KUBELET or LOG) or of your own volume, such as u-data")
		}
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
