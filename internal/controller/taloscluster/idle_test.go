package taloscluster

import (
	"context"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
)

func TestIsIdle(t *testing.T) {
	for name, tc := range map[string]struct {
		untrue      xpv2.ConditionType
		lock        *clusterlock.Info
		todo        task
		age         time.Duration
		annotations map[string]string
		want        bool
	}{
		"Healthy":        {want: true},
		"NotReady":       {untrue: xpv2.TypeReady},
		"Degraded":       {untrue: v1alpha1.TypeEtcdHealthy},
		"RollingOut":     {untrue: v1alpha1.TypeRolledOut},
		"Locked":         {lock: &clusterlock.Info{}},
		"HasTask":        {todo: (&external{}).annotationTask("key", "value", "a value")},
		"RenewalPending": {annotations: map[string]string{v1alpha1.AnnotationRenewCredentials: "2200-01-01T00:00:00Z"}},
		"OlderFacts":     {age: time.Second},
	} {
		c := newCluster()
		c.SetAnnotations(tc.annotations)
		for _, kind := range []xpv2.ConditionType{xpv2.TypeReady, v1alpha1.TypeEtcdHealthy, v1alpha1.TypeRolledOut} {
			if kind != tc.untrue {
				c.SetConditions(xpv2.Condition{Type: kind, Status: corev1.ConditionTrue})
			}
		}
		e := &external{todo: tc.todo}
		e.probeOf = func(types.NamespacedName, facts.Cluster) func(context.Context) bool { return nil }
		if got := e.isIdle(c, promotionStatus{}, tc.lock, testNow, testNow.Add(-tc.age)); got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}
