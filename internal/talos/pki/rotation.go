package pki

import (
	"errors"
	"fmt"
	"slices"

	cryptox509 "github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/rotatepatcher"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	"go.yaml.in/yaml/v4"

	"github.com/maesh/provider-ichor/internal/redact"
)

// A CAKind identifies a CA by the API whose server and client certificates it signs.
type CAKind string

// These are the CAs that can be rotated.
const (
	TalosCA      CAKind = "Talos"
	KubernetesCA CAKind = "Kubernetes"
)

// A RotationPhase specifies how machines use the new CA. A phase must not start until every machine has applied the previous one, because
// a machine that misses a phase becomes permanently unreachable.
type RotationPhase string

// These are the phases of a rotation, in order.
const (
	// RotationAccept makes machines trust client certificates from the new CA in addition to the old CA.
	RotationAccept RotationPhase = "Accept"
	// RotationSwap makes machines serve certificates from the new CA, and trust client certificates from both CAs.
	RotationSwap RotationPhase = "Swap"
	// RotationDrop makes machines stop trusting the old CA.
	RotationDrop RotationPhase = "Drop"
)

// A Rotation holds the state of a CA rotation. Printing a Rotation does not reveal the key.
type Rotation struct {
	Of    CAKind        `yaml:"of"`
	Phase RotationPhase `yaml:"phase"`
	// CA is the certificate and key of the new CA.
	CA *cryptox509.PEMEncodedCertificateAndKey `yaml:"ca"`
	// Verified is true if the phase started only after every machine had the previous phase on its disk.
	Verified bool `yaml:"verified"`
	// Repeated is true if the rotation has returned from phase Swap to phase Accept.
	Repeated bool `yaml:"repeated,omitempty"`
}

// IsUnverified reports whether a machine may still boot with a configuration that does not trust the CA that now issues certificates.
func (r *Rotation) IsUnverified() bool { return !r.Verified && r.Phase != RotationAccept }

// HasSwapped reports whether machines may have served certificates from the new CA.
func (r *Rotation) HasSwapped() bool { return r.Phase != RotationAccept || r.Repeated }

// String returns the rotated CA and the phase, without the key.
func (r *Rotation) String() string { return fmt.Sprintf("rotation of %s in phase %q", r.Of, r.Phase) }

// Label returns the CA and the phase as the rotation annotation of a TalosCluster shows them. It is empty for a nil rotation.
func (r *Rotation) Label() string {
	if r == nil {
		return ""
	}
	return string(r.Of) + "/" + string(r.Phase)
}

// GoString returns the same redacted text as String.
func (r *Rotation) GoString() string { return r.String() }

// Next returns the next phase of the rotation, or an empty phase after the last one.
func (r *Rotation) Next() RotationPhase {
	return map[RotationPhase]RotationPhase{RotationAccept: RotationSwap, RotationSwap: RotationDrop}[r.Phase]
}

// Marshal encodes a rotation in the format that WithRotation reads.
func (r *Rotation) Marshal() ([]byte, error) {
	data, err := yaml.Marshal(r)
	if err != nil {
		return nil, errors.New("cannot encode the CA rotation")
	}
	return data, nil
}

// NewRotation generates a new CA for the cluster. No machine receives the CA before the rotation is stored.
func (b *Bundle) NewRotation(of CAKind) (*Rotation, error) {
	since := secrets.NewClock().Now().Add(-backdate)
	ca, err := secrets.NewTalosCA(since)
	if of == KubernetesCA {
		ca, err = secrets.NewKubernetesCA(since, config.TalosVersionCurrent) // The version contract only selects the default key type.
	}
	if err != nil {
		return nil, fmt.Errorf("cannot generate a CA for the %s API: %w", of, err)
	}
	return &Rotation{Of: of, Phase: RotationAccept, CA: cryptox509.NewCertificateAndKeyFromCertificateAuthority(ca), Verified: true}, nil
}

// WithRotation returns a copy of the bundle with the rotation that Marshal encoded. If data is empty, it returns the bundle unchanged.
func (b *Bundle) WithRotation(data []byte) (*Bundle, error) {
	if len(data) == 0 {
		return b, nil
	}
	r := &Rotation{}
	if err := yaml.Unmarshal(data, r); err != nil {
		return nil, fmt.Errorf("cannot parse the stored CA rotation%s", redact.LineSuffix(err))
	}
	if !slices.Contains([]RotationPhase{RotationAccept, RotationSwap, RotationDrop}, r.Phase) ||
		!slices.Contains([]CAKind{TalosCA, KubernetesCA}, r.Of) || r.CA == nil {
		return nil, errors.New("the stored CA rotation has an unknown phase, or its CA is missing or of an unknown kind")
	}
	if err := validateCA(r.CA); err != nil {
		return nil, fmt.Errorf("cannot use the new CA of the %s API: %w", r.Of, err)
	}
	rotating := *b
	rotating.rotation = r
	return &rotating, nil
}

// Rotation returns the CA rotation in progress, or nil.
func (b *Bundle) Rotation() *Rotation { return b.rotation }

// Rotated returns the bundle as it will be after the rotation, with only the new CA.
func (b *Bundle) Rotated() *Bundle {
	return &Bundle{secrets: b.withCA(b.rotation.Of, b.rotation.CA), contract: b.contract, endpoints: b.endpoints}
}

// withCA returns a copy of the secrets with one CA replaced.
func (b *Bundle) withCA(of CAKind, ca *cryptox509.PEMEncodedCertificateAndKey) *secrets.Bundle {
	s, certs := *b.secrets, *b.secrets.Certs
	if of == KubernetesCA {
		certs.K8s = ca
	} else {
		certs.OS = ca
	}
	s.Certs = &certs
	return &s
}

// oldCA returns the CA from before the rotation.
func (b *Bundle) oldCA(of CAKind) *cryptox509.PEMEncodedCertificateAndKey {
	if of == KubernetesCA {
		return b.secrets.Certs.K8s
	}
	return b.secrets.Certs.OS
}

// issuingCA returns the CA that currently signs server and client certificates.
func (b *Bundle) issuingCA(of CAKind) *cryptox509.PEMEncodedCertificateAndKey {
	if r := b.rotation; r != nil && r.Of == of && r.Phase != RotationAccept {
		return r.CA
	}
	return b.oldCA(of)
}

// trustedCAs returns the PEM certificates of all CAs that may have signed a machine's certificate. Their order changes in the Swap phase,
// so that callers that cache clients by CA also create a new client.
func (b *Bundle) trustedCAs(of CAKind) []byte {
	switch r := b.rotation; {
	case r == nil || r.Of != of:
		return b.oldCA(of).Crt
	case r.Phase == RotationAccept:
		return slices.Concat(b.oldCA(of).Crt, r.CA.Crt)
	default:
		return slices.Concat(r.CA.Crt, b.oldCA(of).Crt)
	}
}

// Secrets returns the secrets that machines use in the current rotation phase.
func (b *Bundle) Secrets() *secrets.Bundle {
	if b.rotation == nil {
		return b.secrets
	}
	return b.withCA(b.rotation.Of, b.issuingCA(b.rotation.Of))
}

// AddAcceptedCA adds the non-issuing CA of a rotation to the accepted CAs of a configuration.
func (b *Bundle) AddAcceptedCA(c config.Provider) (config.Provider, error) {
	r := b.rotation
	if r == nil || r.Phase == RotationDrop {
		return c, nil
	}
	other := r.CA.Crt
	if r.Phase == RotationSwap {
		other = b.oldCA(r.Of).Crt
	}
	if r.Of == KubernetesCA {
		return rotatepatcher.K8sAddAcceptedCA(other)(c)
	}
	return c.PatchV1Alpha1(func(c *v1alpha1.Config) error {
		c.MachineConfig.MachineAcceptedCAs = append(c.MachineConfig.MachineAcceptedCAs, &cryptox509.PEMEncodedCertificate{Crt: other})
		return nil
	})
}

// ProbeBundles returns bundles for clients that test whether a machine has applied the current phase. Once it has, the machine accepts
// the first client and rejects the second. The second bundle is nil except in the last phase.
func (b *Bundle) ProbeBundles() (accepted, rejected *Bundle) {
	switch b.rotation.Phase {
	case RotationAccept:
		return b.withPhase(RotationSwap), nil
	case RotationSwap:
		return b.Rotated(), nil
	case RotationDrop:
	}
	return b.Rotated(), b.withPhase(RotationAccept)
}

// ForNewAPIServer returns the bundle for the first configuration of a control plane. Until every worker has dropped the old Kubernetes CA,
// an API server must trust it, so the machine drops it later, in rollout order.
func (b *Bundle) ForNewAPIServer() *Bundle {
	if r := b.rotation; r != nil && r.Of == KubernetesCA && r.Phase == RotationDrop {
		return b.withPhase(RotationSwap)
	}
	return b
}

// withPhase returns a copy of the bundle in a different rotation phase.
func (b *Bundle) withPhase(p RotationPhase) *Bundle {
	other, r := *b, *b.rotation
	r.Phase, other.rotation = p, &r
	return &other
}
