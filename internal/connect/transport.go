package connect

import (
	"crypto/tls"
	"errors"
	"net/http"
	"strings"
)

// discreet keeps what a stranger says from whoever declared its address: spec.forProvider.endpoint can lead to any service that
// the provider reaches. Only who has a certificate of the cluster is listened to, which crypto/tls sees to; its error would quote
// the names in the certificate of anybody else. And who has one may not send us on to others: a redirect would be followed, also
// to a service without TLS, and what that answers would be shown.
type discreet struct{ next http.RoundTripper }

var (
	errStranger = errors.New("another server than the Kubernetes API of this cluster answers there: its certificate is not one of this " +
		"cluster for this address")
	errRedirect = errors.New("it answers with a redirect, which a Kubernetes API never does, and which is not followed")
)

// RoundTrip makes one request.
func (d discreet) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := d.next.RoundTrip(r)
	switch unverified := (*tls.CertificateVerificationError)(nil); {
	case errors.As(err, &unverified) || (err != nil && strings.Contains(err.Error(), "tls: failed to parse certificate")):
		return nil, errStranger
	case err != nil:
		return nil, err
	case answer.StatusCode >= 300 && answer.StatusCode < 400 && answer.Header.Get("Location") != "":
		_ = answer.Body.Close() // Nothing of it is wanted.
		return nil, errRedirect
	}
	return answer, nil
}
