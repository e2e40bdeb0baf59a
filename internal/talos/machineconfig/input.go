package machineconfig

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"weak"
)

// Roles of a machine.
const (
	RoleControlPlane = "controlplane"
	RoleWorker       = "worker"
)

// Input is what the configuration of a machine is rendered from.
type Input struct {
	// Bundle of the cluster.
	Bundle *Bundle
	// ClusterName, for people.
	ClusterName string
	// Endpoint is the https URL of the Kubernetes API.
	Endpoint string
	// KubernetesVersion that is declared, such as v1.35.4.
	KubernetesVersion string
	// KubeletVersion is the newest version of Kubernetes that kubelets may run. If it is empty, the kubelet of a machine that runs is left as
	// it is, and that of a blank one gets the declared version.
	KubeletVersion string
	// TalosVersion that is declared, such as v1.13.9.
	TalosVersion string
	// ContractVersion is the version of Talos that the machine runs; empty if it is not known. What is rendered suits the
	// older of this and TalosVersion: a machine refuses fields that it does not know.
	ContractVersion string
	// Role: controlplane or worker.
	Role string
	// Hostname of the machine.
	Hostname string
	// InstallDisk is the device path of the disk that Talos is installed on, such as /dev/sda.
	InstallDisk string
	// InstallDiskSelector selects that disk instead.
	InstallDiskSelector *DiskSelector
	// InstallImage is the whole reference of the installer image.
	InstallImage string
	// CertSANs are further names and addresses of the Kubernetes API and the Talos API.
	CertSANs []string
	// Network of the cluster.
	Network Network
	// NodeLabels and NodeAnnotations of the Node.
	NodeLabels, NodeAnnotations map[string]string
	// NodeTaints of the Node. Those of a worker take effect when its Node registers.
	NodeTaints []Taint
	// Patches in the order in which they apply.
	Patches []Patch
	// Running is the configuration that the machine runs; nil if it runs none. Kubernetes is never turned back from it, but for the version
	// Given that was declared when the machine was last changed: from that it goes back within a minor version.
	Running []byte
	Given   string
}

// A Digest stands for an Input, and shows nothing of it. Inputs with the same one render the same configuration.
type Digest struct {
	bundle weak.Pointer[Bundle]
	rest   [sha256.Size]byte
}

// Digest of the input.
func (in *Input) Digest() (Digest, error) {
	data, err := json.Marshal(in) // A Bundle has no field that it would write.
	if err != nil {
		return Digest{}, fmt.Errorf("cannot tell what the configuration of %q is made from: %w", in.Hostname, err)
	}
	return Digest{bundle: weak.Make(in.Bundle), rest: sha256.Sum256(data)}, nil
}

// A DiskSelector is what is known of a disk: every field that is set must match.
type DiskSelector struct {
	// Size is a condition such as ">= 100GB".
	Size string
	// Model, Serial, WWID and BusPath may hold `*`.
	Model, Serial, WWID, BusPath string
	// Type: ssd, hdd, nvme or sd.
	Type string
}

// Network of a cluster. What is empty is Talos's own default.
type Network struct {
	// PodCIDRs and ServiceCIDRs such as 10.244.0.0/16.
	PodCIDRs, ServiceCIDRs []string
	// DNSDomain such as cluster.local.
	DNSDomain string
	// CNI: flannel or none.
	CNI string
}

// A Taint of a Node.
type Taint struct {
	Key, Value, Effect string
}

// A Patch changes a configuration: a strategic merge patch, or a list of JSON 6902 operations.
type Patch struct {
	// Name of the field that it comes from, such as spec.forProvider.configPatches[1].
	Name string
	// Data of the patch in YAML or JSON.
	Data []byte
}

// A FieldError says that a declared value cannot be used.
type FieldError struct {
	// Field as it is called in the declaration, such as versions.talos.
	Field string
	// Value of the field. It is never a secret.
	Value string
	// Problem as a sentence without its end.
	Problem string
}

func (e *FieldError) Error() string {
	return fmt.Sprintf("cannot use %s %q: %s", e.Field, e.Value, e.Problem)
}

// A PatchError says that a patch cannot be used. It shows nothing of what the patch sets.
type PatchError struct {
	// Name of the field that the patch comes from.
	Name string
	// Problem as a sentence without its end.
	Problem string
	// Malformed is true if no configuration can take the patch. Otherwise it may depend on other patches.
	Malformed bool
}

func (e *PatchError) Error() string { return fmt.Sprintf("cannot use %s: %s", e.Name, e.Problem) }
