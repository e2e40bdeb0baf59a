package ichorctl

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// TestRecipes checks that each recipe in the manual gives a new cluster without a warning. A second block is the form for Talos 1.14, and
// replaces the fields that it has.
func TestRecipes(t *testing.T) {
	page, pageErr := os.ReadFile("../../docs/recipes.md")
	base, baseErr := os.ReadFile("testdata/topology/before.yaml")
	sections := strings.Split(string(page), "\n## ")[1:]
	if err := errors.Join(pageErr, baseErr); err != nil || len(sections) == 0 {
		t.Fatalf("found %d recipes, error %v", len(sections), err)
	}
	for _, section := range sections {
		title, _, _ := strings.Cut(section, "\n")
		blocks := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(section, -1)
		if len(blocks) == 0 {
			t.Fatalf("the recipe %q has no YAML", title)
		}
		for version, parts := range map[string][]string{"v1.13.9": {blocks[0][1]}, "v1.14.1": {blocks[0][1], blocks[len(blocks)-1][1]}} {
			manifest := withSpec(t, base, append(parts, "versions: {talos: "+version+", kubernetes: v1.35.4}"))
			out := run(t, nil, manifest, "diff", "-f", "-", "--against", os.DevNull, "--strict")
			if !strings.HasPrefix(out, "edge  new cluster") || strings.Contains(out, "exit code") {
				t.Errorf("%s with Talos %s: %s", title, version, out)
			}
		}
	}
}

// withSpec returns a manifest in which the parts replace fields of the spec.
func withSpec(t *testing.T, base []byte, parts []string) string {
	t.Helper()
	var topology map[string]any
	errs := []error{yaml.Unmarshal(base, &topology)}
	spec, _ := topology["spec"].(map[string]any)
	for _, part := range parts {
		var fields map[string]any
		errs = append(errs, yaml.Unmarshal([]byte(part), &fields))
		maps.Copy(spec, fields)
	}
	manifest, err := yaml.Marshal(topology)
	if err := errors.Join(append(errs, err)...); err != nil {
		t.Fatal(err)
	}
	return string(manifest)
}

func TestExamplesHaveNoWarnings(t *testing.T) {
	files, err := filepath.Glob("../../examples/*/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("there are no examples: %v", err)
	}
	for _, file := range files {
		if out := run(
			t,
			nil,
			"",
			"diff",
			"-f",
			file,
			"--against",
			os.DevNull,
		); strings.Contains(out, "warning:") ||
			refusedByRule.MatchString(out) {
			t.Errorf("%s: %s", file, out)
		}
	}
}

// refusedByRule matches the name of a validation rule in an error. Some examples are incomplete, and fail for that reason.
var refusedByRule = regexp.MustCompile(`": [A-Z][a-z]+[A-Z]\w+: `)
