// Package ui serves the web UI. It reads one view.Fleet for all viewers and sends it to them when it changes. It must never write to
// Kubernetes or a machine, or serve data to an unauthenticated client.
package ui

import (
	"context"
	"embed"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"time"

	"k8s.io/utils/clock"

	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

//go:embed static
var files embed.FS

const (
	// readHeaderTimeout limits the time that a client may take to send its request headers.
	readHeaderTimeout = 10 * time.Second
	// shutdownTimeout limits the wait for in-flight responses at shutdown.
	shutdownTimeout = 3 * time.Second
)

// A Page serves the web UI.
type Page struct {
	// Read returns the clusters to display.
	Read func(context.Context) (view.Fleet, error)
	// Interval is the minimum pause between reads while a viewer is connected.
	Interval time.Duration
	// Hosts lists the allowed values of the Host header, including any non-default port. Other hosts are rejected to prevent DNS rebinding.
	Hosts []string
	// Token is the access token. It is empty if a proxy authenticates the clients.
	Token string
	// ProxySecret identifies the proxy. It is empty if only the proxy can reach the port.
	ProxySecret string
	Clock       clock.WithTicker
}

// Serve serves the web UI until the context ends, and then returns nil.
func (p Page) Serve(ctx context.Context, l net.Listener) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	handler := p.handler(ctx)
	// Streams end only with their context. BaseContext cancels them, so that Shutdown does not wait for them.
	s := &http.Server{Handler: handler, ReadHeaderTimeout: readHeaderTimeout, BaseContext: func(net.Listener) context.Context { return ctx }}
	failed := make(chan error, 1)
	go func() { failed <- s.Serve(l) }()
	select {
	case err := <-failed:
		return fmt.Errorf("cannot serve the UI: %w", err)
	case <-ctx.Done():
	}
	last, done := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer done()
	if err := s.Shutdown(last); err != nil {
		return s.Close() // A slow client exceeded the shutdown timeout.
	}
	return nil
}

// handler returns the HTTP handler and polls the clusters until the context ends.
func (p Page) handler(ctx context.Context) http.Handler {
	static, _ := fs.Sub(files, "static") // It fails only for an invalid path.
	f := newFeed(p)
	go f.run(ctx)
	shown := http.NewServeMux()
	shown.Handle("GET /", http.FileServerFS(static))
	shown.HandleFunc("GET /events", func(w http.ResponseWriter, r *http.Request) { p.stream(w, r, f) })
	all := http.NewServeMux()
	all.Handle("/", p.withAccessChecks(shown))
	// Health probes use an IP address as the host and have no token. This endpoint exposes no data.
	all.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	return all
}
