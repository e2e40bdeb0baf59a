package v1alpha1

import (
	"reflect"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// MachineRole is the role of a machine in its cluster.
// +kubebuilder:validation:MaxLength=253
// +kubebuilder:validation:XValidation:rule="self in ['controlplane', 'worker']",message="must be controlplane or worker"
type MachineRole string

// Machine roles.
const (
	// RoleControlPlane machines run etcd and the Kubernetes control plane.
	RoleControlPlane MachineRole = "controlplane"
	// RoleWorker machines run workloads only.
	RoleWorker MachineRole = "worker"
)

// TalosMachineParameters are the configurable fields of a TalosMachine.
// +kubebuilder:validation:XValidation:rule="has(self.clusterRef) || has(self.clusterSelector)",message="one of spec.forProvider.clusterRef and spec.forProvider.clusterSelector must be set"
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.clusterRef) || (has(self.clusterRef) && self.clusterRef.name == oldSelf.clusterRef.name)",messageExpression="'spec.forProvider.clusterRef is immutable and cannot become ' + (has(self.clusterRef) ? self.clusterRef.name : 'unset') + '. To move the machine to another cluster, delete this TalosMachine and create a new one'",message="spec.forProvider.clusterRef is immutable. To move the machine to another cluster, delete this TalosMachine and create a new one"
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.approved) || !oldSelf.approved || (has(self.approved) && self.approved)",message="spec.forProvider.approved cannot be changed back to false: the machine may already have its configuration. To remove the machine, delete the TalosMachine"
// +kubebuilder:validation:XValidation:rule="has(self.role)",message="role must be set: controlplane or worker"
// +kubebuilder:validation:XValidation:rule="has(self.address)",message="address must be set: an IP address or a hostname, such as 192.0.2.11"
// +kubebuilder:validation:XValidation:rule="has(self.install)",message="install must be set: either install.disk, such as /dev/sda, or install.diskSelector"
type TalosMachineParameters struct {
	// ClusterRef references the TalosCluster that the machine belongs to, in the same namespace. Required unless clusterSelector is set.
	// Immutable once set.
	// +optional
	ClusterRef *ClusterReference `json:"clusterRef,omitempty"`

	// ClusterSelector selects the TalosCluster by label, in the same namespace. Exactly one cluster must match. The provider writes its name
	// to clusterRef and ignores the selector afterwards. Required unless clusterRef is set.
	// +optional
	ClusterSelector *xpv2.Selector `json:"clusterSelector,omitempty"`

	// Role is the role of the machine: controlplane or worker. Required. Immutable.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec.forProvider.role is immutable. To change the role, delete this TalosMachine and create a new one"
	Role MachineRole `json:"role"`

	// Approved allows the provider to send the machine its configuration, which contains cluster secrets. Setting it requires the RBAC verb
	// approve on talosmachines. It cannot be changed back to false. Default: false.
	// +optional
	Approved bool `json:"approved,omitempty"`

	// Address is the IP address or hostname of the machine's Talos API, with an optional port. The default port is 50000. Required.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="isIP(self) || self.matches('^[[][0-9A-Fa-f:.]+[]](:[0-9]+)?$') || (self.matches('^[0-9A-Za-z]([-0-9A-Za-z.]*[0-9A-Za-z.])?(:[0-9]+)?$') && (!self.matches('^[0-9.]+(:[0-9]+)?$') || isIP(self.split(':')[0])))",message="must be an IP address or a hostname, with an optional port (default 50000), such as 192.0.2.11 or [2001:db8::11]:50001"
	Address string `json:"address"`

	// UUID pins the machine to its SMBIOS UUID. The provider does not act on a machine that reports a different UUID. Default: the UUID that
	// the machine reports when it receives its first configuration.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{12}$') && !self.matches('^[0-]+$') && !self.matches('^[fF-]+$')",message="must be an SMBIOS UUID, such as 4c4c4544-0044-4a10-8030-b9c04f303733. All zeros or all Fs means that the manufacturer did not set a UUID"
	UUID string `json:"uuid,omitempty"`

	// MaintenanceFingerprint pins the certificate that the machine serves in maintenance mode. Use the SPKI fingerprint in the last "server
	// certificate issued" line on the console. Talos replaces the certificate during each boot, usually just after it prints an example
	// talosctl command, so the fingerprint in that command is outdated. Default: the certificate is not verified.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9A-Za-z+/]{43}=$')",message="must be the fingerprint that Talos prints on the machine's console: a base64-encoded SHA-256 digest of 44 characters"
	MaintenanceFingerprint string `json:"maintenanceFingerprint,omitempty"`

	// Hostname is the hostname of the machine, with or without a domain. Its first label must be unique in the cluster.
	// Default: the name of the TalosMachine.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-z]([-0-9a-z]{0,61}[0-9a-z])?([.][0-9a-z]([-0-9a-z]{0,61}[0-9a-z])?)*$') && !isIP(self)",message="must be a DNS name of lowercase letters, digits and hyphens, with at most 63 characters per label"
	Hostname string `json:"hostname,omitempty"`

	// HostnameSource selects the source of the hostname. Spec writes it to the machine configuration. Platform leaves it to DHCP, the
	// platform or Talos; hostname is then only the name that the provider expects. Default: Spec.
	// +optional
	HostnameSource HostnameSource `json:"hostnameSource,omitempty"`

	// Install selects the disk that the Talos installer overwrites. Set exactly one of disk and diskSelector. Talos skips the installer if
	// it is already installed on a disk, which is also the case after a reset or removal. Required.
	// +optional
	Install MachineInstall `json:"install"`

	// Installer selects the Talos installer image of this machine, instead of the installer of the TalosCluster. A different schematic
	// reinstalls Talos with a drain and a reboot. Default: the installer of the TalosCluster.
	// +optional
	Installer *Installer `json:"installer,omitempty"`

	// Node specifies the labels, annotations and taints of the machine's Kubernetes Node. The provider sets those that the machine is not
	// permitted to set, such as the label node-role.kubernetes.io/worker.
	// +optional
	Node MachineNode `json:"node,omitzero"`

	// ConfigPatches are applied to the configuration of this machine in order, after the patches of the TalosCluster.
	// +optional
	// +kubebuilder:validation:MaxItems=64
	ConfigPatches []ConfigPatch `json:"configPatches,omitempty"`

	// Drain configures how the machine's Node is drained before a removal or a reboot. PodDisruptionBudgets are always respected. Unset
	// fields default to spec.drain of the provider config.
	// +optional
	Drain MachineDrain `json:"drain,omitzero"`

	// Reset configures which volumes are wiped when the machine is removed.
	// +optional
	Reset MachineReset `json:"reset,omitzero"`

	// Unreachable configures how a removal handles a machine that is unreachable.
	// +optional
	Unreachable MachineUnreachable `json:"unreachable,omitzero"`
}

// A ClusterReference references a TalosCluster in the same namespace.
// +kubebuilder:validation:XValidation:rule="has(self.name)",message="name must be set: the name of a TalosCluster in the same namespace"
type ClusterReference struct {
	// Name is the name of the TalosCluster. Required.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-z]([-0-9a-z.]*[0-9a-z])?$')",message="must be the name of a TalosCluster in the same namespace"
	Name string `json:"name"`
}

// MachineInstall selects the disk on which Talos is installed.
// +kubebuilder:validation:XValidation:rule="has(self.disk) != has(self.diskSelector)",messageExpression="(has(self.disk) ? 'disk ' + self.disk + ' and a diskSelector are set' : 'neither disk nor diskSelector is set') + '. Set exactly one of them, such as disk: /dev/sda'",message="exactly one of disk, such as /dev/sda, and diskSelector must be set"
type MachineInstall struct {
	// Disk is the device path of the install disk, such as /dev/sda. Mutually exclusive with diskSelector.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^/dev/[0-9A-Za-z_][0-9A-Za-z_.:@+=-]*(/[0-9A-Za-z_][0-9A-Za-z_.:@+=-]*)*$')",message="must be a device path, such as /dev/sda"
	Disk string `json:"disk,omitempty"`

	// DiskSelector selects the install disk by its properties. Set at least one field; the disk must match all fields that are set. Mutually
	// exclusive with disk.
	// +optional
	DiskSelector *DiskSelector `json:"diskSelector,omitempty"`
}

// A DiskSelector selects the disk that matches all fields that are set.
// +kubebuilder:validation:XValidation:rule="has(self.size) || has(self.model) || has(self.serial) || has(self.wwid) || has(self.type) || has(self.busPath)",message="must set at least one of size, model, serial, wwid, type and busPath: an empty selector would match any disk"
type DiskSelector struct {
	// Size matches the disk size, with an optional comparison operator, such as ">= 100GB".
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^(?i) *(<=|>=|<|>|==)? *([0-9][0-9,]*[.]?[0-9]*|[.][0-9]+) *([kmgtpe]i?)?b? *$')",message="must be a size with an optional comparison operator, such as >= 100GB"
	Size string `json:"size,omitempty"`
	// Model matches the disk model. Use `*` as a wildcard.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^[^[:cntrl:]]+$')",message="must be a single line of text, with * as a wildcard"
	Model string `json:"model,omitempty"`
	// Serial matches the disk serial number. Use `*` as a wildcard.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^[^[:cntrl:]]+$')",message="must be a single line of text, with * as a wildcard"
	Serial string `json:"serial,omitempty"`
	// WWID matches the disk WWID (worldwide identifier). Use `*` as a wildcard.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^[^[:cntrl:]]+$')",message="must be a single line of text, with * as a wildcard"
	WWID string `json:"wwid,omitempty"`
	// Type matches the disk type: ssd, hdd, nvme or sd.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self in ['ssd', 'hdd', 'nvme', 'sd']",message="must be ssd, hdd, nvme or sd"
	Type string `json:"type,omitempty"`
	// BusPath matches the bus path of the disk. Use `*` as a wildcard.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^[^[:cntrl:]]+$')",message="must be a single line of text, with * as a wildcard"
	BusPath string `json:"busPath,omitempty"`
}

// MachineNode specifies the labels, annotations and taints of a machine's Kubernetes Node.
type MachineNode struct {
	// Labels are added to the Node.
	// +optional
	Labels map[string]string `json:"labels,omitempty"`
	// Annotations are added to the Node.
	// +optional
	Annotations map[string]string `json:"annotations,omitempty"`
	// Taints are added to the Node. The effect must be NoSchedule, PreferNoSchedule or NoExecute.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:XValidation:rule="self.effect in ['NoSchedule', 'PreferNoSchedule', 'NoExecute']",messageExpression="'effect ' + self.effect + ' must be NoSchedule, PreferNoSchedule or NoExecute'",message="effect must be NoSchedule, PreferNoSchedule or NoExecute"
	Taints []corev1.Taint `json:"taints,omitempty"`
}

// MachineReset configures which volumes are wiped when a machine is removed.
type MachineReset struct {
	// Wipe lists additional volumes to wipe, by their Talos volume label, such as META or u-data. STATE and EPHEMERAL are always wiped,
	// because they contain keys and etcd data. User volumes that are not listed keep their data, and Talos stays installed.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=253
	// +kubebuilder:validation:items:XValidation:rule="self in ['META', 'STATE', 'EPHEMERAL', 'IMAGECACHE', 'ETCD', 'CRI', 'KUBELET', 'LOG'] || self.matches('^[ursxe]-[0-9A-Za-z]([-0-9A-Za-z]*[0-9A-Za-z])?$')",message="must be the label of a Talos volume (META, STATE, EPHEMERAL, IMAGECACHE, ETCD, CRI, KUBELET or LOG) or of your own volume, such as u-data"
	Wipe []string `json:"wipe,omitempty"`
}

// UnreachablePolicy specifies how a removal handles a machine that is unreachable.
// +kubebuilder:validation:MaxLength=253
// +kubebuilder:validation:XValidation:rule="self in ['Wait', 'RemoveMember']",message="must be Wait or RemoveMember"
type UnreachablePolicy string

// Policies for unreachable machines.
const (
	// UnreachableWait blocks the removal until the machine is reachable.
	UnreachableWait UnreachablePolicy = "Wait"
	// UnreachableRemoveMember removes the machine's etcd member through a healthy member, if the quorum guards allow it, and deletes its
	// Node. The TalosMachine remains until the machine is reachable and reset, or until a user accepts the unwiped disk.
	UnreachableRemoveMember UnreachablePolicy = "RemoveMember"
)

// MachineUnreachable configures how a removal handles a machine that is unreachable.
type MachineUnreachable struct {
	// Policy is Wait or RemoveMember. Wait blocks the removal until the machine is reachable. RemoveMember removes its etcd member, if the
	// quorum checks pass, and deletes its Node. The TalosMachine then remains until the machine is reset or you set the
	// ichor.maesh.dev/accept-unwiped-disk annotation. Default: Wait.
	// +optional
	// +kubebuilder:default=Wait
	Policy UnreachablePolicy `json:"policy,omitempty"`
}

// TalosMachineObservation is the observed state of a Talos machine.
type TalosMachineObservation struct {
	// Cordoned is true if the machine's Node was cordoned by the provider when it was last observed.
	// +optional
	Cordoned bool `json:"cordoned,omitempty"`
	// UUID is the SMBIOS UUID that the machine reports.
	// +optional
	UUID string `json:"uuid,omitempty"`
	// BootID identifies the current boot. It changes with every reboot.
	// +optional
	BootID string `json:"bootID,omitempty"`
	// TalosVersion is the Talos version that the machine runs.
	// +optional
	TalosVersion string `json:"talosVersion,omitempty"`
	// EarlierTalosVersion is the Talos version that the machine ran before its last upgrade. A rollback boots this version.
	// +optional
	EarlierTalosVersion string `json:"earlierTalosVersion,omitempty"`
	// Schematic is the ID of the Image Factory schematic of the running Talos image.
	// +optional
	Schematic string `json:"schematic,omitempty"`
	// Stage is the machine stage that Talos reports: maintenance, installing, booting, running, rebooting, resetting or upgrading. It is
	// unknown while the machine is unreachable.
	// +optional
	Stage string `json:"stage,omitempty"`
	// Install is the progress of the machine from its first configuration until it has joined the cluster. It is unset at other times.
	// +optional
	Install *MachineInstallObservation `json:"install,omitempty"`
	// NodeName is the name of the machine's Kubernetes Node.
	// +optional
	NodeName string `json:"nodeName,omitempty"`
	// Addresses lists the addresses of the machine's Kubernetes Node.
	// +optional
	// +listType=set
	Addresses []string `json:"addresses,omitempty"`
	// Etcd is the observed state of the machine's etcd member. It is set only for control plane nodes.
	// +optional
	Etcd *MachineEtcdObservation `json:"etcd,omitempty"`
	// Config is the observed state of the machine configuration.
	// +optional
	Config MachineConfigObservation `json:"config,omitempty"`
	// Removal is the progress of the removal. It is set only while the TalosMachine is being deleted.
	// +optional
	Removal *RemovalObservation `json:"removal,omitempty"`
	// BlockedDrain lists the pods that block the drain of the machine's Node. It is set only while the drain is blocked.
	// +optional
	BlockedDrain *BlockedDrain `json:"blockedDrain,omitempty"`
}

// MachineEtcdObservation is the observed state of a machine's etcd member.
type MachineEtcdObservation struct {
	// MemberID is the etcd member ID, in hexadecimal.
	// +optional
	MemberID string `json:"memberID,omitempty"`
	// Voter is true if the member is a voting member.
	// +optional
	Voter bool `json:"voter,omitempty"`
	// Healthy reports whether the member is healthy: yes, no or unknown.
	// +kubebuilder:validation:Enum=yes;no;unknown
	Healthy string `json:"healthy"`
	// State summarizes the member: voter, learner, unhealthy, absent (not in the member list), removed (not in the member list, but etcd
	// still tries to run) or unknown.
	// +optional
	State string `json:"state,omitempty"`
	// Blocked is true if the member cannot start although the machine is running. The Ready condition gives the cause and the next step.
	// +optional
	Blocked bool `json:"blocked,omitempty"`
	// Since is when the member was first observed in this state.
	// +optional
	Since *metav1.Time `json:"since,omitempty"`
}

// Stages of a machine that is unconfigured or unreachable.
const (
	// StageMaintenance means that the machine is in maintenance mode.
	StageMaintenance = "maintenance"
	// StageUnknown means that the machine is unreachable, or that a different machine responds at its address.
	StageUnknown = "unknown"
)

// States of a control plane node that is not an etcd voter.
const (
	// EtcdLearner means that the member has joined and is not a voter yet.
	EtcdLearner = "learner"
	// EtcdAbsent means that the machine is not in the etcd member list.
	EtcdAbsent = "absent"
	// EtcdRemoved means that the machine tries to run etcd although it is not in the member list.
	EtcdRemoved = "removed"
)

// ConfigState describes how the configuration of a machine compares to the desired configuration.
// +kubebuilder:validation:Enum=InSync;Drifted;Trying;Reverted;Staged;NeedsReboot;VersionDiffers;Unknown
type ConfigState string

// Configuration states. MachineConfigObservation.State describes each value.
const (
	ConfigInSync         ConfigState = "InSync"
	ConfigDrifted        ConfigState = "Drifted"
	ConfigTrying         ConfigState = "Trying"
	ConfigReverted       ConfigState = "Reverted"
	ConfigStaged         ConfigState = "Staged"
	ConfigNeedsReboot    ConfigState = "NeedsReboot"
	ConfigVersionDiffers ConfigState = "VersionDiffers"
	ConfigUnknown        ConfigState = "Unknown"
)

// MachineConfigObservation is the observed state of a machine configuration.
type MachineConfigObservation struct {
	// State compares the machine to the desired configuration.
	//
	//   - InSync: the machine runs the desired configuration.
	//   - Drifted: the configuration differs and can be updated without a reboot.
	//   - NeedsReboot: the configuration differs and the update requires a reboot.
	//   - Staged: the configuration on disk takes effect at the next reboot.
	//   - Trying: the desired configuration is applied and is being verified.
	//   - Reverted: the machine failed its health checks and runs its previous configuration.
	//   - VersionDiffers: the machine runs a different Talos version or a newer Kubernetes version.
	//   - Unknown: the configuration could not be read or compared.
	// +optional
	State ConfigState `json:"state,omitempty"`
	// ClusterGeneration is the metadata.generation of the TalosCluster at the last comparison.
	// +optional
	ClusterGeneration int64 `json:"clusterGeneration,omitempty"`
	// Kubelets is the newest Kubernetes version that the kubelets of the cluster were allowed to run at the last comparison.
	// +optional
	Kubelets string `json:"kubelets,omitempty"`
	// Rotation is the state of the cluster's CA rotation at the last comparison. It is empty if no rotation was in progress.
	// +optional
	Rotation string `json:"rotation,omitempty"`
	// APIServer is the kube-apiserver version with which the machine was last healthy. It is empty for workers.
	// +optional
	APIServer string `json:"apiServer,omitempty"`
	// Images is the Kubernetes version whose images the machine has pulled in preparation for an upgrade.
	// +optional
	Images string `json:"images,omitempty"`
	// Changed is when the machine last became healthy after a configuration change or an upgrade.
	// +optional
	Changed *metav1.Time `json:"changed,omitempty"`

	// Took is how long that change or upgrade took, measured from when the machine acquired the cluster lock.
	// +optional
	Took *metav1.Duration `json:"took,omitempty"`
	// Diff is the difference between the running and the desired configuration. Secrets are redacted.
	// +optional
	Diff string `json:"diff,omitempty"`
	// Contract is the Talos version that the running configuration was generated for. It is set only until the provider has recorded the
	// Talos version that the cluster was created with.
	// +optional
	Contract string `json:"contract,omitempty"`
}

// RemovalObservation is the progress of a machine removal or a cluster teardown.
type RemovalObservation struct {
	// Step is the current step.
	Step string `json:"step"`
	// Since is when the current step started.
	Since metav1.Time `json:"since"`
	// Irreversible is true once the machine has left etcd or was reset. The removal can no longer be undone.
	// +optional
	Irreversible bool `json:"irreversible,omitempty"`
	// MemberID is the ID that the machine's etcd member had before the removal, in hexadecimal.
	// +optional
	MemberID string `json:"memberID,omitempty"`
	// Message describes the current step. If the step is blocked, it gives the cause and the next step.
	// +optional
	Message string `json:"message,omitempty"`
}

// A TalosMachineSpec defines the desired state of a TalosMachine.
type TalosMachineSpec struct {
	xpv2.ManagedResourceSpec `json:",inline"`
	// ForProvider is the desired state of the machine. Required.
	// +optional
	ForProvider TalosMachineParameters `json:"forProvider"`
}

// A TalosMachineStatus represents the observed state of a TalosMachine.
type TalosMachineStatus struct {
	xpv2.ManagedResourceStatus `json:",inline"`
	// AtProvider is the observed state of the machine.
	// +optional
	AtProvider TalosMachineObservation `json:"atProvider,omitempty"`
}

// A TalosMachine is a machine in a Talos cluster. Deleting it drains the machine, removes it from the cluster and resets it to
// maintenance mode.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Namespaced,categories={crossplane,managed,ichor},shortName=tm
// +kubebuilder:printcolumn:name="READY",type="string",JSONPath=".status.conditions[?(@.type=='Ready')].status"
// +kubebuilder:printcolumn:name="SYNCED",type="string",JSONPath=".status.conditions[?(@.type=='Synced')].status"
// +kubebuilder:printcolumn:name="ROLE",type="string",JSONPath=".spec.forProvider.role"
// +kubebuilder:printcolumn:name="ADDRESS",type="string",JSONPath=".spec.forProvider.address"
// +kubebuilder:printcolumn:name="STAGE",type="string",JSONPath=".status.atProvider.stage"
// +kubebuilder:printcolumn:name="VERSION",type="string",JSONPath=".status.atProvider.talosVersion"
// +kubebuilder:printcolumn:name="ETCD",type="string",JSONPath=".status.atProvider.etcd.state"
// +kubebuilder:printcolumn:name="CONFIG",type="string",JSONPath=".status.atProvider.config.state"
// +kubebuilder:printcolumn:name="REMOVABLE",type="string",JSONPath=".status.conditions[?(@.type=='Removable')].reason"
// +kubebuilder:printcolumn:name="REMOVAL",type="string",JSONPath=".status.conditions[?(@.type=='Removal')].reason"
// +kubebuilder:printcolumn:name="CLUSTER",type="string",JSONPath=".spec.forProvider.clusterRef.name",priority=1
// +kubebuilder:printcolumn:name="UUID",type="string",JSONPath=".status.atProvider.uuid",priority=1
// +kubebuilder:printcolumn:name="NODE",type="string",JSONPath=".status.atProvider.nodeName",priority=1
// +kubebuilder:printcolumn:name="AGE",type="date",JSONPath=".metadata.creationTimestamp"
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 63",message="metadata.name of a TalosMachine must be at most 63 characters: it is the default hostname"
// +kubebuilder:validation:XValidation:rule="has(self.spec) && has(self.spec.forProvider)",message="spec.forProvider must be set: the cluster, the role, the address and the install disk of the machine"
type TalosMachine struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +optional
	Spec   TalosMachineSpec   `json:"spec"`
	Status TalosMachineStatus `json:"status,omitempty"`
}

// TalosMachineList is a list of TalosMachines.
//
// +kubebuilder:object:root=true
type TalosMachineList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []TalosMachine `json:"items"`
}

// TalosMachine type metadata.
var (
	TalosMachineKind             = reflect.TypeFor[TalosMachine]().Name()
	TalosMachineGroupKind        = schema.GroupKind{Group: Group, Kind: TalosMachineKind}
	TalosMachineGroupVersionKind = SchemeGroupVersion.WithKind(TalosMachineKind)
)

// ClusterName returns the name of the machine's TalosCluster. It is empty until the cluster selector is resolved.
func (m *TalosMachine) ClusterName() string {
	if m.Spec.ForProvider.ClusterRef == nil {
		return ""
	}
	return m.Spec.ForProvider.ClusterRef.Name
}

// IsApprovedControlPlane reports whether the machine is an approved control plane node of the named cluster. Only approved machines can
// be etcd members. A machine that is being deleted counts until its object is gone.
func (m *TalosMachine) IsApprovedControlPlane(cluster string) bool {
	return m.Spec.ForProvider.Role == RoleControlPlane && m.Spec.ForProvider.Approved && m.ClusterName() == cluster
}

// IsVoteless reports whether the last observed etcd member list shows that the machine is a learner or is not a member. It returns false
// if the status is missing, for example after a restore from a backup.
func (m *TalosMachine) IsVoteless() bool {
	e := m.Status.AtProvider.Etcd
	return e != nil && (e.State == EtcdAbsent || e.State == EtcdRemoved || e.State == EtcdLearner)
}

func init() {
	SchemeBuilder.Register(&TalosMachine{}, &TalosMachineList{})
}
