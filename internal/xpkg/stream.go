package xpkg

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/mod/semver"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

// separator separates YAML documents.
const separator = "\n---\n"

// versionPlaceholder stands for the version of the build in a dependency constraint.
const versionPlaceholder = "${VERSION}"

// stream returns the content of a package as one YAML stream: the metadata, then the objects in file name order.
func (o Options) stream(p Package) (string, error) {
	meta, err := o.meta(p)
	if err != nil {
		return "", err
	}
	text, err := yaml.Marshal(meta.Object)
	if err != nil {
		return "", fmt.Errorf("cannot write the metadata of %s: %w", p.Name, err)
	}
	objects, err := o.concatenate(p.Objects, filepath.Base(p.Meta))
	if err != nil {
		return "", err
	}
	return string(text) + separator + objects, nil
}

// meta returns the package metadata. It prefixes each dependency that has no registry with the registry of the build.
func (o Options) meta(p Package) (*unstructured.Unstructured, error) {
	text, err := os.ReadFile(filepath.Join(o.Root, p.Meta))
	if err != nil {
		return nil, fmt.Errorf("cannot read the metadata of %s: %w", p.Name, err)
	}
	meta := &unstructured.Unstructured{}
	if err := yaml.UnmarshalStrict(text, &meta.Object); err != nil {
		return nil, fmt.Errorf("cannot parse %q: %w", p.Meta, err)
	}
	needs, _, err := unstructured.NestedSlice(meta.Object, "spec", "dependsOn")
	if err != nil || len(needs) == 0 {
		return meta, err
	}
	for _, n := range needs {
		need, _ := n.(map[string]any)
		if name, _ := need["package"].(string); name != "" && !strings.Contains(name, "/") {
			need["package"] = o.Packages().Repository(name)
		}
		if constraint, _ := need["version"].(string); strings.Contains(constraint, versionPlaceholder) {
			need["version"] = o.expandConstraint(constraint)
		}
	}
	return meta, unstructured.SetNestedSlice(meta.Object, needs, "spec", "dependsOn")
}

// expandConstraint inserts the version of the build into a dependency constraint. A pre-release requires exactly its own version:
// development builds are pre-releases, and they do not sort in commit order.
func (o Options) expandConstraint(constraint string) string {
	if semver.Prerelease(o.Version) != "" {
		return o.Version
	}
	return strings.ReplaceAll(constraint, versionPlaceholder, o.Version)
}

// concatenate returns the YAML files under the paths as one stream, except for files named skip.
func (o Options) concatenate(paths []string, skip string) (string, error) {
	var documents []string
	for _, path := range paths {
		err := filepath.WalkDir(filepath.Join(o.Root, path), func(file string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() || filepath.Ext(file) != ".yaml" || entry.Name() == skip {
				return err
			}
			text, err := os.ReadFile(file)
			if err != nil {
				return err
			}
			text, err = o.resolveFunctionNames(bytes.TrimSpace(bytes.TrimPrefix(text, []byte("---\n"))))
			documents = append(documents, string(text))
			return err
		})
		if err != nil {
			return "", fmt.Errorf("cannot read the YAML files under %q: %w", path, err)
		}
	}
	return strings.Join(documents, separator), nil
}

// resolveFunctionNames replaces each function reference of a Composition with the InstalledName of the function. With any other name,
// the Composition would wait for the function indefinitely. Other objects are returned unchanged.
func (o Options) resolveFunctionNames(text []byte) ([]byte, error) {
	composition := &unstructured.Unstructured{}
	if err := yaml.Unmarshal(text, &composition.Object); err != nil || composition.GetKind() != "Composition" {
		return text, nil //nolint:nilerr // The text is not a Composition. The package parser reports invalid YAML.
	}
	steps, _, err := unstructured.NestedSlice(composition.Object, "spec", "pipeline")
	if err != nil {
		return nil, fmt.Errorf("cannot read the pipeline of Composition %q: %w", composition.GetName(), err)
	}
	for _, s := range steps {
		step, _ := s.(map[string]any)
		function, _, err := unstructured.NestedString(step, "functionRef", "name")
		if err != nil {
			return nil, fmt.Errorf("cannot read the pipeline of Composition %q: %w", composition.GetName(), err)
		}
		installed := o.Packages().InstalledName(function)
		if err := unstructured.SetNestedField(step, installed, "functionRef", "name"); err != nil {
			return nil, fmt.Errorf("cannot set the reference to function %q: %w", function, err)
		}
	}
	if err := unstructured.SetNestedSlice(composition.Object, steps, "spec", "pipeline"); err != nil {
		return nil, fmt.Errorf("cannot write the pipeline of Composition %q: %w", composition.GetName(), err)
	}
	return yaml.Marshal(composition.Object)
}
