package machineclass

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/ast"
	"google.golang.org/protobuf/types/known/structpb"
	"k8s.io/utils/lru"

	"github.com/maesh/provider-ichor/internal/sandbox"
)

// Names of the CEL variables, and of the fields that not every expression has.
const (
	varCluster       = "cluster"
	varParams        = "params"
	varMachine       = "machine"
	varControlPlanes = "controlPlaneAddresses"
	varResources     = "resources"
	varObject        = "object"

	fieldDomain, fieldAddress, fieldVersion = "failureDomain", "address", "talosVersion"
)

var (
	vmScope       = sandbox.NewEnv(varCluster, varParams, varMachine)
	endpointScope = sandbox.NewEnv(varCluster, varParams, varControlPlanes)
	urlScope      = sandbox.NewEnv(varCluster, varParams, varResources)
	objectScope   = sandbox.NewEnv(varObject)
)

// programs caches compiled expressions, because each reconcile evaluates the same ones for every VM.
var programs = lru.New(1024)

func compile(expression string, s *sandbox.Env) (*sandbox.Program, error) {
	key := [2]any{expression, s}
	if cached, _ := programs.Get(key); cached != nil {
		return cached.(*sandbox.Program), nil //nolint:forcetypeassert // The cache holds only programs.
	}
	program, err := s.Compile(expression)
	switch syntax, isSyntax := errors.AsType[*sandbox.SyntaxError](err); {
	case isSyntax:
		return nil, fmt.Errorf("%q is not a valid CEL expression: %s", expression, syntax.Issues.Errors()[0].Message)
	case err != nil:
		return nil, fmt.Errorf("cannot compile %q: %w", expression, err)
	case s != objectScope && iteratesOverMap(program.Ast):
		return nil, fmt.Errorf("%q iterates over a map, whose order changes between evaluations. Iterate over a list of its keys", expression)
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
//
//nolint:contextcheck,nolintlint // The sandbox limits the time. The directive applies to the callers.
func evaluate(expression string, s *sandbox.Env, variables map[string]any) (any, error) {
	program, err := compile(expression, s)
	if err != nil {
		return nil, err
	}

	result, err := program.Eval(context.Background(), variables)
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
func evaluateAs[T string | bool](expression string, s *sandbox.Env, variables map[string]any) (T, error) {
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
