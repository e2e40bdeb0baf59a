package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"
)

// pluginName is the name of the kubectl plugin. A krew index requires the manifest to have the same name.
const pluginName = "ichor"

func (p platform) binaryName() string {
	if p.os == "windows" {
		return "ichorctl.exe"
	}
	return "ichorctl"
}

func (p platform) archiveName(version string) string {
	extension := ".tar.gz"
	if p.os == "windows" {
		extension = ".zip"
	}
	return "ichorctl-" + version + "-" + p.os + "-" + p.arch + extension
}

// writeCLI writes the archive with ichorctl and the license for one platform.
func (r release) writeCLI(ctx context.Context, p platform, dir string) error {
	fmt.Fprintf(r.out, "building ichorctl for %s/%s\n", p.os, p.arch)
	output := filepath.Join(dir, p.binaryName())
	if err := r.options.Compile(ctx, "ichorctl", p.os, p.arch, output); err != nil {
		return err
	}
	binary, err := os.ReadFile(output)
	if err != nil {
		return fmt.Errorf("cannot read the binary: %w", err)
	}
	license, err := os.ReadFile(filepath.Join(r.options.Root, "LICENSE"))
	if err != nil {
		return fmt.Errorf("cannot read the license: %w", err)
	}
	name := p.archiveName(r.options.Version)
	entries := []entry{{name: "LICENSE", mode: 0o644, content: license}, {name: p.binaryName(), mode: 0o755, content: binary}}
	if err := writeArchive(filepath.Join(dir, name), entries); err != nil {
		return fmt.Errorf("cannot write %s: %w", name, err)
	}
	return os.Remove(output)
}

// krewPlatform is an item of spec.platforms in a krew manifest. It has no files field, so krew installs the whole archive.
type krewPlatform struct {
	Selector metav1.LabelSelector `json:"selector"`
	URI      string               `json:"uri"`
	SHA256   string               `json:"sha256"`
	Bin      string               `json:"bin"`
}

// writeKrewManifest writes the krew manifest for the ichorctl archives in dir.
func (r release) writeKrewManifest(dir string) error {
	platforms := make([]krewPlatform, 0, len(r.platforms))
	for _, p := range r.platforms {
		name := p.archiveName(r.options.Version)
		sum, err := checksum(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		platforms = append(platforms, krewPlatform{
			Selector: metav1.LabelSelector{MatchLabels: map[string]string{"os": p.os, "arch": p.arch}},
			URI:      strings.TrimSuffix(r.downloadURL, "/") + "/" + name,
			SHA256:   sum,
			Bin:      p.binaryName(),
		})
	}
	text, err := yaml.Marshal(map[string]any{
		"apiVersion": "krew.googlecontainertools.github.com/v1alpha2",
		"kind":       "Plugin",
		"metadata":   map[string]string{"name": pluginName},
		"spec": map[string]any{
			"version":          r.options.Version,
			"homepage":         "https://github.com/maesh/provider-ichor",
			"shortDescription": "Inspect and operate Talos clusters",
			"description": "Shows the status of the Talos clusters that provider-ichor manages, previews\n" +
				"changes, approves and removes machines, and runs one-time operations.\n",
			"platforms": platforms,
		},
	})
	if err != nil {
		return fmt.Errorf("cannot encode the krew manifest: %w", err)
	}
	return os.WriteFile(filepath.Join(dir, pluginName+".yaml"), text, 0o644)
}
