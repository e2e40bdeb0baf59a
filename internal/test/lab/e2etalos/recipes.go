package e2etalos

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"sigs.k8s.io/yaml"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
)

// readRecipe returns the first YAML block of a section of the recipes in the manual.
func (s *suite) readRecipe(section string) (recipe topology.TalosTopologySpec, err error) {
	page, err := os.ReadFile(filepath.Join(s.root, "docs", "recipes.md"))
	if err != nil {
		return recipe, err
	}
	_, text, _ := strings.Cut(string(page), "## "+section+"\n")
	_, text, _ = strings.Cut(text, "```yaml\n")
	block, _, found := strings.Cut(text, "```")
	if !found {
		return recipe, fmt.Errorf("docs/recipes.md has no section %q with a YAML block", section)
	}
	return recipe, yaml.UnmarshalStrict([]byte(block), &recipe)
}
