package watch

import (
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// machineWith returns a machine with allow-delete and one false condition.
func machineWith(name string, role v1alpha1.MachineRole, t xpv2.ConditionType, r xpv2.ConditionReason) *v1alpha1.TalosMachine {
	m := &v1alpha1.TalosMachine{
		Namespace: namespace, Name: name, Annotations: map[string]string{v1alpha1.AnnotationAllowDelete: "true"}}
	m.Spec.ForProvider.ClusterRef, m.Spec.ForProvider.Role = &v1alpha1.ClusterReference{Name: clusterName}, role
	m.SetConditions(xpv2.Condition{Type: t, Status: corev1.ConditionFalse, Reason: r})
	return m
}

func TestTransitionsEnqueueWaitingMachines(t *testing.T) {
	refused := machineWith("cp-refused", v1alpha1.RoleControlPlane, v1alpha1.TypeRemovable, reasons.LearnerPresent)
	draining := machineWith("w-draining", v1alpha1.RoleWorker, v1alpha1.TypeRemoval, reasons.DrainBlocked)
	f := findsAmong(t, refused, draining,
		machineWith("cp-booting", v1alpha1.RoleControlPlane, xpv2.TypeReady, reasons.Booting),
		machineWith("w-new", v1alpha1.RoleWorker, xpv2.TypeReady, reasons.AwaitingCluster),
		machineWith("w-deferred", v1alpha1.RoleWorker, v1alpha1.TypeRemoval, reasons.ClusterTransitioning),
	)
	cluster := &v1alpha1.TalosCluster{Namespace: namespace, Name: clusterName}
	ready, grown, locked := cluster.DeepCopy(), cluster.DeepCopy(), cluster.DeepCopy()
	ready.SetConditions(xpv2.Available())
	grown.Status.AtProvider.ControlPlanes.Approved++
	locked.Status.AtProvider.Disruption = &v1alpha1.DisruptionObservation{}
	removed := machineWith(draining.Name, v1alpha1.RoleWorker, v1alpha1.TypeRemoval, reasons.Removed)
	cordoned := refused.DeepCopy()
	cordoned.Status.AtProvider.Cordoned = true

	for name, tc := range map[string]struct {
		before, after client.Object
		want          []string
	}{
		"ClusterReady":   {cluster, ready, []string{"cp-booting", "cp-refused", "w-deferred", "w-new"}},
		"CountChanged":   {cluster, grown, []string{"cp-booting", "cp-refused", "w-deferred"}},
		"ClusterLocked":  {cluster, locked, nil},
		"MachineRemoved": {draining, removed, []string{"cp-refused", "w-deferred"}},
		"MachineDeleted": {draining, nil, []string{"cp-refused", "w-deferred"}},
		"Uncordoned":     {cordoned, refused, []string{"w-deferred"}},
		"Cordoned":       {refused, cordoned, nil},
	} {
		t.Run(name, func(t *testing.T) {
			h := f.removalHandler(&dropping{})
			if tc.before == cluster {
				h = f.clusterStateHandler()
			}
			if diff := cmp.Diff(tc.want, wakes(h, predicate.Funcs{}, tc.before, tc.after)); diff != "" {
				t.Errorf("enqueued machines (-want +got):\n%s", diff)
			}
		})
	}
}
