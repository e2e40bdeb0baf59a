package survey

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	kubefake "k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

var errNoKubernetes = errors.New("no route to host")

// pages serves one page for each object, which is empty for nil. Without objects, the response exceeds the limit.
func pages(all ...runtime.Object) func(*fakeAccess) {
	return func(a *fakeAccess) { a.objects = pagedClient{pages: all} }
}

type pagedClient struct {
	dynamic.NamespaceableResourceInterface

	pages []runtime.Object
}

func (c pagedClient) Resource(schema.GroupVersionResource) dynamic.NamespaceableResourceInterface {
	return c
}
func (c pagedClient) Namespace(string) dynamic.ResourceInterface { return c }

func (c pagedClient) List(_ context.Context, o metav1.ListOptions) (*unstructured.UnstructuredList, error) {
	if len(c.pages) == 0 {
		return nil, &http.MaxBytesError{}
	}
	list := &unstructured.UnstructuredList{}
	if u, ok := c.pages[len(o.Continue)].(*unstructured.Unstructured); ok {
		list.Items = append(list.Items, *u)
	}
	if len(o.Continue) < len(c.pages)-1 {
		list.SetContinue(o.Continue + "x")
	}
	return list, nil
}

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
		"TooLarge": {access: pages(), want: "larger than 2 MiB"},
		"FailsOnLaterPage": {
			access: pages(ceph("good", "HEALTH_OK"), nil, ceph("bad", "HEALTH_WARN")),
			want:   "is not true for CephCluster bad/ceph",
		},
		"FailsOnFirstPage": {access: pages(ceph("bad", "HEALTH_WARN"), ceph("good", "HEALTH_OK")), want: "is not true for CephCluster bad/ceph"},
		"EmptyLastPage":    {access: pages(ceph("good", "HEALTH_OK"), nil)},
		"NothingToCheck":   {check: func(c *v1alpha1.RolloutCheck) { *c = v1alpha1.RolloutCheck{} }},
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
