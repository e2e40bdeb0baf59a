package spec

import (
	"context"
	"errors"
	"fmt"

	"github.com/google/cel-go/cel"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/sandbox"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// checkEnv is the CEL environment for rollout check expressions.
var checkEnv = sandbox.NewEnv("object")

func compile(c v1alpha1.RolloutCheck) (*sandbox.Program, error) {
	program, err := checkEnv.Compile(c.Expression)
	switch {
	case errors.As(err, new(*sandbox.SyntaxError)):
		return nil, fmt.Errorf("it must be a boolean CEL expression, such as object.status.ceph.health == 'HEALTH_OK': %w", err)
	case err != nil:
		return nil, err
	}
	if t := program.Ast.OutputType(); !t.IsExactType(cel.BoolType) && !t.IsExactType(cel.DynType) {
		return nil, fmt.Errorf("it must evaluate to a boolean, but its type is %s", t)
	}
	return program, nil
}

// CheckExpressions returns a *machineconfig.FieldError for the first rollout check with an invalid expression.
func CheckExpressions(checks []v1alpha1.RolloutCheck) error {
	for i, c := range checks {
		if _, err := compile(c); err != nil {
			return &machineconfig.FieldError{Field: fmt.Sprintf("rollout.checks[%d].expression", i), Value: c.Expression, Problem: err.Error()}
		}
	}
	return nil
}

// EvaluateCheck evaluates a rollout check on the objects that it selects. It returns why the check fails, or an empty string. A check
// that selects no objects fails.
func EvaluateCheck(ctx context.Context, c v1alpha1.RolloutCheck, objects []unstructured.Unstructured) string {
	program, err := compile(c)
	if err != nil {
		return fmt.Sprintf("expression %q is invalid: %v", c.Expression, err)
	}
	if len(objects) == 0 {
		return fmt.Sprintf("found no %s", nameOf(c, c.Namespace, c.Name))
	}
	for _, o := range objects {
		name := nameOf(c, o.GetNamespace(), o.GetName())
		switch holds, err := program.Eval(ctx, map[string]any{"object": o.Object}); {
		case err != nil:
			return fmt.Sprintf("cannot evaluate %q on %s: %v", c.Expression, name, err)
		case holds.Value() != true:
			return fmt.Sprintf("%q is not true for %s", c.Expression, name)
		}
	}
	return ""
}

// nameOf returns the display name of an object, or of all objects of a kind if name is empty.
func nameOf(c v1alpha1.RolloutCheck, namespace, name string) string {
	switch {
	case namespace != "" && name != "":
		return c.Kind + " " + namespace + "/" + name
	case name != "":
		return c.Kind + " " + name
	case namespace != "":
		return c.Kind + " in namespace " + namespace
	}
	return c.Kind
}
