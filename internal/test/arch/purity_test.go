package arch

import (
	"go/ast"
	"go/types"
	"slices"

	"golang.org/x/tools/go/packages"
)

// pure are the packages of the standard library that decisions are made of. depguard has the same list and sees direct
// imports only.
var pure = []string{"cmp", "crypto/sha256", "errors", "fmt", "maps", "net/netip", "slices", "strings", "time"}

// impureDecisions finds imports of decide other than decide itself, the phases and reasons, compat, and the pure packages.
// A decision therefore cannot read a clock, a network or a log.
func impureDecisions(t *tree) []problem {
	const decide = module + "/internal/decide"
	var found []problem
	for _, p := range t.packages {
		if !within(p.PkgPath, decide) {
			continue
		}
		for _, syntax := range p.Syntax {
			for _, i := range syntax.Imports {
				path := importPath(i)
				if slices.Contains(pure, path) || within(path, decide, module+"/apis/phase", module+"/apis/reasons", module+"/internal/compat") {
					continue
				}
				found = append(found, t.problem(i.Pos(), "a decision imports %s", path))
			}
		}
		found = append(found, t.impureUses(p)...)
	}
	return found
}

// impureUses finds what a decision uses of the pure packages that is not pure.
func (t *tree) impureUses(p *packages.Package) []problem {
	var found []problem
	uses(p, func(id *ast.Ident, used types.Object, by string) {
		f, ok := used.(*types.Func)
		if !ok || f.Pkg() == nil || f.Signature().Recv() != nil {
			return
		}
		switch f.Pkg().Path() + "." + f.Name() {
		case "time.Now", "time.Since", "time.Until", "time.Sleep", "time.After", "time.AfterFunc", "time.NewTimer", "time.NewTicker", "time.Tick",
			"fmt.Print", "fmt.Println", "fmt.Printf", "fmt.Scan", "fmt.Scanf", "fmt.Scanln":
			found = append(found, t.problem(id.Pos(), "%s uses %s.%s: facts in, verdict out", by, f.Pkg().Path(), f.Name()))
		}
	})
	return found
}
