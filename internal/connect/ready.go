package connect

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"syscall"
	"time"

	utilnet "k8s.io/apimachinery/pkg/util/net"

	"github.com/maesh/provider-ichor/internal/route"
)

// readyTimeout limits the readiness check of one API server.
const readyTimeout = 5 * time.Second

// A Readiness is the result of querying one API server directly.
type Readiness int

// Results of Access.Ready.
const (
	// Unreachable proves nothing about the server, because a firewall may allow only the cluster endpoint.
	Unreachable Readiness = iota
	// Unresponsive means that the server accepted the connection but sent no status, or that the proxy has failed. It may still serve.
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
	switch err := a.knock(ctx, at); {
	case errors.As(err, new(*route.ProxyError)):
		return Unresponsive
	case errors.Is(err, syscall.ECONNREFUSED), utilnet.IsProbableEOF(err):
		return Refused
	case err != nil:
		return Unreachable
	}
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

// knock returns nil if an address accepts a connection. A proxy such as OpenSSH confirms each connection before it has tried it, and
// closes it after a refusal. Only a response to TLS then shows that the port is open.
func (a *Access) knock(ctx context.Context, at string) error {
	conn, err := a.source.via.Dial(ctx, at, readyTimeout*4/5)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // The connection only tests reachability.
	if a.source.via.IsDirect() {
		return nil
	}
	err = tls.Client(conn, &tls.Config{ServerName: apiServerName, RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}).
		HandshakeContext(ctx)
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		return nil
	}
	return err
}
