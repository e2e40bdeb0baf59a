package connect

import (
	"crypto/tls"
	"errors"
	"net/http"
	"strings"

	utilnet "k8s.io/apimachinery/pkg/util/net"
)

// restrictedTransport prevents information leaks through spec.forProvider.endpoint, which can point to any service that the provider can
// reach. crypto/tls rejects a server without a certificate from the cluster's CA, but its error quotes the names in that certificate, so
// the error is replaced. Redirects are rejected too, because they could lead to a service without TLS and expose its response.
type restrictedTransport struct{ next http.RoundTripper }

// ErrUntrustedServer means that another server responds at the endpoint of a cluster.
var ErrUntrustedServer = errors.New("the server at the endpoint is not the Kubernetes API of this cluster: its certificate was not " +
	"issued by this cluster for this address")

var (
	errRedirect = errors.New("the server returned a redirect, which is not followed because a Kubernetes API server does not redirect")
	errClosed   = errors.New("the endpoint closed the connection, as a load balancer does while it has no healthy Kubernetes API server")
)

// RoundTrip implements http.RoundTripper.
func (d restrictedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	res, err := d.send(r)
	switch unverified := (*tls.CertificateVerificationError)(nil); {
	case errors.As(err, &unverified) || (err != nil && strings.Contains(err.Error(), "tls: failed to parse certificate")):
		return nil, ErrUntrustedServer
	case err != nil:
		return nil, err
	case res.StatusCode >= 300 && res.StatusCode < 400 && res.Header.Get("Location") != "":
		_ = res.Body.Close() // The body is discarded.
		return nil, errRedirect
	}
	return res, nil
}

// send repeats a read once if the connection is closed. It then replaces the error, because client-go would repeat the read for ten
// seconds and delay every reconcile of the cluster.
func (d restrictedTransport) send(r *http.Request) (*http.Response, error) {
	for range 2 {
		res, err := d.next.RoundTrip(r)
		if r.Method != http.MethodGet || (!utilnet.IsProbableEOF(err) && !utilnet.IsConnectionReset(err)) {
			return res, err
		}
	}
	return nil, errClosed
}
