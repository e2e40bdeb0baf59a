package machineconfig

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos/doctree"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// systemVolumes are the volumes that a VolumeConfig can encrypt.
var systemVolumes = []string{
	constants.StatePartitionLabel, constants.EphemeralPartitionLabel, constants.ImageCachePartitionLabel,
	constants.EtcdDataVolumeID, constants.CRIContainerdVolumeID, constants.KubeletDataVolumeID, constants.LogVolumeID,
}

// volumePrefixes maps the kinds of documents that create a volume to the prefix of its ID.
var volumePrefixes = map[string]string{
	"UserVolumeConfig": constants.UserVolumePrefix, "RawVolumeConfig": constants.RawVolumePrefix,
	"SwapVolumeConfig": constants.SwapVolumePrefix,
}

// Volumes returns the format that a configuration specifies for each system volume, and for its user, raw and swap volumes.
func (c *Config) Volumes() map[string]facts.VolumeSpec {
	if !MayHaveVolumes(c.Bytes) {
		return volumesOf(nil)
	}
	all, err := c.Normal()
	if err != nil {
		all = c.raw()
	}
	return volumesOf(all)
}

// MayHaveVolumes reports whether a configuration may define or encrypt a volume. It does not parse the configuration.
func MayHaveVolumes(config []byte) bool {
	text := string(config)
	return strings.Contains(text, "VolumeConfig") || strings.Contains(text, "systemDiskEncryption")
}

func volumesOf(all []doctree.Document) map[string]facts.VolumeSpec {
	volumes := map[string]facts.VolumeSpec{}
	for _, name := range systemVolumes { // As in Talos, a VolumeConfig takes precedence over systemDiskEncryption.
		encryption, _ := doctree.MapAt(doctree.Find(all, "VolumeConfig/"+name), "encryption")
		if provider := doctree.StringAt(encryption, "provider"); provider == "" || provider == "none" {
			encryption, _ = doctree.MapAt(doctree.Find(all, doctree.Main), "machine", "systemDiskEncryption", strings.ToLower(name))
		}
		volumes[name] = facts.VolumeSpec{Keys: keysOf(encryption)}
	}
	for _, d := range all {
		kind, name, _ := strings.Cut(d.ID, "/")
		prefix, createsVolume := volumePrefixes[kind]
		if !createsVolume || doctree.StringAt(d.Body, "volumeType") == "directory" {
			continue
		}
		encryption, _ := doctree.MapAt(d.Body, "encryption")
		v := facts.VolumeSpec{Keys: keysOf(encryption)}
		if prefix == constants.UserVolumePrefix {
			v.Filesystem = cmp.Or(strings.TrimPrefix(doctree.StringAt(d.Body, "filesystem", "type"), "none"), "xfs")
		}
		volumes[prefix+name] = v
	}
	return volumes
}

// keysOf omits the options of a TPM key, which apply only when the key is enrolled.
func keysOf(encryption map[string]any) []facts.VolumeKey {
	list, _ := encryption["keys"].([]any)
	var keys []facts.VolumeKey
	for _, item := range list {
		key, _ := item.(map[string]any)
		k := facts.VolumeKey{
			LockedToState: key["lockToState"] == true,
			Digest: fmt.Sprintf(
				"%x",
				sha256.Sum256([]byte(doctree.StringAt(key, "static", "passphrase")+doctree.StringAt(key, "kms", "endpoint"))),
			),
		}
		k.Slot, _ = strconv.Atoi(fmt.Sprint(key["slot"])) // The default is slot 0.
		for _, name := range []string{"static", "nodeID", "kms", "tpm"} {
			if _, ok := key[name]; ok && k.Type == "" {
				k.Type = name
			}
		}
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b facts.VolumeKey) int { return cmp.Compare(a.Slot, b.Slot) })
	return keys
}

// changesVolumeKeys reports whether an encrypted volume gets different keys. Talos enrolls keys only when it opens the volume. Without a
// reboot after each key change, a later change could remove the only key that is enrolled.
func changesVolumeKeys(have, want []doctree.Document) bool {
	desired := volumesOf(want)
	for name, v := range volumesOf(have) {
		if after := desired[name].Keys; len(v.Keys) > 0 && len(after) > 0 && !slices.Equal(v.Keys, after) {
			return true
		}
	}
	return false
}

// KeysName identifies the keys of all volumes. It depends on a cluster secret, so that it does not reveal a passphrase.
func KeysName(b *pki.Bundle, volumes map[string]facts.VolumeSpec) string {
	keys := map[string][]facts.VolumeKey{}
	for name, v := range volumes {
		if len(v.Keys) > 0 {
			keys[name] = v.Keys
		}
	}
	return b.Name(fmt.Append(nil, keys)) // Maps are printed in the order of their keys.
}
