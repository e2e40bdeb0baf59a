package talosimage

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// The image tags that the pinned Talos version requests.
const (
	etcdImage  = "etcd:v3.6.12"
	pauseImage = "pause:3.10.1"
)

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
	etcd := newTree()
	etcd.program(b.debian, "usr/local/bin/etcd", b.programs[tools.Etcd.Name])
	layers := map[string]*tree{etcdImage: etcd, pauseImage: b.agentLayer("pause")}
	for version, dir := range b.kubernetes {
		kubelet := newUserland(b.debian)
		kubelet.program(b.debian, "usr/local/bin/kubelet", filepath.Join(dir, "kubelet"))
		kubelet.debianPrograms(b.debian, "usr/bin/mount", "usr/bin/umount")
		kubelet.link("var/run", "/run")
		b.addIptables(kubelet)
		layers["kubelet:"+version] = kubelet
		// The scheduler and kube-proxy are disabled, but the provider may pull their images before an upgrade.
		for _, name := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy"} {
			t := b.agentLayer("usr/local/bin/" + name)
			t.text("version", version)
			layers[name+":"+version] = t
		}
	}
	return layers
}

func (b *builder) agentLayer(name string) *tree {
	t := newTree()
	t.add(name, entry{mode: 0o755, data: b.agent})
	return t
}

// installerLayer returns the content of a Talos installer image.
func (b *builder) installerLayer(kernel, initramfs, suffix string) (*tree, error) {
	sections := newTree()
	sections.file(".linux", kernel)
	sections.file(".initrd", initramfs)
	sections.text(".cmdline", cmdline(b.host))
	uki, err := b.cachedArchive("efi", "a unified kernel image", sections, sections.writeSections)
	if err != nil {
		return nil, err
	}
	t := newUserland(b.debian)
	t.file("usr/install/amd64/vmlinuz.efi", uki)
	t.program(b.debian, "usr/bin/installer", b.programs[installer.Name+suffix])
	t.debianPrograms(b.debian, "usr/sbin/grub-install")
	t.debianDir(b.debian, "usr/lib/grub/i386-pc")
	b.addMkfs(t)
	return t, nil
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
