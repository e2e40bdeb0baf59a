package connect

import (
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// TestFactoryURL only resolves URLs, and contacts no factory.
func TestFactoryURL(t *testing.T) {
	shared := func(name, host, url string) client.Object {
		c := &v1alpha1.ClusterProviderConfig{Name: name}
		c.Spec.ImageFactory, c.Spec.ImageFactoryURL = host, url
		return c
	}
	tenant := &v1alpha1.ProviderConfig{Namespace: "tenant", Name: "own"}
	tenant.Spec.ImageFactory = "a.example.org"
	for name, tc := range map[string]struct {
		configs    []client.Object
		host, want string
	}{
		"Default":        {host: DefaultImageFactory, want: "https://" + DefaultImageFactory},
		"DefaultWithURL": {[]client.Object{shared("a", "", "http://proxy.example.org")}, DefaultImageFactory, "http://proxy.example.org"},
		"Named":          {[]client.Object{shared("a", "a.example.org", "")}, "a.example.org", "https://a.example.org"},
		"URLOfSecondConfig": {
			[]client.Object{shared("a", "a.example.org", ""), shared("b", "a.example.org", "http://b.example.org")},
			"a.example.org", "http://b.example.org",
		},
		"OnlyNamespaced": {configs: []client.Object{tenant, shared("b", "b.example.org", "http://b.example.org")}, host: "a.example.org"},
		"OtherPath":      {configs: []client.Object{shared("a", "a.example.org", "")}, host: "a.example.org/other"},
	} {
		t.Run(name, func(t *testing.T) {
			kube := kit.FakeManagement(t, interceptor.Funcs{})
			for _, o := range tc.configs {
				if err := kube.Create(t.Context(), o); err != nil {
					t.Fatal(err)
				}
			}
			if got, err := FactoryURL(t.Context(), kube, tc.host); got != tc.want || (err != nil) != (tc.want == "") {
				t.Errorf("got %q, %v, want %q", got, err, tc.want)
			}
		})
	}
}
