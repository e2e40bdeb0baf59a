package v1alpha1

import (
	"reflect"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// MachineRole is what a machine does in its cluster.
// +kubebuilder:validation:MaxLength=253
// +kubebuilder:validation:XValidation:rule="self in ['controlplane', 'worker']",message="must be controlplane or worker"
type MachineRole string

// Roles of a machine.
const (
	// RoleControlPlane machines run etcd and the Kubernetes control plane.
	RoleControlPlane MachineRole = "controlplane"
	// RoleWorker machines run workloads only.
	RoleWorker MachineRole = "worker"
)

// TalosMachineParameters are what a user declares of a Talos machine.
//
// +kubebuilder:validation:XValidation:rule="has(self.clusterRef) || has(self.clusterSelector)",message="one of spec.forProvider.clusterRef and spec.forProvider.clusterSelector must be set"
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.clusterRef) || (has(self.clusterRef) && self.clusterRef.name == oldSelf.clusterRef.name)",messageExpression="'spec.forProvider.clusterRef is immutable and cannot become ' + (has(self.clusterRef) ? self.clusterRef.name : 'unset') + '. To move the machine to another cluster, delete this TalosMachine and declare the machine again'",message="spec.forProvider.clusterRef is immutable. To move the machine to another cluster, delete this TalosMachine and declare the machine again"
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.approved) || !oldSelf.approved || (has(self.approved) && self.approved)",message="spec.forProvider.approved cannot go back to false: the machine has its configuration. To remove the machine, delete the TalosMachine"
// +kubebuilder:validation:XValidation:rule="has(self.role)",message="role must be set: controlplane or worker"
// +kubebuilder:validation:XValidation:rule="has(self.address)",message="address must be set: an IP address or a host name, such as 192.0.2.11"
// +kubebuilder:validation:XValidation:rule="has(self.install)",message="install must be set: either install.disk, such as /dev/sda, or install.diskSelector"
type TalosMachineParameters struct {
	// ClusterRef names the TalosCluster, in the same namespace, that the machine belongs to.
	// +optional
	ClusterRef *ClusterReference `json:"clusterRef,omitempty"`

	// ClusterSelector selects the TalosCluster, in the same namespace, by its labels. The name that it finds is written
	// to clusterRef.
	// +optional
	ClusterSelector *xpv2.Selector `json:"clusterSelector,omitempty"`

	// Role of the machine: controlplane or worker. Immutable.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec.forProvider.role is immutable. To change the role, delete this TalosMachine and declare the machine again"
	Role MachineRole `json:"role"`

	// Approved says that the machine may be given its configuration. Nothing is sent to a machine before it is true.
	// It cannot be taken back.
	// +optional
	Approved bool `json:"approved,omitempty"`

	// Address of the machine's Talos API: an IP address or a host name, with a port if it is not 50000.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="isIP(self) || self.matches('^[[][0-9A-Fa-f:.]+[]](:[0-9]+)?$') || (self.matches('^[0-9A-Za-z]([-0-9A-Za-z.]*[0-9A-Za-z.])?(:[0-9]+)?$') && (!self.matches('^[0-9.]+(:[0-9]+)?$') || isIP(self.split(':')[0])))",message="must be an IP address or a host name, with a port if it is not 50000, such as 192.0.2.11 or [2001:db8::11]:50001"
	Address string `json:"address"`

	// UUID pins the machine by its SMBIOS UUID. Without it, the UUID that is seen when the machine gets its first
	// configuration is pinned.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{12}$') && !self.matches('^[0-]+$') && !self.matches('^[fF-]+$')",message="must be the SMBIOS UUID of one machine, such as 4c4c4544-0044-4a10-8030-b9c04f303733. All zeros or all Fs means that its maker set no UUID"
	UUID string `json:"uuid,omitempty"`

	// MaintenanceFingerprint pins the certificate that the machine serves in maintenance mode. Use the SPKI fingerprint in the last
	// "server certificate issued" line on the console. Talos replaces the certificate during each boot, usually just after it has
	// printed an example talosctl command, so the fingerprint in that command is outdated.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9A-Za-z+/]{43}=$')",message="must be the fingerprint that Talos prints on the machine's console: the base64 of a SHA-256, 44 characters"
	MaintenanceFingerprint string `json:"maintenanceFingerprint,omitempty"`

	// Hostname of the machine. Default: the name of the TalosMachine.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-z]([-0-9a-z]{0,61}[0-9a-z])?$')",message="must be one label of a host name: at most 63 lower-case letters, digits and hyphens, without dots"
	Hostname string `json:"hostname,omitempty"`

	// Install selects the disk that the Talos installer overwrites. Required. It has no effect on a machine that already has Talos on
	// a disk, which includes a machine after a reset or removal: Talos skips the installer there.
	// +optional
	Install MachineInstall `json:"install"`

	// Node is what the machine's Kubernetes Node carries.
	// +optional
	Node MachineNode `json:"node,omitzero"`

	// ConfigPatches change the configuration of this machine, after those of its cluster, in order.
	// +optional
	// +kubebuilder:validation:MaxItems=64
	ConfigPatches []ConfigPatch `json:"configPatches,omitempty"`

	// Drain says how the machine's Node is drained before a removal or a reboot.
	// +optional
	Drain MachineDrain `json:"drain,omitzero"`

	// Reset says what a removal wipes.
	// +optional
	Reset MachineReset `json:"reset,omitzero"`

	// Unreachable says what a removal does with a machine that does not answer.
	// +optional
	Unreachable MachineUnreachable `json:"unreachable,omitzero"`
}

// A ClusterReference names a TalosCluster in the same namespace.
//
// +kubebuilder:validation:XValidation:rule="has(self.name)",message="name must be set: the name of a TalosCluster in the same namespace"
type ClusterReference struct {
	// Name of the TalosCluster.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-z]([-0-9a-z.]*[0-9a-z])?$')",message="must be the name of a TalosCluster in the same namespace"
	Name string `json:"name"`
}

// MachineInstall says where Talos is installed.
//
// +kubebuilder:validation:XValidation:rule="has(self.disk) != has(self.diskSelector)",messageExpression="(has(self.disk) ? 'disk ' + self.disk + ' and a diskSelector are set' : 'neither disk nor diskSelector is set') + '. Set exactly one of them, such as disk: /dev/sda'",message="exactly one of disk, such as /dev/sda, and diskSelector must be set"
type MachineInstall struct {
	// Disk is the device path, such as /dev/sda.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^/dev/[0-9A-Za-z_][0-9A-Za-z_.:@+=-]*(/[0-9A-Za-z_][0-9A-Za-z_.:@+=-]*)*$')",message="must be the path of a device, such as /dev/sda"
	Disk string `json:"disk,omitempty"`

	// DiskSelector selects the disk by what is known of it.
	// +optional
	DiskSelector *DiskSelector `json:"diskSelector,omitempty"`
}

// A DiskSelector selects a disk; every field that is set must match.
//
// +kubebuilder:validation:XValidation:rule="has(self.size) || has(self.model) || has(self.serial) || has(self.wwid) || has(self.type) || has(self.busPath)",message="must set at least one of size, model, serial, wwid, type and busPath: an empty one would select any disk"
type DiskSelector struct {
	// Size condition, such as ">= 100GB".
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^(?i) *(<=|>=|<|>|==)? *([0-9][0-9,]*[.]?[0-9]*|[.][0-9]+) *([kmgtpe]i?)?b? *$')",message="must be a size, or a condition on it, such as >= 100GB"
	Size string `json:"size,omitempty"`
	// Model of the disk; `*` matches anything.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^[^[:cntrl:]]+$')",message="must be text of one line, in which * matches anything"
	Model string `json:"model,omitempty"`
	// Serial number; `*` matches anything.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^[^[:cntrl:]]+$')",message="must be text of one line, in which * matches anything"
	Serial string `json:"serial,omitempty"`
	// WWID of the disk; `*` matches anything.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^[^[:cntrl:]]+$')",message="must be text of one line, in which * matches anything"
	WWID string `json:"wwid,omitempty"`
	// Type of the disk: ssd, hdd, nvme or sd.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self in ['ssd', 'hdd', 'nvme', 'sd']",message="must be ssd, hdd, nvme or sd"
	Type string `json:"type,omitempty"`
	// BusPath of the disk; `*` matches anything.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^[^[:cntrl:]]+$')",message="must be text of one line, in which * matches anything"
	BusPath string `json:"busPath,omitempty"`
}

// MachineNode is what the Kubernetes Node of a machine carries. What its machine may not set itself, such as the label
// node-role.kubernetes.io/worker, is set by the provider.
type MachineNode struct {
	// Labels of the Node.
	// +optional
	Labels map[string]string `json:"labels,omitempty"`
	// Annotations of the Node.
	// +optional
	Annotations map[string]string `json:"annotations,omitempty"`
	// Taints of the Node.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:XValidation:rule="self.effect in ['NoSchedule', 'PreferNoSchedule', 'NoExecute']",messageExpression="'effect ' + self.effect + ' must be NoSchedule, PreferNoSchedule or NoExecute'",message="effect must be NoSchedule, PreferNoSchedule or NoExecute"
	Taints []corev1.Taint `json:"taints,omitempty"`
}

// MachineReset says what a removal wipes.
type MachineReset struct {
	// Wipe lists further volumes to wipe besides STATE and EPHEMERAL, by the labels that Talos gives them, such as META
	// or u-data. STATE and EPHEMERAL are always wiped: a machine that keeps one of them keeps old etcd data or keys.
	// User volumes that are not listed here keep their data, and Talos stays installed.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=253
	// +kubebuilder:validation:items:XValidation:rule="self in ['META', 'STATE', 'EPHEMERAL', 'IMAGECACHE', 'ETCD', 'CRI', 'KUBELET', 'LOG'] || self.matches('^[ursxe]-[0-9A-Za-z]([-0-9A-Za-z]*[0-9A-Za-z])?$')",message="must be the label of a Talos volume (META, STATE, EPHEMERAL, IMAGECACHE, ETCD, CRI, KUBELET or LOG) or of your own volume, such as u-data"
	Wipe []string `json:"wipe,omitempty"`
}

// UnreachablePolicy says what the removal of a machine does while the machine does not answer.
// +kubebuilder:validation:MaxLength=253
// +kubebuilder:validation:XValidation:rule="self in ['Wait', 'RemoveMember']",message="must be Wait or RemoveMember"
type UnreachablePolicy string

// Policies for machines that do not answer.
const (
	// UnreachableWait waits for the machine, and says so.
	UnreachableWait UnreachablePolicy = "Wait"
	// UnreachableRemoveMember removes the machine's etcd member through a healthy one if the gate holds, and its Node.
	// The TalosMachine stays until the machine comes back and is reset, or until a person accepts an unwiped disk.
	UnreachableRemoveMember UnreachablePolicy = "RemoveMember"
)

// MachineUnreachable says what a removal does with a machine that does not answer.
type MachineUnreachable struct {
	// Policy: Wait (default) or RemoveMember.
	// +optional
	// +kubebuilder:default=Wait
	Policy UnreachablePolicy `json:"policy,omitempty"`
}

// TalosMachineObservation is what is observed of a Talos machine.
type TalosMachineObservation struct {
	// Cordoned is true while the provider has cordoned the machine's Node, as far as that was last seen.
	// +optional
	Cordoned bool `json:"cordoned,omitempty"`
	// UUID is the machine's SMBIOS UUID.
	// +optional
	UUID string `json:"uuid,omitempty"`
	// BootID changes with every boot.
	// +optional
	BootID string `json:"bootID,omitempty"`
	// TalosVersion that runs.
	// +optional
	TalosVersion string `json:"talosVersion,omitempty"`
	// EarlierTalosVersion ran before the last upgrade, and is what the machine goes back to.
	// +optional
	EarlierTalosVersion string `json:"earlierTalosVersion,omitempty"`
	// Schematic of the image factory that the running image was made from.
	// +optional
	Schematic string `json:"schematic,omitempty"`
	// Stage of the machine as Talos names it: maintenance, installing, booting, running, rebooting, resetting, upgrading; and
	// unknown while it does not answer.
	// +optional
	Stage string `json:"stage,omitempty"`
	// Install is the progress of the machine from its first configuration until it has joined the cluster. It is unset at other times.
	// +optional
	Install *MachineInstallObservation `json:"install,omitempty"`
	// NodeName is the name under which the machine's kubelet runs: that of its Kubernetes Node.
	// +optional
	NodeName string `json:"nodeName,omitempty"`
	// Addresses of the machine's Kubernetes Node.
	// +optional
	// +listType=set
	Addresses []string `json:"addresses,omitempty"`
	// Etcd is what is observed of the machine's etcd member. Control planes only.
	// +optional
	Etcd *MachineEtcdObservation `json:"etcd,omitempty"`
	// Config is what is observed of the machine's configuration.
	// +optional
	Config MachineConfigObservation `json:"config,omitempty"`
	// Removal is the state of the removal of a machine that is being deleted.
	// +optional
	Removal *RemovalObservation `json:"removal,omitempty"`
	// BlockedDrain lists the pods that block the drain of the machine's Node. It is set only while the drain is blocked.
	// +optional
	BlockedDrain *BlockedDrain `json:"blockedDrain,omitempty"`
}

// MachineEtcdObservation is what is observed of the etcd member of a machine.
type MachineEtcdObservation struct {
	// MemberID in hexadecimal.
	// +optional
	MemberID string `json:"memberID,omitempty"`
	// Voter is true if the member has a vote.
	// +optional
	Voter bool `json:"voter,omitempty"`
	// Healthy is yes, no or unknown.
	// +kubebuilder:validation:Enum=yes;no;unknown
	Healthy string `json:"healthy"`
	// State in one word for people: voter, learner, unhealthy, absent, removed or unknown.
	// +optional
	State string `json:"state,omitempty"`
	// Blocked is true if the member cannot start, although the machine is running. The Ready condition has the cause and the next step.
	// +optional
	Blocked bool `json:"blocked,omitempty"`
	// Since is when the member was first seen in this state.
	// +optional
	Since *metav1.Time `json:"since,omitempty"`
}

// Stages of a machine besides those of a configured one.
const (
	// StageMaintenance is a blank machine.
	StageMaintenance = "maintenance"
	// StageUnknown is a machine that does not answer as itself.
	StageUnknown = "unknown"
)

// States of a machine's etcd member that say that it has no vote.
const (
	// EtcdLearner is a member that has joined and has no vote yet.
	EtcdLearner = "learner"
	// EtcdAbsent is a machine that the members of etcd do not know.
	EtcdAbsent = "absent"
	// EtcdRemoved is a machine whose etcd tries to run although the members of etcd do not know it.
	EtcdRemoved = "removed"
)

// ConfigState tells how a machine's configuration compares to the declared one.
// +kubebuilder:validation:Enum=InSync;Drifted;Trying;Reverted;Staged;NeedsReboot;VersionDiffers;Unknown
type ConfigState string

// States of a machine's configuration.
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

// MachineConfigObservation is what is observed of a machine's configuration.
type MachineConfigObservation struct {
	// State: InSync, Drifted, Trying, Reverted, Staged, NeedsReboot, VersionDiffers or Unknown.
	// +optional
	State ConfigState `json:"state,omitempty"`
	// ClusterGeneration is the metadata.generation of the TalosCluster that the configuration was last compared to.
	// +optional
	ClusterGeneration int64 `json:"clusterGeneration,omitempty"`
	// Kubelets is the newest version of Kubernetes that kubelets of the cluster could run when the configuration was last compared.
	// +optional
	Kubelets string `json:"kubelets,omitempty"`
	// Rotation is how far the rotation of an authority of the cluster was then; empty if there was none.
	// +optional
	Rotation string `json:"rotation,omitempty"`
	// APIServer is the version of the API server with which the machine was last seen to work. Empty for workers.
	// +optional
	APIServer string `json:"apiServer,omitempty"`
	// Images is the version of Kubernetes whose images the machine has fetched before the cluster is upgraded to it.
	// +optional
	Images string `json:"images,omitempty"`
	// Changed is when the machine was last seen to work with another configuration or version, and Took how long that took since it had
	// its turn.
	// +optional
	Changed *metav1.Time `json:"changed,omitempty"`
	// +optional
	Took *metav1.Duration `json:"took,omitempty"`
	// Diff from the running to the declared configuration, with every secret redacted.
	// +optional
	Diff string `json:"diff,omitempty"`
	// Contract is the version of Talos that the configuration was generated for, as long as it is not written down which one the cluster
	// began with.
	// +optional
	Contract string `json:"contract,omitempty"`
}

// RemovalObservation is the state of a removal.
type RemovalObservation struct {
	// Step that the removal is at.
	Step string `json:"step"`
	// Since when it is at that step.
	Since metav1.Time `json:"since"`
	// Irreversible is true once the machine has left etcd or was reset: from there is only forward.
	// +optional
	Irreversible bool `json:"irreversible,omitempty"`
	// MemberID of the machine's etcd member, in hexadecimal, as it was before the removal.
	// +optional
	MemberID string `json:"memberID,omitempty"`
	// Message says what is done, or what is waited for and what a person can do.
	// +optional
	Message string `json:"message,omitempty"`
}

// A TalosMachineSpec declares a Talos machine.
type TalosMachineSpec struct {
	xpv2.ManagedResourceSpec `json:",inline"`
	// +optional
	ForProvider TalosMachineParameters `json:"forProvider"`
}

// A TalosMachineStatus is what is observed of a Talos machine.
type TalosMachineStatus struct {
	xpv2.ManagedResourceStatus `json:",inline"`
	// AtProvider is what was observed.
	// +optional
	AtProvider TalosMachineObservation `json:"atProvider,omitempty"`
}

// A TalosMachine is one machine of a Talos cluster. Deleting it removes the machine from its cluster, safely, and leaves
// it blank in maintenance mode.
//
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

// Kind metadata of TalosMachine.
var (
	TalosMachineKind             = reflect.TypeFor[TalosMachine]().Name()
	TalosMachineGroupKind        = schema.GroupKind{Group: Group, Kind: TalosMachineKind}
	TalosMachineGroupVersionKind = SchemeGroupVersion.WithKind(TalosMachineKind)
)

// ClusterName is the name of the TalosCluster that the machine belongs to, or empty while a selector is not resolved.
func (m *TalosMachine) ClusterName() string {
	if m.Spec.ForProvider.ClusterRef == nil {
		return ""
	}
	return m.Spec.ForProvider.ClusterRef.Name
}

// Hostname is the declared hostname of the machine, or its default: the name of the object.
func (m *TalosMachine) Hostname() string {
	if h := m.Spec.ForProvider.Hostname; h != "" {
		return h
	}
	return m.GetName()
}

// IsApprovedControlPlane reports whether the machine counts as a control plane of the named cluster: its role says so and
// it is approved, since only an approved machine can have become a member of etcd. One that is being deleted counts
// until it is gone.
func (m *TalosMachine) IsApprovedControlPlane(cluster string) bool {
	return m.Spec.ForProvider.Role == RoleControlPlane && m.Spec.ForProvider.Approved && m.ClusterName() == cluster
}

// IsVoteless reports whether the members of etcd, when they were last heard, said that the machine has no vote among them: it never
// got as far as to join, or is a learner. A status that was lost says nothing.
func (m *TalosMachine) IsVoteless() bool {
	e := m.Status.AtProvider.Etcd
	return e != nil && (e.State == EtcdAbsent || e.State == EtcdRemoved || e.State == EtcdLearner)
}

func init() {
	SchemeBuilder.Register(&TalosMachine{}, &TalosMachineList{})
}
