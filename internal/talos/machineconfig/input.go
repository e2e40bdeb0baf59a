package machineconfig

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"weak"

	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// These are the machine roles.
const (
	RoleControlPlane = "controlplane"
	RoleWorker       = "worker"
)

// Input holds the values from which a machine configuration is rendered.
type Input struct {
	// Bundle holds the cluster secrets.
	Bundle *pki.Bundle
	// ClusterName is the human-readable name of the cluster.
	ClusterName string
	// Endpoint is the https URL of the Kubernetes API.
	Endpoint string
	// KubernetesVersion is the desired Kubernetes version, such as v1.35.4.
	KubernetesVersion string
	// KubeletVersion is the newest Kubernetes version that kubelets, controller managers and schedulers may run. If it is empty, the version
	// of the running kubelet applies, or the desired version in maintenance mode.
	KubeletVersion string
	// TalosVersion is the desired Talos version, such as v1.13.9.
	TalosVersion string
	// AllowsScheduling removes the taint of the control plane nodes.
	AllowsScheduling bool
	// JoinVersion is the Talos version that a new machine will run, or empty. After a manual upgrade, it is newer than TalosVersion.
	JoinVersion string
	// ConfigVersion is the Talos version to generate the configuration for. If it is empty, the version of the bundle applies.
	ConfigVersion string
	// ContractVersion is the Talos version that the machine runs, or empty if it is unknown. The configuration is rendered for the older of
	// this version and TalosVersion, because Talos rejects unknown fields.
	ContractVersion string
	// Role is controlplane or worker.
	Role string
	// HasEtcdPeers is true if the cluster has more than one control plane. HasWorkers is true if it is known to have a worker.
	HasEtcdPeers, HasWorkers bool
	// Hostname is the hostname of the machine, with or without a domain.
	Hostname string
	// OmitsHostname leaves the hostname to DHCP, the platform or Talos. Hostname then only names the machine in errors.
	OmitsHostname bool
	// InstallDisk is the device path of the disk that Talos is installed on, such as /dev/sda.
	InstallDisk string
	// InstallDiskSelector selects the install disk by its properties, as an alternative to InstallDisk.
	InstallDiskSelector *DiskSelector
	// InstallImage is the full reference of the installer image.
	InstallImage string
	// CertSANs lists additional names and addresses for the Kubernetes API and Talos API certificates.
	CertSANs []string
	// Network holds the cluster network settings.
	Network Network
	// NodeLabels and NodeAnnotations are set on the Node.
	NodeLabels, NodeAnnotations map[string]string
	// NodeTaints are set on the Node. On a worker they take effect when the Node registers.
	NodeTaints []Taint
	// JoinTaint is an additional taint with which the Node of either role registers, or nil.
	JoinTaint *Taint
	// RetiredKeys names the keys for the encryption of Secrets that patches may remove.
	RetiredKeys []string
	// IsDraft is true if no machine receives the result, so that it may lack the keys of Running.
	IsDraft bool
	// Patches lists the patches in the order in which they apply.
	Patches []Patch
	// Running is the running configuration, or nil if the machine has none. Kubernetes is not downgraded from the running version, with one
	// exception. Given is the Kubernetes version that the provider last sent to the machine; from that version, a downgrade within the same
	// minor version is allowed.
	Running *Config
	Given   string
}

// A Digest identifies an Input without revealing its contents. Inputs with equal digests render the same configuration.
type Digest struct {
	bundle weak.Pointer[pki.Bundle]
	rest   [sha256.Size]byte
}

// Digest returns the digest of the input.
func (in *Input) Digest() (Digest, error) {
	data, err := json.Marshal(in) // Bundle has no exported fields, so no secrets of the bundle are encoded.
	if err != nil {
		return Digest{}, fmt.Errorf("cannot hash the configuration inputs of %q: %w", in.Hostname, err)
	}
	return Digest{bundle: weak.Make(in.Bundle), rest: sha256.Sum256(data)}, nil
}

// A DiskSelector selects a disk by its properties. Every field that is set must match.
type DiskSelector struct {
	// Size is a condition such as ">= 100GB".
	Size string
	// Type is ssd, hdd, nvme or sd. Model, Serial, WWID and BusPath may contain the wildcard `*`.
	Model, Serial, WWID, Type, BusPath string
}

// Network holds the network settings of a cluster. Empty fields use the Talos defaults.
type Network struct {
	// PodCIDRs and ServiceCIDRs are CIDRs such as 10.244.0.0/16.
	PodCIDRs, ServiceCIDRs []string
	// DNSDomain is the cluster domain, such as cluster.local.
	DNSDomain string
	// CNI is flannel or none.
	CNI string
}

// A Taint is a Kubernetes Node taint.
type Taint struct {
	Key, Value, Effect string
}

// A Patch modifies a configuration. It is either a strategic merge patch or a list of JSON 6902 operations.
type Patch struct {
	// Name is the path of the field that specifies the patch, such as spec.forProvider.configPatches[1].
	Name string
	// Data is the patch in YAML or JSON.
	Data []byte
	// Vars are substituted into the values of the patch. If it is nil, the patch is used as it is.
	Vars map[string]string
	// SecretVars are further variables, with the data of their Secret keys. They take precedence, and need a Vars that is not nil.
	SecretVars map[string][]byte
	// IsSecret is true if Data comes from a Secret.
	IsSecret bool
}

func (p Patch) hasSecrets() bool { return p.IsSecret || len(p.SecretVars) > 0 }

// A FieldError reports an invalid value in the spec.
type FieldError struct {
	// Field is the path of the field in the spec, such as versions.talos.
	Field string
	// Value is the value of the field. It is never a secret.
	Value string
	// Problem describes the error in a sentence without a final period.
	Problem string
	// Incomplete is true if a patch can make the value valid.
	Incomplete bool
}

func (e *FieldError) Error() string {
	return fmt.Sprintf("cannot use %s %q: %s", e.Field, e.Value, e.Problem)
}

// A PatchError reports an invalid patch. It never includes the values that the patch sets.
type PatchError struct {
	// Name is the path of the field that specifies the patch.
	Name string
	// Problem describes the error in a sentence without a final period.
	Problem string
	// Malformed is true if the patch is invalid for every configuration. Otherwise the error may depend on other patches.
	Malformed bool
	// Incomplete is true if the patch is valid, and only lacks settings that another patch can add.
	Incomplete bool
	// Protected is true if the patch changes a protected field, which no other patch can correct.
	Protected bool
	// Variable is the undefined variable that the patch uses, if that is the error.
	Variable string

	// isValue is true if a value has the wrong type or format.
	isValue bool
}

func (e *PatchError) Error() string { return fmt.Sprintf("cannot use %s: %s", e.Name, e.Problem) }
