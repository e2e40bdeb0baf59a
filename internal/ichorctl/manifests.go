package ichorctl

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/maesh/provider-ichor/internal/ichorctl/preview"
)

// standardInput is the name of the file "-" in messages.
const standardInput = "standard input"

// loadManifests adds files to into.
func (c *Call) loadManifests(ctx context.Context, into *preview.Files, paths []string) error {
	if err := c.readManifests(ctx, paths, func(name string, r io.Reader) error { return into.Load(ctx, name, r) }); err != nil {
		return err
	}
	return into.ResolveSelectors()
}

// readManifests calls read for each file. It reads the YAML and JSON files of a directory recursively, except hidden ones.
func (c *Call) readManifests(ctx context.Context, paths []string, read func(name string, r io.Reader) error) error {
	for _, root := range paths {
		if root == "-" {
			if err := read(standardInput, c.input(ctx)); err != nil {
				return err
			}
			continue
		}
		if info, err := os.Stat(root); err == nil && info.IsDir() {
			root += string(filepath.Separator) // WalkDir follows a symbolic link only with a trailing separator.
		}
		err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return fmt.Errorf("cannot read the manifests: %w", err)
			case path != root && entry.IsDir() && strings.HasPrefix(entry.Name(), "."):
				return fs.SkipDir
			case entry.IsDir(), path != root && !isManifestName(entry.Name()):
				return nil
			}
			f, err := os.Open(path)
			if err != nil {
				return fmt.Errorf("cannot read the manifests: %w", err)
			}
			defer func() { _ = f.Close() }() // The file is read-only.
			return read(path, f)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func isManifestName(name string) bool {
	return !strings.HasPrefix(name, ".") && slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(name)))
}

// manifestNamespace returns the namespace of manifests that have none. It needs no management cluster.
func (c *Call) manifestNamespace() (string, error) {
	ns, _, err := c.flags.ToRawKubeConfigLoader().Namespace()
	if err != nil && !clientcmd.IsEmptyConfig(err) {
		return "", fmt.Errorf("cannot determine the namespace: %w", err)
	}
	return cmp.Or(ns, metav1.NamespaceDefault), nil
}
