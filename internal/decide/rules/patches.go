package rules

import (
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/installer"
)

func missingSubstitute(c Change) string {
	for _, r := range c.References {
		if strings.HasPrefix(r.Text, "${") && slices.Contains(c.Variables, r.Name) {
			return fmt.Sprintf("The variable %s in %s would reach the machine as text. Set substitute: true on the patch", r.Text, r.Patch)
		}
	}
	return ""
}

func unknownVariable(c Change) string {
	for _, r := range c.References {
		if strings.HasPrefix(r.Text, "${") != slices.Contains(c.Variables, r.Name) || r.Name == "MachineConfig" {
			return fmt.Sprintf("The text %s in %s reaches the machine unchanged. For a variable, write ${%s}, define it in vars, and set "+
				"substitute: true on the patch", r.Text, r.Patch, r.Name)
		}
	}
	return ""
}

func workerNodeMetadata(c Change) string {
	switch {
	case !c.IsWorker:
		return ""
	case len(c.RestrictedLabels) > 0:
		return fmt.Sprintf("A worker may not set the label %s, so Kubernetes rejects all of its labels. Move it from the patch to node.labels",
			c.RestrictedLabels[0])
	case c.HasTaints && (compat.Newer("v1.14.0", c.TalosVersion) || (c.IsRunning && c.Previous != nil && !c.Previous.HasTaints)):
		// From Talos 1.14, a new worker registers its Node with these taints.
		return "A worker may not change its own taints, so Kubernetes also rejects its labels. Move the taints from the patch to node.taints"
	}
	return ""
}

func patchedInstallDisk(c Change) string {
	if c.PatchedDisk == "" {
		return ""
	}
	return fmt.Sprintf("A patch overrides the install disk with %s. Set install.disk or install.diskSelector instead", c.PatchedDisk)
}

func patchedInstaller(c Change) string {
	if !c.PatchesImage {
		return ""
	}
	return installer.PatchNotice
}

func installerTag(c Change) string {
	if _, err := installer.Select(
		installer.Spec{Version: c.TalosVersion, Image: c.Installer},
		installer.Running{IsInstalled: true},
	); err != nil {
		return "No upgrade can start, because " + err.Error()
	}
	return ""
}

func invalidWithoutPatch(c Change) string {
	if c.Invalid == "" {
		return ""
	}
	return "The configuration is refused unless a patch that was not read corrects it: " + c.Invalid
}
