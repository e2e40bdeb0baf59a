package machineclass

import (
	"fmt"
	"reflect"
	"slices"
	"sync"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/ext"
	"google.golang.org/protobuf/types/known/structpb"
	"k8s.io/utils/lru"
)

// Names of the CEL variables.
const (
	varCluster       = "cluster"
	varParams        = "params"
	varMachine       = "machine"
	varControlPlanes = "controlPlaneAddresses"
	varResources     = "resources"
	varObject        = "object"
)

// maxCost limits one evaluation, as in Kubernetes validation rules.
const maxCost = 1_000_000

// A scope is the set of variables that an expression can use.
type scope struct{ env func() (*cel.Env, error) }

var (
	vmScope       = newScope(varCluster, varParams, varMachine)
	endpointScope = newScope(varCluster, varParams, varControlPlanes)
	urlScope      = newScope(varCluster, varParams, varResources)
	objectScope   = newScope(varObject)
)

func newScope(variables ...string) *scope {
	return &scope{env: sync.OnceValues(func() (*cel.Env, error) {
		options := []cel.EnvOption{cel.OptionalTypes(), ext.Strings(), ext.Lists(), ext.Encoders()}
		for _, name := range variables {
			options = append(options, cel.Variable(name, cel.DynType))
		}

		return cel.NewEnv(options...)
	})}
}

// programs caches compiled expressions, because each reconcile evaluates the same ones for every VM.
var programs = lru.New(1024)

func compile(expression string, s *scope) (cel.Program, error) {
	key := struct {
		expression string
		scope      *scope
	}{expression, s}
	if cached, ok := programs.Get(key); ok {
		if program, ok := cached.(cel.Program); ok {
			return program, nil
		}
	}

	env, err := s.env()
	if err != nil {
		return nil, err
	}

	checked, issues := env.Compile(expression)
	if issues.Err() != nil {
		return nil, fmt.Errorf("%q is not a valid CEL expression: %s", expression, issues.Errors()[0].Message)
	}

	if s != objectScope && iteratesOverMap(checked) {
		return nil, fmt.Errorf("%q iterates over a map, whose order changes between evaluations. Iterate over a list of its keys", expression)
	}

	program, err := env.Program(checked, cel.CostLimit(maxCost))
	if err != nil {
		return nil, fmt.Errorf("cannot compile %q: %w", expression, err)
	}

	programs.Add(key, program)

	return program, nil
}

// iteratesOverMap reports whether an expression has a comprehension over a map literal or a map variable. A result that varies would
// make every VM outdated on every reconcile.
func iteratesOverMap(checked *cel.Ast) bool {
	loops := ast.MatchDescendants(ast.NavigateAST(checked.NativeRep()), ast.KindMatcher(ast.ComprehensionKind))

	return slices.ContainsFunc(loops, func(loop ast.NavigableExpr) bool {
		over := loop.AsComprehension().IterRange()

		return over.Kind() == ast.MapKind || slices.Contains([]string{varCluster, varParams, varMachine, varResources}, over.AsIdent())
	})
}

// evaluate returns the result of an expression as a JSON value.
func evaluate(expression string, s *scope, variables map[string]any) (any, error) {
	program, err := compile(expression, s)
	if err != nil {
		return nil, err
	}

	result, _, err := program.Eval(variables)
	if err != nil {
		return nil, fmt.Errorf("%q has no result: %w", expression, err)
	}

	native, err := result.ConvertToNative(reflect.TypeFor[*structpb.Value]())
	if value, ok := native.(*structpb.Value); err == nil && ok {
		return value.AsInterface(), nil
	}

	return nil, fmt.Errorf("%q returns a %s, which is not a JSON value", expression, result.Type().TypeName())
}

// evaluateAs is evaluate for an expression that must return a given type.
func evaluateAs[T string | bool](expression string, s *scope, variables map[string]any) (T, error) {
	var zero T

	value, err := evaluate(expression, s, variables)
	if err != nil {
		return zero, err
	}

	typed, ok := value.(T)
	if !ok {
		return zero, fmt.Errorf("%q must return a %T", expression, zero)
	}

	return typed, nil
}
