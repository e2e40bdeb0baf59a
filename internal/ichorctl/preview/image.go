package preview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/imagefactory"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// describeUpgrade returns the diff lines of a change that reinstalls Talos. It returns nil if the machine keeps its image.
func describeUpgrade(from, to source) []string {
	was, is := spec.Installer(from.cluster, from.machine, ""), spec.Installer(to.cluster, to.machine, "")
	wasID, isID := cmp.Or(was.SchematicID(), from.machine.Status.AtProvider.Schematic), is.SchematicID()
	var lines []string
	if was.Version != is.Version {
		lines = append(lines, fmt.Sprintf("~ Talos: %s -> %s", was.Version, is.Version))
	}
	// The status of a machine that was never observed has no schematic either, so a preview must assume a change.
	if isUnknown := wasID == "" && isID != ""; !isUnknown && !is.ChangesSchematic(wasID) {
		return lines
	}
	lines = append(lines, fmt.Sprintf("~ schematic: %s -> %s", cmp.Or(wasID, "(that of the boot image)"), isID))
	before, isBeforeNamed := spec.Schematic(from.cluster, from.machine)
	after, isAfterNamed := spec.Schematic(to.cluster, to.machine)
	if observed := from.machine.Status.AtProvider; !isBeforeNamed && observed.Schematic == wasID {
		before = imagefactory.New(observed.Extensions, nil, imagefactory.Overlay{})
	}
	switch {
	case !isAfterNamed && !installer.IsPlain(isID):
		if names := before.Extensions(); len(names) > 0 {
			lines = append(lines, "# The contents of the new schematic are not known. The previous one has: "+strings.Join(names, ", "))
		}
		return lines
	case !isBeforeNamed && before.ID() != wasID:
		lines = append(lines, "# The previous image may have other customizations, which are removed")
	}
	return append(lines, describeCustomizations(before, after)...)
}

// describeCustomizations returns one diff line for each extension that differs, and one for the kernel arguments and the overlay.
func describeCustomizations(before, after imagefactory.Schematic) []string {
	var lines []string
	for _, name := range before.Extensions() {
		if !slices.Contains(after.Extensions(), name) {
			lines = append(lines, "- extension "+name)
		}
	}
	for _, name := range after.Extensions() {
		if !slices.Contains(before.Extensions(), name) {
			lines = append(lines, "+ extension "+name)
		}
	}
	if was, is := before.Customization.KernelArgs, after.Customization.KernelArgs; !slices.Equal(was, is) {
		lines = append(lines, fmt.Sprintf("~ kernel arguments: %s -> %s", describeKernelArgs(was), describeKernelArgs(is)))
	}
	if was, is := describeOverlay(before.Overlay), describeOverlay(after.Overlay); was != is {
		lines = append(lines, fmt.Sprintf("~ overlay: %s -> %s", was, is))
	}
	return lines
}

// describeKernelArgs hides the values of the arguments, because some of them contain tokens.
func describeKernelArgs(args []string) string {
	var names []string
	for _, arg := range args {
		if name, _, hasValue := strings.Cut(arg, "="); hasValue {
			arg = name + "=(hidden)"
		}
		names = append(names, arg)
	}
	return cmp.Or(strings.Join(names, " "), "(none)")
}

func describeOverlay(o imagefactory.Overlay) string {
	switch {
	case o.Name == "":
		return "(none)"
	case len(o.Options) > 0:
		return fmt.Sprintf("%s from %s with %s", o.Name, o.Image, strings.TrimPrefix(fmt.Sprintf("%q", o.Options), "map"))
	}
	return o.Name + " from " + o.Image
}

// patchedImage returns the installer image that a patch sets in the rendered configuration, or an empty string.
func (s source) patchedImage(config *machineconfig.Config) string {
	if image := config.InstallImage; image != spec.Installer(s.cluster, s.machine, "").Default() {
		return image
	}
	return ""
}

// selectImage returns the installer of an installed machine with the rendered configuration.
func (s source) selectImage(config *machineconfig.Config, running installer.Running) (image string, stop error) {
	desired := spec.Installer(s.cluster, s.machine, "")
	desired.Patched = s.patchedImage(config)
	if running.Factory != "" { // The provider config is not available, and may name this factory.
		desired.DefaultFactory = running.Factory
	}
	return installer.Select(desired, running)
}

// runningImage returns the image that the machine has reported. Without a status, it assumes that the spec is rolled out.
func (s source) runningImage(config *machineconfig.Config) installer.Running {
	r, isObserved := spec.ObservedImage(s.machine)
	if r.Configured = config.InstallImage; isObserved {
		return r
	}
	specified := spec.Installer(s.cluster, s.machine, "")
	if r.Schematic = cmp.Or(specified.SchematicID(), r.Schematic); specified.Contents != nil {
		r.Contents = *specified.Contents
	}
	return r
}

// addImage adds the effect of the installer to the change of a machine. have and want are its configurations.
func (c *Change) addImage(from, to source, have, want *machineconfig.Config) {
	running, upgrade := from.runningImage(have), describeUpgrade(from, to)
	was, _ := from.selectImage(have, running)
	is, stop := to.selectImage(want, running)
	var after []string
	switch {
	case len(upgrade) > 0 && stop != nil:
		c.Effect, after = Refused, []string{"# The upgrade stops, because " + stop.Error()}
	case len(upgrade) > 0 && c.Effect != Refused:
		c.Effect = Reboots
	case is == was:
		return
	case stop != nil:
		c.Effect, after = cmp.Or(c.Effect, Deferred), []string{"# The next upgrade stops, because " + stop.Error()}
	case c.Effect != Reboots:
		c.Effect, after = cmp.Or(c.Effect, Deferred), []string{"~ installer: " + is + " is used for the next installation or upgrade"}
	}
	lines := slices.Concat(upgrade, []string{c.Diff}, after)
	c.Diff = strings.Join(slices.DeleteFunc(lines, func(line string) bool { return line == "" }), "\n")
}
