package machineclass

import (
	"fmt"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// Settings are the values that a class gives to the TalosMachine of one VM. They are stored on the VM, and later releases must be able
// to read them.
type Settings struct {
	Install       v1alpha1.MachineInstall `json:"install,omitzero"`
	DestroysDisk  bool                    `json:"destroysDisk,omitempty"`
	ConfigPatches []v1alpha1.ConfigPatch  `json:"configPatches,omitempty"`
	Extensions    []string                `json:"extensions,omitempty"`
}

// Settings returns the settings of a machine.
func (u *Use) Settings(m Machine) (Settings, error) {
	s := u.Class.Spec
	patches, err := u.RenderPatches(m)

	return Settings{Install: s.Install, DestroysDisk: s.VM.DestroysDisk, ConfigPatches: patches, Extensions: s.Extensions}, err
}

// RenderPatches returns the patches of the class that apply to a machine.
func (u *Use) RenderPatches(m Machine) ([]v1alpha1.ConfigPatch, error) {
	var all []v1alpha1.ConfigPatch

	excluded, variables := v1alpha1.PatchScopeControlPlane, u.machineVariables(m)
	if m.Role == v1alpha1.RoleControlPlane {
		excluded = v1alpha1.PatchScopeWorker
	}

	for i, p := range u.Class.Spec.ConfigPatches {
		if p.Scope == excluded {
			continue
		}

		value, err := substitute(p.Inline, func(expression string) (any, error) { return evaluate(expression, vmScope, variables) })
		if err == nil {
			p.Inline, err = formatScalar(value)
		}

		if err != nil {
			return nil, fmt.Errorf("cannot render spec.configPatches[%d] of TalosMachineClass %q: %w", i, u.Class.GetName(), err)
		}

		all = append(all, v1alpha1.ConfigPatch{Inline: p.Inline})
	}

	return all, nil
}
