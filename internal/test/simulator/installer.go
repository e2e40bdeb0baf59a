package simulator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/compatibility"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/validation"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/imager/quirks"
	"github.com/siderolabs/talos/pkg/machinery/kernel"
)

// installerTime is how long an installer takes to write.
const installerTime = 20 * time.Second

// Exit codes of an installer. Up to Talos 1.13 each failure is the unknown one.
const (
	exitUnknown      = 1
	exitInvalidInput = 2
	exitUnsupported  = 3
	exitEnvironment  = 4
	exitDependency   = 5
	exitIO           = 6
	exitInstall      = 7
)

// failures are what a broken installer says before it ends with a code.
var failures = map[int32]string{
	exitInvalidInput: "machine configuration is invalid",
	exitUnsupported:  "unsupported bootloader",
	exitEnvironment:  "pre-flight checks failed",
	exitDependency:   "failed to run mkfs.vfat",
	exitIO:           "failed to write the image",
}

// An installerError is a failure that has an exit code of its own since Talos 1.14.
type installerError struct {
	error
	code int32
}

// installerUsage is what installers up to Talos 1.13 print between a failure and its repetition.
const installerUsage = `Usage:
  installer install [flags]

Flags:
  -h, --help   help for install

Global Flags:
      --arch string
      --config string
      --disk string
      --extra-kernel-arg stringArray
      --force
      --meta metaValueSlice
      --platform string
      --upgrade
      --zero
`

// An installer is one run of an installer image, in a container of the running system.
type installer struct {
	installerImage
	s     *system
	ref   string
	write func(text string) // takes what it prints
}

// installer makes a run of an image. One that tells no version has the one that runs.
func (s *system) installer(ref string, write func(string)) installer {
	ref = s.m.fleet.registry.tagged(ref)
	image := installerOf(ref)
	image.version = cmp.Or(image.version, s.version)
	return installer{image, s, ref, write}
}

// upgrade installs the image beside the version that runs. It looks at the machine first: whatever it refuses leaves both boot
// entries as they are.
func (i installer) upgrade(ctx context.Context, extraArgs []string) (exitCode int32, err error) {
	return i.run(ctx, func() error {
		cfg := i.s.activeConfig()
		if err := i.checkConfig(cfg); err != nil {
			return installerError{fmt.Errorf("machine configuration is invalid: %w", err), exitInvalidInput}
		}
		i.log("running pre-flight checks")
		i.log("host Talos version: " + i.s.version)
		if err := checkPath(i.version, i.s.version); err != nil {
			return installerError{fmt.Errorf("pre-flight checks failed: %w", err), exitEnvironment}
		}
		i.log("all pre-flight checks successful")
		if err := i.s.m.faults.pass(ctx, FaultUpgradeHangs); err != nil {
			return err
		}
		if err := i.copyAssets(ctx, i.s.m.faults.has(FaultUpgradeFails)); err != nil {
			i.s.m.disks.dropOther()
			return err
		}
		i.s.m.disks.upgrade(i.entry(cfg, extraArgs))
		if i.s.m.faults.has(FaultUpgradeFailsLate) {
			i.s.m.disks.proved(i.s.m.disks.entry()) // The installer has not written the tag for an automatic fallback.
			return installerError{errors.New("failed to install bootloader: failed to create boot entry: simulated failure"), exitInstall}
		}
		return nil
	})
}

// install puts the image on the disk of a machine that has none.
func (i installer) install(ctx context.Context, disk string, cfg config.Provider, extraArgs []string) (exitCode int32, err error) {
	return i.run(ctx, func() error {
		if err := i.copyAssets(ctx, false); err != nil {
			return err
		}
		return i.s.m.disks.install(disk, i.entry(cfg, extraArgs))
	})
}

// run does the work and turns its outcome into an exit code. The last line that it prints says why that is not zero. Only the end of
// ctx leaves it without one.
func (i installer) run(ctx context.Context, work func() error) (exitCode int32, err error) {
	i.s.installerBegan.Store(time.Now().UnixNano())
	defer i.s.installerBegan.Store(0)
	i.log("running Talos installer " + i.version)
	err = work()
	switch {
	case ctx.Err() != nil:
		return 0, ctx.Err()
	case err == nil:
		i.log("installation of " + i.version + " complete")
		return 0, nil
	case !atLeast(i.version, "v1.14"):
		i.write("Error: " + err.Error() + "\n" + installerUsage + "\n" + err.Error() + "\n")
		return exitUnknown, nil
	}
	i.write(err.Error() + "\n")
	if known := (installerError{}); errors.As(err, &known) {
		return known.code, nil
	}
	return exitUnknown, nil
}

func (i installer) log(text string) { i.write(i.s.now().Format("2006/01/02 15:04:05 ") + text + "\n") }

// copyAssets takes the time of writing, and fails before it is over.
func (i installer) copyAssets(ctx context.Context, fails bool) error {
	if err := sleep(ctx, i.s.scaled(installerTime)); err != nil {
		return err
	}
	if image, _, _ := i.s.m.fleet.registry.find(i.ref); image.Broken || fails {
		code := cmp.Or(image.ExitCode, exitInstall)
		return installerError{errors.New(cmp.Or(failures[code], "failed to install bootloader") + ": simulated failure"), code}
	}
	return nil
}

// entry is what the image becomes on disk. The kernel starts with the arguments in the image. Only GRUB with an older configuration
// uses the running platform and the arguments that the installer was given.
func (i installer) entry(cfg config.Provider, extraArgs []string) bootEntry {
	platform := i.platform
	if i.s.m.spec.BIOS && cfg != nil && cfg.Machine() != nil && !cfg.Machine().Install().GrubUseUKICmdline() {
		platform = i.s.booted.platform
	} else {
		extraArgs = nil
	}
	return newBootEntry(i.version, i.schematic, platform, extraArgs...)
}

func newBootEntry(version, schematic, platform string, extraArgs ...string) bootEntry {
	args := append([]string{constants.KernelParamPlatform + "=" + platform}, kernel.DefaultArgs(quirks.New(version))...)
	return bootEntry{version: version, schematic: schematic, platform: platform, cmdline: strings.Join(append(args, extraArgs...), " ")}
}

// checkPath refuses a version that does not go over the one that runs.
func checkPath(target, host string) error {
	to, err := compatibility.ParseTalosVersion(&machine.VersionInfo{Tag: target})
	if err != nil {
		return fmt.Errorf("error parsing installer Talos version: %w", err)
	}
	from, err := compatibility.ParseTalosVersion(&machine.VersionInfo{Tag: host})
	if err != nil {
		return fmt.Errorf("error parsing host Talos version: %w", err)
	}
	return to.UpgradeableFrom(from)
}

// checkConfig is what the new version has to say of the configuration that the machine runs by.
func (i installer) checkConfig(cfg config.Provider) error {
	if cfg == nil {
		i.log("machine configuration missing, skipping validation")
		return nil
	}
	if !atLeast(i.version, "v1.13") {
		return nil // It has no rule that is newer than those by which the machine took the configuration.
	}
	is114, old := atLeast(i.version, "v1.14"), cfg.RawV1Alpha1()
	// Talos 1.13 insists on an install section, though the machine was installed long ago; 1.14 only reads the one that is there.
	optional := is114 && old != nil && old.MachineConfig != nil && old.MachineConfig.MachineInstall == nil
	warnings, err := cfg.Validate(metal{installed: optional}, validation.WithLocal()) // which leaves Kubernetes to checkKubernetes
	if err != nil {
		return err
	}
	if len(warnings) > 0 {
		i.log("WARNING: config validation:")
	}
	for _, warning := range warnings {
		i.log("  " + warning)
	}
	if is114 && old != nil {
		return checkKubernetes(cfg, i.version)
	}
	return nil
}

// checkKubernetes refuses components that Talos 1.14 does not run. Installers before it do not ask.
func checkKubernetes(cfg config.Provider, talos string) error {
	images := map[string]string{"kubelet": cfg.K8sKubeletConfig().Image()}
	if cfg.Machine().Type().IsControlPlane() {
		images["kube-apiserver"] = cfg.K8sAPIServerConfig().Image()
		images["kube-controller-manager"] = cfg.K8sControllerManagerConfig().Image()
		images["kube-scheduler"] = cfg.K8sSchedulerConfig().Image()
	}
	problems := []string{}
	for _, name := range slices.Sorted(maps.Keys(images)) {
		version := imageVersion(images[name])
		var how string
		switch {
		case version == "":
			problems = append(problems, fmt.Sprintf("%s image is not valid: invalid image reference: %q", name, images[name]))
			continue
		case !atLeast(version, "v1.32"):
			how = "old"
		case atLeast(version, "v1.38"):
			how = "new"
		default:
			continue
		}
		problems = append(problems, fmt.Sprintf("%s image is not valid: version of Kubernetes %s is too %s to be used with Talos %s",
			name, version[1:], how, talos[1:]))
	}
	if len(problems) == 0 {
		return nil
	}
	return errors.New(errorList("v1alpha1.Config: " + errorList(problems...)))
}

// errorList writes errors as Talos's configuration code does.
func errorList(problems ...string) string {
	count := fmt.Sprintf("%d errors", len(problems))
	if len(problems) == 1 {
		count = "1 error"
	}
	return count + " occurred:\n\t* " + strings.Join(problems, "\n\t* ") + "\n\n"
}
