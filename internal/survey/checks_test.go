package survey

import (
	"context"
	"errors"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	kubefake "k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

var errNoKubernetes = errors.New("no route to host")

func TestChecks(t *testing.T) {
	ceph := func(namespace, health string) runtime.Object {
		return &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": "ceph.rook.io/v1", "kind": "CephCluster", "metadata": map[string]any{"namespace": namespace, "name": "ceph"},
			"status": map[string]any{"health": health},
		}}
	}
	cases := map[string]struct {
		check  func(c *v1alpha1.RolloutCheck)
		access func(a *fakeAccess)
		want   string
	}{
		"Holds":    {check: func(c *v1alpha1.RolloutCheck) { c.Namespace = "good" }},
		"OneOfAll": {want: "is not true for CephCluster bad/ceph"},
		"ByName": {
			check: func(c *v1alpha1.RolloutCheck) { c.Namespace, c.Name = "good", "other" },
			want:  "found no CephCluster good/other",
		},
		"NoSuchKind":    {check: func(c *v1alpha1.RolloutCheck) { c.Kind = "CephPool" }, want: "does not serve this kind"},
		"NoSuchVersion": {check: func(c *v1alpha1.RolloutCheck) { c.APIVersion = "ceph.rook.io/v2" }, want: "cannot read"},
		"NoKubernetes":  {access: func(a *fakeAccess) { a.kubeErr = errNoKubernetes }, want: errNoKubernetes.Error()},
		"TooMany": {
			access: func(a *fakeAccess) {
				objects, _ := a.objects.(*dynamicfake.FakeDynamicClient)
				objects.PrependReactor("list", "*", func(clienttesting.Action) (bool, runtime.Object, error) {
					return true, &unstructured.UnstructuredList{Object: map[string]any{"metadata": map[string]any{"continue": "x"}}}, nil
				})
			},
			want: "more than 500",
		},
		"NothingToCheck": {check: func(c *v1alpha1.RolloutCheck) { *c = v1alpha1.RolloutCheck{} }},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			kube := kubefake.NewClientset()
			kube.Resources = []*metav1.APIResourceList{{GroupVersion: "ceph.rook.io/v1", APIResources: []metav1.APIResource{
				{Name: "cephclusters/status", Kind: "CephCluster", Verbs: metav1.Verbs{"get"}},
				{Name: "cephclusters", Kind: "CephCluster", Namespaced: true, Verbs: metav1.Verbs{"list"}},
			}}}
			a := &fakeAccess{configured: threeMembers(), kube: kube, objects: dynamicfake.NewSimpleDynamicClientWithCustomListKinds(
				runtime.NewScheme(), map[schema.GroupVersionResource]string{
					{Group: "ceph.rook.io", Version: "v1", Resource: "cephclusters"}: "CephClusterList",
				}, ceph("good", "HEALTH_OK"), ceph("bad", "HEALTH_WARN"))}
			check := v1alpha1.RolloutCheck{APIVersion: "ceph.rook.io/v1", Kind: "CephCluster", Expression: "object.status.health == 'HEALTH_OK'"}
			if tc.check != nil {
				tc.check(&check)
			}
			if tc.access != nil {
				tc.access(a)
			}
			c := cluster()
			if check.Kind != "" {
				c.Spec.ForProvider.Rollout.Checks = []v1alpha1.RolloutCheck{check}
			}
			s, _ := surveyor(t, a, c, machineObject("cp-1"))
			decided, err := s.Cluster(context.Background(), home, "")
			if err != nil {
				t.Fatal(err)
			}
			shown, err := s.Cache().Cluster(context.Background(), home, 0)
			if err != nil {
				t.Fatal(err)
			}
			for _, got := range []string{decided.Rollout.UnmetCheck, shown.Rollout.UnmetCheck} {
				if (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) {
					t.Errorf("unmet: %q, want %q", got, tc.want)
				}
			}
		})
	}
}
