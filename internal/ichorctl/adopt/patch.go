package adopt

import (
	"fmt"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// input is what the provider would render the configuration of a machine from.
func (d *Declaration) input(m Declared) machineconfig.Input {
	in := spec.Input(d.Cluster, m.TalosMachine, "")
	in.Bundle, in.ContractVersion, in.Running = d.bundle, m.runs.Talos, m.runs.config
	for _, p := range spec.Patches(d.Cluster, m.TalosMachine) {
		data := p.Inline
		if p.SecretKeyRef != nil {
			data = d.Secret.StringData[p.SecretKeyRef.Key]
		}
		in.Patches = append(in.Patches, machineconfig.Patch{Name: p.Name, Data: []byte(data)})
	}
	return in
}

// patch has each machine keep what it runs. What several have in common is said once, for the cluster, unless that says something else.
func (d *Declaration) patch() {
	adaptations := make([]machineconfig.Adaptation, len(d.Machines))
	for i, m := range d.Machines {
		// A machine that cannot be rendered has no patches, and tells why among its changes.
		adaptations[i], _ = machineconfig.AdaptTo(d.input(m))
	}
	d.sayShared(adaptations)
	if changed := d.compare(); changed > 0 {
		d.sayApart(adaptations)
		if d.compare() >= changed {
			d.sayShared(adaptations)
			d.compare()
		}
	}
}

// forget the patches that there are.
func (d *Declaration) forget() {
	d.Secret.StringData = map[string]string{bundleKey: d.Secret.StringData[bundleKey]}
	d.Cluster.Spec.ForProvider.ConfigPatches = nil
	for _, m := range d.Machines {
		m.Spec.ForProvider.ConfigPatches = nil
	}
}

// sayApart declares patches for each machine alone.
func (d *Declaration) sayApart(adaptations []machineconfig.Adaptation) {
	d.forget()
	for i, m := range d.Machines {
		m.Spec.ForProvider.ConfigPatches = d.patches(m.GetName(), adaptations[i])
	}
}

// sayShared declares patches for all machines, for those of a role, and for each.
func (d *Declaration) sayShared(adaptations []machineconfig.Adaptation) {
	left := append([]machineconfig.Adaptation{}, adaptations...)
	share := func(scope v1alpha1.PatchScope, of func(Declared) bool) {
		var which []int
		var some []machineconfig.Adaptation
		for i, m := range d.Machines {
			if of(m) {
				which, some = append(which, i), append(some, left[i])
			}
		}
		if len(which) < 2 {
			return
		}
		common, rest := machineconfig.Share(some)
		for i, at := range which {
			left[at] = rest[i]
		}
		for _, p := range d.patches(strings.ToLower(string(scope)), common) {
			d.Cluster.Spec.ForProvider.ConfigPatches = append(d.Cluster.Spec.ForProvider.ConfigPatches,
				v1alpha1.ClusterConfigPatch{Scope: scope, ConfigPatch: p})
		}
	}
	d.forget()
	share(v1alpha1.PatchScopeAll, func(Declared) bool { return true })
	share(v1alpha1.PatchScopeControlPlane, func(m Declared) bool { return m.runs.isControlPlane() })
	share(v1alpha1.PatchScopeWorker, func(m Declared) bool { return !m.runs.isControlPlane() })
	for i, m := range d.Machines {
		m.Spec.ForProvider.ConfigPatches = d.patches(m.GetName(), left[i])
	}
}

// patches of somebody, as they are declared. What may hold a secret goes into the Secret.
func (d *Declaration) patches(of string, a machineconfig.Adaptation) []v1alpha1.ConfigPatch {
	var all []v1alpha1.ConfigPatch
	for i, p := range a.Patches() {
		if !p.Secret {
			all = append(all, v1alpha1.ConfigPatch{Inline: string(p.Data)})
			continue
		}
		key := fmt.Sprintf("patch.%s.%d.yaml", of, i)
		d.Secret.StringData[key] = string(p.Data)
		all = append(all, v1alpha1.ConfigPatch{SecretKeyRef: &xpv2.LocalSecretKeySelector{
			LocalSecretReference: xpv2.LocalSecretReference{Name: d.Secret.GetName()}, Key: key,
		}})
	}
	return all
}

// compare what is declared to what runs, and count the machines that would change.
func (d *Declaration) compare() (changed int) {
	for i := range d.Machines {
		m := &d.Machines[i]
		if m.Changes = append(d.upgrade(*m), d.changes(*m)...); len(m.Changes) > 0 {
			changed++
		}
	}
	return changed
}

// upgrade says which other Talos the machine would get.
func (d *Declaration) upgrade(m Declared) []string {
	to := d.Cluster.Spec.ForProvider.Versions.Talos
	schematic := spec.Installer(d.Cluster, "").MadeFrom()
	switch {
	case compat.Newer(to, m.runs.Talos):
		return []string{fmt.Sprintf("It runs Talos %s, and would be upgraded to %s: drained, and rebooted.", m.runs.Talos, to)}
	case schematic != "" && schematic != m.runs.Schematic:
		return []string{"It runs an image of another schematic than most machines, and would get theirs: drained, and rebooted."}
	}
	return nil
}

// changes are what would be changed in the configuration that the machine runs.
func (d *Declaration) changes(m Declared) []string {
	wanted, err := machineconfig.Render(d.input(m))
	if err != nil {
		return []string{fmt.Sprintf("Its configuration could not be changed at all: %v.", err)}
	}
	c, err := machineconfig.Compare(wanted, m.runs.config)
	switch {
	case err != nil:
		return []string{fmt.Sprintf("What it runs cannot be compared: %v.", err)}
	case c.Equal:
		return nil
	}
	reboot := map[machineconfig.Answer]string{
		machineconfig.Yes: "with a reboot", machineconfig.No: "without a reboot", machineconfig.Unknown: "perhaps with a reboot",
	}
	return append([]string{"Its configuration would change, " + reboot[c.NeedsReboot] + ":"}, strings.Split(c.Diff, "\n")...)
}
