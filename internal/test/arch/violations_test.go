//go:build slow

package arch

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/txtar"
)

var (
	wantLine = regexp.MustCompile(`// want (.*)$`)
	wantItem = regexp.MustCompile(`(\w+): "((?:[^"\\]|\\.)*)"`)
)

// A want is a problem that a check must find at a line of the broken tree.
type want struct {
	check string
	problem
}

// TestEachCheckDetectsViolations lays files over the tree that break every check. What a check must say stands at the end of
// the line where it must say it, and it must say nothing else.
func TestEachCheckDetectsViolations(t *testing.T) {
	overlay := violations(t)
	wants := map[string][]want{}
	for file, text := range overlay {
		for i, line := range strings.Split(text, "\n") {
			m := wantLine.FindStringSubmatch(line)
			if m == nil {
				continue
			}
			for _, item := range wantItem.FindAllStringSubmatch(m[1], -1) {
				w := want{check: item[1], problem: problem{file: file, line: i + 1, text: strings.ReplaceAll(item[2], `\"`, `"`)}}
				wants[w.check] = append(wants[w.check], w)
			}
		}
	}
	tr := load(t, overlay)
	for _, name := range slices.Sorted(maps.Keys(checks)) {
		t.Run(name, func(t *testing.T) {
			compare(t, checks[name](tr), wants[name])
			if len(wants[name]) == 0 {
				t.Error("nothing in testdata/violations.txtar breaks this check")
			}
		})
		delete(wants, name)
	}
	for name := range wants {
		t.Errorf("testdata/violations.txtar wants something of a check %q, which does not exist", name)
	}
}

func violations(t *testing.T) map[string]string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", "violations.txtar"))
	if err != nil {
		t.Fatal(err)
	}
	overlay := map[string]string{}
	for _, f := range txtar.Parse(data).Files {
		overlay[f.Name] = string(f.Data)
	}
	overlay["internal/broken/long.go"] = "package broken // want files: \"has 501 lines, more than 500\"\n" + strings.Repeat("\n", maxLines)
	overlay["internal/broken/long_test.go"] = "package broken // want files: \"has 801 lines, more than 800\"\n" + strings.Repeat(
		"\n",
		maxTestLines,
	)
	return overlay
}

func compare(t *testing.T, got []problem, wants []want) {
	t.Helper()
	for _, w := range wants {
		i := slices.IndexFunc(got, func(p problem) bool {
			return p.file == w.file && p.line == w.line && strings.Contains(p.text, w.text)
		})
		if i < 0 {
			t.Errorf("not found: %s", w.problem)
			continue
		}
		got = slices.Delete(got, i, i+1)
	}
	for _, p := range got {
		t.Errorf("not wanted: %s", p)
	}
}
