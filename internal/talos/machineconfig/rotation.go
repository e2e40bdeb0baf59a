package machineconfig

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
)

// An Authority signs the certificates of an API and of its clients.
type Authority string

// Authorities that can be replaced.
const (
	AuthorityTalos      Authority = "Talos"
	AuthorityKubernetes Authority = "Kubernetes"
)

// A RotationPhase says what machines know of another authority. None may begin before every machine has taken the one before on: whoever
// has missed it could never be reached again.
type RotationPhase string

// Phases of a rotation, in their order.
const (
	// RotationAccept has machines accept clients of the new authority beside those of the old one.
	RotationAccept RotationPhase = "Accept"
	// RotationSwap has machines show certificates of the new authority, and accept clients of both.
	RotationSwap RotationPhase = "Swap"
	// RotationDrop has machines forget the old authority.
	RotationDrop RotationPhase = "Drop"
)

// A Rotation replaces an authority. It does not show its key when it is printed.
type Rotation struct {
	Of    Authority     `yaml:"of"`
	Phase RotationPhase `yaml:"phase"`
	// CA is the new authority.
	CA *cryptox509.PEMEncodedCertificateAndKey `yaml:"ca"`
	// Verified is true if the phase started only after every machine had the previous phase on its disk. Provider versions that checked
	// only the running configuration did not write this field.
	Verified bool `yaml:"verified,omitempty"`
}

// IsUnverified reports whether a machine may still boot with a configuration that does not trust the CA that now issues certificates.
func (r *Rotation) IsUnverified() bool { return !r.Verified && r.Phase != RotationAccept }

// String tells the phase.
func (r *Rotation) String() string { return fmt.Sprintf("rotation of %s in phase %q", r.Of, r.Phase) }

// Label returns the CA and the phase as the rotation annotation of a TalosCluster shows them. It is empty for a nil rotation.
func (r *Rotation) Label() string {
	if r == nil {
		return ""
	}
	return string(r.Of) + "/" + string(r.Phase)
}

// GoString is String.
func (r *Rotation) GoString() string { return r.String() }

// Next phase of the rotation; empty after the last one.
func (r *Rotation) Next() RotationPhase {
	return map[RotationPhase]RotationPhase{RotationAccept: RotationSwap, RotationSwap: RotationDrop}[r.Phase]
}

// Marshal writes a rotation in the form that Rotating reads.
func (r *Rotation) Marshal() ([]byte, error) {
	data, err := yaml.Marshal(r)
	if err != nil {
		return nil, errors.New("cannot encode the rotation of an authority")
	}
	return data, nil
}

// NewRotation makes another authority for the cluster. No machine knows of it before it is stored.
func (b *Bundle) NewRotation(of Authority) (*Rotation, error) {
	since := secrets.NewClock().Now().Add(-backdate)
	ca, err := secrets.NewTalosCA(since)
	if of == AuthorityKubernetes {
		ca, err = secrets.NewKubernetesCA(since, config.TalosVersionCurrent) // The contract only says which kind of key was usual.
	}
	if err != nil {
		return nil, fmt.Errorf("cannot make an authority of the %s API: %w", of, err)
	}
	return &Rotation{Of: of, Phase: RotationAccept, CA: cryptox509.NewCertificateAndKeyFromCertificateAuthority(ca), Verified: true}, nil
}

// Rotating returns the same secrets in a rotation, as Marshal has written it. Without data there is none.
//
// A stored phase that is not verified is read as the previous phase, because the disks may not have that phase yet. Adjacent phases trust
// each other, so machines that already run the stored phase keep working.
func (b *Bundle) Rotating(data []byte) (*Bundle, error) {
	if len(data) == 0 {
		return b, nil
	}
	r := &Rotation{}
	if err := yaml.Unmarshal(data, r); err != nil {
		return nil, fmt.Errorf("the rotation of an authority cannot be read%s", where(err))
	}
	if !slices.Contains([]RotationPhase{RotationAccept, RotationSwap, RotationDrop}, r.Phase) ||
		!slices.Contains([]Authority{AuthorityTalos, AuthorityKubernetes}, r.Of) || r.CA == nil {
		return nil, errors.New("the rotation of an authority has no known phase, or no authority")
	}
	if err := checkAuthority(r.CA); err != nil {
		return nil, fmt.Errorf("the new authority of the %s API cannot be used: %w", r.Of, err)
	}
	if r.IsUnverified() {
		r.Phase = map[RotationPhase]RotationPhase{RotationSwap: RotationAccept, RotationDrop: RotationSwap}[r.Phase]
	}
	rotating := *b
	rotating.rotation = r
	return &rotating, nil
}

// Rotation that the secrets are in; nil if there is none.
func (b *Bundle) Rotation() *Rotation { return b.rotation }

// Rotated are the secrets after the rotation: the new authority is the only one.
func (b *Bundle) Rotated() *Bundle {
	return &Bundle{secrets: b.with(b.rotation.Of, b.rotation.CA), contract: b.contract, endpoints: b.endpoints}
}

// with returns the secrets with another authority.
func (b *Bundle) with(of Authority, ca *cryptox509.PEMEncodedCertificateAndKey) *secrets.Bundle {
	s, certs := *b.secrets, *b.secrets.Certs
	if of == AuthorityKubernetes {
		certs.K8s = ca
	} else {
		certs.OS = ca
	}
	s.Certs = &certs
	return &s
}

// began is the authority that there was before the rotation.
func (b *Bundle) began(of Authority) *cryptox509.PEMEncodedCertificateAndKey {
	if of == AuthorityKubernetes {
		return b.secrets.Certs.K8s
	}
	return b.secrets.Certs.OS
}

// issuing is the authority of the certificates that machines show, and that clients have.
func (b *Bundle) issuing(of Authority) *cryptox509.PEMEncodedCertificateAndKey {
	if r := b.rotation; r != nil && r.Of == of && r.Phase != RotationAccept {
		return r.CA
	}
	return b.began(of)
}

// trusted are the certificates, in PEM, of whatever authority a machine may show a certificate of. They are written otherwise from phase
// Swap on, so that whoever has the earlier ones gets another client, too.
func (b *Bundle) trusted(of Authority) []byte {
	switch r := b.rotation; {
	case r == nil || r.Of != of:
		return b.began(of).Crt
	case r.Phase == RotationAccept:
		return slices.Concat(b.began(of).Crt, r.CA.Crt)
	default:
		return slices.Concat(r.CA.Crt, b.began(of).Crt)
	}
}

// current are the secrets that machines have in this phase of a rotation.
func (b *Bundle) current() *secrets.Bundle {
	if b.rotation == nil {
		return b.secrets
	}
	return b.with(b.rotation.Of, b.issuing(b.rotation.Of))
}

// accept has a machine accept clients of the other authority, too.
func (b *Bundle) accept(c config.Provider) (config.Provider, error) {
	r := b.rotation
	if r == nil || r.Phase == RotationDrop {
		return c, nil
	}
	other := r.CA.Crt
	if r.Phase == RotationSwap {
		other = b.began(r.Of).Crt
	}
	if r.Of == AuthorityKubernetes {
		return rotatepatcher.K8sAddAcceptedCA(other)(c)
	}
	return c.PatchV1Alpha1(func(c *v1alpha1.Config) error {
		c.MachineConfig.MachineAcceptedCAs = append(c.MachineConfig.MachineAcceptedCAs, &cryptox509.PEMEncodedCertificate{Crt: other})
		return nil
	})
}

// Witnesses are the same secrets for clients by which a machine shows how far it is: answered is answered once the machine has taken the
// phase on, and refused is not any more then. It is nil unless the phase is the last one.
func (b *Bundle) Witnesses() (answered, refused *Bundle) {
	switch b.rotation.Phase {
	case RotationAccept:
		return b.in(RotationSwap), nil
	case RotationSwap:
		return b.Rotated(), nil
	case RotationDrop:
	}
	return b.Rotated(), b.in(RotationAccept)
}

// in returns the same secrets in another phase.
func (b *Bundle) in(p RotationPhase) *Bundle {
	other, r := *b, *b.rotation
	r.Phase, other.rotation = p, &r
	return &other
}
