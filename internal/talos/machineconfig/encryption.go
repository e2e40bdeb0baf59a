package machineconfig

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// systemVolumes are the volumes that a VolumeConfig can encrypt.
var systemVolumes = []string{
	constants.StatePartitionLabel, constants.EphemeralPartitionLabel, constants.ImageCachePartitionLabel,
	constants.EtcdDataVolumeID, constants.CRIContainerdVolumeID, constants.KubeletDataVolumeID, constants.LogVolumeID,
}

// VolumeKeys returns the encryption keys that a configuration specifies for each system volume. A volume without encryption has none.
// Each key is a digest of the settings that unlock the volume, so equal digests mean the same key in the same slot.
func VolumeKeys(config []byte) (map[string][]string, error) {
	all, err := parseDocuments(config)
	if (err != nil || mayEncrypt(all)) && normalize(&config) { // Normalizing takes three times as long as parsing.
		all, err = parseDocuments(config)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the volume encryption of the machine configuration: %w", err)
	}
	keys := map[string][]string{}
	for _, volume := range systemVolumes {
		keys[volume] = volumeKeys(all, volume)
	}
	return keys, nil
}

// mayEncrypt reports whether a configuration has a place in which volume keys can be specified.
func mayEncrypt(all []document) bool {
	_, hasField := mapAt(findDocument(all, mainDocument), "machine", "systemDiskEncryption")
	return hasField || slices.ContainsFunc(all, func(d document) bool { return strings.HasPrefix(d.id, "VolumeConfig") })
}

// volumeKeys returns the sorted key digests of one volume. As in Talos, a VolumeConfig takes precedence over systemDiskEncryption.
func volumeKeys(all []document, volume string) []string {
	encryption, _ := mapAt(findDocument(all, "VolumeConfig/"+volume), "encryption")
	if provider := stringAt(encryption, "provider"); provider == "" || provider == "none" {
		encryption, _ = mapAt(findDocument(all, mainDocument), "machine", "systemDiskEncryption", strings.ToLower(volume))
	}
	list, _ := encryption["keys"].([]any)
	var digests []string
	for _, item := range list {
		key, _ := item.(map[string]any)
		_, nodeID := key["nodeID"]
		_, tpm := key["tpm"] // Its options apply only when the key is enrolled.
		digests = append(digests, fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%v %t %t %q %q %t",
			key["slot"], nodeID, tpm, stringAt(key, "static", "passphrase"), stringAt(key, "kms", "endpoint"), key["lockToState"] == true))))
	}
	slices.Sort(digests)
	return digests
}

// changesVolumeKeys reports whether an encrypted volume gets different keys. Talos enrolls keys only when it opens the volume. Without a
// reboot after each key change, a later change could remove the only key that is enrolled.
func changesVolumeKeys(have, want []document) bool {
	return slices.ContainsFunc(systemVolumes, func(volume string) bool {
		before, after := volumeKeys(have, volume), volumeKeys(want, volume)
		return len(before) > 0 && len(after) > 0 && !slices.Equal(before, after)
	})
}
