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
	spec.ClusterRef.Name = clusterName
	op := &v1alpha1.TalosOperation{
		Namespace: s.namespace, GenerateName: strings.ToLower(string(spec.Kind)) + "-", Spec: spec,
	}
	if err := probe.StartOperation(ctx, s.kube, op); err != nil {
		return nil, fmt.Errorf("cannot create the %s operation: %w", spec.Kind, err)
	}
	err := s.await(ctx, rolloutLimit, func(ctx context.Context) error {
		if err := s.kube.Get(ctx, client.ObjectKeyFromObject(op), op); err != nil {
			return err
		}
		if op.Status.FinishedAt == nil {
			return fmt.Errorf("operation %s is %s: %s", op.Name, op.Status.Phase, op.Status.Message)
		}
		return nil
	})
	if err == nil && op.Status.Phase != v1alpha1.OperationSucceeded {
		err = fmt.Errorf("operation %s ended as %s: %s", op.Name, op.Status.Phase, op.Status.Message)
	}
	return op, err
}

// operation returns a step that runs a TalosOperation.
func (s *suite) operation(spec v1alpha1.TalosOperationSpec) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := s.operate(ctx, spec)
		return err
	}
}
