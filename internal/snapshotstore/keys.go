package snapshotstore

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"

	"filippo.io/age"
	"filippo.io/age/agessh"

	"github.com/maesh/provider-ichor/internal/agefile"
)

// ErrNoKey reports that no available key decrypts a snapshot.
var ErrNoKey = errors.New("neither the PKI of the cluster nor an age identity matches its key")

// Keys holds the age keys that encrypt and decrypt snapshots. The zero value disables encryption.
type Keys struct {
	recipients []age.Recipient
	identities []age.Identity
	// tokenID identifies the bootstrap token of the cluster, or is empty.
	tokenID string
}

// A Bundle is the secrets bundle of a cluster. *pki.Bundle implements it.
type Bundle interface {
	// EncryptionSecret returns a secret that only control planes have, and that a CA rotation does not change.
	EncryptionSecret() string
	BootstrapTokenID() string
}

// keyPurpose is part of the stored format: a different value derives a different key.
const keyPurpose = "ichor.maesh.dev/snapshot-key/v1"

// WithBundle adds the key that is derived from a secrets bundle. A restore needs the bundle anyway, so there is no other key to lose.
func (k Keys) WithBundle(b Bundle) (Keys, error) {
	seed, err := hkdf.Key(sha256.New, []byte(b.EncryptionSecret()), nil, keyPurpose, ed25519.SeedSize)
	if err != nil {
		return k, fmt.Errorf("cannot derive the snapshot key: %w", err)
	}
	identity, err := agessh.NewEd25519Identity(ed25519.NewKeyFromSeed(seed)) // age has no constructor for a native key from bytes.
	if err != nil {
		return k, fmt.Errorf("cannot derive the snapshot key: %w", err)
	}
	k.identities, k.recipients = append(slices.Clip(k.identities), identity), append(slices.Clip(k.recipients), identity.Recipient())
	k.tokenID = b.BootstrapTokenID()
	return k, nil
}

// WithoutEncryption returns keys that still decrypt snapshots, but store new ones in plain text.
func (k Keys) WithoutEncryption() Keys {
	k.recipients = nil
	return k
}

// ParseKeys parses the age recipients for encryption and an optional age identity file for decryption.
func ParseKeys(recipients []string, identities string) (Keys, error) {
	k := Keys{}
	for _, r := range recipients {
		recipient, err := age.ParseX25519Recipient(r)
		if err != nil {
			return k, fmt.Errorf("%q is not a valid age public key: %w", r, err)
		}
		k.recipients = append(k.recipients, recipient)
	}
	var err error
	k.identities, err = agefile.ParseIdentities([]byte(identities))
	return k, err
}

func (k Keys) hasRecipients() bool { return len(k.recipients) > 0 }

// encrypt calls write with a writer that encrypts the data. Without recipients, the data is written unencrypted.
func (k Keys) encrypt(to io.Writer, write func(io.Writer) error) error {
	if !k.hasRecipients() {
		return write(to)
	}
	encrypted, err := age.Encrypt(to, k.recipients...)
	if err != nil {
		return fmt.Errorf("cannot encrypt the snapshot: %w", err)
	}
	if err := write(encrypted); err != nil {
		return err
	}
	return encrypted.Close()
}

// decrypt returns a reader for the plaintext of a snapshot file.
func (k Keys) decrypt(f io.Reader, encrypted bool) (io.Reader, error) {
	if !encrypted {
		return f, nil
	}
	if len(k.identities) == 0 {
		return nil, ErrNoKey
	}
	plain, err := age.Decrypt(f, k.identities...)
	switch {
	case err == nil:
		return plain, nil
	case isType[*age.NoIdentityMatchError](err):
		return nil, ErrNoKey
	}
	return nil, errors.New("the age header is invalid") // The cause may quote the file.
}
