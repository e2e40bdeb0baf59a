package arch

import (
	"fmt"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"testing"
)

// checks by name. Each looks at the whole tree and returns what is wrong with it.
var checks = map[string]func(*tree) []problem{
	"calls":      wrongCalls,
	"conditions": stateInConditions,
	"contract":   uncoveredTalosUses,
	"counts":     wrongCounts,
	"comments":   wrongPackageComments,
	"decide":     impureDecisions,
	"fields":     wrongFields,
	"files":      wrongFiles,
	"imports":    wrongTestImports,
	"interfaces": wrongInterfaces,
	"layout":     wrongLayout,
	"proofs":     unprovenSteps,
	"readers":    wrongReaders,
	"reasons":    wrongReasons,
}

// A problem is something wrong at a place of the tree. Its file is relative to the root.
type problem struct {
	file string
	line int
	text string
}

func (p problem) String() string { return fmt.Sprintf("%s:%d: %s", p.file, p.line, p.text) }

func (t *tree) problem(pos token.Pos, format string, args ...any) problem {
	p := t.fset.Position(pos)
	file, err := filepath.Rel(t.root, p.Filename)
	if err != nil {
		file = p.Filename
	}
	return problem{file: filepath.ToSlash(file), line: p.Line, text: fmt.Sprintf(format, args...)}
}

// stale is a problem of a table in this package: a row that nothing in the tree matches would hide the next rename.
func stale(format string, args ...any) problem {
	return problem{file: "internal/test/arch", text: fmt.Sprintf(format, args...)}
}

func TestTree(t *testing.T) {
	tr := asIs(t)
	for _, name := range slices.Sorted(maps.Keys(checks)) {
		t.Run(name, func(t *testing.T) {
			for _, p := range checks[name](tr) {
				t.Error(p)
			}
		})
	}
}
