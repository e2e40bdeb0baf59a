package main

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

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

// placeholders has the registry and version that the manifests in the source tree use.
var placeholders = xpkg.Options{Registry: "registry.example.org/ichor", Version: "v0.1.0"}

// writeManifests copies the install manifests to dir, with the package references and package names of the release.
func writeManifests(o xpkg.Options, dir string) error {
	replacer, err := newManifestReplacer(o)
	if err != nil {
		return err
	}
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
			if err := os.WriteFile(filepath.Join(dir, path.Base(file)), []byte(replacer.Replace(string(text))), 0o644); err != nil {
				return fmt.Errorf("cannot write a manifest: %w", err)
			}
		}
	}
	return nil
}

// newManifestReplacer also replaces package names, because Crossplane derives the name of a dependency from its repository path.
// The replacement works on text in order to keep the comments.
func newManifestReplacer(o xpkg.Options) (*strings.Replacer, error) {
	var pairs []string
	for _, p := range xpkg.All() {
		from, err := placeholders.InstalledName(p.Name)
		if err != nil {
			return nil, err
		}
		to, err := o.InstalledName(p.Name)
		if err != nil {
			return nil, err
		}
		pairs = append(pairs, placeholders.Reference(p), o.Reference(p), from, to)
	}
	return strings.NewReplacer(pairs...), nil
}
