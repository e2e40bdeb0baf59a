package validation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/versions"
)

// checkChange rejects new versions, and a new configuration form, that the running cluster cannot get. at is the path of the spec.
func checkChange(c *v1alpha1.TalosCluster, to v1alpha1.TalosClusterParameters, at string) error {
	from, running := versions.Target(c), versions.Running(c)
	if c.Status.AtProvider.BootstrappedBy != "" { // The cluster exists, even if no machine has reported its versions yet.
		if len(running.Talos) == 0 {
			running.Talos = []string{from.Talos}
		}
		if len(running.Kubernetes) == 0 {
			running.Kubernetes = []string{from.Kubernetes}
		}
	}
	return renameField(cmp.Or(checkVersions(c, running, compat.Versions(to.Versions.Normalized())), checkForm(c, running, to)),
		func(field string) string { return at + "." + field })
}

// checkVersions rejects versions to which no path leads. The controllers repeat the check of each step with the versions of each machine.
func checkVersions(c *v1alpha1.TalosCluster, running compat.Running, to compat.Versions) error {
	if compat.CheckDirect(running, to, versions.Target(c)) == nil {
		return nil
	}
	_, err := compat.Path(running, to, compat.Waypoints{})
	problem, isRefused := errors.AsType[*compat.VersionError](err)
	if !isRefused {
		return nil
	}
	value := map[string]string{"talos": to.Talos, "kubernetes": to.Kubernetes}[problem.Field]
	return fieldError("versions."+problem.Field, value, problem.Error()+outOfServiceNotice(c))
}

// outOfServiceNotice names the machines that keep their versions during upgrades, as a message suffix.
func outOfServiceNotice(c *v1alpha1.TalosCluster) string {
	if names := c.Status.AtProvider.OutOfService; len(names) > 0 {
		return ". These machines are not upgraded while they are out of service: " + strings.Join(names, ", ")
	}
	return ""
}

// formOf returns the Talos version whose configuration form a cluster has with a spec.
func formOf(c *v1alpha1.TalosCluster, p v1alpha1.TalosClusterParameters) string {
	return cmp.Or(spec.SpecifiedContract(p), c.Status.AtProvider.BeganWith, c.DesiredVersions().Talos)
}

// checkForm rejects an edit after which machines would change their configuration form as a side effect of their upgrade.
func checkForm(c *v1alpha1.TalosCluster, running compat.Running, to v1alpha1.TalosClusterParameters) error {
	form, oldest := spec.SpecifiedContract(to), compat.Oldest(slices.Concat(running.Talos, running.PinnedTalos))
	isNew := !machineconfig.SameContract(form, formOf(c, c.Spec.ForProvider))
	reachesForm := compat.HasNewerMinor(form, c.DesiredVersions().Talos) && !compat.HasNewerMinor(form, to.Versions.Talos)
	if !compat.HasNewerMinor(form, oldest) || (!isNew && !reachesForm) {
		return nil
	}
	field := "configVersion"
	if to.ConfigVersion == "" {
		field = "secretsRef.talosVersion"
	}
	return fieldError(field, form, fmt.Sprintf("a machine still runs Talos %s, and would get another configuration form and other defaults "+
		"with its upgrade. Set it to v%s until all machines are upgraded, and then run ichorctl convert", oldest, compat.Minor(oldest)))
}

// FormWarnings warns about a new configuration form that configVersion does not select. c is the existing cluster, or nil.
func FormWarnings(c *v1alpha1.TalosCluster, to v1alpha1.TalosClusterParameters) []string {
	if c == nil || !isRunning(c) || to.ConfigVersion != "" {
		return nil
	}
	was, is := formOf(c, c.Spec.ForProvider), formOf(c, to)
	if machineconfig.SameContract(was, is) || isFormUnknown(c) {
		return nil
	}
	return []string{fmt.Sprintf("the configuration form changes from Talos %s to %s, which changes defaults and can reboot every machine, "+
		"although configVersion does not select that form", was, is)}
}

// checkOwnVersions rejects the versions that a spec has in addition to those of its cluster.
func checkOwnVersions(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) error {
	target, pin, desired := versions.Target(c), versions.Pin(m), spec.Installer(c, m, "")
	if form := string(c.Spec.ForProvider.ConfigVersion); compat.HasNewerMinor(form, target.Talos) {
		return fieldError("configVersion", form, "it must not be newer than versions.talos")
	}
	if desired.Version == target.Talos {
		return nil
	}
	if err := compat.CheckPin(pin, target); err != nil {
		return fieldError("versions.talos", pin, err.Error())
	}
	// Until the provider records the form of a cluster, the oldest running version has it.
	form := cmp.Or(spec.ContractVersion(c), versions.Running(c).Oldest().Talos, target.Talos)
	if compat.HasNewerMinor(form, pin) && !isFormUnknown(c) {
		return fieldError("versions.talos", pin, fmt.Sprintf("that version lacks the configuration form of the cluster, so its next upgrade "+
			"would change the form. Set configVersion to v%s, or use a newer version", compat.Minor(pin)))
	}
	if own := m.Spec.ForProvider.Installer; (own == nil || own.Image == "") && installer.Tag(desired.Default()) != pin {
		return fieldError("versions.talos", pin, "installer.image of the cluster has no tag that the provider can replace with that version")
	}
	return nil
}

// checkPath validates the input of a machine for each step of the upgrade path of its cluster, and returns the images of those steps.
func checkPath(
	c *v1alpha1.TalosCluster,
	m *v1alpha1.TalosMachine,
	in machineconfig.Input,
	w v1alpha1.IntermediateVersions,
) ([]string, error) {
	path := versions.Planned(c, w)
	if !path.Exists() {
		return nil, nil
	}
	in.Bundle = in.Bundle.WithHistory(cmp.Or(in.Bundle.Contract(), path.Steps[0].Talos))
	running, _ := spec.ObservedImage(m)
	check := spec.PathCheck{Cluster: c, Machine: m, Input: in, Factory: running.Factory, Running: running}
	check.Build = func(in machineconfig.Input) (*machineconfig.Config, error) {
		if config, doubt, err := machineconfig.BuildSample(&in); doubt == "" {
			return config, err
		}
		return nil, nil
	}
	images, err := check.Run(path.Steps[path.Current:])
	return slices.Concat(images.System, images.Pods), err
}

// UseIntermediateVersions replaces the built-in patch versions of upgrade paths. It must precede the first use.
func (j *Validator) UseIntermediateVersions(w v1alpha1.IntermediateVersions) { j.waypoints = w }

// Path validates the machines for each step of the upgrade path of their cluster. It returns the sorted images that the steps need.
func (j *Validator) Path(ctx context.Context, s State) (images []string, err error) {
	for _, m := range s.Machines {
		v := j.validateMachine(ctx, s.Cluster, m)
		if v.err != nil {
			return nil, fmt.Errorf("machine %q: %w", m.GetName(), v.err)
		}
		images = append(images, v.images...)
	}
	slices.Sort(images)
	return slices.Compact(images), nil
}
