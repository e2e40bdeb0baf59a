package talosimage

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	suite   = "trixie"
	keyring = "/usr/share/keyrings/debian-archive-keyring.gpg"

	libraryDir = "usr/lib/x86_64-linux-gnu"
	loader     = "ld-linux-x86-64.so.2"
)

// debianPackages are unpacked with their dependencies. The last row is for the host, the others for guests.
var debianPackages = []string{
	"udev", "xfsprogs", "dosfstools", "lvm2", "kmod", "iptables", "nftables", "mount", "grub-pc-bin", "grub2-common", "libseccomp2",
	"cryptsetup-bin", "systemd-boot-efi", "mtools", "coreutils",
	"qemu-system-x86", "ovmf", "dnsmasq-base", "iproute2", "squashfs-tools", "xz-utils",
}

// kernelPackage matches the Debian kernels of the series that Talos uses.
var kernelPackage = regexp.MustCompile(`(?m)^linux-image-6\.18\.(\d+)\+deb13-cloud-amd64$`)

// A Sysroot is a directory of unpacked Debian packages.
type Sysroot string

// Path returns the host path of a file in the sysroot.
func (s Sysroot) Path(name string) string { return filepath.Join(string(s), name) }

// Command returns a command line that runs a program of the sysroot with the sysroot's loader and libraries.
func (s Sysroot) Command(program string, args ...string) []string {
	return append([]string{s.Path(libraryDir + "/" + loader), "--library-path", s.Path(libraryDir), s.Path(program)}, args...)
}

// Run runs a program of the sysroot and waits for it.
func (s Sysroot) Run(ctx context.Context, program string, args ...string) error {
	if _, err := output(ctx, "", s.Command(program, args...)...); err != nil {
		return fmt.Errorf("cannot run %s %s: %w", filepath.Base(program), strings.Join(args, " "), err)
	}
	return nil
}

// kernelRelease returns the release of the only kernel in the sysroot.
func (s Sysroot) kernelRelease() (string, error) {
	releases, err := os.ReadDir(s.Path("usr/lib/modules"))
	if err != nil {
		return "", fmt.Errorf("cannot find the kernel: %w", err)
	}
	if len(releases) != 1 {
		return "", fmt.Errorf("cannot find the kernel: %s has %d kernels", s, len(releases))
	}
	return releases[0].Name(), nil
}

// fetchDebian unpacks the Debian packages. apt uses a temporary state directory, so the host's packages do not change.
func (b *builder) fetchDebian(ctx context.Context) error {
	key := sha256.Sum256(fmt.Append(nil, suite, debianPackages, kernelPackage))
	name := fmt.Sprintf("debian-%x", key[:6])
	root, err := b.cached(name, "the kernel, the userland and QEMU from Debian "+suite, func(root string) error {
		state, err := os.MkdirTemp(b.dir, "apt-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(state) //nolint:errcheck // A leftover directory only takes space.
		if err := configureApt(ctx, state); err != nil {
			return err
		}
		if err := downloadPackages(ctx, state); err != nil {
			return err
		}
		return unpackPackages(ctx, filepath.Join(state, "archives"), Sysroot(root))
	})
	b.debian = Sysroot(root)
	return err
}

// configureApt prepares an apt state directory that uses the host's Debian mirror.
func configureApt(ctx context.Context, state string) error {
	targets, err := output(ctx, "", "apt-get", "indextargets", "--no-release-info", "--format", "$(REPO_URI) $(RELEASE)")
	if err != nil {
		return fmt.Errorf("cannot read the apt configuration (the lab needs a Debian host): %w", err)
	}
	mirror, err := debianMirror(targets)
	if err != nil {
		return err
	}
	var sources []byte
	for _, s := range []string{suite, suite + "-backports"} {
		sources = fmt.Appendf(sources, "deb [arch=amd64 signed-by=%s target=Packages] %s %s main\n", keyring, mirror, s)
	}
	return errors.Join(
		os.MkdirAll(filepath.Join(state, "lists", "partial"), 0o755),
		os.MkdirAll(filepath.Join(state, "archives", "partial"), 0o755),
		os.WriteFile(filepath.Join(state, "status"), nil, 0o644),
		os.WriteFile(filepath.Join(state, "sources.list"), sources, 0o644),
	)
}

// debianMirror returns the first repository that serves a Debian release. Each line of targets is "<URI> <release>".
func debianMirror(targets string) (string, error) {
	releases := []string{"bullseye", "bookworm", "trixie", "forky", "oldstable", "stable", "testing", "unstable", "sid"}
	var mirrors []string
	for line := range strings.Lines(targets) {
		if uri, release, _ := strings.Cut(strings.TrimSpace(line), " "); slices.Contains(releases, release) {
			mirrors = append(mirrors, uri)
		}
	}
	if len(mirrors) == 0 {
		return "", errors.New("cannot find a Debian mirror in the apt configuration of this machine")
	}
	return mirrors[0], nil
}

func downloadPackages(ctx context.Context, state string) error {
	apt := func(program string, args ...string) (string, error) {
		command := []string{program}
		for _, option := range []string{
			"Dir::State=" + state, "Dir::State::status=" + filepath.Join(state, "status"), "Dir::Cache=" + state,
			"Dir::Etc::sourcelist=" + filepath.Join(state, "sources.list"), "Dir::Etc::sourceparts=-",
			"APT::Sandbox::User=root", "Acquire::Retries=3",
		} {
			command = append(command, "-o", option)
		}
		return output(ctx, filepath.Join(state, "archives"), append(command, args...)...)
	}
	if _, err := apt("apt-get", "update", "--error-on=any"); err != nil {
		return err
	}
	download := append([]string{"install", "--yes", "--download-only", "--no-install-recommends"}, debianPackages...)
	if _, err := apt("apt-get", download...); err != nil {
		return err
	}
	names, err := apt("apt-cache", "pkgnames", "linux-image-")
	if err != nil {
		return err
	}
	kernel, err := latestKernel(names)
	if err != nil {
		return err
	}
	_, err = apt("apt-get", "download", kernel)
	return err
}

// latestKernel returns the newest matching kernel from a list of package names. Backports drops old kernels, so a pin would expire.
func latestKernel(names string) (string, error) {
	latest, latestPatch := "", -1
	for _, match := range kernelPackage.FindAllStringSubmatch(names, -1) {
		if patch, err := strconv.Atoi(match[1]); err == nil && patch > latestPatch {
			latest, latestPatch = match[0], patch
		}
	}
	if latest == "" {
		return "", fmt.Errorf("cannot find a kernel: no package in %s-backports matches %s", suite, kernelPackage)
	}
	return latest, nil
}

func unpackPackages(ctx context.Context, archives string, root Sysroot) error {
	packages, err := filepath.Glob(filepath.Join(archives, "*.deb"))
	if err != nil {
		return err
	}
	for _, p := range packages {
		if _, err := output(ctx, "", "dpkg-deb", "--extract", p, string(root)); err != nil {
			return err
		}
	}
	release, err := root.kernelRelease()
	if err != nil {
		return err
	}
	return root.Run(ctx, "usr/sbin/depmod", "--basedir", root.Path("usr"), release)
}
