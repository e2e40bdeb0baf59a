package ichorctl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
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
