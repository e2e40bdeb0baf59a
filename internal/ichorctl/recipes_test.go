package ichorctl

import (
	"errors"
	"maps"
	"os"
	"regexp"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// TestRecipes checks that each recipe in the manual gives a valid new cluster, with a configuration that Talos accepts.
func TestRecipes(t *testing.T) {
	page, pageErr := os.ReadFile("../../docs/recipes.md")
	base, baseErr := os.ReadFile("testdata/topology/before.yaml")
	recipes := regexp.MustCompile("(?s)\n## ([^\n]+).*?```yaml\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	if err := errors.Join(pageErr, baseErr); err != nil || len(recipes) != strings.Count(string(page), "\n## ") || len(recipes) == 0 {
		t.Fatalf("found %d recipes, error %v", len(recipes), err)
	}
	for _, r := range recipes {
		t.Run(r[1], func(t *testing.T) {
			var topology, recipe map[string]any
			if err := errors.Join(yaml.Unmarshal(base, &topology), yaml.Unmarshal([]byte(r[2]), &recipe)); err != nil {
				t.Fatal(err)
			}
			spec, _ := topology["spec"].(map[string]any)
			maps.Copy(spec, recipe)
			manifest, err := yaml.Marshal(topology)
			if err != nil {
				t.Fatal(err)
			}
			if out := run(t, nil, string(manifest), "diff", "-f", "-", "--against", os.DevNull); !strings.HasPrefix(out, "edge  new cluster") {
				t.Error(out)
			}
		})
	}
}
