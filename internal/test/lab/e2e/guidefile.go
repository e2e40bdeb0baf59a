package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"sigs.k8s.io/yaml"
)

// editGuideSpec changes the spec in the file that the getting started guide has created.
func (e *E2E) editGuideSpec(change func(spec map[string]any)) error {
	path := filepath.Join(e.workDir(), guideCluster+".yaml")
	data, err := os.ReadFile(path) //nolint:gosec // A file in the directory of the lab.
	if err != nil {
		return err
	}
	var object map[string]any
	if err := yaml.Unmarshal(data, &object); err != nil {
		return fmt.Errorf("cannot parse %s: %w", path, err)
	}
	spec, ok := object["spec"].(map[string]any)
	if !ok {
		return fmt.Errorf("%s has no spec", path)
	}
	change(spec)
	if data, err = yaml.Marshal(object); err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o600)
}

// mergeIntoGuideSpec makes the edit that a YAML block of the manual shows.
func (e *E2E) mergeIntoGuideSpec(block string) error {
	var edit map[string]any
	if err := yaml.Unmarshal([]byte(block), &edit); err != nil || edit == nil {
		return err
	}
	return e.editGuideSpec(func(spec map[string]any) { merge(spec, edit) })
}

// merge adds the fields and list items of an edit to a value. It merges items that have the same name.
func merge(value, edit any) any {
	switch edit := edit.(type) {
	case map[string]any:
		fields, ok := value.(map[string]any)
		if !ok {
			return edit
		}
		for key := range edit {
			fields[key] = merge(fields[key], edit[key])
		}
		return fields
	case []any:
		items, _ := value.([]any)
		for _, item := range edit {
			if i := slices.IndexFunc(items, hasName(nameOf(item))); i >= 0 {
				items[i] = merge(items[i], item)
			} else {
				items = append(items, item)
			}
		}
		return items
	}
	return edit
}

// nameOf returns the name of a list item, which is an object or a string.
func nameOf(item any) any {
	if fields, ok := item.(map[string]any); ok {
		return fields["name"]
	}
	return item
}

func hasName(name any) func(item any) bool {
	return func(item any) bool { return nameOf(item) == name }
}

// dropControlPlane removes a control plane whose removal is complete from a spec.
func dropControlPlane(spec map[string]any, name string) {
	delete(spec, "removals")
	if planes, ok := spec["controlPlanes"].(map[string]any); ok {
		machines, _ := planes["machines"].([]any)
		planes["machines"] = slices.DeleteFunc(machines, hasName(name))
	}
}
