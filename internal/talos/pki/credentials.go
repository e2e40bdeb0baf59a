package pki

import (
	stdx509 "crypto/x509"
	"encoding/base64"
	"fmt"
	"time"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/role"
	"go.yaml.in/yaml/v4"
)

// adminRoles lists the roles in the credentials that are issued to users.
var adminRoles = []string{string(role.Admin)}

// TalosClient issues a Talos API client certificate with the given roles that expires ttl after now. All results are PEM-encoded.
func (b *Bundle) TalosClient(roles []string, ttl time.Duration, now time.Time) (ca, crt, key []byte, err error) {
	return b.talosClient(User{Groups: roles}, ttl, now)
}

func (b *Bundle) talosClient(u User, ttl time.Duration, now time.Time) (ca, crt, key []byte, err error) {
	set, unknown := role.Parse(u.Groups)
	if u.Groups = set.Strings(); len(unknown) > 0 || len(u.Groups) == 0 {
		return nil, nil, nil, fmt.Errorf(
			"cannot issue a client certificate for the Talos API: the roles are empty, or these are unknown: %q",
			unknown,
		)
	}
	pair, err := b.issue(TalosCA, u, ttl, now)
	if err != nil {
		return nil, nil, nil, err
	}
	return b.OSCA(), pair.CrtPEM, pair.KeyPEM, nil
}

// issue returns a client certificate that expires ttl after now.
func (b *Bundle) issue(of CAKind, u User, ttl time.Duration, now time.Time) (*x509.KeyPair, error) {
	ca, err := x509.NewCertificateAuthorityFromCertificateAndKey(b.issuingCA(of))
	if err != nil {
		return nil, fmt.Errorf("cannot issue a client certificate for the %s API: the cluster CA is invalid", of)
	}
	pair, err := x509.NewKeyPair(ca,
		x509.CommonName(u.Name),
		x509.Organization(u.Groups...),
		x509.NotBefore(now.Add(-backdate)),
		x509.NotAfter(now.Add(ttl)),
		x509.KeyUsage(stdx509.KeyUsageDigitalSignature),
		x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageClientAuth}),
	)
	if err != nil {
		return nil, fmt.Errorf("cannot issue a client certificate for the %s API: %w", of, err)
	}
	return pair, nil
}

// IssuedAt returns when a client certificate was issued, to the second.
func IssuedAt(c *stdx509.Certificate) time.Time { return c.NotBefore.Add(backdate) }

// Talosconfig returns a talosconfig with an admin certificate that expires ttl after now.
func (b *Bundle) Talosconfig(name string, endpoints []string, ttl time.Duration, now time.Time) ([]byte, error) {
	return b.TalosconfigFor(User{Groups: adminRoles}, name, endpoints, ttl, now)
}

// TalosconfigFor is like Talosconfig for the given user, whose groups are Talos roles.
func (b *Bundle) TalosconfigFor(u User, name string, endpoints []string, ttl time.Duration, now time.Time) ([]byte, error) {
	ca, crt, key, err := b.talosClient(u, ttl, now)
	if err != nil {
		return nil, err
	}
	return yaml.Marshal(map[string]any{
		"context": name,
		"contexts": map[string]any{name: map[string]any{
			"endpoints": endpoints,
			"ca":        encodeBase64(ca),
			"crt":       encodeBase64(crt),
			"key":       encodeBase64(key),
		}},
	})
}

// Kubeconfig returns a kubeconfig for the provider itself. Its group needs no role binding, so it cannot be revoked or locked out.
func (b *Bundle) Kubeconfig(name, endpoint string, ttl time.Duration, now time.Time) ([]byte, error) {
	return b.KubeconfigFor(User{Name: "admin", Groups: []string{"system:masters"}}, name, endpoint, ttl, now)
}

// A User is the identity in a client certificate.
type User struct {
	Name   string
	Groups []string
}

// KubeconfigFor is like Kubeconfig for the given user.
func (b *Bundle) KubeconfigFor(u User, name, endpoint string, ttl time.Duration, now time.Time) ([]byte, error) {
	pair, err := b.issue(KubernetesCA, u, ttl, now)
	if err != nil {
		return nil, err
	}
	user := u.Name + "@" + name
	named := func(name, kind string, what map[string]any) []any {
		return []any{map[string]any{"name": name, kind: what}}
	}
	cluster := map[string]any{"server": endpoint, "certificate-authority-data": encodeBase64(b.K8sCA())}
	if len(b.endpoints) > 0 && b.endpoints[0] != endpoint {
		// Until a new endpoint is rolled out to every control plane node, some API server certificates are not valid for it.
		cluster["tls-server-name"] = "kubernetes.default.svc"
	}
	return yaml.Marshal(map[string]any{
		"apiVersion":      "v1",
		"kind":            "Config",
		"current-context": user,
		"clusters":        named(name, "cluster", cluster),
		"users": named(
			user,
			"user",
			map[string]any{"client-certificate-data": encodeBase64(pair.CrtPEM), "client-key-data": encodeBase64(pair.KeyPEM)},
		),
		"contexts": named(user, "context", map[string]any{"cluster": name, "user": user, "namespace": "default"}),
	})
}

func encodeBase64(data []byte) string { return base64.StdEncoding.EncodeToString(data) }
