package machineconfig

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/encoder"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"

	"github.com/maesh/provider-ichor/internal/talos/doctree"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// An encryptionKey encrypts Kubernetes Secrets in etcd. Each stored value names its provider and its key, so both must stay the same.
type encryptionKey struct{ provider, name, secret string }

// plainText stands for the provider that encrypts nothing.
var plainText = encryptionKey{provider: "identity"}

// encryptionKeys returns the keys that can read Secrets. The first one also writes them.
func encryptionKeys(all []doctree.Document) []encryptionKey {
	if d := doctree.Find(all, k8s.KubeEtcdEncryptionConfig); d != nil {
		return documentKeys(d)
	}
	secret := func(field string) string { return doctree.StringAt(doctree.Find(all, doctree.Main), "cluster", field) }
	return mainKeys(secret("secretboxEncryptionSecret"), secret("aescbcEncryptionSecret"))
}

// mainKeys returns the keys that Talos derives from the fields of the main document.
func mainKeys(secretbox, aescbc string) []encryptionKey {
	keys := []encryptionKey{{"secretbox", "key2", secretbox}, {"aescbc", "key1", aescbc}}
	return append(slices.DeleteFunc(keys, func(k encryptionKey) bool { return k.secret == "" }), plainText)
}

// encryptionConfig returns the encryption configuration that has the keys.
func encryptionConfig(keys []encryptionKey) map[string]any {
	var providers []any
	for _, k := range keys {
		settings := map[string]any{}
		if k != plainText {
			settings["keys"] = []any{map[string]any{"name": k.name, "secret": k.secret}}
		}
		providers = append(providers, map[string]any{k.provider: settings})
	}
	return map[string]any{"resources": []any{map[string]any{"providers": providers, "resources": []any{"secrets"}}}}
}

func listAt(v any, path ...string) []any {
	list, _ := doctree.ValueAt(v, path...).([]any)
	return list
}

// documentKeys returns the keys of all entries of an encryption configuration that cover Secrets.
func documentKeys(d map[string]any) (keys []encryptionKey) {
	coversSecrets := func(v any) bool { return v == "secrets" || v == "*." || v == "*.*" }
	for _, entry := range listAt(d, "config", "resources") {
		if !slices.ContainsFunc(listAt(entry, "resources"), coversSecrets) {
			continue
		}
		for _, p := range listAt(entry, "providers") {
			keys = append(keys, providerKeys(p)...)
		}
	}
	return keys
}

func providerKeys(p any) (keys []encryptionKey) {
	if p == nil { // Parsing has removed the empty map of the identity provider.
		return []encryptionKey{plainText}
	}
	if name := doctree.ValueAt(p, "kms", "name"); name != nil {
		return []encryptionKey{{provider: "kms", name: fmt.Sprint(name)}}
	}
	for _, provider := range []string{"secretbox", "aescbc", "aesgcm"} {
		for _, k := range listAt(p, provider, "keys") {
			keys = append(keys, encryptionKey{provider, fmt.Sprint(doctree.ValueAt(k, "name")), fmt.Sprint(doctree.ValueAt(k, "secret"))})
		}
	}
	return keys
}

// encryptionKeysOf is like encryptionKeys. It encodes at most one document, because all of them would double the cost of Render.
func encryptionKeysOf(c coreconfig.Provider) []encryptionKey {
	for _, d := range c.Documents() {
		if d.Kind() == k8s.KubeEtcdEncryptionConfig {
			data, _ := encoder.NewEncoder(d, encoder.WithComments(encoder.CommentsDisabled)).Encode() // Each patch has been encoded before.
			all, _ := doctree.Parse(data)
			return encryptionKeys(all)
		}
	}
	main := cmp.Or(cmp.Or(c.RawV1Alpha1(), &v1alpha1.Config{}).ClusterConfig, &v1alpha1.ClusterConfig{})
	return mainKeys(main.SecretboxEncryptionSecret(), main.AESCBCEncryptionSecret())
}

// checkEncryptionKeys returns an error if the API server could no longer read its Secrets. A rotation adds a key, then makes it the first
// one, and then retires the old one.
func (in *Input) checkEncryptionKeys(generated, patched coreconfig.Provider) error {
	if in.Role != RoleControlPlane || in.IsDraft || (len(in.Patches) == 0 && in.Running == nil) {
		return nil
	}
	have, want := encryptionKeysOf(generated), encryptionKeysOf(patched)
	if in.Running != nil {
		if running := encryptionKeys(in.Running.raw()); !slices.Equal(running, []encryptionKey{plainText}) {
			have = running
		}
	}
	problem := in.lostKey(have, want)
	if problem == "" && in.Running != nil && len(want) > 0 && !slices.Contains(have, want[0]) {
		problem = "the first key is new, so other API servers could not read what this one writes. Add it as the last key first, and wait " +
			"until that is rolled out"
	}
	if problem == "" {
		return nil
	}
	return &PatchError{Name: "the patches for the encryption of Secrets", Problem: problem}
}

// lostKey describes a key that the API server has and would lose, or returns an empty string.
func (in *Input) lostKey(have, want []encryptionKey) string {
	for i, k := range have {
		switch {
		case slices.Contains(want, k) || (k == plainText && i > 0):
		case k == plainText:
			return "the provider identity is missing, so the Secrets that it has stored without encryption would be unreadable"
		case k.secret != "" && slices.ContainsFunc(want, func(o encryptionKey) bool { return o.secret == k.secret }):
			return fmt.Sprintf("the %s key %s has another name or provider, so existing Secrets would be unreadable", k.provider, k.name)
		case !slices.Contains(in.RetiredKeys, k.name):
			return fmt.Sprintf("the %s key %s is missing or has another value, so existing Secrets would be unreadable. If you have "+
				"rewritten all of them with another key, add its name to retiredEncryptionKeys", k.provider, k.name)
		case i == 0 && in.Running != nil:
			return fmt.Sprintf("the %s key %s still encrypts new Secrets. Make another key the first one, wait until that is rolled out, "+
				"and rewrite all Secrets", k.provider, k.name)
		}
	}
	return ""
}

// Bundle extracts the cluster secrets from the configuration of a control plane node. The generator gives the encryption keys of a bundle
// fixed names, so a bundle must not hold a key that the API server knows under another name. If no key has such a name, the bundle gets a
// placeholder that the patches replace.
func (c *Config) Bundle() (*pki.Bundle, error) {
	b, err := pki.BundleOf(c.Bytes)
	if err != nil {
		return nil, err
	}
	own, s := encryptionKeys(c.raw()), b.Secrets().Secrets
	found := s.SecretboxEncryptionSecret + s.AESCBCEncryptionSecret
	named := func(provider, name string) string {
		if i := slices.IndexFunc(own, func(k encryptionKey) bool { return k.provider == provider && k.name == name }); i >= 0 {
			return own[i].secret
		}
		return ""
	}
	s.SecretboxEncryptionSecret, s.AESCBCEncryptionSecret = named("secretbox", "key2"), named("aescbc", "key1")
	if s.SecretboxEncryptionSecret+s.AESCBCEncryptionSecret == "" && found != "" {
		placeholder := sha256.Sum256([]byte(found))
		s.SecretboxEncryptionSecret = base64.StdEncoding.EncodeToString(placeholder[:])
	}
	data, err := pki.Of(b.Secrets()).Marshal()
	if err != nil {
		return nil, err
	}
	return pki.ParseBundle(data)
}

// LacksKeysOf returns the names of the keys of a generated configuration that this configuration does not have.
func (c *Config) LacksKeysOf(generated *Config) (names []string) {
	own := encryptionKeys(c.raw())
	for _, k := range encryptionKeys(generated.raw()) {
		if k != plainText && !slices.Contains(own, k) {
			names = append(names, k.name)
		}
	}
	return names
}

// DependsOnPeerKeys reports whether the other API servers must be checked before a control plane gets a configuration: it writes Secrets
// with another key than before, or drops a key. running is nil for a first configuration.
func (c *Config) DependsOnPeerKeys(running *Config) bool {
	want := encryptionKeys(c.raw())
	if running == nil {
		return doctree.Find(c.raw(), k8s.KubeEtcdEncryptionConfig) != nil
	}
	have := encryptionKeys(running.raw())
	return !canRead(want, have) || !slices.Equal(writingKey(have), writingKey(want))
}

// CheckPeerKeys returns an error unless two API servers can read the Secrets that the other one writes.
func (c *Config) CheckPeerKeys(peer *Config) error {
	own, other := encryptionKeys(c.raw()), encryptionKeys(peer.raw())
	switch {
	case !canRead(other, writingKey(own)):
		return errors.New("it lacks the first key. Add that key as the last key first, and wait until that is rolled out")
	case !canRead(own, writingKey(other)):
		return errors.New("it still writes with a key that the patches remove. Keep that key until the new order is rolled out")
	}
	return nil
}

// writingKey returns the key that encrypts new Secrets, if there is one.
func writingKey(keys []encryptionKey) []encryptionKey { return keys[:min(1, len(keys))] }

func canRead(keys, written []encryptionKey) bool {
	return !slices.ContainsFunc(written, func(k encryptionKey) bool { return !slices.Contains(keys, k) })
}
