package ichorctl

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

func TestCredentialCommands(t *testing.T) {
	const safe = "apiVersion: v1\nkind: Config\nusers: [{name: a, user: {token: b}}]\n"
	for name, tc := range map[string]struct{ key, stored, want string }{
		"Kubeconfig":  {"kubeconfig", safe, ""},
		"Talosconfig": {"talosconfig", "context: prod\n", ""},
		"NotReady":    {"kubeconfig", "", "has no kubeconfig yet"},
		"Program":     {"kubeconfig", strings.Replace(safe, "token: b", "exec: {command: b}", 1), "runs a program"},
		"LocalFile":   {"kubeconfig", strings.Replace(safe, "token: b", "tokenFile: /b", 1), "reads local files"},
	} {
		t.Run(name, func(t *testing.T) {
			kube, file := kit.FakeManagement(t, interceptor.Funcs{}), filepath.Join(t.TempDir(), "config")
			meta := metav1.ObjectMeta{Namespace: "metal", Name: "prod"}
			c := &v1alpha1.TalosCluster{ObjectMeta: meta}
			c.SetWriteConnectionSecretToReference(&xpv2.LocalSecretReference{Name: "prod"})
			for _, err := range []error{
				kube.Create(t.Context(), c), os.WriteFile(file, []byte("earlier"), 0o644),
				kube.Create(t.Context(), &corev1.Secret{ObjectMeta: meta, Data: map[string][]byte{tc.key: []byte(tc.stored)}}),
			} {
				if err != nil {
					t.Fatal(err)
				}
			}
			out := run(t, kube, "", tc.key, "prod", "-o", file)
			data, _ := os.ReadFile(file)
			if tc.want != "" {
				if !strings.Contains(out, tc.want) || string(data) != "earlier" {
					t.Errorf("output %q and file %q, want %q and an unchanged file", out, data, tc.want)
				}
				return
			}
			if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 || string(data) != tc.stored {
				t.Errorf("file %v with %q, error %v, output %q", info, data, err, out)
			}
			if got := run(t, kube, "", tc.key); got != tc.stored {
				t.Errorf("output %q, want %q", got, tc.stored)
			}
		})
	}
}

func TestPersonalCredentials(t *testing.T) {
	kube := kit.FakeManagement(t, interceptor.Funcs{})
	bundle, _ := pki.Sample()
	data, err := bundle.Marshal()
	c := &v1alpha1.TalosCluster{Namespace: "metal", Name: "prod"}
	secret := &corev1.Secret{
		Namespace: "metal", Name: "prod-talos-pki",
		Data: map[string][]byte{"secrets.yaml": data},
	}
	err = errors.Join(err, kube.Create(t.Context(), c), kube.Create(t.Context(), secret))
	c.Status.AtProvider.CredentialsGeneration = 7
	if err := errors.Join(err, kube.Status().Update(t.Context(), c)); err != nil {
		t.Fatal(err)
	}
	certificate := regexp.MustCompile(`(?:client-certificate-data|crt): (\S+)`)
	for command, want := range map[string]string{
		"kubeconfig --name=alice":                             "CN=ichor:user:alice,O=ichor:readers:7 for 8h0m0s",
		"kubeconfig --name=alice --role=admin --lifetime=15m": "CN=ichor:user:alice,O=ichor:admins:7 for 15m0s",
		"talosconfig --name=bob --role=os:operator":           "CN=ichor:user:bob,O=os:operator for 8h0m0s",
		"kubeconfig --name=system:admin":                      "invalid --name",
		"kubeconfig --name=":                                  "invalid --name",
		"kubeconfig --name=alice --role=operator":             "use one of reader, admin",
		"kubeconfig --name=alice --lifetime=2161h":            "invalid --lifetime",
		"kubeconfig --role=reader":                            "need --name",
		"kubeconfig --credentials=team":                       `has no credentials "team"`,
	} {
		got := run(t, kube, "", strings.Fields(command)...)
		if match := certificate.FindStringSubmatch(got); match != nil {
			text, _ := base64.StdEncoding.DecodeString(match[1])
			block, _ := pem.Decode(text)
			cert, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				t.Fatal(err)
			}
			got = fmt.Sprintf("%s for %s", cert.Subject, cert.NotAfter.Sub(pki.IssuedAt(cert)))
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}
