package talosimage

import (
	"context"
	"errors"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
)

// Kubernetes and NextKubernetes are two patch releases that conda-forge provides.
const (
	Kubernetes     = "v1.34.0"
	NextKubernetes = "v1.34.3"
)

const runcVersion = "1.4.1"

// KubernetesReleases returns the directory of the programs of each Kubernetes version, and downloads those that are not cached.
func KubernetesReleases(ctx context.Context, progress io.Writer, versions ...string) (map[string]string, error) {
	b, unlock, err := newBuilder(ctx, progress)
	if err != nil {
		return nil, err
	}
	defer unlock()
	return b.fetchReleases(ctx, versions...)
}

func (b *builder) fetchConda(ctx context.Context) (err error) {
	b.kubernetes, err = b.fetchReleases(ctx, Kubernetes, NextKubernetes)
	return err
}

// fetchReleases downloads Kubernetes and runc. Their shared libraries come from Debian, so no dependencies are installed.
func (b *builder) fetchReleases(ctx context.Context, versions ...string) (map[string]string, error) {
	dirs := map[string]string{}
	for _, version := range versions {
		number := strings.TrimPrefix(version, "v")
		name := "kubernetes-" + version + "-runc-" + runcVersion
		prefix, err := b.cached(name, "Kubernetes "+version+" and runc from conda-forge", func(prefix string) error {
			if _, err := exec.LookPath("micromamba"); err != nil {
				return errors.New("micromamba is not in PATH; install it and run the command again")
			}
			_, err := output(ctx, b.dir, "micromamba", "create", "--yes", "--quiet", "--no-deps", "--prefix", prefix,
				"--override-channels", "-c", "conda-forge", "kubernetes-server="+number, "kubernetes-node="+number, "runc="+runcVersion)
			return err
		})
		if err != nil {
			return nil, err
		}
		dirs[version] = filepath.Join(prefix, "bin")
	}
	return dirs, nil
}
