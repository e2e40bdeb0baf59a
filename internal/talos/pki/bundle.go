// Package pki holds the secrets of a Talos cluster, rotates its CAs, and issues credentials. It must never include a secret in text that
// is shown to users.
package pki

import (
	"cmp"
	"crypto"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	cryptox509 "github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"go.yaml.in/yaml/v4"

	"github.com/maesh/provider-ichor/internal/redact"
)

// backdate is how far in the past the validity of a new certificate starts. Without it, machines whose clock is behind would reject the
// certificate, which is common on first boot.
const backdate = time.Hour

// A Bundle holds the secrets of one cluster: its CAs, tokens and encryption secrets. Printing a Bundle does not reveal them.
type Bundle struct {
	secrets *secrets.Bundle
	// contract is the Talos version that the cluster was created with, or empty if it is unknown.
	contract string
	// endpoints lists the cluster's endpoints from the oldest to the current one. It is empty if they are unknown.
	endpoints []string
	// rotation is the CA rotation in progress, or nil.
	rotation *Rotation
}

// Of returns a bundle with the given secrets, which it does not validate.
func Of(s *secrets.Bundle) *Bundle { return &Bundle{secrets: s} }

// WithHistory returns a copy of the bundle for a cluster that was created with the given Talos version and the first of the given
// endpoints. Empty values mean unknown.
func (b *Bundle) WithHistory(talosVersion string, endpoints ...string) *Bundle {
	return &Bundle{secrets: b.secrets, contract: talosVersion, endpoints: endpoints, rotation: b.rotation}
}

// Contract returns the Talos version that the cluster was created with, or an empty string if it is unknown.
func (b *Bundle) Contract() string { return b.contract }

// Endpoints returns the known endpoints of the cluster, from the oldest to the current one.
func (b *Bundle) Endpoints() []string { return b.endpoints }

// NewBundle generates the secrets for a new cluster with the given Talos version, such as v1.13.9.
func NewBundle(talosVersion string) (*Bundle, error) {
	contract, err := contractOf("versions.talos", talosVersion)
	if err != nil {
		return nil, err
	}
	b, err := secrets.NewBundle(secrets.NewFixedClock(secrets.NewClock().Now().Add(-backdate)), contract)
	if err != nil {
		return nil, fmt.Errorf("cannot generate the cluster secrets: %w", err)
	}
	return &Bundle{secrets: b, contract: talosVersion}, nil
}

// Sample returns throwaway secrets for validating a configuration without a real cluster. They are generated once, for an old Talos
// version whose service account key is fast to generate. Validation does not depend on the key type.
var Sample = sync.OnceValues(func() (*Bundle, error) {
	b, err := NewBundle("v1.6.0")
	if err != nil {
		return nil, err
	}
	return b.WithHistory(""), nil
})

// ParseBundle parses secrets in the format of `talosctl gen secrets`, with the history that Export adds. The error names every missing or
// invalid field, but includes no values.
func ParseBundle(data []byte) (*Bundle, error) {
	if len(strings.TrimSpace(string(data))) == 0 {
		return nil, errors.New("the secrets bundle is empty")
	}
	file := exportFile{}
	b := &file.Bundle
	if err := yaml.Unmarshal(data, &file); err != nil {
		return nil, fmt.Errorf("the secrets bundle is not valid YAML in the format of talosctl gen secrets%s", redact.LineSuffix(err))
	}
	if err := withOneEncryptionSecret(b).Validate(config.TalosVersionCurrent); err != nil {
		return nil, fmt.Errorf("cannot use the secrets bundle: %s", redact.OneLine(err))
	}
	for _, ca := range []struct {
		name string
		pair *cryptox509.PEMEncodedCertificateAndKey
	}{{"certs.etcd", b.Certs.Etcd}, {"certs.k8s", b.Certs.K8s}, {"certs.k8saggregator", b.Certs.K8sAggregator}, {"certs.os", b.Certs.OS}} {
		if err := validateCA(ca.pair); err != nil {
			return nil, fmt.Errorf("cannot use the secrets bundle: %s is invalid: %w", ca.name, err)
		}
	}
	if err := file.History.check(); err != nil {
		return nil, fmt.Errorf("cannot use the secrets bundle: %w", err)
	}
	return &Bundle{secrets: b, contract: file.History.TalosVersion, endpoints: file.History.Endpoints}, nil
}

// withOneEncryptionSecret returns the bundle without its AES-CBC secret if it also has a secretbox secret. Talos rejects a bundle with
// both, although a cluster that was migrated to secretbox needs both in its configuration to read its older Secrets.
func withOneEncryptionSecret(b *secrets.Bundle) *secrets.Bundle {
	if b.Secrets == nil || b.Secrets.SecretboxEncryptionSecret == "" {
		return b
	}
	one, keys := *b, *b.Secrets
	one.Secrets, keys.AESCBCEncryptionSecret = &keys, ""
	return &one
}

// validateCA returns an error unless the pair is a CA certificate with a matching signing key.
func validateCA(pair *cryptox509.PEMEncodedCertificateAndKey) error {
	cert, err := pair.GetCert()
	if err != nil {
		return err
	}
	key, err := pair.GetKey()
	if err != nil {
		return err
	}
	return errors.Join(checkIsCA(cert), checkKeyMatches(cert, key))
}

func checkIsCA(cert *x509.Certificate) error {
	if !cert.IsCA {
		return errors.New("the certificate is not a CA certificate")
	}
	return nil
}

func checkKeyMatches(cert *x509.Certificate, key any) error {
	signer, ok := key.(crypto.Signer)
	if !ok {
		return errors.New("the key is not a signing key")
	}
	public, ok := signer.Public().(interface{ Equal(crypto.PublicKey) bool })
	if !ok || !public.Equal(cert.PublicKey) {
		return errors.New("the key does not match the certificate")
	}
	return nil
}

// Marshal encodes the secrets in the format that ParseBundle and talosctl read. The output is deterministic.
func (b *Bundle) Marshal() ([]byte, error) {
	data, err := yaml.Marshal(b.secrets)
	if err != nil {
		return nil, errors.New("cannot encode the secrets bundle")
	}
	return data, nil
}

// ClusterID returns the cluster ID, which is not secret.
func (b *Bundle) ClusterID() string { return b.secrets.Cluster.ID }

// EncryptionSecret returns the secret with which the API servers encrypt Secrets. Workers do not have it.
func (b *Bundle) EncryptionSecret() string {
	return cmp.Or(b.secrets.Secrets.SecretboxEncryptionSecret, b.secrets.Secrets.AESCBCEncryptionSecret)
}

// BootstrapTokenID returns the public part of the token with which kubelets join.
func (b *Bundle) BootstrapTokenID() string {
	id, _, _ := strings.Cut(b.secrets.Secrets.BootstrapToken, ".")
	return id
}

// OSCA returns the PEM certificate of the Talos API CA. During a rotation it returns both the old and the new certificate.
func (b *Bundle) OSCA() []byte { return b.trustedCAs(TalosCA) }

// K8sCA returns the PEM certificate of the Kubernetes API CA. During a rotation it returns both the old and the new certificate.
func (b *Bundle) K8sCA() []byte { return b.trustedCAs(KubernetesCA) }

// String returns the cluster ID of the bundle, without any secrets.
func (b *Bundle) String() string {
	return fmt.Sprintf("secrets bundle of cluster ID %q", b.ClusterID())
}

// GoString returns the same redacted text as String.
func (b *Bundle) GoString() string { return b.String() }

// SecretValues returns all secret values of the bundle, split into those for control plane nodes only and those for all machines.
func (b *Bundle) SecretValues() (controlPlane, everywhere []string) {
	s := b.secrets
	for _, key := range [][]byte{s.Certs.OS.Key, s.Certs.K8s.Key, s.Certs.Etcd.Key, s.Certs.K8sAggregator.Key, s.Certs.K8sServiceAccount.Key} {
		controlPlane = append(controlPlane, string(key))
	}
	for _, text := range []string{s.Secrets.AESCBCEncryptionSecret, s.Secrets.SecretboxEncryptionSecret} {
		if text != "" {
			controlPlane = append(controlPlane, text)
		}
	}
	if b.rotation != nil {
		controlPlane = append(controlPlane, string(b.rotation.CA.Key))
	}
	return controlPlane, []string{s.Cluster.Secret, s.Secrets.BootstrapToken, s.TrustdInfo.Token}
}

// BundleOf extracts the cluster secrets from the configuration of a control plane node. A worker's configuration lacks most of them.
func BundleOf(config []byte) (*Bundle, error) {
	c, err := configloader.NewFromBytes(config)
	if err != nil {
		return nil, errors.New("cannot parse the machine configuration") // The parser's error can quote a secret.
	}
	found, err := secrets.NewBundleFromConfig(secrets.NewClock(), c)
	if err != nil {
		return nil, errors.New("cannot extract the cluster secrets from the machine configuration")
	}
	data, err := Of(found).Marshal()
	if err != nil {
		return nil, err
	}
	return ParseBundle(data)
}

// Name returns a short identifier for data that may contain secrets. It reveals nothing without the secrets of the cluster.
func (b *Bundle) Name(data []byte) string {
	h := hmac.New(sha256.New, []byte(b.secrets.Cluster.Secret))
	h.Write(data)
	return fmt.Sprintf("%.8x", h.Sum(nil))
}

func contractOf(field, version string) (*config.VersionContract, error) {
	c, err := config.ParseContractFromVersion(version)
	if err != nil || c.Major != config.TalosVersion1_13.Major {
		return nil, fmt.Errorf("cannot use %s %q: it must be a Talos version, such as v1.13.9", field, version)
	}
	return c, nil
}
