// Package agefile encrypts and decrypts small files with age. Its errors must never quote a private key or the content of a file.
package agefile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"
	"filippo.io/age/armor"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// binaryHeader starts an age file without armor.
const binaryHeader = "age-encryption.org/"

// ErrNoIdentity reports that a file is encrypted, and that no given identity decrypts it.
var ErrNoIdentity = errors.New("the file is encrypted with age, and no identity matches")

// text converts a file with a byte order mark, as Windows programs write it, to UTF-8.
func text(data []byte) []byte {
	decoded, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), data) // Invalid text fails to parse later.
	return decoded
}

// ParseIdentities parses a file in the format of age-keygen. An empty file has no identities.
func ParseIdentities(data []byte) ([]age.Identity, error) {
	if len(data) == 0 {
		return nil, nil
	}
	lines := strings.Split(string(text(data)), "\n")
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	identities, err := age.ParseIdentities(strings.NewReader(strings.Join(lines, "\n")))
	if err != nil {
		return nil, errors.New("cannot parse the age identity file") // The cause may quote a private key.
	}
	return identities, nil
}

// Encrypt returns the data as an armored age file that each recipient can decrypt.
func Encrypt(data []byte, recipients []string) ([]byte, error) {
	parsed, err := age.ParseRecipients(strings.NewReader(strings.Join(recipients, "\n")))
	if err != nil {
		return nil, errors.New("a recipient is not an age public key, which starts with age1") // The cause may quote a private key.
	}
	var file bytes.Buffer
	armored := armor.NewWriter(&file)
	encrypted, err := age.Encrypt(armored, parsed...)
	if err == nil {
		_, err = encrypted.Write(data)
		err = errors.Join(err, encrypted.Close(), armored.Close())
	}
	if err != nil {
		return nil, fmt.Errorf("cannot encrypt the file: %w", err)
	}
	return file.Bytes(), nil
}

// Decrypt returns the content of an age file, with or without armor. It returns any other data unchanged.
func Decrypt(data, identityFile []byte) ([]byte, error) {
	var from io.Reader = bytes.NewReader(data)
	if armored := bytes.TrimSpace(text(data)); bytes.HasPrefix(armored, []byte(armor.Header)) {
		from = armor.NewReader(bytes.NewReader(armored))
	} else if !bytes.HasPrefix(data, []byte(binaryHeader)) {
		return data, nil
	}
	identities, err := ParseIdentities(identityFile)
	if err != nil {
		return nil, err
	}
	plain, err := age.Decrypt(from, identities...)
	if _, isWrongKey := errors.AsType[*age.NoIdentityMatchError](err); isWrongKey || len(identities) == 0 {
		return nil, ErrNoIdentity
	}
	if err == nil {
		data, err = io.ReadAll(plain)
	}
	if err != nil {
		return nil, errors.New("the age file is truncated or corrupt") // The cause may quote the file.
	}
	return data, nil
}
