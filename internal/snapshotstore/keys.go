package snapshotstore

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"
)

// These errors report that a snapshot cannot be decrypted.
var (
	ErrNoKey    = errors.New("the ProviderConfig specifies no decryption key. Set spec.snapshots.encryption.identitySecretRef")
	ErrWrongKey = errors.New("no key in spec.snapshots.encryption.identitySecretRef matches the snapshot")
)

// Keys holds the age keys that encrypt and decrypt snapshots. The zero value disables encryption.
type Keys struct {
	recipients []age.Recipient
	identities []age.Identity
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
	if identities == "" {
		return k, nil
	}
	var err error
	if k.identities, err = age.ParseIdentities(strings.NewReader(identities)); err != nil {
		return k, errors.New("cannot parse the age identity file") // The cause may quote a private key.
	}
	return k, nil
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
		return nil, ErrWrongKey
	}
	return nil, errors.New("the age header is invalid") // The cause may quote the file.
}
