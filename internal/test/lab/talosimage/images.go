package talosimage

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// The image tags that the pinned Talos versions request. containerd selects the pause image, so all Talos versions use the same tag.
const (
	etcdImage         = "etcd:3.7.1"
	previousEtcdImage = "etcd:v3.6.12"
	flannelImage      = "flannel:0.28.9"
	pauseImage        = "pause:3.10.1"
)

// FactoryInstaller returns the key of the default installer of Talos 1.14 or later in Artifacts.Images. Its repository ends with the
// Image Factory ID of Talos without extensions.
func FactoryInstaller(version string) string {
	return "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba:" + version
}

// Workload is the image of the test program for pods.
const Workload = "workload:v1"

// FileWriter is an image whose arguments are the path and the content of a file to write.
const FileWriter = "registry.k8s.io/" + pauseImage

// FailingInstaller is the key of an image in Artifacts.Images. It installs the next patch version, but its first run on each disk fails
// after the change of the default boot entry.
const FailingInstaller = "installer:failing"

// systemdEFI is the directory of systemd-boot and of its stub for kernel images.
const systemdEFI = "usr/lib/systemd/boot/efi/"

// An Image is a container image with one layer. The layer is not compressed, because an emulated CPU decompresses slowly.
type Image struct {
	// Layer is the path of the tar file.
	Layer string
	// Digest and Size describe the tar file.
	Digest string
	Size   int64
	// Entrypoint is the default command.
	Entrypoint []string
}

// kubernetesLayers returns the content of the images that a cluster needs.
func (b *builder) kubernetesLayers() map[string]*tree {
	layers := map[string]*tree{
		etcdImage: b.etcdLayer(tools.Etcd37), previousEtcdImage: b.etcdLayer(tools.Etcd), pauseImage: programLayer("pause", b.agent),
		flannelImage: b.networkLayer("opt/bin/flanneld", b.programs[flanneld.Name]),
	}
	layers[flannelImage].debianPrograms(b.debian, "usr/bin/cp")
	b.addIptables(layers[flannelImage]) // Flannel removes its iptables rules before it uses nftables.
	for version, dir := range b.kubernetes {
		kubelet := newUserland(b.debian)
		kubelet.program(b.debian, "usr/local/bin/kubelet", filepath.Join(dir, "kubelet"))
		kubelet.debianPrograms(b.debian, "usr/bin/mount", "usr/bin/umount")
		kubelet.link("var/run", "/run")
		b.addIptables(kubelet)
		layers["kubelet:"+version] = kubelet
		layers["kube-proxy:"+version] = b.networkLayer("usr/local/bin/kube-proxy", filepath.Join(dir, "kube-proxy"))
		// The control plane images have the same layer, which a machine then downloads only once.
		standIn := programLayer("agent", b.agent)
		standIn.text("version", version)
		for _, name := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"} {
			standIn.link("usr/local/bin/"+name, "/agent")
			layers[name+":"+version] = standIn
		}
	}
	return layers
}

// networkLayer returns the content of an image whose program writes nftables rules.
func (b *builder) networkLayer(name, source string) *tree {
	t := newUserland(b.debian)
	t.program(b.debian, name, source)
	t.debianPrograms(b.debian, "usr/sbin/nft")
	// Without this file, nft lists tcp as 6. After a restart, kube-proxy then deletes the entry of every Service as a leftover.
	t.file("etc/protocols", b.debian.Path("etc/protocols"))
	return t
}

func (b *builder) etcdLayer(etcd tools.Tool) *tree {
	t := newTree()
	t.program(b.debian, "usr/local/bin/etcd", b.programs[etcd.Name])
	return t
}

func programLayer(name string, content []byte) *tree {
	t := newTree()
	t.add(name, entry{mode: 0o755, data: content})
	return t
}

// installerLayer returns the content of a Talos installer image.
func (b *builder) installerLayer(kernel, initramfs, cmdline string, talos talosBuild) (*tree, error) {
	sections := newTree()
	sections.file(stubEntry, b.debian.Path(systemdEFI+"linuxx64.efi.stub"))
	sections.text(".osrel", osRelease(talos))
	sections.file(".linux", kernel)
	sections.file(".initrd", initramfs)
	sections.text(".cmdline", cmdline)
	uki, err := b.cachedArchive("efi", "a unified kernel image", sections, sections.writeUKI)
	if err != nil {
		return nil, err
	}
	t := newUserland(b.debian)
	t.file("usr/install/amd64/vmlinuz.efi", uki)
	t.file("usr/install/amd64/systemd-boot.efi", b.debian.Path(systemdEFI+"systemd-bootx64.efi"))
	t.program(b.debian, "usr/bin/installer", b.programs[talos.installer.Name])
	t.debianPrograms(b.debian, "usr/sbin/grub-install", "usr/bin/mtools")
	t.link("usr/bin/mcopy", "mtools")
	for _, name := range []string{"IBM850.so", "gconv-modules.d/gconv-modules-extra.conf"} { // mcopy converts file names to the DOS code page.
		t.file(libraryDir+"/gconv/"+name, b.debian.Path(libraryDir+"/gconv/"+name))
	}
	t.debianDir(b.debian, "usr/lib/grub/i386-pc")
	b.addMkfs(t)
	return t, nil
}

// withFailingOverlay returns a copy of an installer that runs the guest agent as its overlay installer.
func (b *builder) withFailingOverlay(installer *tree) *tree {
	t := installer.clone()
	t.add("overlay/installers/default", entry{mode: 0o755, data: b.agent})
	t.text("overlay/extra-options", "{}")
	return t
}

func (b *builder) image(name string, t *tree) (Image, error) {
	layer, err := b.cachedArchive("tar", "the image "+name, t, t.writeTar)
	if err != nil {
		return Image{}, err
	}
	f, err := os.Open(layer)
	if err != nil {
		return Image{}, err
	}
	defer f.Close() //nolint:errcheck // The file is only read.
	h := sha256.New()
	size, err := io.Copy(h, f)
	if err != nil {
		return Image{}, fmt.Errorf("cannot read the image %s: %w", name, err)
	}
	image := Image{Layer: layer, Digest: fmt.Sprintf("sha256:%x", h.Sum(nil)), Size: size}
	if name == pauseImage {
		image.Entrypoint = []string{"/pause"}
	}
	return image, nil
}
