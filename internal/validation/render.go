package validation

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/decide/rules"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// LastSingleDocumentVersion is the last Talos version that keeps almost the whole configuration in one document.
const LastSingleDocumentVersion = "v1.13.0"

// A renderResult is the result of validating a configuration.
type renderResult struct {
	// err is the reason why the configuration is invalid.
	err error
	// skipped are the patches that were not available for validation.
	skipped []spec.Patch
	// notes has a warning for each patch that needs a variable or a further patch from another object.
	notes []string
	// machine describes a valid configuration. usesAddress is true if a patch has the address of that machine.
	machine     rules.Machine
	usesAddress bool
	// images are those of the remaining steps of an upgrade path.
	images []string
}

// render validates the configuration of a machine. If the configuration form of its cluster is unknown, either form is accepted. If
// definer is not empty, it names the object that can still define variables, and the patches that need them are skipped.
func (j *Validator) render(ctx context.Context, c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine, definer string) renderResult {
	if isFormUnknown(c) {
		return j.renderEitherForm(ctx, c, m, definer)
	}
	return j.renderAs(ctx, c, m, spec.ContractVersion(c), definer)
}

// renderSample is like render for a machine with a sample address. A patch can require either address family, as in ${address}/64.
func (j *Validator) renderSample(ctx context.Context, c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine, definer string) renderResult {
	v := j.render(ctx, c, m, definer)
	if v.err == nil || !slices.ContainsFunc(spec.Patches(c, m), func(p spec.Patch) bool { return p.Substitutes() }) {
		return v
	}
	m = m.DeepCopy()
	m.Spec.ForProvider.Address = "2001:db8::1"
	if other := j.render(ctx, c, m, definer); other.err == nil {
		return other
	}
	return v
}

// isFormUnknown reports whether a cluster was imported or restored, and the provider has not yet observed its first Talos version.
func isFormUnknown(c *v1alpha1.TalosCluster) bool {
	at := c.Status.AtProvider
	isImported := c.Spec.ForProvider.SecretsRef != nil && len(at.Versions.Talos) == 0
	isRestored := meta.GetExternalName(c) != "" && at.ClusterID == ""
	return spec.ContractVersion(c) == "" && (isImported || isRestored)
}

func (j *Validator) renderEitherForm(ctx context.Context, c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine, definer string) renderResult {
	v := j.renderAs(ctx, c, m, "", definer)
	if v.err == nil || !compat.Newer(c.DesiredVersions().Talos, LastSingleDocumentVersion) {
		return v
	}
	if older := j.renderAs(ctx, c, m, LastSingleDocumentVersion, definer); older.err == nil {
		return older
	}
	return v
}

// renderAs validates the configuration of a machine for a cluster that was created with the Talos version beganWith.
func (j *Validator) renderAs(
	ctx context.Context, c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine, beganWith, definer string,
) renderResult {
	bundle, err := pki.Sample()
	if err != nil {
		return renderResult{err: err}
	}
	v := renderResult{err: cmp.Or(spec.CheckVars(c.Spec.ForProvider.Vars), spec.CheckVars(m.Spec.ForProvider.Vars), checkOwnVersions(c, m))}
	if v.err != nil {
		return v
	}
	in := spec.Input(c, m, "")
	// Match the running machines: a cluster keeps its initial configuration form, and older Talos versions do not support newer forms.
	in.Bundle, in.ContractVersion = bundle.WithHistory(beganWith), spec.ValidatingTalos(c, m)
	for _, p := range spec.Patches(c, m) {
		if v.err = p.CheckSecretVars(); v.err != nil {
			return v
		}
		if data, ok := j.configMaps.Text(ctx, m.GetNamespace(), p.ConfigPatch); ok {
			in.Patches = append(in.Patches, p.Load(data))
		} else {
			v.skipped = append(v.skipped, p)
		}
	}
	if cost := in.Cost(); cost > 0 {
		// Admission has its own queue, so that the correction of a patch does not wait for all machines of the namespace.
		release, ok := cost.Pool().Reserve(ctx, m.GetNamespace()+"/admission", int64(cost))
		if !ok {
			return renderResult{err: fmt.Errorf("cannot reserve memory for the configuration: %w", ctx.Err())}
		}
		defer release()
	}
	if definer != "" {
		in.Patches, v.notes = withoutUndefined(in.Patches, definer)
	}
	var config *machineconfig.Config
	var doubt string
	if config, doubt, v.err = machineconfig.BuildSample(&in); doubt != "" {
		v.notes = append(v.notes, "the patches with secretVars were not validated, because Talos rejects them with placeholders: "+doubt)
	}
	if v.err == nil {
		v.machine, v.err = spec.Describe(c, m, in, config)
		v.usesAddress, v.err = spec.UsesAddress(in.Patches), cmp.Or(v.err, checkInstallImage(in, config, spec.Installer(c, m, "")))
	}
	if v.err == nil {
		v.images, v.err = checkPath(c, m, in, j.waypoints)
	}
	v.machine.IsPartial = v.err != nil || len(v.skipped)+len(v.notes) > 0
	return v.withoutUncertainError(definer)
}

// withoutUndefined drops the patches that use an undefined variable, and returns a note for each.
func withoutUndefined(all []machineconfig.Patch, definer string) (kept []machineconfig.Patch, notes []string) {
	for _, p := range all {
		if name := machineconfig.UndefinedVariable(p); name != "" {
			notes = append(notes, fmt.Sprintf("%s was not validated, because it uses the variable %q, which %s must define", p.Name, name, definer))
		} else {
			kept = append(kept, p)
		}
	}
	return kept, notes
}

// withoutUncertainError drops an error that a patch which was not rendered may fix. definer names the object that has further patches, or
// is empty.
func (v renderResult) withoutUncertainError(definer string) renderResult {
	if fe, ok := errors.AsType[*machineconfig.FieldError](v.err); ok && fe.Incomplete && (definer != "" || len(v.skipped) > 0) {
		v.err, v.machine.Invalid = nil, fe.Error()
	}
	switch pe, ok := errors.AsType[*machineconfig.PatchError](v.err); {
	case !ok || pe.Malformed || (pe.Protected && definer == ""):
	case len(v.skipped)+len(v.notes) > 0:
		if v.err = nil; len(v.notes) == 0 {
			v.machine.Invalid = pe.Error()
		}
	case pe.Incomplete && definer != "":
		v.err, v.notes = nil, []string{fmt.Sprintf("%s is refused unless %s completes it: %s", pe.Name, definer, pe.Problem)}
	}
	return v
}

// Text returns the text of a patch, unless it is in a Secret or in a ConfigMap that is not available. The lookup may be nil.
func (lookup ConfigMapLookup) Text(ctx context.Context, namespace string, p v1alpha1.ConfigPatch) ([]byte, bool) {
	ref := p.ConfigMapKeyRef
	if ref == nil || lookup == nil {
		return []byte(p.Inline), ref == nil && p.SecretKeyRef == nil
	}
	if cm := lookup(ctx, namespace, ref.Name); cm != nil {
		return spec.ConfigMapPatch(cm, ref.Key)
	}
	return nil, false
}

// checkInstallImage rejects a patch that sets an installer image with another schematic than the spec, because the provider would install
// it, and then immediately replace it.
func checkInstallImage(in machineconfig.Input, config *machineconfig.Config, desired installer.Spec) error {
	patched := installer.Spec{Image: in.PatchedImage(config)}
	if patched.Image == "" || desired.SchematicID() == "" || patched.SchematicID() == desired.SchematicID() {
		return nil
	}
	i := slices.IndexFunc(in.Patches, func(p machineconfig.Patch) bool { return bytes.Contains(p.Data, []byte(patched.Image)) })
	return &machineconfig.PatchError{Name: in.Patches[max(i, 0)].Name, Malformed: true, Problem: "it sets an installer image that the " +
		"provider would replace with the installer in the spec. Remove the image from the patch, and set installer on the machine or its pool"}
}

// validateMachine validates the configuration of a machine in cluster c. If c is nil, the configuration form is unknown and either form
// is accepted. A successful result is reused for machines with an equivalent spec.
func (j *Validator) validateMachine(ctx context.Context, c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) renderResult {
	if v, ok := j.cache.find(c, m); ok {
		return v
	}
	v := j.validateUncached(ctx, c, m)
	usesConfigMap := func(p spec.Patch) bool { return p.ConfigMapKeyRef != nil } // Its content can change without the spec.
	if v.err == nil && !slices.ContainsFunc(spec.Patches(cmp.Or(c, sampleCluster()), m), usesConfigMap) {
		j.cache.add(c, m, v)
	}
	return v
}

func (j *Validator) validateUncached(ctx context.Context, c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) renderResult {
	if c != nil {
		return j.render(ctx, c, m, "")
	}
	m = m.DeepCopy()
	m.Spec.ForProvider.Versions = v1alpha1.WorkerVersions{} // Only its cluster can show whether they are valid.
	return j.renderEitherForm(ctx, sampleCluster(), m, "the TalosCluster")
}

// validateFields validates the fields of a machine and its cluster, but not the patches. It is much cheaper than rendering.
func validateFields(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) error {
	in := spec.Input(c, m, "")
	return in.Check()
}

// validateCluster validates the settings that a TalosCluster applies to all machines, using a sample machine for each role.
func (j *Validator) validateCluster(ctx context.Context, c *v1alpha1.TalosCluster) renderResult {
	var all renderResult
	if _, err := spec.NextWindow(c.Spec.ForProvider.Rollout.Windows, time.Unix(0, 0)); err != nil {
		return renderResult{err: err}
	}
	if err := spec.CheckExpressions(c.Spec.ForProvider.Rollout.Checks); err != nil {
		return renderResult{err: err}
	}
	if _, err := spec.NextSnapshot(c.SnapshotSchedule(), time.Unix(0, 0)); err != nil {
		return renderResult{err: err}
	}
	for _, role := range []v1alpha1.MachineRole{v1alpha1.RoleControlPlane, v1alpha1.RoleWorker} {
		v := j.validateRole(ctx, c, role)
		if v.err != nil {
			return v
		}
		all.notes = slices.Compact(slices.Sorted(slices.Values(append(all.notes, v.notes...))))
		if len(v.skipped) > len(all.skipped) {
			all.skipped = v.skipped
		}
	}
	return all
}

// validateRole validates the settings that a TalosCluster applies to one role. It tries both an install disk and a disk selector, because
// a JSON 6902 patch may require either field.
func (j *Validator) validateRole(ctx context.Context, c *v1alpha1.TalosCluster, role v1alpha1.MachineRole) renderResult {
	m := &v1alpha1.TalosMachine{}
	m.SetNamespace(c.GetNamespace())
	m.SetName("machine")
	m.Spec.ForProvider = v1alpha1.TalosMachineParameters{Role: role, Address: "192.0.2.1", Install: v1alpha1.MachineInstall{Disk: "/dev/sda"}}
	v := j.renderSample(ctx, c, m, "each machine")
	if pe, ok := errors.AsType[*machineconfig.PatchError](v.err); !ok || pe.Malformed {
		return v
	}
	m.Spec.ForProvider.Install = v1alpha1.MachineInstall{DiskSelector: &v1alpha1.DiskSelector{Size: ">= 1GB"}}
	if other := j.renderSample(ctx, c, m, "each machine"); other.err == nil {
		return other
	}
	return v
}

// sampleCluster returns a placeholder for a cluster that does not exist.
func sampleCluster() *v1alpha1.TalosCluster {
	c := &v1alpha1.TalosCluster{}
	c.SetName("cluster")
	c.Spec.ForProvider.Endpoint = "https://192.0.2.1:6443"
	c.Spec.ForProvider.Versions.Talos, c.Spec.ForProvider.Versions.Kubernetes = compat.Newest()
	return c
}

// warnings returns a warning for each skipped patch of the cluster if shared is true, or else of the machine.
func (v renderResult) warnings(shared bool) []string {
	var all []string
	for _, p := range v.skipped {
		source := "a Secret"
		if p.ConfigMapKeyRef != nil {
			source = "a ConfigMap key that does not exist yet"
		}
		if p.Shared == shared {
			all = append(all, p.Name+" comes from "+source+" and was not validated. If Talos rejects the patch, the ConfigApplied "+
				"condition reports the error")
		}
	}
	return append(all, v.notes...)
}

// newError returns the validation error unless the old object had the same error. This allows unrelated changes to an object that was
// already admitted.
func (v renderResult) newError(before func() renderResult) error {
	if v.err == nil {
		return nil
	}
	if was := before(); was.err != nil && was.err.Error() == v.err.Error() {
		return nil
	}
	if fe, ok := errors.AsType[*machineconfig.FieldError](v.err); ok {
		return &machineconfig.FieldError{Field: "spec.forProvider." + fe.Field, Value: fe.Value, Problem: fe.Problem}
	}
	if pe, ok := errors.AsType[*machineconfig.PatchError](v.err); ok {
		return pe
	}
	return fmt.Errorf("invalid configuration: %w", v.err)
}
