package facts

// A Volume is a Talos volume, with the properties that determine whether it survives a reset.
type Volume struct {
	// Name is the volume ID, such as u-data.
	Name string
	// Directory is true for a directory on EPHEMERAL. Missing is true if Talos has found no device for any other volume.
	Directory, Missing bool
	// OnSystemDisk is true for a partition of the disk on which Talos is installed.
	OnSystemDisk bool
	// LockedToState is true if every key that may open the volume depends on the salt in STATE.
	LockedToState bool
	// Error is why Talos cannot open the volume or synchronize its keys, or is empty. It is only displayed.
	Error string
}

// A VolumeSpec is the format that a machine configuration specifies for a volume.
type VolumeSpec struct {
	// Keys are sorted by slot. A volume without encryption has none.
	Keys []VolumeKey
	// Filesystem is set only for a user volume that has its own device.
	Filesystem string
}

// A VolumeKey is an encryption key in a machine configuration. Equal values mean the same key in the same slot.
type VolumeKey struct {
	Slot int
	// Type is static, nodeID, kms or tpm.
	Type string
	// Digest identifies the passphrase or the KMS endpoint. A weak passphrase can be guessed from it, so it must never be stored.
	Digest        string
	LockedToState bool
}
