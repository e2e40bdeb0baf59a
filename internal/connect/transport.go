package connect

import (
	"crypto/tls"
	"errors"
	"net/http"
	"strings"
)

// restrictedTransport prevents information leaks through spec.forProvider.endpoint, which can point to any service that the provider can
// reach. crypto/tls rejects a server without a certificate from the cluster's CA, but its error quotes the names in that certificate, so
// the error is replaced. Redirects are rejected too, because they could lead to a service without TLS and expose its response.
type restrictedTransport struct{ next http.RoundTripper }

var (
	errUntrustedServer = errors.New("the server at the endpoint is not the Kubernetes API of this cluster: its certificate was not issued " +
		"by this cluster for this address")
	errRedirect = errors.New("the server returned a redirect, which is not followed because a Kubernetes API server does not redirect")
)

// RoundTrip implements http.RoundTripper.
func (d restrictedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	res, err := d.next.RoundTrip(r)
	switch unverified := (*tls.CertificateVerificationError)(nil); {
	case errors.As(err, &unverified) || (err != nil && strings.Contains(err.Error(), "tls: failed to parse certificate")):
		return nil, errUntrustedServer
	case err != nil:
		return nil, err
	case res.StatusCode >= 300 && res.StatusCode < 400 && res.Header.Get("Location") != "":
		_ = res.Body.Close() // The body is discarded.
		return nil, errRedirect
	}
	return res, nil
}
