package connect

import (
	"context"
	"errors"
	"net"
	"net/http"
	"syscall"
	"time"
)

// readyTimeout limits the readiness check of one API server.
const readyTimeout = 5 * time.Second

// A Readiness is the result of querying one API server directly.
type Readiness int

// Results of Access.Ready.
const (
	// Unreachable proves nothing about the server, because a firewall may allow only the cluster endpoint.
	Unreachable Readiness = iota
	// Unresponsive means that the server accepted the connection, but sent no status. It may be overloaded, and still serve.
	Unresponsive
	// Refused means that the server does not run, or that a firewall rejects the connection.
	Refused
	// NotReady means that the server reported that it is not ready.
	NotReady
	// Ready means that the server reported that it is ready.
	Ready
)

// Ready queries the readiness endpoint of the API server at an address.
func (a *Access) Ready(ctx context.Context, at string) Readiness {
	if a.direct == nil {
		return Unreachable
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", at)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return Refused
	} else if err != nil {
		return Unreachable
	}
	_ = conn.Close() // The connection only tests reachability.
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+at+"/readyz", http.NoBody)
	if err != nil {
		return Unresponsive
	}
	res, err := a.direct.Do(req)
	if err != nil {
		return Unresponsive
	}
	_ = res.Body.Close() // Only the status code is needed.
	if res.StatusCode != http.StatusOK {
		return NotReady
	}
	return Ready
}
