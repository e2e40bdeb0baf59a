package connect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// TestSnapshots: who may write a ProviderConfig of his own namespace gets neither at the Secrets nor at the snapshots of others.
func TestSnapshots(t *testing.T) {
	const own, others = "own", "others"
	secret := func(namespace string, data map[string][]byte) *corev1.Secret {
		return &corev1.Secret{Namespace: namespace, Name: "store", Data: data}
	}
	keys := map[string][]byte{"accesskey": []byte("a"), "secretkey": []byte("s"), "age": []byte("AGE-SECRET-KEY-NONE")}
	bucket := func(namespace string) *v1alpha1.SnapshotStore {
		return &v1alpha1.SnapshotStore{S3: &v1alpha1.SnapshotBucket{
			Endpoint: "https://s3.example.org", Bucket: "etcd", SecretRef: xpv2.SecretReference{Namespace: namespace, Name: "store"},
		}}
	}
	encrypted := bucket(site1)
	encrypted.Encryption = &v1alpha1.SnapshotEncryption{IdentitySecretRef: &xpv2.SecretKeySelector{
		Name: "store", Namespace: site1, Key: "age",
	}}
	pki, _ := pkiSecret(t)
	cases := map[string]struct {
		kind    string
		store   *v1alpha1.SnapshotStore
		data    map[string][]byte
		wantErr string
	}{
		"None":      {kind: own, wantErr: "set spec.snapshots"},
		"Own":       {kind: own, store: bucket(""), data: keys},
		"OfOthers":  {kind: own, store: bucket("elsewhere"), data: keys, wantErr: "must be in its own namespace"},
		"OfTheSite": {kind: others, store: bucket(site1), data: keys},
		"NoKey": {
			kind:    own,
			store:   bucket(""),
			data:    map[string][]byte{"accesskey": []byte("a")},
			wantErr: `no data in key "secretkey"`,
		},
		"WrongIdentity": {kind: own, store: encrypted, data: keys, wantErr: "cannot parse the age identity file"},
		"Directory":     {kind: others, store: &v1alpha1.SnapshotStore{Directory: t.TempDir()}},
		"NotForTenants": {kind: own, store: &v1alpha1.SnapshotStore{Directory: t.TempDir()}, wantErr: "only a ClusterProviderConfig"},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			spec := v1alpha1.ProviderConfigSpec{Snapshots: tc.store}
			w := newWorld(
				t,
				secret(site1, tc.data),
				secret("elsewhere", keys), pki.DeepCopy(),
				&v1alpha1.ProviderConfig{Namespace: site1, Name: own, Spec: spec},
				&v1alpha1.ClusterProviderConfig{
					Name: others,
					Spec: v1alpha1.ClusterProviderConfigSpec{ProviderConfigSpec: spec},
				},
			)
			kind := map[string]string{own: v1alpha1.ProviderConfigKind, others: v1alpha1.ClusterProviderConfigKind}[tc.kind]
			k, err := w.connector.Snapshots(t.Context(), cluster(using(kind, tc.kind)))
			if (err != nil) != (tc.wantErr != "") || (err != nil && !strings.Contains(err.Error(), tc.wantErr)) {
				t.Fatalf("error: %v, want %q", err, tc.wantErr)
			}
			if err != nil || tc.store.Directory == "" {
				return
			}
			if _, err := k.Get(t.Context(), "none"); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("a snapshot that there is not: %v", err)
			}
		})
	}
}

// TestTenantBuckets only opens stores. Opening sends no request and reads no credentials.
func TestTenantBuckets(t *testing.T) {
	const tenant, shared = "ProviderConfig", "ClusterProviderConfig"
	allow := func(endpoints ...string) *v1alpha1.SnapshotPolicy {
		return &v1alpha1.SnapshotPolicy{Endpoints: endpoints}
	}
	type policies = []*v1alpha1.SnapshotPolicy
	const endpoint, refused = "https://s3.example.org", "does not allow the endpoint https://s3.example.org"
	for name, tc := range map[string]struct {
		kind        string
		podIdentity bool
		policies    policies
		want        string
	}{
		"NoPolicy":          {kind: tenant, policies: policies{nil}, want: "<nil>"},
		"Allowed":           {kind: tenant, policies: policies{allow("https://S3.example.org:443/")}, want: "<nil>"},
		"OtherScheme":       {kind: tenant, policies: policies{allow("http://s3.example.org")}, want: refused},
		"OtherPort":         {kind: tenant, policies: policies{allow("https://s3.example.org:9000")}, want: refused},
		"EmptyPolicy":       {kind: tenant, policies: policies{allow()}, want: refused},
		"EachPolicyApplies": {kind: tenant, policies: policies{allow(endpoint), allow("https://other.example.org")}, want: refused},
		"SharedIsExempt":    {kind: shared, policies: policies{allow()}, want: "<nil>"},
		"SharedIdentity":    {kind: shared, podIdentity: true, want: "<nil>"},
		"TenantIdentity":    {kind: tenant, podIdentity: true, want: "only a ClusterProviderConfig can use the identity"},
	} {
		t.Run(name, func(t *testing.T) {
			bucket := &v1alpha1.SnapshotBucket{Endpoint: endpoint, Bucket: "etcd", PodIdentity: tc.podIdentity}
			if !tc.podIdentity {
				bucket.SecretRef = xpv2.SecretReference{Namespace: site1, Name: "store"}
			}
			spec := v1alpha1.ProviderConfigSpec{Snapshots: &v1alpha1.SnapshotStore{S3: bucket}}
			store := metav1.ObjectMeta{Namespace: site1, Name: "store"}
			objects := []client.Object{
				&corev1.Secret{ObjectMeta: store, Data: map[string][]byte{"accesskey": []byte("a"), "secretkey": []byte("s")}},
				&v1alpha1.ProviderConfig{ObjectMeta: store, Spec: spec},
				&v1alpha1.ClusterProviderConfig{
					Name: "store",
					Spec: v1alpha1.ClusterProviderConfigSpec{ProviderConfigSpec: spec},
				},
			}
			for i, p := range tc.policies {
				objects = append(objects, &v1alpha1.ClusterProviderConfig{
					Name: fmt.Sprint("policy-", i), Spec: v1alpha1.ClusterProviderConfigSpec{SnapshotPolicy: p},
				})
			}
			_, _, err := newWorld(t, objects...).connector.SnapshotStore(t.Context(), cluster(using(tc.kind, "store")))
			if !strings.Contains(fmt.Sprint(err), tc.want) {
				t.Errorf("SnapshotStore() = %v, want %q", err, tc.want)
			}
		})
	}
}

func TestSnapshotEncryption(t *testing.T) {
	const recipient = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"
	pki, _ := pkiSecret(t)
	for name, tc := range map[string]struct {
		encryption *v1alpha1.SnapshotEncryption
		lacksPKI   bool
		want       string
	}{
		"Default":             {want: "encrypted: true, readable: true"},
		"Recipient":           {encryption: &v1alpha1.SnapshotEncryption{Recipients: []string{recipient}}, want: "encrypted: true, readable: true"},
		"Disabled":            {encryption: &v1alpha1.SnapshotEncryption{Disabled: true}, want: "encrypted: false, readable: true"},
		"NoPKI":               {lacksPKI: true, want: "does not exist"},
		"RecipientWithoutPKI": {encryption: &v1alpha1.SnapshotEncryption{Recipients: []string{recipient}}, lacksPKI: true, want: "encrypted: true, readable: false"},
	} {
		objects := []client.Object{siteConfig(func(s *v1alpha1.ProviderConfigSpec) {
			s.Snapshots = &v1alpha1.SnapshotStore{Directory: t.TempDir(), Encryption: tc.encryption}
		})}
		if !tc.lacksPKI {
			objects = append(objects, pki.DeepCopy())
		}
		k, err := newWorld(t, objects...).connector.Snapshots(t.Context(), cluster())
		got := fmt.Sprint(err)
		if err == nil {
			s, err := k.Take(t.Context(), snapshotstore.Snapshot{Name: "s"}, func(_ context.Context, to io.Writer) error {
				_, err := to.Write(kit.EtcdSnapshot("data"))
				return err
			})
			got = fmt.Sprintf("encrypted: %t, readable: %t", s.Encrypted, err == nil && k.CheckKey(t.Context(), s) == nil)
		}
		if !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
