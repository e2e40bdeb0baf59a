package pki

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"time"
)

// CrossCertificate returns the certificate of the rotation's new CA, signed by the old CA, in PEM. A server that trusts only the old CA
// accepts a client certificate of the new CA if the client also sends this certificate. It grants nothing to holders of the old key.
func (b *Bundle) CrossCertificate(ttl time.Duration, now time.Time) ([]byte, error) {
	old := b.oldCA(b.rotation.Of)
	parent, parentErr := old.GetCert()
	key, keyErr := old.GetKey()
	ca, caErr := b.rotation.CA.GetCert()
	if err := errors.Join(parentErr, keyErr, caErr); err != nil {
		return nil, fmt.Errorf("cannot load the %s CAs: %w", b.rotation.Of, err)
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		RawSubject: ca.RawSubject, SubjectKeyId: ca.SubjectKeyId, NotBefore: now.Add(-backdate), NotAfter: now.Add(ttl),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, parent, ca.PublicKey, key)
	if err != nil {
		return nil, fmt.Errorf("cannot sign the new %s CA with the old CA: %w", b.rotation.Of, err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), nil
}
