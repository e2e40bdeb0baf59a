package connect

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestReady(t *testing.T) {
	answering := func(status int) *httptest.Server {
		return httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/readyz" {
				t.Errorf("asked for %s", r.URL.Path)
			}
			w.WriteHeader(status)
		}))
	}
	release := make(chan struct{})
	hung := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-release }))
	stopped := answering(http.StatusOK)
	stopped.Close()
	for name, tc := range map[string]struct {
		server *httptest.Server
		want   Readiness
	}{
		"Ready":    {server: answering(http.StatusOK), want: Ready},
		"Starting": {server: answering(http.StatusInternalServerError), want: NotReady},
		"Hung":     {server: hung, want: Unresponsive},
		"Stopped":  {server: stopped, want: Refused},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			a := &Access{direct: tc.server.Client()}
			if got := a.Ready(ctx, tc.server.Listener.Addr().String()); got != tc.want {
				t.Errorf("Ready() = %d, want %d", got, tc.want)
			}
		})
		if tc.server == hung {
			close(release)
		}
		tc.server.Close()
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // As a firewall that drops what it does not like, until the time is up.
	if got := (&Access{direct: http.DefaultClient}).Ready(ctx, stopped.Listener.Addr().String()); got != Unreachable {
		t.Errorf("Ready() = %d after a connection timeout", got)
	}
}
