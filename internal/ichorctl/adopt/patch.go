package adopt

import (
	"fmt"
	"slices"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig/adapt"
)

// renderInput returns the input from which the provider would render the configuration of a machine.
func (d *Manifests) renderInput(m MachineManifest) machineconfig.Input {
	in := spec.Input(d.Cluster, m.TalosMachine, "")
	in.Bundle, in.ContractVersion, in.Running = d.bundle, m.observed.Talos, m.observed.config
	for _, p := range spec.Patches(d.Cluster, m.TalosMachine) {
		data := p.Inline
		if p.SecretKeyRef != nil {
			data = d.Secret.StringData[p.SecretKeyRef.Key]
		}
		in.Patches = append(in.Patches, machineconfig.Patch{Name: p.Name, Data: []byte(data)})
	}
	return in
}

// generatePatches adds the patches that preserve the active configuration of each machine. Common patches go into the TalosCluster,
// unless per-machine patches would change fewer machines.
func (d *Manifests) generatePatches() {
	adaptations := make([]adapt.Adaptation, len(d.Machines))
	for i, m := range d.Machines {
		// If rendering fails, the machine gets no patches, and its Changes report the error.
		adaptations[i], _ = adapt.To(d.renderInput(m))
		d.retireMissingKeys(m)
	}
	d.setSharedPatches(adaptations)
	if changed := d.computeChanges(); changed > 0 {
		d.setMachinePatches(adaptations)
		if d.computeChanges() >= changed {
			d.setSharedPatches(adaptations)
			d.computeChanges()
		}
	}
}

// retireMissingKeys lists the default encryption keys that a control plane no longer has, so that a new one may lack them too.
func (d *Manifests) retireMissingKeys(m MachineManifest) {
	in, retired := d.renderInput(m), &d.Cluster.Spec.ForProvider.RetiredEncryptionKeys
	in.Patches, in.IsDraft = nil, true
	if generated, err := machineconfig.Build(in); err == nil && m.observed.isControlPlane() {
		*retired = slices.Compact(slices.Sorted(slices.Values(append(*retired, m.observed.config.LacksKeysOf(generated)...))))
	}
}

// clearPatches removes all generated patches.
func (d *Manifests) clearPatches() {
	d.Secret.StringData = map[string]string{bundleKey: d.Secret.StringData[bundleKey]}
	d.Cluster.Spec.ForProvider.ConfigPatches = nil
	for _, m := range d.Machines {
		m.Spec.ForProvider.ConfigPatches = nil
	}
}

// setMachinePatches puts all patches into the individual TalosMachines.
func (d *Manifests) setMachinePatches(adaptations []adapt.Adaptation) {
	d.clearPatches()
	for i, m := range d.Machines {
		m.Spec.ForProvider.ConfigPatches = d.buildPatches(m.GetName(), adaptations[i])
	}
}

// setSharedPatches puts each patch into the widest scope that shares it: all machines, one role or one machine.
func (d *Manifests) setSharedPatches(adaptations []adapt.Adaptation) {
	left := append([]adapt.Adaptation{}, adaptations...)
	share := func(scope v1alpha1.PatchScope, of func(MachineManifest) bool) {
		var which []int
		var some []adapt.Adaptation
		for i, m := range d.Machines {
			if of(m) {
				which, some = append(which, i), append(some, left[i])
			}
		}
		if len(which) < 2 {
			return
		}
		common, rest := adapt.ExtractCommon(some)
		for i, at := range which {
			left[at] = rest[i]
		}
		for _, p := range d.buildPatches(strings.ToLower(string(scope)), common) {
			d.Cluster.Spec.ForProvider.ConfigPatches = append(d.Cluster.Spec.ForProvider.ConfigPatches,
				v1alpha1.ClusterConfigPatch{Scope: scope, ConfigPatch: p})
		}
	}
	d.clearPatches()
	share(v1alpha1.PatchScopeAll, func(MachineManifest) bool { return true })
	share(v1alpha1.PatchScopeControlPlane, func(m MachineManifest) bool { return m.observed.isControlPlane() })
	share(v1alpha1.PatchScopeWorker, func(m MachineManifest) bool { return !m.observed.isControlPlane() })
	for i, m := range d.Machines {
		m.Spec.ForProvider.ConfigPatches = d.buildPatches(m.GetName(), left[i])
	}
}

// buildPatches converts an adaptation to ConfigPatches. Patches that may contain secrets are stored in the Secret.
func (d *Manifests) buildPatches(of string, a adapt.Adaptation) []v1alpha1.ConfigPatch {
	var all []v1alpha1.ConfigPatch
	for i, p := range a.Patches() {
		if !p.Secret {
			all = append(all, v1alpha1.ConfigPatch{Inline: string(p.Data)})
			continue
		}
		key := fmt.Sprintf("patch.%s.%d.yaml", of, i)
		d.Secret.StringData[key] = string(p.Data)
		all = append(all, v1alpha1.ConfigPatch{SecretKeyRef: &xpv2.LocalSecretKeySelector{
			Name: d.Secret.GetName(), Key: key,
		}})
	}
	return all
}

// computeChanges compares the manifests with the running machines, sets Changes, and returns the number of machines that would change.
func (d *Manifests) computeChanges() (changed int) {
	for i := range d.Machines {
		m := &d.Machines[i]
		var changes []string
		changes, m.Lost = d.describeConfigChanges(*m)
		if m.Changes = append(d.describeUpgrade(*m), changes...); len(m.Changes) > 0 {
			changed++
		}
	}
	return changed
}

// describeUpgrade describes the Talos upgrade that adoption would cause, if any.
func (d *Manifests) describeUpgrade(m MachineManifest) []string {
	to := d.Cluster.Spec.ForProvider.Versions.Talos
	if !compat.Newer(to, m.observed.Talos) {
		return nil
	}
	return []string{fmt.Sprintf("Adoption would upgrade this machine from Talos %s to %s, which drains and reboots it.", m.observed.Talos, to)}
}

// describeConfigChanges describes how adoption would change the active configuration of a machine, and lists the affected fields.
func (d *Manifests) describeConfigChanges(m MachineManifest) (changes, fields []string) {
	wanted, err := machineconfig.Build(d.renderInput(m))
	if err != nil {
		return []string{fmt.Sprintf("The provider could not update this machine, because its configuration cannot be rendered: %v.", err)},
			[]string{err.Error()}
	}
	c := machineconfig.Compare(wanted, m.observed.config)
	if c.Equal {
		return nil, nil
	}
	reboot := map[machineconfig.Tristate]string{
		machineconfig.Yes: "with a reboot", machineconfig.No: "without a reboot", machineconfig.Unknown: "possibly with a reboot",
	}
	heading := "Adoption would change the configuration of this machine, " + reboot[c.NeedsReboot] + ":"
	return append([]string{heading}, strings.Split(c.Diff, "\n")...), c.Fields
}

// CheckLossless returns an error that names each configuration field that adoption would change.
func (d *Manifests) CheckLossless() error {
	var lost []string
	for _, m := range d.Machines {
		if len(m.Lost) > 0 {
			lost = append(lost, m.GetName()+": "+strings.Join(m.Lost, ", "))
		}
	}
	if len(lost) == 0 {
		return nil
	}
	return fmt.Errorf("the manifests do not reproduce these settings, and adoption would change them:\n  %s\nChange the settings with "+
		"talosctl and import again, or review the comments in the manifests and accept the changes", strings.Join(lost, "\n  "))
}
