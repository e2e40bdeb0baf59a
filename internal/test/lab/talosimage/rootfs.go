package talosimage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
)

// UnusedCNIDir holds a CNI configuration that makes Nodes Ready in a cluster without a pod network. Its plugin is never called.
const UnusedCNIDir = "/usr/share/cni/net.d"

// talosKernel is the kernel release of the default Talos version. Talos uses this constant, not the running kernel's release, to locate
// the list of built-in modules.
const talosKernel = "6.18.51-talos"

// rootfs returns the path of the squashfs root file system of a Talos version.
func (b *builder) rootfs(ctx context.Context, release string, talos talosBuild) (string, error) {
	t := newUserland(b.debian)
	addSkeleton(t, talos)
	if talos.source == b.current.source {
		addLayout114(t, talos, b.debian.Path("usr/lib/modules/"+release))
	} else {
		addLayout113(t)
	}
	b.addPrograms(t, talos)
	// The initramfs loads all modules. Talos's module controller only needs the index to exist.
	t.text("usr/lib/modules/"+release+"/modules.dep", "")
	return b.cachedArchive("zstd.sqsh", "the root file system of Talos "+talos.version, t, func(w io.Writer) error {
		return b.writeSquashfs(ctx, t, w)
	})
}

// addSkeleton adds the mount points and configuration files that all Talos versions expect on their read-only root.
func addSkeleton(t *tree, talos talosBuild) {
	t.dirs("boot/EFI", "mnt", "system", "root", ".extra", "opt/containerd/bin", "opt/containerd/lib", "opt/cni/bin",
		"etc/cni", "etc/cri/conf.d/hosts", "etc/kubernetes/manifests", "usr/etc", "usr/lib/firmware", "usr/share/spdx",
		"usr/local/lib/kubelet/credentialproviders")
	t.text("etc/extensions.yaml", "")
	t.text(UnusedCNIDir[1:]+"/10-lab.conflist", `{"cniVersion": "1.0.0", "name": "lab", "plugins": [{"type": "bridge", "bridge": "cni0"}]}`)
	t.text("etc/selinux/targeted/contexts/files/file_contexts", "")
	for name, source := range map[string]string{
		"etc/containerd/config.toml":              "containerd.toml",
		"etc/cri/containerd.toml":                 "cri-containerd.toml",
		"etc/cri/conf.d/00-base.part":             "cri-plugin.part",
		"etc/lvm/lvm.conf":                        "lvm.conf",
		"etc/nfsmount.conf":                       "nfsmount.conf",
		"etc/localtime":                           "zoneinfo/Etc/UTC",
		"usr/lib/systemd/network/99-default.link": "udevd/99-default.link",
	} {
		t.file(name, filepath.Join(talos.source, "hack", source))
	}
	t.link("etc/ssl/certs/ca-certificates", "ca-certificates.crt")
	for _, name := range []string{"etc/pki", "etc/ca-certificates", "usr/share/ca-certificates", "usr/local/share/ca-certificates"} {
		t.link(name, "/etc/ssl")
	}
	t.text("etc/os-release", osRelease(talos))
}

func osRelease(talos talosBuild) string {
	return fmt.Sprintf("NAME=\"Talos\"\nID=talos\nVERSION_ID=%s\nPRETTY_NAME=\"Talos (%[1]s)\"\n", talos.version)
}

// addLayout113 adds the files that only Talos 1.13 needs. It bind-mounts each generated file in /etc over an empty file.
func addLayout113(t *tree) {
	t.dirs("usr/libexec/kubernetes")
	for _, name := range []string{
		"resolv.conf", "hosts", "machine-id", "ssl/certs/ca-certificates.crt",
		"cri/conf.d/cri.toml", "cri/conf.d/01-registries.part", "cri/conf.d/20-customization.part", "cri/conf.d/base-spec.json",
		"iscsi/initiatorname.iscsi", "nvme/hostid", "nvme/hostnqn",
	} {
		t.text("etc/"+name, "")
	}
}

// addLayout114 adds the files that only Talos 1.14 needs. It writes generated files to an overlay on /etc.
func addLayout114(t *tree, talos talosBuild, modulesDir string) {
	t.link("usr/bin/sandboxd", "init")
	// Talos bind-mounts writable copies over these two files, and does not boot without hwdb.bin. The lab's udev rules work without
	// a hardware database.
	t.text("usr/lib/udev/hwdb.bin", "")
	t.file("usr/lib/udev/rules.d/99-talos.rules", filepath.Join(talos.source, "hack/udevd/99-talos.rules"))
	t.file("usr/lib/modules/"+talosKernel+"/modules.builtin", filepath.Join(modulesDir, "modules.builtin"))
}

func (b *builder) addPrograms(t *tree, talos talosBuild) {
	t.program(b.debian, "usr/bin/init", b.programs[talos.machined.Name])
	for _, name := range []string{"poweroff", "shutdown", "reboot", "dashboard"} {
		t.link("usr/bin/"+name, "init")
	}
	for _, name := range []string{containerd.Name, shim.Name} {
		t.program(b.debian, "usr/bin/"+name, b.programs[name])
	}
	for _, plugin := range cniPlugins {
		t.program(b.debian, "opt/cni/bin/"+plugin.Name, b.programs[plugin.Name])
	}
	t.program(b.debian, "usr/bin/runc", filepath.Join(b.kubernetes[Kubernetes], "runc"))
	t.debianPrograms(b.debian, "usr/bin/udevadm", "usr/sbin/lvm", "usr/sbin/xfs_growfs", "usr/sbin/xfs_repair", "usr/sbin/nft")
	t.link("usr/bin/systemd-udevd", "udevadm")
	t.library(b.debian, "libkmod.so.2") // udev loads it at run time.
	for _, rule := range []string{
		"50-udev-default", "55-dm", "60-block", "60-persistent-storage", "75-net-description", "80-net-setup-link", "95-dm-notify",
	} {
		name := "usr/lib/udev/rules.d/" + rule + ".rules"
		t.file(name, b.debian.Path(name))
	}
	t.debianPrograms(b.debian, "usr/sbin/cryptsetup", "usr/sbin/dmsetup") // cryptsetup waits until a udev rule has run dmsetup.
	t.library(b.debian, "libgcc_s.so.1")                                  // The C library loads it when a key derivation thread exits.
	b.addMkfs(t)
	b.addIptables(t)
}

func (b *builder) addMkfs(t *tree) {
	t.debianPrograms(b.debian, "usr/sbin/mkfs.xfs", "usr/sbin/mkfs.vfat")
	// Talos selects the defaults for kernel 6.18, which Debian's xfsprogs does not have yet.
	t.file("usr/share/xfsprogs/mkfs/lts_6.18.conf", b.debian.Path("usr/share/xfsprogs/mkfs/lts_6.12.conf"))
}

func (b *builder) addIptables(t *tree) {
	t.debianPrograms(b.debian, "usr/sbin/xtables-nft-multi")
	t.link("usr/bin/iptables", "xtables-nft-multi")
	t.link("usr/bin/ip6tables", "xtables-nft-multi")
}

// writeSquashfs uses zstd. An emulated CPU needs about a second per MiB to download and hash an installer, so size matters most.
func (b *builder) writeSquashfs(ctx context.Context, t *tree, w io.Writer) error {
	scratch := filepath.Join(b.dir, "scratch.sqsh")
	defer os.Remove(scratch) //nolint:errcheck // The next build overwrites a leftover file.
	command := b.debian.Command("usr/bin/mksquashfs", "-", scratch, "-tar", "-comp", "zstd", "-Xcompression-level", "12",
		"-noappend", "-root-mode", "755", "-quiet")
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	input, archive := io.Pipe()
	defer input.Close() //nolint:errcheck // Closing a pipe cannot fail.
	go func() { archive.CloseWithError(t.writeTar(archive)) }()
	cmd.Stdin = input
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("mksquashfs: %w: %s", err, out)
	}
	f, err := os.Open(scratch)
	if err != nil {
		return err
	}
	_, err = io.Copy(w, f)
	return errors.Join(err, f.Close())
}
