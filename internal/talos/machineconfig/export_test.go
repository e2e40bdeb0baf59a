package machineconfig

import (
	"regexp"
	"strings"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"

	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// FakeBundle holds texts in place of certificates, keys and tokens: the same in each run, and plainly no secrets where they are
// written down.
func FakeBundle() *pki.Bundle {
	pair := func(of string) *x509.PEMEncodedCertificateAndKey {
		return &x509.PEMEncodedCertificateAndKey{Crt: []byte("no certificate of " + of), Key: []byte("no key of " + of)}
	}
	return pki.Of(&secrets.Bundle{
		Cluster:    &secrets.Cluster{ID: "no-cluster-id", Secret: "no-cluster-secret"},
		Secrets:    &secrets.Secrets{BootstrapToken: "no-bootstrap-token", SecretboxEncryptionSecret: "no-encryption-secret"},
		TrustdInfo: &secrets.TrustdInfo{Token: "no-machine-token"},
		Certs: &secrets.Certs{
			Etcd: pair("etcd"), K8s: pair("Kubernetes"), K8sAggregator: pair("the aggregator"), OS: pair("Talos"),
			K8sServiceAccount: &x509.PEMEncodedKey{Key: []byte("no key of service accounts")},
		},
	})
}

var inPEM = regexp.MustCompile(`(?s)-----BEGIN .*?-----END [A-Z ]+-----|\bLS0tLS1CRUdJTi[0-9A-Za-z+/=]+`)

// Anonymous is a configuration with texts in place of the secrets of a bundle, which are other ones in each run.
func Anonymous(b *pki.Bundle, config string) string {
	s := b.Secrets()
	return strings.NewReplacer(
		s.Cluster.ID, "no-cluster-id", s.Cluster.Secret, "no-cluster-secret", s.TrustdInfo.Token, "no-machine-token",
		s.Secrets.BootstrapToken, "no-bootstrap-token", s.Secrets.SecretboxEncryptionSecret, "no-encryption-secret",
	).Replace(inPEM.ReplaceAllString(config, "no certificate or key"))
}

// RealBundle has secrets that Talos takes for such.
func RealBundle() (*pki.Bundle, error) { return testSecrets() }
