package talosimage

import (
	"context"
	"errors"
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

// fetchConda downloads Kubernetes and runc. Their shared libraries come from Debian, so no dependencies are installed.
func (b *builder) fetchConda(ctx context.Context) error {
	b.kubernetes = map[string]string{}
	for _, version := range []string{Kubernetes, NextKubernetes} {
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
			return err
		}
		b.kubernetes[version] = filepath.Join(prefix, "bin")
	}
	return nil
}
