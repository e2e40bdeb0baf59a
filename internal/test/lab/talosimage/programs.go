package talosimage

import (
	"context"
	"fmt"
	"os"
	"path"
	"strconv"
	"strings"

	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// A talosBuild holds the programs and the source of one Talos version.
type talosBuild struct {
	version string
	// source is the directory of the Go module, which also contains the configuration files of the root file system.
	source                    string
	machined, init, installer tools.Tool
}

var (
	machined   = talosProgram("internal/app/machined", "about 13 minutes of CPU")
	talosInit  = talosProgram("internal/app/init", "a few seconds")
	installer  = talosProgram("cmd/installer", "about 1 minute")
	containerd = containerdProgram("containerd", "about 2 minutes")
	shim       = containerdProgram("containerd-shim-runc-v2", "a few seconds")
	agent      = tools.Tool{Name: "guest-agent", Dir: ".", Package: "./internal/test/lab/guest/agent"}
)

func talosProgram(pkg, size string) tools.Tool {
	t := tools.Talosctl
	t.Name, t.Package, t.Tags, t.Size = "talos-"+path.Base(pkg), t.Module+"/"+pkg, "tcell_minimal,grpcnotrace", size
	return t
}

func containerdProgram(name, size string) tools.Tool {
	const module = "github.com/containerd/containerd/v2"
	return tools.Tool{
		Name: name, Dir: "hack/tools/containerd", Package: module + "/cmd/" + name, Module: module, Size: size,
		// With grpcnotrace, containerd reuses the gRPC packages that were compiled for Talos.
		Tags: "no_btrfs,no_devmapper,no_zfs,no_aufs,no_tracing,grpcnotrace",
	}
}

// relinked returns a Talos program that differs only in its version string.
func relinked(t tools.Tool) tools.Tool {
	t.Name, t.Size = t.Name+"-next", "a few seconds"
	t.LDFlags = func(version string) []string {
		return []string{"-X " + t.Module + "/pkg/machinery/gendata.VersionTag=" + nextPatch(version)}
	}
	return t
}

// fromNextMinor returns the same Talos program from the module of the next minor version.
func fromNextMinor(t tools.Tool) tools.Tool {
	t.Name, t.Dir = t.Name+"-next-minor", "hack/tools/talos-next"
	return t
}

// nextPatch increments the last number of a release version.
func nextPatch(version string) string {
	dot := strings.LastIndex(version, ".")
	patch, _ := strconv.Atoi(version[dot+1:]) // The pin is a release, so its last element is a number.
	return version[:dot+1] + strconv.Itoa(patch+1)
}

// compile builds the Go programs.
func (b *builder) compile(ctx context.Context) (err error) {
	if b.current, err = newTalosBuild(ctx, machined, talosInit, installer); err != nil {
		return err
	}
	b.nextPatch = b.current
	b.nextPatch.version, b.nextPatch.machined, b.nextPatch.installer = nextPatch(b.current.version), relinked(machined), relinked(installer)
	if b.nextMinor, err = newTalosBuild(ctx, fromNextMinor(machined), fromNextMinor(talosInit), fromNextMinor(installer)); err != nil {
		return err
	}
	var programs []tools.Tool
	for _, talos := range b.talosBuilds() {
		programs = append(programs, talos.machined, talos.init, talos.installer)
	}
	programs = append(programs, containerd, shim, tools.Etcd, tools.Etcd37, tools.Kubectl, agent)
	if b.programs, err = tools.Ensure(ctx, b.progress, programs...); err != nil {
		return err
	}
	if b.agent, err = os.ReadFile(b.programs[agent.Name]); err != nil {
		return fmt.Errorf("cannot read the guest agent: %w", err)
	}
	return nil
}

// talosBuilds returns the versions that get an installer image.
func (b *builder) talosBuilds() []talosBuild {
	if b.NextMinor {
		return []talosBuild{b.current, b.nextPatch, b.nextMinor}
	}
	return []talosBuild{b.current, b.nextPatch}
}

// newTalosBuild resolves the version and the source directory of the module that provides the programs.
func newTalosBuild(ctx context.Context, machined, init, installer tools.Tool) (talosBuild, error) {
	version, err := tools.Version(machined)
	if err != nil {
		return talosBuild{}, err
	}
	source, err := tools.ModuleDir(ctx, machined)
	return talosBuild{version: version, source: source, machined: machined, init: init, installer: installer}, err
}
