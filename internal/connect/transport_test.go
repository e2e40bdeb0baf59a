package connect

import (
	"crypto/x509"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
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
