package talosimage

import (
	"context"
	"errors"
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
	flanneld   = networkProgram("flanneld", "github.com/flannel-io/flannel", "", "about 3 minutes")
	agent      = tools.Tool{Name: "guest-agent", Dir: ".", Package: "./internal/test/lab/guest/agent"}
	workload   = tools.Tool{Name: "guest-workload", Dir: ".", Package: "./internal/test/lab/guest/workload"}

	// cniPlugins are the plugins that Flannel needs from the root file system of Talos.
	cniPlugins = []tools.Tool{
		networkProgram("flannel", "github.com/flannel-io/cni-plugin", "", "a few seconds"),
		referencePlugin("main/bridge"), referencePlugin("main/loopback"), referencePlugin("ipam/host-local"), referencePlugin("meta/portmap"),
	}
)

func talosProgram(pkg, size string) tools.Tool {
	module := tools.Talosctl.Module
	return tools.Tool{
		Name: path.Base(pkg), Dir: "hack/tools/talos", Package: module + "/" + pkg, Module: module, Tags: "tcell_minimal,grpcnotrace", Size: size,
	}
}

// networkProgram uses cgo, which the UDP backend of Flannel needs. The plugins then reuse its compiled packages.
func networkProgram(name, module, pkg, size string) tools.Tool {
	return tools.Tool{Name: name, Dir: "hack/tools/flannel", Package: path.Join(module, pkg), Module: module, NeedsCgo: true, Size: size}
}

func referencePlugin(pkg string) tools.Tool {
	return networkProgram(path.Base(pkg), "github.com/containernetworking/plugins", "plugins/"+pkg, "a few seconds")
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

// fromPreviousMinor returns the same Talos program from the module of the previous minor version.
func fromPreviousMinor(t tools.Tool) tools.Tool {
	t.Name, t.Dir = t.Name+"-previous", tools.Talosctl.Dir
	return t
}

// withNextPatch returns the same code with a higher version number.
func (t talosBuild) withNextPatch() talosBuild {
	t.version, t.machined, t.installer = nextPatch(t.version), relinked(t.machined), relinked(t.installer)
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
	b.previous, err = newTalosBuild(ctx, fromPreviousMinor(machined), fromPreviousMinor(talosInit), fromPreviousMinor(installer))
	if err != nil {
		return err
	}
	programs := append([]tools.Tool{containerd, shim, flanneld, tools.Etcd, tools.Etcd37, tools.Kubectl, agent, workload}, cniPlugins...)
	for _, talos := range b.talosBuilds() {
		programs = append(programs, talos.machined, talos.init, talos.installer)
	}
	if b.programs, err = tools.Ensure(ctx, b.progress, programs...); err != nil {
		return err
	}
	var agentErr, workloadErr error
	b.agent, agentErr = os.ReadFile(b.programs[agent.Name])
	b.workload, workloadErr = os.ReadFile(b.programs[workload.Name])
	return errors.Join(agentErr, workloadErr)
}

// talosBuilds returns the versions that get an initramfs and an installer image.
func (b *builder) talosBuilds() []talosBuild {
	builds := []talosBuild{b.current}
	if b.PreviousMinor {
		builds = append(builds, b.previous)
	}
	if b.NextPatch {
		for _, release := range builds {
			builds = append(builds, release.withNextPatch())
		}
	}
	return builds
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
