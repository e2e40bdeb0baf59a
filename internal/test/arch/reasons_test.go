package arch

import (
	"go/ast"
	"go/constant"
	"go/types"
	"maps"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

const (
	apis      = module + "/apis/v1alpha1"
	reasons   = module + "/apis/reasons"
	decisions = module + "/internal/decide"
	xp        = "github.com/crossplane/crossplane/apis/v2/core/v2"
)

// unseen are reasons that no user sees, and so are not listed in apis/reasons.
var unseen = map[string]string{
	"internal/decide/bootstrap": "Ready says how far the cluster is instead",
}

// wrongReasons finds reasons that apis/reasons does not list, and those listed there that nobody shows, that have no comment, or that
// are there twice. Users find what a reason means, and what to do, by that list.
func wrongReasons(t *tree) []problem {
	listed, found := t.listed()
	used := t.usedConstants()
	for _, value := range slices.Sorted(maps.Keys(listed)) {
		if c := listed[value]; !used[c.Name()] {
			found = append(found, t.problem(c.Pos(), "nothing ever shows the reason %q", value))
		}
	}
	return append(found, t.literalReasons()...)
}

// literalReasons finds reasons that are written as a string.
func (t *tree) literalReasons() []problem {
	var found []problem
	for _, p := range t.product() {
		if unseen[short(p.PkgPath)] != "" {
			continue
		}
		for _, syntax := range p.Syntax {
			ast.Inspect(syntax, func(n ast.Node) bool {
				lit, ok := n.(*ast.BasicLit)
				if !ok || lit.Value == `""` {
					return true
				}
				if typ := p.TypesInfo.TypeOf(
					lit,
				); typ != nil &&
					slices.Contains([]string{reasons + ".Reason", xp + ".ConditionReason"}, types.TypeString(typ, nil)) {
					found = append(found, t.problem(lit.Pos(), "the reason %s is written as a string: list it in apis/reasons", lit.Value))
				}
				return true
			})
		}
	}
	return found
}

// listed are the reasons by value. A constant without a comment, or with one that does not begin with its name, and a value that two
// constants have, are problems.
func (t *tree) listed() (map[string]*types.Const, []problem) {
	byValue := map[string]*types.Const{}
	var found []problem
	t.constants(reasons, func(_ *packages.Package, spec *ast.ValueSpec, c *types.Const) {
		if c.Val().Kind() != constant.String {
			return
		}
		if spec.Doc == nil || !strings.HasPrefix(spec.Doc.Text(), c.Name()+" ") {
			found = append(found, t.problem(spec.Pos(), "%s has no comment that begins with its name", c.Name()))
		}
		value := constant.StringVal(c.Val())
		if other := byValue[value]; other != nil {
			found = append(found, t.problem(spec.Pos(), "%s and %s are the same reason %q", c.Name(), other.Name(), value))
			return
		}
		byValue[value] = c
	})
	if len(byValue) == 0 {
		found = append(found, stale("apis/reasons lists no reason"))
	}
	return byValue, found
}

// constants calls fn with each constant of a package.
func (t *tree) constants(path string, fn func(p *packages.Package, spec *ast.ValueSpec, c *types.Const)) {
	for _, p := range t.packages {
		if p.PkgPath != path {
			continue
		}
		for _, syntax := range p.Syntax {
			ast.Inspect(syntax, func(n ast.Node) bool {
				spec, ok := n.(*ast.ValueSpec)
				if !ok {
					return true
				}
				for _, id := range spec.Names {
					if c, ok := p.TypesInfo.Defs[id].(*types.Const); ok {
						fn(p, spec, c)
					}
				}
				return true
			})
		}
	}
}

// usedConstants are the names of the reasons that the product uses.
func (t *tree) usedConstants() map[string]bool {
	used := map[string]bool{}
	for _, p := range t.product() {
		if p.PkgPath == reasons { // The table of classes does not show a reason.
			continue
		}
		uses(p, func(_ *ast.Ident, o types.Object, _ string) {
			if c, ok := o.(*types.Const); ok && c.Pkg() != nil && c.Pkg().Path() == reasons {
				used[c.Name()] = true
			}
		})
	}
	return used
}
