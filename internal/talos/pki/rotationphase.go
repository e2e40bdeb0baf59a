package pki

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	cryptox509 "github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
)

// PhaseOf returns the phase of the bundle's rotation that a machine configuration is in, or an empty phase if the configuration does not
// have the new CA. The bundle must have a rotation.
func (b *Bundle) PhaseOf(data []byte) (RotationPhase, error) {
	c, err := configloader.NewFromBytes(data)
	if err != nil {
		return "", errors.New("cannot parse the machine configuration") // The parser's error can quote a secret.
	}
	cas := configuredCAs(c, b.rotation.Of)
	index := func(ca *cryptox509.PEMEncodedCertificateAndKey) int {
		return slices.IndexFunc(cas, func(other *cryptox509.PEMEncodedCertificate) bool {
			return bytes.Equal(bytes.TrimSpace(other.Crt), bytes.TrimSpace(ca.Crt))
		})
	}
	switch oldCA, newCA := index(b.oldCA(b.rotation.Of)), index(b.rotation.CA); {
	case oldCA == 0 && newCA < 0:
		return "", nil
	case oldCA == 0:
		return RotationAccept, nil
	case newCA == 0 && oldCA > 0:
		return RotationSwap, nil
	case newCA == 0:
		return RotationDrop, nil
	}
	return "", fmt.Errorf("cannot determine the rotation phase: the configuration has neither the old nor the new %s CA", b.rotation.Of)
}

// configuredCAs returns the CAs that a configuration trusts for an API, with the issuing CA first.
func configuredCAs(c config.Provider, of CAKind) []*cryptox509.PEMEncodedCertificate {
	if of == KubernetesCA {
		if roots := c.K8sAPIServerCAConfig(); roots != nil {
			return roots.AcceptedCAs()
		}
		return nil
	}
	main := c.RawV1Alpha1()
	if main == nil || main.MachineConfig == nil || main.MachineConfig.MachineCA == nil {
		return nil
	}
	return append([]*cryptox509.PEMEncodedCertificate{{Crt: main.MachineConfig.MachineCA.Crt}}, main.MachineConfig.MachineAcceptedCAs...)
}

// SwapsKubernetesCA reports whether the API server of a configuration has yet to enter the current phase Swap.
func (b *Bundle) SwapsKubernetesCA(config []byte) bool {
	if b.rotation == nil || b.rotation.Of != KubernetesCA || b.rotation.Phase != RotationSwap {
		return false
	}
	phase, err := b.PhaseOf(config)
	return err == nil && phase == RotationAccept
}
