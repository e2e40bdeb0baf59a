package survey

import (
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// TestOperationOrder: one that failed and is tried again waits for those that were asked for meanwhile, and they not for it.
func TestOperationOrder(t *testing.T) {
	kube, now := kit.FakeManagement(t, interceptor.Funcs{}), kit.FakeClock().Now()
	all := map[string]*v1alpha1.TalosOperation{}
	for name, o := range map[string]struct {
		created int
		record  v1alpha1.OperationRecord
	}{
		"retried": {1, v1alpha1.OperationRecord{RetriedAt: metav1.NewTime(now.Add(3 * time.Minute))}},
		"second":  {2, v1alpha1.OperationRecord{}},
		"last":    {4, v1alpha1.OperationRecord{}},
		"failed":  {0, v1alpha1.OperationRecord{Phase: v1alpha1.OperationFailed}},
	} {
		op := &v1alpha1.TalosOperation{
			Namespace: "metal", Name: name, UID: types.UID(name),
			CreationTimestamp: metav1.NewTime(now.Add(time.Duration(o.created) * time.Minute))}
		op.Spec.Kind, op.Spec.ClusterRef.Name = v1alpha1.OperationReboot, "prod"
		if err := op.SetOperationRecord(o.record); err != nil {
			t.Fatal(err)
		}
		if err := kube.Create(t.Context(), op); err != nil {
			t.Fatal(err)
		}
		all[name] = op
	}
	for name, want := range map[string]string{"": "second retried last", "second": "", "retried": "second", "last": "second retried"} {
		found, err := Operations(t.Context(), kube, types.NamespacedName{Namespace: "metal", Name: "prod"}, all[name])
		if err != nil {
			t.Fatal(err)
		}
		names := []string{}
		for _, o := range found {
			names = append(names, o.Name)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("before %q there are %q, want %q", name, got, want)
		}
	}
}
