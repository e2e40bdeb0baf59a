package e2etalos

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// restore verifies that a snapshot of the guests' etcd restores Kubernetes objects.
var restore = pair.booted(scenario{name: "restore", checks: func(s *suite) []probe.Check {
	var before, after marker
	var snapshot string
	var worker revision
	var calls outageMeter
	processes := map[string]bool{}
	watches := func(m *marker, want bool) condition {
		return web.answers(s.worker(), "/watched", func(names string) error {
			return expect(fmt.Sprintf("the presence of ConfigMap %s in the informer of a pod", *m), strings.Contains(names, string(*m)), want)
		})
	}
	noteProcesses := web.answers(s.worker(), "/started", func(at string) error { processes[at] = true; return nil })
	return []probe.Check{
		s.deployWeb(),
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
			Name: "the informers of both pods have both ConfigMaps",
			Run: steps(s.eventually(bootLimit, watches(&before, true), watches(&after, true), noteProcesses, s.on(s.worker(), worker.read)),
				s.pollWeb(&calls)),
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
		{
			Name: "the informers have only the first ConfigMap, although neither the worker nor its pod has restarted",
			Run: s.eventually(bootLimit, watches(&before, true), watches(&after, false), s.on(s.worker(), worker.isSameBoot),
				func(ctx context.Context) error {
					isOld := false
					err := web.answers(s.worker(), "/started", func(at string) error { isOld = isOld || processes[at]; return nil })(ctx)
					return errors.Join(err, expect("the survival of a process from before the restore", isOld, true))
				}),
		},
		{Name: "the restored cluster is healthy", Run: steps(s.healthy(), s.eventually(bootLimit, s.isAvailable(web)))},
		// While the Kubernetes API is down, kube-proxy keeps the endpoint on the control plane node, so half of the requests fail.
		{Name: "the Service has answered throughout", Run: calls.stop(s.out, 3*serviceLimit)},
	}
}})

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
