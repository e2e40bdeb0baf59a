package main

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/maesh/provider-ichor/internal/xpkg"
)

// manifestPatterns match the manifests that an installation needs, and those that contain a package reference or a package name.
var manifestPatterns = []string{
	"examples/install/*.yaml",
	"examples/cluster/providerconfig.yaml",
	"examples/ui/ui.yaml",
	"cluster/rbac/topology-reader.yaml",
	"cluster/rbac/heartbeat-reader.yaml",
	"cluster/monitoring/podmonitor.yaml",
}

// writeManifests copies the install manifests to dir, with the package references and package names of the release.
func writeManifests(o xpkg.Options, dir string) error {
	source := os.DirFS(o.Root)
	for _, pattern := range manifestPatterns {
		files, err := fs.Glob(source, pattern)
		if err != nil || len(files) == 0 {
			return fmt.Errorf("cannot find the manifests %s", pattern)
		}
		for _, file := range files {
			text, err := fs.ReadFile(source, file)
			if err != nil {
				return fmt.Errorf("cannot read a manifest: %w", err)
			}
			if err := os.WriteFile(filepath.Join(dir, path.Base(file)), []byte(o.Packages().Adapt(string(text))), 0o644); err != nil {
				return fmt.Errorf("cannot write a manifest: %w", err)
			}
		}
	}
	return nil
}
