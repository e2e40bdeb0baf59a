package installation

import (
	"context"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/maesh/provider-ichor/internal/release"
)

func TestOnlyUpgradesWaitForEachPackage(t *testing.T) {
	o := Options{Packages: release.Placeholders}
	stages, err := o.stages(DefaultNamespace)
	if err != nil {
		t.Fatal(err)
	}
	in := func(version string) *unstructured.Unstructured {
		return withSpec(t, "{package: 'example.org/a/b:"+version+"'}")
	}
	together := [][]string{{release.Provider, release.Function, release.Configuration}, {"settings"}}
	for name, tc := range map[string]struct {
		installed []*unstructured.Unstructured
		want      [][]string
	}{
		"First":       {want: together},
		"Interrupted": {installed: []*unstructured.Unstructured{in(o.Packages.Version)}, want: together},
		"InterruptedUpgrade": {
			installed: []*unstructured.Unstructured{in("v0.0.1"), in(o.Packages.Version)},
			want:      [][]string{{release.Provider}, {release.Function}, {release.Configuration}, {"settings"}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var got [][]string
			for _, group := range o.inGroups(stages, tc.installed) {
				var names []string
				for _, s := range group {
					names = append(names, s.name)
				}
				got = append(got, names)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("groups: -want, +got:\n%s", diff)
			}
		})
	}
}

func TestProviderNeedsItsRole(t *testing.T) {
	d := &appsv1.Deployment{Namespace: "a", Name: "renamed", OwnerReferences: []metav1.OwnerReference{{Name: "rev", Controller: new(true)}}}
	d.Spec.Template.Spec.ServiceAccountName = "provider"
	provider := &unstructured.Unstructured{}
	if err := provider.UnmarshalJSON([]byte(`{"apiVersion": "pkg.crossplane.io/v1", "kind": "Provider", "metadata": {"name": "p"},
		"spec": {"package": "a/b:v1"}, "status": {"currentIdentifier": "a/b:v1", "currentRevision": "rev",
		"conditions": [{"type": "Installed", "status": "True"}, {"type": "Healthy", "status": "True"}]}}`)); err != nil {
		t.Fatal(err)
	}
	for allowed, isReady := range map[string]bool{"system:serviceaccount:a:provider": true, "system:serviceaccount:a:other": false} {
		c := &Cluster{Kube: fake.NewClientBuilder().WithObjects(d.DeepCopy(), provider.DeepCopy()).WithInterceptorFuncs(interceptor.Funcs{
			Create: func(_ context.Context, _ client.WithWatch, o client.Object, _ ...client.CreateOption) error {
				review, _ := o.(*authorizationv1.SubjectAccessReview)
				review.Status.Allowed = review.Spec.User == allowed
				return nil
			},
		}).Build()}
		if err := c.checkPackage(t.Context(), provider, "a"); (err == nil) != isReady {
			t.Errorf("with a role for %s, checkPackage() = %v", allowed, err)
		}
	}
}
