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

// bridgeCNI makes Nodes Ready. The lab runs only host-network pods, so the plugin is never called.
const bridgeCNI = `{"cniVersion": "1.0.0", "name": "lab", "plugins": [{"type": "bridge", "bridge": "cni0"}]}`

// rootfs returns the path of the squashfs root file system of a Talos version.
func (b *builder) rootfs(ctx context.Context, release, version, suffix string) (string, error) {
	t := newUserland(b.debian)
	b.addSkeleton(t, version)
	b.addPrograms(t, suffix)
	// The initramfs loads all modules. Talos's module controller only needs the index to exist.
	t.text("usr/lib/modules/"+release+"/modules.dep", "")
	return b.cachedArchive("zstd.sqsh", "the root file system of Talos "+version, t, func(w io.Writer) error {
		return b.writeSquashfs(ctx, t, w)
	})
}

// addSkeleton adds the mount points and configuration files that Talos expects on its read-only root.
func (b *builder) addSkeleton(t *tree, version string) {
	t.dirs("boot/EFI", "mnt", "system", "root", ".extra", "opt/containerd/bin", "opt/containerd/lib", "opt/cni/bin",
		"etc/cri/conf.d/hosts", "etc/kubernetes/manifests", "usr/etc", "usr/lib/firmware", "usr/share/spdx",
		"usr/libexec/kubernetes", "usr/local/lib/kubelet/credentialproviders")
	for _, name := range []string{
		"extensions.yaml", "resolv.conf", "hosts", "machine-id", "ssl/certs/ca-certificates.crt",
		"cri/conf.d/cri.toml", "cri/conf.d/01-registries.part", "cri/conf.d/20-customization.part", "cri/conf.d/base-spec.json",
		"selinux/targeted/contexts/files/file_contexts", "iscsi/initiatorname.iscsi", "nvme/hostid", "nvme/hostnqn",
	} {
		t.text("etc/"+name, "")
	}
	for name, source := range map[string]string{
		"etc/containerd/config.toml":              "containerd.toml",
		"etc/cri/containerd.toml":                 "cri-containerd.toml",
		"etc/cri/conf.d/00-base.part":             "cri-plugin.part",
		"etc/lvm/lvm.conf":                        "lvm.conf",
		"etc/nfsmount.conf":                       "nfsmount.conf",
		"etc/localtime":                           "zoneinfo/Etc/UTC",
		"usr/lib/systemd/network/99-default.link": "udevd/99-default.link",
	} {
		t.file(name, filepath.Join(b.talosSource, "hack", source))
	}
	t.link("etc/ssl/certs/ca-certificates", "ca-certificates.crt")
	for _, name := range []string{"etc/pki", "etc/ca-certificates", "usr/share/ca-certificates", "usr/local/share/ca-certificates"} {
		t.link(name, "/etc/ssl")
	}
	t.text("etc/os-release", fmt.Sprintf("NAME=\"Talos\"\nID=talos\nVERSION_ID=%s\nPRETTY_NAME=\"Talos (%[1]s)\"\n", version))
	t.text("etc/cni/net.d/10-lab.conflist", bridgeCNI)
}

func (b *builder) addPrograms(t *tree, suffix string) {
	t.program(b.debian, "usr/bin/init", b.programs[machined.Name+suffix])
	for _, name := range []string{"poweroff", "shutdown", "reboot", "dashboard"} {
		t.link("usr/bin/"+name, "init")
	}
	for _, name := range []string{containerd.Name, shim.Name} {
		t.program(b.debian, "usr/bin/"+name, b.programs[name])
	}
	t.program(b.debian, "usr/bin/runc", filepath.Join(b.kubernetes[Kubernetes], "runc"))
	t.debianPrograms(b.debian, "usr/bin/udevadm", "usr/sbin/lvm", "usr/sbin/xfs_growfs", "usr/sbin/xfs_repair", "usr/sbin/nft")
	t.link("usr/bin/systemd-udevd", "udevadm")
	t.library(b.debian, "libkmod.so.2") // udev loads it at run time.
	for _, rule := range []string{"50-udev-default", "60-block", "60-persistent-storage"} {
		name := "usr/lib/udev/rules.d/" + rule + ".rules"
		t.file(name, b.debian.Path(name))
	}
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
