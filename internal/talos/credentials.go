package talos

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	talosx509 "github.com/siderolabs/crypto/x509"
)

// Credentials holds the three PEM blocks that authenticate to the Talos API of one cluster. Machines grant the roles listed in the
// Organization of Cert. The extended key usage of Cert must be exactly clientAuth.
type Credentials struct{ CA, Cert, Key []byte }

// Format prints a placeholder for every format verb, so that logging the credentials cannot leak the key.
func (Credentials) Format(s fmt.State, _ rune) {
	_, _ = io.WriteString(s, "talos.Credentials(redacted)")
}

// fingerprint returns a digest that identifies the credentials without revealing the key.
func (c Credentials) fingerprint() string { return digest(c.CA, c.Cert, c.Key) }

func digest(parts ...[]byte) string {
	h := sha256.New()
	for _, p := range parts {
		_, _ = fmt.Fprintf(h, "%d:", len(p))
		_, _ = h.Write(p)
	}
	return hex.EncodeToString(h.Sum(nil))
}

// parsedCredentials holds the decoded CA and key pair. All connections to a cluster share one instance, because a copy would use more
// memory than the rest of a connection, and there are thousands of connections.
type parsedCredentials struct {
	roots *x509.CertPool
	pair  tls.Certificate
}

// parseCredentials decodes the credentials. Its errors never include the contents of the PEM blocks.
func parseCredentials(c Credentials) (*parsedCredentials, error) {
	k := &parsedCredentials{roots: x509.NewCertPool()}
	if !k.roots.AppendCertsFromPEM(c.CA) {
		return nil, errors.New("the CA in the Talos API credentials contains no certificate")
	}
	var err error
	if k.pair, err = tls.X509KeyPair(c.Cert, c.Key); err != nil {
		return nil, fmt.Errorf("cannot load the client certificate and key from the Talos API credentials: %w", err)
	}
	return k, nil
}

// mutualTLS returns the TLS configuration for a configured machine at the given host.
func mutualTLS(k *parsedCredentials, host string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		// verifyServerCertificate performs the standard checks in a different order.
		InsecureSkipVerify: true,
		VerifyConnection:   func(s tls.ConnectionState) error { return verifyServerCertificate(s.PeerCertificates, k.roots, host) },
		// Always present the client certificate, even if the machine requests one from a different CA. Otherwise a machine in another cluster
		// would report a missing certificate, and that error is how the maintenance client detects a configured machine.
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &k.pair, nil },
	}
}

// verifyServerCertificate performs the same checks as crypto/tls, in the order issuer, validity period, names. In the default order, a
// machine in maintenance mode with a wrong clock or a translated address would appear to be a cluster member with a faulty certificate.
func verifyServerCertificate(chain []*x509.Certificate, roots *x509.CertPool, host string) error {
	if len(chain) == 0 {
		return errors.New(errNoCertificate)
	}
	leaf := chain[0]
	o := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, c := range chain[1:] {
		o.Intermediates.AddCert(c)
	}
	_, err := leaf.Verify(o)
	if invalid := (x509.CertificateInvalidError{}); errors.As(err, &invalid) && invalid.Reason == x509.Expired {
		o.CurrentTime = leaf.NotBefore
		_, then := leaf.Verify(o)
		if foreign := (x509.UnknownAuthorityError{}); errors.As(then, &foreign) {
			err = then
		}
	}
	if err != nil {
		return redactCertificateError(err)
	}
	return leaf.VerifyHostname(host) // The cluster CA signed the certificate, so the error can safely include its names.
}

const errNoCertificate = "the machine presented no certificate"

// redactCertificateError removes certificate names from a verification error, because the certificate may belong to any service.
func redactCertificateError(err error) error {
	invalid := x509.CertificateInvalidError{}
	switch {
	case errors.As(err, &x509.UnknownAuthorityError{}):
		return errors.New("x509: certificate signed by unknown authority")
	case errors.As(err, &invalid) && (invalid.Reason == x509.Expired || invalid.Reason == x509.IncompatibleUsage):
		return err
	default:
		return errors.New("x509: certificate cannot be verified")
	}
}

// errFingerprint is the error text for a maintenance certificate that does not match the pinned fingerprint.
const errFingerprint = "the maintenance certificate does not match the pinned fingerprint"

// maintenanceTLS returns the TLS configuration for a machine in maintenance mode. Such a machine generates a new self-signed certificate
// at every boot, so only a pinned fingerprint can authenticate it. An empty fingerprint accepts any certificate.
func maintenanceTLS(fingerprint string) (*tls.Config, error) {
	cfg := &tls.Config{
		MinVersion: tls.VersionTLS13,
		// Maintenance mode has no CA to verify against. VerifyConnection checks the fingerprint if one is pinned.
		InsecureSkipVerify: true,
	}
	if fingerprint == "" {
		return cfg, nil
	}
	want, err := talosx509.ParseFingerprint(fingerprint)
	if err != nil || len(want) != sha256.Size {
		return nil, fmt.Errorf("maintenance fingerprint %q is not a base64-encoded SHA-256 hash as shown on the Talos console", fingerprint)
	}
	cfg.VerifyConnection = func(s tls.ConnectionState) error {
		if len(s.PeerCertificates) == 0 {
			return errors.New(errFingerprint)
		}
		if got := talosx509.SPKIFingerprint(s.PeerCertificates[0]); !got.Equal(want) {
			return fmt.Errorf("%s: got %s, expected %s", errFingerprint, got, want)
		}
		return nil
	}
	return cfg, nil
}
