package connect

import (
	"fmt"
	"strings"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func TestRouteTo(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := (&runtime.SchemeBuilder{v1alpha1.AddToScheme, corev1.AddToScheme}).AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	config := &v1alpha1.ClusterProviderConfig{Name: "default"}
	for _, name := range []string{"login", "partial", "missing"} {
		config.Spec.Sites = append(config.Spec.Sites, v1alpha1.Site{
			Name: v1alpha1.SiteName(name), Proxy: "http://proxy:3128", Namespaces: []string{"own"},
			SecretRef: &xpv2.SecretReference{Namespace: "admin", Name: name},
		})
	}
	kube := fake.NewClientBuilder().WithScheme(scheme).WithObjects(config,
		&corev1.Secret{Namespace: "admin", Name: "login", Data: map[string][]byte{"username": []byte("a\n"), "password": []byte("b c\r\n")}},
		&corev1.Secret{Namespace: "admin", Name: "partial", Data: map[string][]byte{"username": []byte("a")}},
	).Build()
	for _, tc := range [][3]string{
		{"own", "", "<nil> <nil>"},
		{"own", "login", "http://a:b%20c@proxy:3128 <nil>"},
		{"other", "login", `defines site "login" for namespace "other"`},
		{"own", "unknown", `defines site "unknown"`},
		{"own", "partial", "needs the keys username and password"},
		{"own", "missing", "cannot read the credentials"},
	} {
		via, err := RouteTo(t.Context(), kube, tc[0], v1alpha1.SiteName(tc[1]))
		if got := fmt.Sprint(via.URL(), err); !strings.Contains(got, tc[2]) {
			t.Errorf("from %s to %q: got %s, want %s", tc[0], tc[1], got, tc[2])
		}
	}
}
