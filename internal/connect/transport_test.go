package connect

import (
	"crypto/x509"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime/debug"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// TestUntrustedServerResponsesAreNotQuoted has the endpoint of a cluster lead to other servers. What they say must not come back.
func TestUntrustedServerResponsesAreNotQuoted(t *testing.T) {
	const secret = "sesame-open"
	inside := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, secret) }))
	defer inside.Close()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, inside.URL, http.StatusFound)
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()

	trusting := x509.NewCertPool()
	trusting.AddCert(server.Certificate())
	cases := map[string]struct {
		reason string
		roots  *x509.CertPool
		want   error
		never  string
	}{
		"Stranger": {
			reason: "the names in its certificate may be nobody's business",
			roots:  x509.NewCertPool(),
			want:   ErrUntrustedServer,
			never:  "Acme",
		},
		"Redirect": {
			reason: "whoever holds the PKI of a cluster would read what the provider reaches",
			roots:  trusting,
			want:   errRedirect,
			never:  secret,
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			transport := server.Client().Transport.(*http.Transport).Clone()
			transport.TLSClientConfig.RootCAs = tc.roots
			defer transport.CloseIdleConnections()
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, nil)
			if err != nil {
				t.Fatal(err)
			}
			answer, err := (&http.Client{Transport: restrictedTransport{transport}}).Do(r)
			if err == nil {
				body, _ := io.ReadAll(answer.Body)
				_ = answer.Body.Close()
				t.Fatalf("%s: it answers %q", tc.reason, body)
			}
			if !strings.Contains(err.Error(), tc.want.Error()) || strings.Contains(err.Error(), tc.never) {
				t.Errorf("%s: got %v, want %v", tc.reason, err, tc.want)
			}
		})
	}
}

// TestClosedConnectionFailsQuickly simulates a load balancer without a healthy target, which accepts a connection and closes it.
func TestClosedConnectionFailsQuickly(t *testing.T) {
	var connections atomic.Int32
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ConnState = func(c net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
			_ = c.Close()
		}
	}
	server.StartTLS()
	t.Cleanup(server.Close)

	kube, err := kubernetes.NewForConfig(&rest.Config{
		Host: server.URL, WrapTransport: func(next http.RoundTripper) http.RoundTripper { return restrictedTransport{next} },
	})
	if err != nil {
		t.Fatal(err)
	}
	_, err = kube.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
	if err == nil || connections.Load() > 2 {
		t.Errorf("got the error %v after %d connections, want an error after at most 2", err, connections.Load())
	}
}

func TestResponseLimit(t *testing.T) {
	const memoryLimit, limit = 16 << 20, 1 << 20
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		size, _ := strconv.Atoi(r.URL.Query().Get("limit"))
		w.Header().Set("Content-Type", "application/json")
		const list = `{"apiVersion":"v1","kind":"NodeList","items":[]}`
		_, _ = w.Write([]byte(list + strings.Repeat(" ", size-len(list))))
	}))
	defer server.Close()
	bundle, err := newBundle()
	if err != nil {
		t.Fatal(err)
	}
	a, cluster := &Access{bundle: bundle}, &v1alpha1.TalosCluster{Name: "prod"}
	cluster.Spec.ForProvider.Endpoint = server.URL
	before := debug.SetMemoryLimit(memoryLimit)
	err = a.openKubernetes(cluster, time.Now())
	if debug.SetMemoryLimit(before); err != nil {
		t.Fatal(err)
	}
	for extra, isRefused := range map[int64]bool{0: false, 1: true} {
		objects := a.objects.Resource(corev1.SchemeGroupVersion.WithResource("nodes"))
		_, err := objects.List(WithResponseLimit(t.Context(), 100), metav1.ListOptions{Limit: 100 + extra})
		if errors.As(err, new(*http.MaxBytesError)) != isRefused || (err != nil) != isRefused {
			t.Errorf("%d bytes above the limit in the context: got %v", extra, err)
		}
		_, err = a.kube.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{Limit: limit + extra})
		if (err != nil) != isRefused || (isRefused && !strings.Contains(err.Error(), "memory limit")) {
			t.Errorf("%d bytes above the default limit: got %v", extra, err)
		}
	}
}
