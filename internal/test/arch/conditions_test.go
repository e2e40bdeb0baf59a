package arch

import (
	"go/ast"
	"go/types"
)

// stateInConditions finds reads of conditions in the packages that make facts or execute steps. A backup loses conditions, and a failed
// read overwrites them.
func stateInConditions(t *tree) []problem {
	var found []problem
	for _, p := range t.product() {
		if !within(short(p.PkgPath), "internal/survey", "internal/act", "internal/disruption", "internal/spec", "internal/identify") {
			continue
		}
		uses(p, func(id *ast.Ident, used types.Object, by string) {
			if (id.Name == "GetCondition" || id.Name == "Conditions") && within(used.Pkg().Path(), module, "github.com/crossplane") {
				found = append(found, t.problem(id.Pos(), "%s reads a condition; use a record or a typed status field", by))
			}
		})
	}
	return found
}
