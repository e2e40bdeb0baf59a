package releases

import (
	"cmp"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/maesh/provider-ichor/internal/test/kit"
)

var enabled = flag.Bool("compat", false, "compare the source tree with the latest release in the Git history")

// latest is the commit of the latest release.
const latest = "90582b77"

func TestInterfaces(t *testing.T) {
	if !*enabled {
		t.Skip("run make compat")
	}
	old := t.TempDir()
	extract := exec.CommandContext(t.Context(), "sh", "-c", `git archive "$0" docs examples package | tar -x -C "$1"`, latest, old)
	extract.Dir = kit.Path()
	if out, err := extract.CombinedOutput(); err != nil {
		t.Fatalf("cannot extract commit %s: %v\n%s\nUse a Git clone with the full history: git fetch --unshallow", latest, err, out)
	}
	t.Run("Schemas", func(t *testing.T) { checkKept(t, describeSchemas(t, old), describeSchemas(t, kit.Path()), nil) })
	t.Run("Rules", func(t *testing.T) { checkRules(t, old) })
	t.Run("Examples", func(t *testing.T) { checkExamples(t, old) })
	for page, pattern := range referenceNames {
		t.Run(page, func(t *testing.T) {
			checkKept(t, namesIn(t, old, page, pattern), namesIn(t, kit.Path(), page, pattern), removedNames[page])
		})
	}
}

// referenceNames finds the names in each generated reference page. A heading that the pattern matches qualifies the names below it.
var referenceNames = map[string]*regexp.Regexp{
	"ichorctl.md":       regexp.MustCompile(`(?m)^## (.+)|^ +((?:-\w, )?--[\w-]+)`),
	"provider-flags.md": regexp.MustCompile("(?m)^## (.+)|`((?:-\\w, )?--[\\w\\[\\]-]+|[A-Z_]+`)"),
	"metrics.md":        regexp.MustCompile("(?m)()^\\| `(.+?)`"),
	"conditions.md":     regexp.MustCompile("(?m)()^- `(\\w+)`"),
}

// removedNames lists the names of the latest release that were removed. The changelog has an upgrade step for each.
var removedNames = map[string][]string{
	"ichorctl.md":       {"ichorctl render --recover-from"},
	"provider-flags.md": {"provider --watch-namespace-shard", "provider PROVIDER_ICHOR_WATCH_NAMESPACE_SHARD`"},
}

func namesIn(t *testing.T, dir, page string, pattern *regexp.Regexp) (names []string) {
	t.Helper()
	heading := ""
	for _, m := range pattern.FindAllStringSubmatch(string(readFile(t, dir, "docs", "reference", page)), -1) {
		heading = cmp.Or(m[1], heading)
		names = append(names, heading+" "+m[2])
	}
	return names
}

// checkKept fails for each name of the release that is missing now, unless it is listed as removed.
func checkKept(t *testing.T, old, current, removed []string) {
	t.Helper()
	if len(old) == 0 {
		t.Fatal("nothing was found in the release")
	}
	checkBreaks(t, slices.DeleteFunc(slices.Clone(old), func(name string) bool { return slices.Contains(current, name) }), removed)
}

// checkBreaks fails for each break that is not known, and for each known break that no longer exists.
func checkBreaks(t *testing.T, found, known []string) {
	t.Helper()
	for _, b := range found {
		if !slices.Contains(known, b) {
			t.Errorf("removed, changed or stricter: %s", b)
		}
	}
	for _, b := range known {
		if !slices.Contains(found, b) {
			t.Errorf("this known break no longer exists: %s", b)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path ...string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(path...))
	must(t, err)
	return data
}

// glob returns the files below dir that match the patterns. Each pattern must match.
func glob(t *testing.T, dir string, patterns ...string) []string {
	t.Helper()
	var all []string
	for _, pattern := range patterns {
		files, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil || len(files) == 0 {
			t.Fatalf("no file matches %s: %v", pattern, err)
		}
		all = append(all, files...)
	}
	return all
}
