package simulator

import (
	"fmt"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
)

// openVolumes opens STATE and EPHEMERAL during a boot. A new volume is formatted as the configuration specifies. An existing volume opens
// only if the configuration matches its format and contains one of its keys; the other keys are then synchronized.
func (s *diskSet) openVolumes(cfg config.Config) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, label := range []string{labelState, labelEphemeral} {
		configured := encryptionKeys(cfg, label)
		enrolled, formatted := s.keys[label]
		switch {
		case !formatted:
		case (len(enrolled) == 0) != (len(configured) == 0):
			return fmt.Errorf("cannot open volume %s: its format does not match the configured encryption", label)
		case len(enrolled) > 0 && !slices.ContainsFunc(configured, func(key string) bool { return slices.Contains(enrolled, key) }):
			return fmt.Errorf("cannot open volume %s: no configured key is enrolled", label)
		}
		s.keys[label] = configured
	}
	return nil
}

// encryptionOf returns the encryption that a volume was formatted with.
func (s *diskSet) encryptionOf(label string) block.EncryptionProviderType {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.keys[label]) > 0 {
		return block.EncryptionProviderLUKS2
	}
	return block.EncryptionProviderNone
}

// encryptionKeys returns one string for each configured key of a volume. A VolumeConfig takes precedence over systemDiskEncryption.
func encryptionKeys(cfg config.Config, label string) []string {
	volume, _ := cfg.Volumes().ByName(label)
	encryption := volume.Encryption()
	if encryption == nil {
		encryption = cfg.Machine().SystemDiskEncryption().Get(label)
	}
	if encryption == nil {
		return nil
	}
	var keys []string
	for _, key := range encryption.Keys() {
		var passphrase []byte
		if static := key.Static(); static != nil {
			passphrase = static.Key()
		}
		keys = append(keys, fmt.Sprintf("%d %t %t %q", key.Slot(), key.NodeID() != nil, key.TPM() != nil, passphrase))
	}
	return keys
}
