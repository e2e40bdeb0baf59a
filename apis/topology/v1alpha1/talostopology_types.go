package v1alpha1

import (
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A TalosTopology is a whole Kubernetes cluster on Talos machines: its endpoint, its versions, its control planes and its
// pools of workers.
//
// +kubebuilder:object:root=true
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 50",message="metadata.name of a TalosTopology must be at most 50 characters: the names of its cluster and machines are made from it"
type TalosTopology struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec   TalosTopologySpec   `json:"spec"`
	Status TalosTopologyStatus `json:"status,omitempty"`
}

// A TalosTopologySpec declares a cluster and its machines.
//
// +kubebuilder:validation:XValidation:rule="has(self.secretsRef) == has(oldSelf.secretsRef) && (!has(self.secretsRef) || self.secretsRef == oldSelf.secretsRef)",message="spec.secretsRef is immutable: a cluster keeps the PKI that it was created with"
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.network) || (has(self.network) && self.network == oldSelf.network)",message="spec.network is immutable once set: Kubernetes cannot change its networks in place"
// +kubebuilder:validation:XValidation:rule="has(self.endpoint)",message="endpoint must be set: the https URL of the Kubernetes API of the cluster, such as https://192.0.2.10:6443"
// +kubebuilder:validation:XValidation:rule="has(self.versions)",message="versions.talos and versions.kubernetes must be set, such as v1.13.9 and v1.35.4"
// +kubebuilder:validation:XValidation:rule="has(self.controlPlanes)",message="controlPlanes must be set: a count and a list of machines"
// +kubebuilder:validation:XValidation:rule="!has(self.restoreFrom) || has(self.secretsRef)",message="restoreFrom needs secretsRef: a snapshot can only be used with the PKI of its cluster"
type TalosTopologySpec struct {
	// Endpoint is the https URL of the Kubernetes API of the cluster, as nodes and users reach it: a virtual IP, a load
	// balancer or, for a single control plane, the machine itself. For example https://192.0.2.10:6443.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^https://([0-9A-Za-z]([-0-9A-Za-z.]*[0-9A-Za-z])?|[[][0-9A-Fa-f:.]+[]]):([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])/?$') && (self.matches('^https://((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9]):') || !self.matches('^https://([^/]*[.])?[0-9]+:'))",message="must be an https URL with only a host and a port, such as https://192.0.2.10:6443"
	Endpoint string `json:"endpoint"`

	// Versions of Talos and Kubernetes that the machines should run.
	// +optional
	Versions v1alpha1.ClusterVersions `json:"versions"`

	// ControlPlanes of the cluster.
	// +optional
	ControlPlanes ControlPlanes `json:"controlPlanes"`

	// Pools of workers. Default: none.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=64
	Pools []Pool `json:"pools,omitempty"`

	// Removals names the machines that are to be removed from the cluster and left blank. A machine that merely vanishes
	// from its list is kept: only a name in here removes it. Removals are let through one at a time, in this order, when
	// the cluster is settled and what was added has joined. Whoever is named here is not created again, even if listed:
	// take the name out once its machine is gone.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=63
	// +kubebuilder:validation:items:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Removals []string `json:"removals,omitempty"`

	// Installer names the image that installs Talos. Without it, the official installer of versions.talos is used.
	// +optional
	Installer *v1alpha1.Installer `json:"installer,omitempty"`

	// Network of the cluster. Immutable once set.
	// +optional
	Network *v1alpha1.ClusterNetwork `json:"network,omitempty"`

	// CertSANs are further names and addresses that the Kubernetes API and Talos API certificates are valid for.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=512
	// +kubebuilder:validation:items:XValidation:rule="isIP(self) || (self.matches('^([*][.])?[0-9A-Za-z_]([-0-9A-Za-z_.]*[0-9A-Za-z_.])?$') && !self.matches('(^|[.])[0-9]+$'))",message="must be an IP address or a DNS name, such as api.example.org or *.example.org"
	CertSANs []string `json:"certSANs,omitempty"`

	// SecretsRef names a Secret in the namespace of the cluster with an existing Talos secrets bundle, to import the PKI
	// of a cluster that exists already. Immutable. Without it a new PKI is created, once.
	// +optional
	SecretsRef *v1alpha1.SecretsBundleReference `json:"secretsRef,omitempty"`

	// RestoreFrom starts the cluster from an etcd snapshot, for example after all control planes were lost. The topology must have the
	// namespace, the name and the PKI (secretsRef) of the original cluster. Default: etcd starts empty.
	// +optional
	RestoreFrom *v1alpha1.SnapshotReference `json:"restoreFrom,omitempty"`

	// Snapshots schedules etcd snapshots. The ProviderConfig specifies where they are stored. Default: no scheduled snapshots.
	// +optional
	Snapshots *v1alpha1.SnapshotSchedule `json:"snapshots,omitempty"`

	// ConfigPatches change the generated configuration of the machines in their scope, in order.
	// +optional
	// +kubebuilder:validation:MaxItems=64
	ConfigPatches []v1alpha1.ClusterConfigPatch `json:"configPatches,omitempty"`

	// Rollout says when and how fast a change of this declaration reaches the machines.
	// +optional
	Rollout v1alpha1.Rollout `json:"rollout,omitzero"`

	// ProviderConfigRef names the ProviderConfig, in the namespace of the cluster, or the ClusterProviderConfig that the
	// cluster and its machines use. Default: the ClusterProviderConfig default.
	// +optional
	ProviderConfigRef *xpv2.ProviderConfigReference `json:"providerConfigRef,omitempty"`
}

// ControlPlanes are the machines that run etcd and the Kubernetes control plane.
//
// +kubebuilder:validation:XValidation:rule="has(self.install) || self.machines.all(m, has(m.install))",message="install must be set: in spec.controlPlanes, or for each of its machines"
type ControlPlanes struct {
	// Count of control planes that the cluster has when nothing is being replaced: 1, 3 or 5. To replace one, list the new
	// one beside it, and name the old one in removals: it goes when the new one has joined, and never before.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self in [1, 3, 5]",message="must be 1, 3 or 5"
	Count int `json:"count"`

	Settings `json:",inline"`

	// Machines are the control planes.
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	Machines []Machine `json:"machines"`
}

// A Pool is a set of workers with common settings.
//
// +kubebuilder:validation:XValidation:rule="has(self.install) || (!has(self.from) && (!has(self.machines) || self.machines.all(m, has(m.install))))",message="install must be set: in the pool, or for each of its machines"
// +kubebuilder:validation:XValidation:rule="has(self.from) || !has(self.replicas) || self.replicas <= (has(self.machines) ? size(self.machines) : 0)",message="replicas of a pool cannot be more than the machines that it lists. List more machines, or lower replicas"
// +kubebuilder:validation:XValidation:rule="has(self.from) || has(self.machines)",message="a pool needs machines: list them in machines, or set from.inventory to the name of a TalosInventory"
// +kubebuilder:validation:XValidation:rule="!has(self.from) || has(self.from.inventory)",message="from.inventory of a pool must be the name of a TalosInventory"
// +kubebuilder:validation:XValidation:rule="!has(self.from) || has(self.replicas)",message="a pool with from needs replicas: the number of machines to take from the TalosInventory"
type Pool struct {
	// Name of the pool. It becomes the label topology.ichor.maesh.dev/pool of its TalosMachines.
	// +kubebuilder:validation:MaxLength=40
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`

	Settings `json:",inline"`

	// Replicas is how many of the machines run. Default: all. Whoever runs goes on, and the next ones of the list join; the others
	// wait in maintenance mode, and nothing is sent to them. A lower number removes machines as spec.removals does, the youngest
	// first, one at a time: they are drained, and wiped.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=512
	Replicas *int `json:"replicas,omitempty"`

	// From names machines that the pool takes besides those on its own list: as many as are missing to replicas, of those that are free
	// and approved there. Whoever was taken stays until replicas is lowered, also when the inventory changes.
	// +optional
	From *Source `json:"from,omitempty"`

	// Machines of the pool. They may be left out where from is set.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=512
	Machines []Machine `json:"machines,omitempty"`
}

// A Source is where a pool takes machines from.
type Source struct {
	// Inventory is the name of a TalosInventory in the namespace of the cluster.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$`
	Inventory string `json:"inventory"`

	// Selector says which of its machines are taken. Default: any.
	// +optional
	Selector *Selector `json:"selector,omitempty"`
}

// A Selector of machines.
type Selector struct {
	// MatchLabels are the labels that a machine must have in the inventory, all of them.
	// +optional
	// +kubebuilder:validation:MaxProperties=32
	MatchLabels map[string]string `json:"matchLabels,omitempty"`
}

// Settings of machines. Those of a machine win over those of its pool as a whole, but for node, whose labels, annotations
// and taints are added, and configPatches, which come after those of the pool.
type Settings struct {
	// Install says where Talos is installed.
	// +optional
	Install *v1alpha1.MachineInstall `json:"install,omitempty"`

	// Node is what the Kubernetes Nodes carry.
	// +optional
	Node *v1alpha1.MachineNode `json:"node,omitempty"`

	// ConfigPatches change the machine configuration, after those of the cluster, in order.
	// +optional
	// +kubebuilder:validation:MaxItems=64
	ConfigPatches []v1alpha1.ConfigPatch `json:"configPatches,omitempty"`

	// Drain says how a Node is drained before a removal or a reboot.
	// +optional
	Drain *v1alpha1.MachineDrain `json:"drain,omitempty"`

	// Reset says what a removal wipes.
	// +optional
	Reset *v1alpha1.MachineReset `json:"reset,omitempty"`

	// Unreachable says what a removal does with a machine that does not answer.
	// +optional
	Unreachable *v1alpha1.MachineUnreachable `json:"unreachable,omitempty"`
}

// A Machine is one machine of the cluster.
type Machine struct {
	// Name of the machine within the topology, such as cp-1: unique over control planes and all pools. Its TalosMachine is
	// named after the topology and the machine, such as prod-cp-1.
	// +kubebuilder:validation:MaxLength=40
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`

	// Address of the machine's Talos API: an IP address or a host name, with a port if it is not 50000.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="isIP(self) || self.matches('^[[][0-9A-Fa-f:.]+[]](:[0-9]+)?$') || (self.matches('^[0-9A-Za-z]([-0-9A-Za-z.]*[0-9A-Za-z.])?(:[0-9]+)?$') && (!self.matches('^[0-9.]+(:[0-9]+)?$') || isIP(self.split(':')[0])))",message="must be an IP address or a host name, with a port if it is not 50000, such as 192.0.2.11 or [2001:db8::11]:50001"
	Address string `json:"address"`

	// Approved says that the machine may be given its configuration. Nothing is sent to a machine before it is true. It
	// cannot be taken back. Default: false.
	// +optional
	Approved bool `json:"approved,omitempty"`

	// Zone that the machine is in. It becomes the label topology.kubernetes.io/zone of its Node.
	// +optional
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9]([-._A-Za-z0-9]*[A-Za-z0-9])?$`
	Zone string `json:"zone,omitempty"`

	// UUID pins the machine by its SMBIOS UUID.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{12}$') && !self.matches('^[0-]+$') && !self.matches('^[fF-]+$')",message="must be the SMBIOS UUID of one machine, such as 4c4c4544-0044-4a10-8030-b9c04f303733. All zeros or all Fs means that its maker set no UUID"
	UUID string `json:"uuid,omitempty"`

	// MaintenanceFingerprint pins the certificate that the machine shows in maintenance mode.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9A-Za-z+/]{43}=$')",message="must be the fingerprint that Talos prints on the machine's console: the base64 of a SHA-256, 44 characters"
	MaintenanceFingerprint string `json:"maintenanceFingerprint,omitempty"`

	// Hostname of the machine. Default: the name of its TalosMachine.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-z]([-0-9a-z]{0,61}[0-9a-z])?$')",message="must be one label of a host name: at most 63 lower-case letters, digits and hyphens, without dots"
	Hostname string `json:"hostname,omitempty"`

	Settings `json:",inline"`
}

// A TalosTopologyStatus is what is observed of a topology.
type TalosTopologyStatus struct {
	// Cluster is the name of the TalosCluster, in the namespace of the topology or of its claim.
	// +optional
	Cluster string `json:"cluster,omitempty"`

	// ControlPlanes counts the control planes that are composed.
	// +optional
	ControlPlanes Counts `json:"controlPlanes,omitempty"`

	// Workers counts the workers that are composed.
	// +optional
	Workers Counts `json:"workers,omitempty"`

	// UpToDate is how many machines run what is declared, of all that are approved.
	// +optional
	UpToDate string `json:"upToDate,omitempty"`

	// Versions that the machines run, and those that are declared if they run others.
	// +optional
	Versions VersionsSummary `json:"versions,omitempty"`

	// Kept names the machines that are kept although they are not listed.
	// +optional
	// +listType=set
	Kept []string `json:"kept,omitempty"`

	// Removing is the name of the machine whose removal is let through now.
	// +optional
	Removing string `json:"removing,omitempty"`

	// LookedAt is when the topology was looked at last, to the minute, while Crossplane leaves out changes of its parts (Responsive=False).
	// Crossplane begins to listen again with the next change after its break, and this is one.
	// +optional
	LookedAt *metav1.Time `json:"lookedAt,omitempty"`
}

// A VersionsSummary is what a cluster runs, such as v1.35.4, or v1.34.2 -> v1.35.4 if the second one is declared.
type VersionsSummary struct {
	// Talos on the machines.
	// +optional
	Talos string `json:"talos,omitempty"`
	// Kubernetes on the machines.
	// +optional
	Kubernetes string `json:"kubernetes,omitempty"`
}

// Counts of machines.
type Counts struct {
	// Composed is how many there are, with those that are kept.
	Composed int `json:"composed"`
	// Ready is how many of them are ready.
	Ready int `json:"ready"`
	// Summary is both, as ready/composed.
	Summary string `json:"summary"`
}
