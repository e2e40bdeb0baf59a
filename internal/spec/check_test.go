package spec

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func TestEvaluateCheck(t *testing.T) {
	ceph := func(name, health string) unstructured.Unstructured {
		o := unstructured.Unstructured{Object: map[string]any{"status": map[string]any{"ceph": map[string]any{"health": health}}}}
		o.SetNamespace("rook-ceph")
		o.SetName(name)
		return o
	}
	const healthy = "object.status.ceph.health == 'HEALTH_OK'"
	cases := map[string]struct {
		expression string
		objects    []unstructured.Unstructured
		want       string
	}{
		"Holds": {healthy, []unstructured.Unstructured{ceph("a", "HEALTH_OK")}, ""},
		"OneOfTwo": {
			healthy,
			[]unstructured.Unstructured{ceph("a", "HEALTH_OK"), ceph("b", "HEALTH_WARN")},
			"is not true for CephCluster rook-ceph/b",
		},
		"NoObject": {healthy, nil, "found no CephCluster in namespace rook-ceph"},
		"NoStatus": {healthy, []unstructured.Unstructured{{Object: map[string]any{}}}, `cannot evaluate "` + healthy + `" on CephCluster`},
		"Optional": {"object.?status.ready.orValue(true)", []unstructured.Unstructured{ceph("a", "")}, ""},
		"NotABool": {"object.status", []unstructured.Unstructured{ceph("a", "")}, "is not true for"},
		"Nonsense": {"object.", []unstructured.Unstructured{ceph("a", "")}, "is invalid"},
		"Expensive": {
			"[1,2,3,4,5,6,7,8,9,10].all(a, [1,2,3,4,5,6,7,8,9,10].all(b, [1,2,3,4,5,6,7,8,9,10].all(c, [1,2,3,4,5,6,7,8,9,10].all(d, [1,2,3,4,5,6,7,8,9,10].all(e, [1,2,3,4,5,6,7,8,9,10].all(f, a+b+c+d+e+f > 0))))))",
			[]unstructured.Unstructured{ceph("a", "")},
			"cost limit",
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			c := v1alpha1.RolloutCheck{APIVersion: "ceph.rook.io/v1", Kind: "CephCluster", Namespace: "rook-ceph", Expression: tc.expression}
			if got := EvaluateCheck(t.Context(), c, tc.objects); (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) {
				t.Errorf("Unmet(...) = %q, want %q", got, tc.want)
			}
		})
	}
}

func TestCheckExpressions(t *testing.T) {
	for expression, want := range map[string]string{
		"object.spec.replicas == object.status.readyReplicas": "",
		"object.status.": "rollout.checks[0].expression",
		"1 + 1":          "it must evaluate to a boolean, but its type is int",
		"thing.ready":    "undeclared reference",
	} {
		err := CheckExpressions([]v1alpha1.RolloutCheck{{Expression: expression}})
		if (err != nil) != (want != "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("CheckExpressions(%q) = %v, want %q", expression, err, want)
		}
	}
}
