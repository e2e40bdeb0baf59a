package installer

// A Cmdline describes how a machine configuration affects the kernel arguments.
type Cmdline struct {
	// HasExtraArgs is true if machine.install.extraKernelArgs is set.
	HasExtraArgs bool
	// IgnoresImage is true if GRUB does not use the arguments in the image.
	IgnoresImage bool
}

// PatchNotice is the warning for a patch that sets the installer image.
const PatchNotice = "A patch sets the installer image, so a change of that image alone starts no upgrade. Set installer.image or " +
	"installer.schematic instead"

// KernelArgsNotice describes the kernel arguments that cannot take effect on an installed machine, or is empty.
func KernelArgsNotice(r Running, c Cmdline) string {
	switch {
	case !r.UsesGRUB && c.HasExtraArgs:
		return "The arguments in machine.install.extraKernelArgs have no effect with systemd-boot. Use installer.kernelArgs instead"
	case r.UsesGRUB && c.IgnoresImage && len(r.KernelArgs) > 0:
		return "GRUB ignores the kernel arguments in the image, except in a disk image that was never upgraded. Set " +
			"machine.install.grubUseUKICmdline to true in a patch before the next upgrade"
	}
	return ""
}
