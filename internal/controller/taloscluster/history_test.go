package taloscluster

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// TestClusterHistoryIsRecorded: what a cluster began with is written down once, and each endpoint that people may still use.
func TestClusterHistoryIsRecorded(t *testing.T) {
	const second = "https://api.example.org:6443"
	ours, _ := bundle(t, 0)
	without := func(key string) func(*corev1.Secret) { return func(s *corev1.Secret) { delete(s.Annotations, key) } }
	cases := map[string]struct {
		reason   string
		endpoint string
		secret   func(*corev1.Secret)
		facts    func(*facts.Cluster)
		want     map[string]string
	}{
		"Known": {want: map[string]string{}},
		"Adopted": {
			reason: "The first control plane that tells says for all.",
			secret: without(v1alpha1.AnnotationTalosContract),
			want:   map[string]string{v1alpha1.AnnotationTalosContract: "v1.12"},
		},
		"NobodyTells": {
			secret: without(v1alpha1.AnnotationTalosContract),
			facts: func(f *facts.Cluster) {
				for i := range f.Machines {
					f.Machines[i].Config.Contract = ""
				}
			},
			want: map[string]string{},
		},
		"AnotherEndpoint": {endpoint: second, want: map[string]string{v1alpha1.AnnotationEndpoints: testEndpoint + "," + second}},
		"NotBootstrappedHere": {
			reason: "The pods of an adopted cluster have tokens, too.",
			facts:  func(f *facts.Cluster) { f.Bootstrapped = "" }, endpoint: second,
			want: map[string]string{v1alpha1.AnnotationEndpoints: testEndpoint + "," + second},
		},
		"Earlier": {
			secret: without(v1alpha1.AnnotationEndpoints),
			want:   map[string]string{v1alpha1.AnnotationEndpoints: testEndpoint},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			c, s, f := newCluster(), pkiSecret(ours), controlPlanes(3)
			if tc.endpoint != "" {
				c.Spec.ForProvider.Endpoint = tc.endpoint
			}
			if tc.secret != nil {
				tc.secret(s)
			}
			if tc.facts != nil {
				tc.facts(&f)
			}
			if diff := cmp.Diff(tc.want, (&clusterPKI{secret: s, bundle: parsedBundle(t, 0)}).missingHistory(c, f)); diff != "" {
				t.Errorf("\n%s\n-want, +got:\n%s", tc.reason, diff)
			}
		})
	}
}
