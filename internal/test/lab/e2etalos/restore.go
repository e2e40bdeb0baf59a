package e2etalos

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// restore verifies that a snapshot of the guests' etcd restores Kubernetes objects.
var restore = scenario{name: "restore", checks: func(s *suite) []probe.Check {
	var before, after marker
	var snapshot string
	return []probe.Check{
		{
			Name: "an EtcdSnapshot operation stores a snapshot between the creation of two ConfigMaps",
			Run: steps(s.createMarker(&before), func(ctx context.Context) error {
				op, err := s.operate(ctx, v1alpha1.TalosOperationSpec{Kind: v1alpha1.OperationSnapshot})
				if err != nil {
					return err
				}
				if op.Status.Snapshot == nil {
					return errors.New("the operation reports no snapshot")
				}
				snapshot = op.Status.Snapshot.Name
				return nil
			}, s.createMarker(&after)),
		},
		{
			Name: "after an EtcdRestore operation, only the first ConfigMap exists",
			Run: steps(
				func(ctx context.Context) error {
					return s.restoreEtcd(ctx, v1alpha1.RestoreParameters{Snapshot: snapshot})
				},
				s.eventually(bootLimit, s.on(s.controlPlane(), hasVoters(1)), s.markerExists(&before, true), s.markerExists(&after, false)),
			),
		},
		{Name: "the restored cluster is healthy", Run: s.healthy()},
	}
}}

func (s *suite) restoreEtcd(ctx context.Context, p v1alpha1.RestoreParameters) error {
	c, err := s.cluster(ctx)
	if err != nil {
		return err
	}
	p.ClusterID = c.Status.AtProvider.ClusterID
	op, err := s.operate(ctx, v1alpha1.TalosOperationSpec{Kind: v1alpha1.OperationRestore, Restore: &p})
	if err != nil {
		return err
	}
	// For a copy of a survivor, the age comes from the Leases that a real API server has written.
	return probe.ContainsAll(fmt.Sprint(op.Status.Plan), "less than 2 hours old")
}

// A marker is the name of a ConfigMap in the guests' cluster.
type marker string

// createMarker returns a step that creates a ConfigMap and stores its name.
func (s *suite) createMarker(m *marker) func(context.Context) error {
	return s.eventually(bootLimit, func(ctx context.Context) error {
		c, err := s.workload(ctx)
		if err != nil {
			return err
		}
		object := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "marker-"}}
		if object, err = c.CoreV1().ConfigMaps(metav1.NamespaceDefault).Create(ctx, object, metav1.CreateOptions{}); err != nil {
			return err
		}
		*m = marker(object.Name)
		return nil
	})
}

func (s *suite) markerExists(m *marker, want bool) condition {
	return func(ctx context.Context) error {
		c, err := s.workload(ctx)
		if err != nil {
			return err
		}
		_, err = c.CoreV1().ConfigMaps(metav1.NamespaceDefault).Get(ctx, string(*m), metav1.GetOptions{})
		if err != nil && !kerrors.IsNotFound(err) {
			return err
		}
		return expect(fmt.Sprintf("the existence of ConfigMap %s", *m), err == nil, want)
	}
}
