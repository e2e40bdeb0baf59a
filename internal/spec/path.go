package spec

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/decide/rules"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/versions"
)

// A PathCheck checks one machine against the steps of an upgrade path.
type PathCheck struct {
	Cluster *v1alpha1.TalosCluster
	Machine *v1alpha1.TalosMachine
	// Input has the secrets and the patches of the machine.
	Input machineconfig.Input
	// Factory is the default image factory. Running is the image that the machine runs.
	Factory string
	Running installer.Running
	// Build renders a configuration. It returns nil without an error if the input cannot be validated.
	Build func(machineconfig.Input) (*machineconfig.Config, error)
}

// Images are the images that a machine needs for a path, by image store.
type Images struct{ Pods, System []string }

// Run returns the images of all steps after the first one, or an error for the first step that the machine cannot take. Workers need only
// their installers, because the control planes cover the Kubernetes images.
func (p PathCheck) Run(steps []compat.Versions) (images Images, err error) {
	for i, step := range steps {
		if err := compat.CheckPin(versions.Pin(p.Machine), step); err != nil {
			return Images{}, fmt.Errorf("it is pinned to Talos %s, but %w. Raise or remove versions.talos of its pool or its TalosMachine",
				versions.Pin(p.Machine), err)
		}
		from, to := versions.Pinned(steps[max(i-1, 0)], p.Machine), versions.Pinned(step, p.Machine)
		config, image, err := p.checkStep(from, to)
		if err != nil {
			return Images{}, atStep(to, err)
		}
		if from.Talos != to.Talos && image != "" {
			images.System = append(images.System, image)
		}
		if from.Kubernetes != to.Kubernetes && config != nil && p.Input.Role == machineconfig.RoleControlPlane {
			pods, kubelet := machineconfig.NextImages(config, nil)
			images.Pods, images.System = append(images.Pods, pods...), append(images.System, kubelet...)
		}
	}
	return images, nil
}

// atStep adds the versions to an error. A *machineconfig.PatchError keeps its type and its properties.
func atStep(v compat.Versions, err error) error {
	at := "the upgrade path includes " + v.Since(compat.Versions{}) + ", where "
	if pe, ok := errors.AsType[*machineconfig.PatchError](err); ok {
		named := *pe
		named.Problem = at + "it fails: " + pe.Problem
		return &named
	}
	return fmt.Errorf("%s%w", at, err)
}

func (p PathCheck) checkStep(from, to compat.Versions) (config *machineconfig.Config, image string, err error) {
	in, desired := p.Input, InstallerAt(p.Cluster, p.Machine, p.Factory, to)
	in.TalosVersion, in.ContractVersion, in.KubernetesVersion, in.KubeletVersion = to.Talos, to.Talos, to.Kubernetes, to.Kubernetes
	in.InstallImage, in.Running, in.IsDraft = desired.Default(), nil, true
	if config, err = p.Build(in); config == nil {
		return nil, "", err
	}
	if err := checkSettings(config, from, to); err != nil || from.Talos == to.Talos {
		return config, "", err
	}
	desired.Patched = in.PatchedImage(config)
	image, err = installer.Select(desired, p.Running)
	if err == nil && installer.Tag(image) != to.Talos && to.Talos != versions.Pinned(versions.Target(p.Cluster), p.Machine).Talos {
		err = fmt.Errorf("the installer image is not known, because its tag is not the version in the spec. Tag the image with %s, or upgrade "+
			"by one minor version at a time", p.Cluster.DesiredVersions().Talos)
	}
	return config, image, err
}

// checkSettings returns an error for a setting that works before an upgrade, but not after it.
func checkSettings(config *machineconfig.Config, from, to compat.Versions) error {
	settings, err := config.Settings()
	if err != nil {
		return err
	}
	problems := rules.NewBootProblems(settings, from.Talos, to.Talos)
	if args := settings.ExperimentalEtcdArgs; len(args) > 0 && compat.ChangesEtcd(from.Talos, to.Talos) {
		problems = append(problems, "etcd does not start with "+strings.Join(args, ", "))
	}
	arguments := config.ComponentArguments()
	for _, component := range slices.Sorted(maps.Keys(arguments)) {
		for _, setting := range compat.RemovedSettings(from.Kubernetes, to.Kubernetes, component, arguments[component]) {
			problems = append(problems, component+" no longer supports "+setting)
		}
	}
	if len(problems) > 0 {
		return fmt.Errorf("%s. Remove that setting from configPatches", problems[0])
	}
	return nil
}
