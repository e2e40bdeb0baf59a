// Package sandbox compiles and evaluates the CEL expressions of users, for rollout checks and machine classes. An expression must never
// use more than a bounded amount of time and memory.
package sandbox

import (
	"context"
	"errors"
	"sync"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/types/ref"
	"github.com/google/cel-go/ext"
	"github.com/google/cel-go/interpreter"
)

// An Env is the set of variables that an expression can use.
type Env struct{ env func() (*cel.Env, error) }

// NewEnv returns an Env with dynamically typed variables.
func NewEnv(variables ...string) *Env {
	return &Env{env: sync.OnceValues(func() (*cel.Env, error) {
		options := []cel.EnvOption{cel.OptionalTypes(), ext.Strings(), ext.Lists(), ext.Sets(), ext.Encoders()}
		for _, name := range variables {
			options = append(options, cel.Variable(name, cel.DynType))
		}
		return cel.NewEnv(options...)
	})}
}

// A SyntaxError means that an expression cannot be parsed, or has a type error.
type SyntaxError struct{ Issues *cel.Issues }

func (e *SyntaxError) Error() string { return e.Issues.String() }

// A Program is a compiled expression. Concurrent evaluations wait for each other, because they share its budget.
type Program struct {
	Ast *cel.Ast

	mu      sync.Mutex
	budget  budget
	program cel.Program
}

// Compile returns the program for an expression.
func (e *Env) Compile(expression string) (*Program, error) {
	env, err := e.env()
	if err != nil {
		return nil, err
	}
	ast, issues := env.Parse(expression)
	if issues.Err() == nil {
		if err := checkMapLiterals(ast); err != nil {
			return nil, err
		}
		ast, issues = env.Check(ast)
	}
	if issues.Err() != nil {
		return nil, &SyntaxError{issues}
	}
	p := &Program{Ast: ast}
	p.program, err = env.Program(
		ast,
		cel.CustomDecoratorV2(p.budget.decorator(env)),
		cel.CostLimit(maxSteps),
		cel.InterruptCheckFrequency(100),
	)
	return p, err
}

// Eval evaluates the program within the limits.
func (p *Program) Eval(ctx context.Context, variables map[string]any) (ref.Val, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	limited, cancel := context.WithTimeout(ctx, maxTime)
	defer cancel()
	p.budget.left = maxBytes
	result, _, err := p.program.ContextEval(limited, variables)
	var canceled interpreter.EvalCancelledError
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, ctx.Err()
	case p.budget.left < 0, errors.As(err, &canceled), err != nil && limited.Err() != nil:
		return nil, errCost
	}
	return result, err
}
