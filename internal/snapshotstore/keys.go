package snapshotstore

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"
)

// Keys encrypt snapshots and decrypt them. The zero value does neither.
type Keys struct {
	recipients []age.Recipient
	identities []age.Identity
}

// ParseKeys reads public keys of age, for whom snapshots are encrypted, and a file with secret ones, which may be empty.
func ParseKeys(recipients []string, identities string) (Keys, error) {
	k := Keys{}
	for _, r := range recipients {
		recipient, err := age.ParseX25519Recipient(r)
		if err != nil {
			return k, fmt.Errorf("%q is no public key of age: %w", r, err)
		}
		k.recipients = append(k.recipients, recipient)
	}
	if identities == "" {
		return k, nil
	}
	var err error
	if k.identities, err = age.ParseIdentities(strings.NewReader(identities)); err != nil {
		return k, errors.New("the file with secret keys of age cannot be read") // The cause may say what is in it.
	}
	return k, nil
}

func (k Keys) encrypts() bool { return len(k.recipients) > 0 }

// seal has write write to somebody, encrypted if there is anybody to do that for.
func (k Keys) seal(to io.Writer, write func(io.Writer) error) error {
	if !k.encrypts() {
		return write(to)
	}
	sealed, err := age.Encrypt(to, k.recipients...)
	if err != nil {
		return fmt.Errorf("cannot encrypt it: %w", err)
	}
	if err := write(sealed); err != nil {
		return err
	}
	return sealed.Close()
}

// open what was sealed.
func (k Keys) open(f io.Reader, encrypted bool) (io.Reader, error) {
	if !encrypted {
		return f, nil
	}
	if len(k.identities) == 0 {
		return nil, errors.New("the ProviderConfig names no Secret with the key for it: set spec.snapshots.encryption.identitySecretRef")
	}
	plain, err := age.Decrypt(f, k.identities...)
	switch {
	case err == nil:
		return plain, nil
	case isType[*age.NoIdentityMatchError](err):
		return nil, errors.New("it is not encrypted for any key in spec.snapshots.encryption.identitySecretRef")
	}
	return nil, errors.New("its age header cannot be read") // The cause may quote the file.
}
