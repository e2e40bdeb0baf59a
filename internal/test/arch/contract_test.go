package arch

import (
	"go/ast"
	"go/constant"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"

	"github.com/maesh/provider-ichor/internal/test/contract"
)

const cosi = "github.com/cosi-project/runtime"

// uncoveredTalosUses finds the RPCs and resource types in internal/talos that the recording of real Talos does not have, and the
// client methods that the contract suite does not call.
func uncoveredTalosUses(t *tree) []problem {
	recording, err := contract.Current.Recording()
	if err != nil {
		return []problem{stale("%v", err)}
	}
	const advice = "extend internal/test/contract and record it with make e2e-talos SCENARIOS=contract"
	var found []problem
	client := t.pkg("internal/talos")
	uses(client, func(id *ast.Ident, used types.Object, by string) {
		observation := observationOf(used)
		if observation != "" && !slices.ContainsFunc(recording, func(o contract.Observation) bool { return o.Name == observation }) {
			found = append(found, t.problem(id.Pos(), "%s uses %s, which was not observed on real Talos: %s", by, observation, advice))
		}
	})
	called := map[types.Object]bool{}
	uses(t.pkg("internal/test/contract"), func(_ *ast.Ident, used types.Object, _ string) { called[used] = true })
	for method := range client.Types.Scope().Lookup("Client").Type().(*types.Named).Methods() {
		// Every method that reaches a machine takes a context.
		params := method.Signature().Params()
		if method.Exported() && params.Len() > 0 && params.At(0).Type().String() == "context.Context" && !called[method] {
			found = append(found, t.problem(method.Pos(), "the contract suite does not call %s: %s", name(method), advice))
		}
	}
	return found
}

// observationOf returns the name of the observation that covers a use of the Talos API. It is empty for any other object.
func observationOf(used types.Object) string {
	if used.Pkg() == nil {
		return ""
	}
	path := used.Pkg().Path()
	isResource := within(path, machinery+"/resources")
	switch object := used.(type) {
	case *types.Const:
		if isResource && strings.HasSuffix(object.Name(), "Type") && object.Val().Kind() == constant.String {
			return contract.ResourcePrefix + constant.StringVal(object.Val())
		}
	case *types.TypeName:
		// Talos declares the type of a resource X as the constant XType.
		if kind, ok := object.Pkg().Scope().Lookup(object.Name() + "Type").(*types.Const); ok && isResource {
			return observationOf(kind)
		}
	case *types.Func:
		receiver, method, _ := strings.Cut(strings.TrimPrefix(name(object), path+"."), ".")
		if service, ok := strings.CutSuffix(receiver, "Client"); ok && method != "" && within(path, machinery+"/api", cosi+"/api") {
			return contract.RPCPrefix + service + "." + method
		}
		if receiver == "CoreState" && path == cosi+"/pkg/state" {
			return contract.RPCPrefix + "State." + method
		}
	}
	return ""
}

func (t *tree) pkg(path string) *packages.Package {
	return t.packages[slices.IndexFunc(t.packages, func(p *packages.Package) bool { return short(p.PkgPath) == path })]
}
