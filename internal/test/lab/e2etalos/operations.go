package e2etalos

import (
	"context"
	"fmt"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// operate creates a TalosOperation for the cluster and waits until it succeeds.
func (s *suite) operate(ctx context.Context, spec v1alpha1.TalosOperationSpec) (*v1alpha1.TalosOperation, error) {
	op := s.newOperation(spec)
	return op, steps(s.start(op), s.succeeds(op))(ctx)
}

func (s *suite) newOperation(spec v1alpha1.TalosOperationSpec) *v1alpha1.TalosOperation {
	spec.ClusterRef.Name = clusterName
	return &v1alpha1.TalosOperation{Namespace: s.namespace, GenerateName: strings.ToLower(string(spec.Kind)) + "-", Spec: spec}
}

func (s *suite) start(op *v1alpha1.TalosOperation) func(context.Context) error {
	return func(ctx context.Context) error { return probe.StartOperation(ctx, s.kube, op) }
}

// succeeds returns a step that waits for the end of an operation, and fails unless it has succeeded.
func (s *suite) succeeds(op *v1alpha1.TalosOperation) func(context.Context) error {
	return steps(s.eventually(rolloutLimit, func(ctx context.Context) error {
		if err := s.kube.Get(ctx, client.ObjectKeyFromObject(op), op); err != nil || op.Status.FinishedAt != nil {
			return err
		}
		return fmt.Errorf("operation %s is %s: %s", op.Name, op.Status.Phase, op.Status.Message)
	}), func(context.Context) error {
		if op.Status.Phase != v1alpha1.OperationSucceeded {
			return fmt.Errorf("operation %s ended as %s: %s", op.Name, op.Status.Phase, op.Status.Message)
		}
		return nil
	})
}

// operation returns a step that runs a TalosOperation.
func (s *suite) operation(spec v1alpha1.TalosOperationSpec) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := s.operate(ctx, spec)
		return err
	}
}
