// Package talosimage builds the boot files and container images that run real Talos in a QEMU guest.
//
// The Talos programs are compiled without changes from the pinned Go modules. The kernel and the userland come from Debian, and
// Kubernetes and runc come from conda-forge. Results are stored in the tools cache. The package must never run a Talos program or
// install a package on the host.
package talosimage

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// Artifacts are the results of Build. All paths are absolute.
type Artifacts struct {
	// Talos is the default version of the lab, and PreviousTalos is a release of the previous minor version. NextPatchTalos is the code
	// of Talos with a higher version number. Options select the versions that have files and images.
	Talos, PreviousTalos, NextPatchTalos string
	// Kernel, Cmdline and the Initramfs of a Talos version boot a machine that has an empty disk.
	Kernel, Cmdline string
	Initramfs       map[string]string
	// Fingerprint changes with each image that a new cluster of the default version pulls.
	Fingerprint string
	// Images maps "<last element of the repository>:<tag>" to a container image.
	Images map[string]Image
	// Debian provides the host programs, such as QEMU.
	Debian Sysroot
	// Kubernetes maps a Kubernetes version to the directory of its programs.
	Kubernetes map[string]string
	// Etcd and Kubectl are the paths of these programs.
	Etcd, Kubectl string
	// Copies is a directory in the cache for the disks of installed machines. It may not exist.
	Copies string
}

// Options configure Build.
type Options struct {
	// Host is the DNS and NTP server of the guests.
	Host netip.Addr
	// PreviousMinor adds the previous minor Talos version, which needs a second compilation of Talos.
	PreviousMinor bool
	// NextPatch adds the next patch version of each release, and FailingInstaller.
	NextPatch bool
}

// A builder holds the inputs of one Build.
type builder struct {
	Options
	dir      string
	progress io.Writer

	debian     Sysroot
	kubernetes map[string]string
	programs   map[string]string
	// current is the default Talos version.
	current, previous talosBuild
	// agent and workload are the content of these programs. They are linked again on every run, so their timestamps are not usable as
	// cache keys.
	agent, workload []byte
}

// newBuilder returns a builder that has the lock of the cache.
func newBuilder(ctx context.Context, progress io.Writer) (b *builder, unlock func(), err error) {
	dir, unlock, err := tools.LockCache(ctx, "talos-lab", func() { fmt.Fprintln(progress, "waiting for another build of the Talos lab") })
	return &builder{dir: dir, progress: progress}, unlock, err
}

// Build downloads and builds the artifacts that are not cached yet.
func Build(ctx context.Context, progress io.Writer, o Options) (*Artifacts, error) {
	b, unlock, err := newBuilder(ctx, progress)
	if err != nil {
		return nil, err
	}
	defer unlock()
	b.Options = o
	for _, step := range []func(context.Context) error{b.fetchConda, b.fetchDebian, b.compile} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	a := &Artifacts{
		Talos: b.current.version, PreviousTalos: b.previous.version, NextPatchTalos: nextPatch(b.current.version),
		Initramfs: map[string]string{}, Images: map[string]Image{},
		Debian: b.debian, Kubernetes: b.kubernetes, Etcd: b.programs[tools.Etcd.Name],
		Cmdline: cmdline(o.Host), Kubectl: b.programs[tools.Kubectl.Name], Copies: filepath.Join(b.dir, "copies"),
	}
	return a, b.assemble(ctx, a)
}

// assemble builds the boot files and all images.
func (b *builder) assemble(ctx context.Context, a *Artifacts) error {
	release, err := b.debian.kernelRelease()
	if err != nil {
		return err
	}
	a.Kernel = b.debian.Path("boot/vmlinuz-" + release)
	if err := b.addImages(a, b.kubernetesLayers()); err != nil {
		return err
	}
	for _, talos := range b.talosBuilds() {
		if err := b.addTalos(ctx, a, release, talos); err != nil {
			return err
		}
		if talos.version == a.Talos {
			a.Fingerprint = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, a.Images)))
		}
	}
	return b.addImages(a, map[string]*tree{Workload: programLayer("usr/bin/workload", b.workload)})
}

// addTalos adds the initramfs and the installer images of one Talos version.
func (b *builder) addTalos(ctx context.Context, a *Artifacts, kernelRelease string, talos talosBuild) (err error) {
	if a.Initramfs[talos.version], err = b.initramfs(ctx, kernelRelease, talos); err != nil {
		return err
	}
	layer, err := b.installerLayer(a.Kernel, a.Initramfs[talos.version], a.Cmdline, talos)
	if err != nil {
		return err
	}
	layers := map[string]*tree{"installer:" + talos.version: layer}
	if talos.version == a.NextPatchTalos {
		layers[FailingInstaller] = b.withFailingOverlay(layer)
	}
	err = b.addImages(a, layers)
	a.Images[FactoryInstaller(talos.version)] = a.Images["installer:"+talos.version]
	return err
}

func (b *builder) addImages(a *Artifacts, layers map[string]*tree) (err error) {
	for name, layer := range layers {
		if a.Images[name], err = b.image(name, layer); err != nil {
			return err
		}
	}
	return nil
}

// cached returns the path of a file or directory in the cache, and calls create if it is missing. The result appears atomically.
func (b *builder) cached(name, description string, create func(path string) error) (string, error) {
	path := filepath.Join(b.dir, name)
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	partial := path + ".partial"
	if err := os.RemoveAll(partial); err != nil {
		return "", err
	}
	fmt.Fprintf(b.progress, "preparing %s (once) ...", description)
	start := time.Now()
	if err := create(partial); err != nil {
		fmt.Fprintln(b.progress, " failed")
		return "", errors.Join(fmt.Errorf("cannot prepare %s: %w", description, err), os.RemoveAll(partial))
	}
	fmt.Fprintf(b.progress, " %d s\n", int(time.Since(start).Seconds()))
	return path, os.Rename(partial, path)
}

// cachedArchive returns the path of a cached file that is derived from a tree.
func (b *builder) cachedArchive(kind, description string, t *tree, write func(io.Writer) error) (string, error) {
	key, err := t.key()
	if err != nil {
		return "", fmt.Errorf("cannot prepare %s: %w", description, err)
	}
	return b.cached(key+"."+kind, description, func(path string) error {
		f, err := os.Create(path)
		if err != nil {
			return err
		}
		return errors.Join(write(f), f.Close())
	})
}

// output runs a command and returns its standard output. An error includes the standard error.
func output(ctx context.Context, dir string, command ...string) (string, error) {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir = dir
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", filepath.Base(command[0]), err, strings.TrimSpace(stderr.String()))
	}
	return string(out), nil
}
