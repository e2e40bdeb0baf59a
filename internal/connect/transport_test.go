package connect

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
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
			want:   errUntrustedServer,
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
	const list = `{"apiVersion":"v1","kind":"ConfigMapList","items":[]}`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(list))
	}))
	defer server.Close()
	read := func(ctx context.Context, limit int) error {
		objects := dynamic.NewForConfigOrDie(&rest.Config{Host: server.URL, Transport: limitedTransport{server.Client().Transport, int64(limit)}})
		_, err := objects.Resource(corev1.SchemeGroupVersion.WithResource("configmaps")).List(ctx, metav1.ListOptions{})
		return err
	}
	for limit, isRefused := range map[int]bool{len(list): false, len(list) - 1: true} {
		err := read(WithResponseLimit(t.Context(), int64(limit)), len(list))
		if errors.As(err, new(*http.MaxBytesError)) != isRefused || (err != nil) != isRefused {
			t.Errorf("limit %d in the context: got %v", limit, err)
		}
		if err := read(t.Context(), limit); (err != nil) != isRefused || (isRefused && !strings.Contains(err.Error(), "memory limit")) {
			t.Errorf("default limit %d: got %v", limit, err)
		}
	}
}
