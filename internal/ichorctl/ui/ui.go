// Package ui shows clusters as a page: one structure, view.Fleet, read once for all who look, and sent to them when it changed. It must
// never write anything, neither to Kubernetes nor to a machine, nor answer anybody who was not let in.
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
	// headerTime is how long a client may take to say what it wants.
	headerTime = 10 * time.Second
	// endTime is how long answers that are under way may take once the page ends.
	endTime = 3 * time.Second
)

// A Page shows clusters.
type Page struct {
	// Read what is shown.
	Read func(context.Context) (view.Fleet, error)
	// Every is the pause between two reads, while somebody looks.
	Every time.Duration
	// Hosts are the names, each with its port if that is not the usual one, that the page is asked for under. Any other one is refused: a
	// page of somebody else could lead its own name here.
	Hosts []string
	// Token that lets people in. Empty if the login of somebody else is in front.
	Token string
	Clock clock.WithTicker
}

// Serve the page until the context ends, which is no error.
func (p Page) Serve(ctx context.Context, l net.Listener) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	handler, err := p.handler(ctx)
	if err != nil {
		return err
	}
	// Streams have no end of their own: they end with the context, so that Shutdown waits for none.
	s := &http.Server{Handler: handler, ReadHeaderTimeout: headerTime, BaseContext: func(net.Listener) context.Context { return ctx }}
	failed := make(chan error, 1)
	go func() { failed <- s.Serve(l) }()
	select {
	case err := <-failed:
		return fmt.Errorf("cannot serve the page: %w", err)
	case <-ctx.Done():
	}
	last, done := context.WithTimeout(context.WithoutCancel(ctx), endTime)
	defer done()
	if err := s.Shutdown(last); err != nil {
		return s.Close() // Somebody takes long to read the last answer.
	}
	return nil
}

// handler answers all requests, and reads clusters until the context ends.
func (p Page) handler(ctx context.Context) (http.Handler, error) {
	static, err := fs.Sub(files, "static")
	if err != nil {
		return nil, fmt.Errorf("cannot open the files of the page: %w", err)
	}
	f := newFeed(p)
	go f.run(ctx)
	shown := http.NewServeMux()
	shown.Handle("GET /", http.FileServerFS(static))
	shown.HandleFunc("GET /events", func(w http.ResponseWriter, r *http.Request) { p.stream(w, r, f) })
	all := http.NewServeMux()
	all.Handle("/", p.guarded(shown))
	// Who asks whether it works, asks by an address and not by a name. It tells nothing else.
	all.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	return all, nil
}
