package e2etalos

import (
	"context"
	"errors"
	"fmt"
	"regexp"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	corelisters "k8s.io/client-go/listers/core/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// restore verifies that a snapshot of the guests' etcd restores Kubernetes objects.
var restore = scenario{name: "restore", checks: func(s *suite) []probe.Check {
	var before, after marker
	var snapshot string
	var cached corelisters.ConfigMapNamespaceLister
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
		{Name: "an informer has both ConfigMaps", Run: func(ctx context.Context) (err error) {
			if cached, err = s.watchMarkers(ctx); err != nil {
				return err
			}
			return s.eventually(bootLimit, isCached(&cached, &before, true), isCached(&cached, &after, true))(ctx)
		}},
		{
			Name: "after an EtcdRestore operation, only the first ConfigMap exists",
			Run: steps(
				func(ctx context.Context) error {
					return s.restoreEtcd(ctx, v1alpha1.RestoreParameters{Snapshot: snapshot})
				},
				s.eventually(bootLimit, s.on(s.controlPlane(), hasVoters(1)), s.markerExists(&before, true), s.markerExists(&after, false)),
			),
		},
		{
			Name: "the same informer has only the first ConfigMap",
			Run:  s.eventually(bootLimit, isCached(&cached, &before, true), isCached(&cached, &after, false)),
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
	if plan := fmt.Sprint(op.Status.Plan); !isRecent.MatchString(plan) {
		return fmt.Errorf("the plan does not state an age of less than an hour: %s", plan)
	}
	return nil
}

var isRecent = regexp.MustCompile(`, \d+m old`)

// watchMarkers starts an informer that runs until the lab ends.
func (s *suite) watchMarkers(ctx context.Context) (corelisters.ConfigMapNamespaceLister, error) {
	c, err := s.workload(ctx)
	if err != nil {
		return nil, err
	}
	factory := informers.NewSharedInformerFactoryWithOptions(c, 0, informers.WithNamespace(metav1.NamespaceDefault))
	lister := factory.Core().V1().ConfigMaps().Lister()
	factory.Start(nil)
	return lister.ConfigMaps(metav1.NamespaceDefault), nil
}

func isCached(l *corelisters.ConfigMapNamespaceLister, m *marker, want bool) condition {
	return func(context.Context) error {
		_, err := (*l).Get(string(*m))
		return expect(fmt.Sprintf("the presence of ConfigMap %s in the informer", *m), err == nil, want)
	}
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
		object := &corev1.ConfigMap{GenerateName: "marker-"}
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
