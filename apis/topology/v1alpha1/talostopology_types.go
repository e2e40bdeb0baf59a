package v1alpha1

import (
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A TalosTopology describes a whole Kubernetes cluster on Talos machines: its endpoint, versions, control plane nodes and worker pools.
// Crossplane composes a TalosCluster and its TalosMachines from it.
// +kubebuilder:object:root=true
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 50",message="metadata.name of a TalosTopology must be at most 50 characters: the names of its cluster and machines are derived from it"
type TalosTopology struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec   TalosTopologySpec   `json:"spec"`
	Status TalosTopologyStatus `json:"status,omitempty"`
}

// Crossplane copies a claim to its composite with server-side apply. If that prunes the last field of an object, the API server stores null
// and then refuses the write. An object that may be empty is therefore nullable if null means the same, and atomic otherwise. The rollout
// has a default, which replaces null.

// A TalosTopologySpec defines the desired state of a cluster and its machines.
// +kubebuilder:validation:XValidation:rule="has(self.secretsRef) == has(oldSelf.secretsRef) && (!has(self.secretsRef) || (self.secretsRef.name == oldSelf.secretsRef.name && self.secretsRef.key == oldSelf.secretsRef.key))",message="spec.secretsRef is immutable: a cluster keeps the PKI that it was created with"
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.network) || (has(self.network) && self.network == oldSelf.network)",message="spec.network is immutable once set: Kubernetes cannot change its networks in place"
// +kubebuilder:validation:XValidation:rule="has(self.endpoint) || (has(self.controlPlanes) && has(self.controlPlanes.from) && has(self.controlPlanes.from.class))",message="endpoint must be set: the https URL of the Kubernetes API of the cluster, such as https://192.0.2.10:6443"
// +kubebuilder:validation:XValidation:rule="has(self.versions) || (has(self.controlPlanes) && has(self.controlPlanes.from) && has(self.controlPlanes.from.class))",message="versions.talos and versions.kubernetes must be set, such as v1.13.9 and v1.35.4"
// +kubebuilder:validation:XValidation:rule="has(self.controlPlanes)",message="controlPlanes must be set: a count, and a list of machines or a class"
// +kubebuilder:validation:XValidation:rule="!has(self.restoreFrom) || has(self.secretsRef)",message="restoreFrom requires secretsRef: a snapshot can only be used with the PKI of its cluster"
type TalosTopologySpec struct {
	// Endpoint is the HTTPS URL, with a port, at which nodes and users reach the Kubernetes API, such as https://192.0.2.10:6443. Use a
	// virtual IP, a load balancer or the address of the only control plane node. Required unless controlPlanes.from.class is set.
	// Default: the endpoint of that class. If the class has none, the VMs are created and the cluster waits for this field.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^https://([0-9A-Za-z]([-0-9A-Za-z.]*[0-9A-Za-z])?|[[][0-9A-Fa-f:.]+[]]):([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])/?$') && (self.matches('^https://((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9]):') || !self.matches('^https://([^/]*[.])?[0-9]+:'))",message="must be an https URL with only a host and a port, such as https://192.0.2.10:6443"
	Endpoint string `json:"endpoint,omitempty"`

	// Site selects an entry in spec.sites of a ClusterProviderConfig. The provider reaches the machines and the endpoint through its proxy.
	// A change requires permission to approve machines. Default: the provider connects directly.
	// +optional
	Site v1alpha1.SiteName `json:"site,omitempty"`

	// Versions specifies the desired Talos and Kubernetes versions. Raising a version starts a rolling upgrade. Required unless
	// the class of controlPlanes has versions.
	// +optional
	Versions v1alpha1.ClusterVersions `json:"versions,omitzero"`

	// ConfigVersion is the Talos minor version whose configuration form and defaults the machines get, such as v1.14. An upgrade does not
	// change it. Raise it in a separate edit after the upgrade, with `ichorctl convert`. That reboots every machine. Default:
	// secretsRef.talosVersion, or the Talos version that the cluster was created with.
	// +optional
	ConfigVersion v1alpha1.ConfigVersion `json:"configVersion,omitempty"`

	// ControlPlanes specifies the control plane nodes and their common settings. Required.
	// +optional
	ControlPlanes ControlPlanes `json:"controlPlanes"`

	// Pools lists the worker pools. Default: none.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=64
	Pools []Pool `json:"pools,omitempty"`

	// Removals lists the machines to remove from the cluster and reset to maintenance mode. Deleting a machine from its list does not remove
	// it; you must name it here. Machines are removed one at a time, in this order, after the cluster is stable and all added machines have
	// joined. A machine that is named here is not created again, even if it is still listed. Delete the name after the machine is gone.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=63
	// +kubebuilder:validation:items:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Removals []string `json:"removals,omitempty"`

	// Installer selects the Talos installer image. Set image, or schematic, or any of extensions, kernelArgs and overlay. Default: each
	// machine keeps the schematic that it booted with.
	// +optional
	Installer *v1alpha1.Installer `json:"installer,omitempty"`

	// Network configures the pod and Service networks, the DNS domain and the CNI. Immutable once set.
	// +optional
	Network *v1alpha1.ClusterNetwork `json:"network,omitempty"`

	// CertSANs lists additional DNS names and IP addresses for the Kubernetes API and Talos API certificates.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=512
	// +kubebuilder:validation:items:XValidation:rule="isIP(self) || (self.matches('^([*][.])?[0-9A-Za-z_]([-0-9A-Za-z_.]*[0-9A-Za-z_.])?$') && !self.matches('(^|[.])[0-9]+$'))",message="must be an IP address or a DNS name, such as api.example.org or *.example.org"
	CertSANs []string `json:"certSANs,omitempty"`

	// SecretsRef references a Talos secrets bundle (`talosctl gen secrets`) in a Secret in the namespace of the cluster. Use it to import
	// the PKI of an existing cluster. Only talosVersion can change. Default: the provider generates a new PKI once.
	// +optional
	SecretsRef *v1alpha1.SecretsBundleReference `json:"secretsRef,omitempty"`

	// RestoreFrom bootstraps the cluster from an etcd snapshot, for example after all control plane nodes were lost. The topology must have
	// the namespace, the name and the PKI (secretsRef) of the original cluster. Default: etcd starts empty.
	// +optional
	// +structType=atomic
	RestoreFrom *v1alpha1.SnapshotReference `json:"restoreFrom,omitempty"`

	// SkipRestoreOf confirms that etcd starts empty although the store has snapshots of this cluster ID. Set it to the name of the latest
	// snapshot, which the condition ClusterReady shows. It does not cover later snapshots. Default: such a cluster is not bootstrapped.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	SkipRestoreOf string `json:"skipRestoreOf,omitempty"`

	// Credentials lists additional client credentials with limited rights. The provider publishes each entry in its own Secret and renews
	// it like the connection Secret. Removing an entry deletes its Secret, but does not revoke copies. Default: none.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=8
	Credentials []v1alpha1.LimitedCredentials `json:"credentials,omitempty"`

	// RetiredEncryptionKeys names the keys for the encryption of Kubernetes Secrets that a patch may remove, such as the original key2.
	// Add a name only after you have rewritten all Secrets with another key. At most 16 entries.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=253
	RetiredEncryptionKeys []string `json:"retiredEncryptionKeys,omitempty"`

	// Snapshots schedules etcd snapshots. The provider config specifies where they are stored. Default: every six hours, if the provider
	// config has a snapshot store.
	// +optional
	Snapshots *v1alpha1.SnapshotSchedule `json:"snapshots,omitempty"`

	// Vars defines variables for the patches and add-ons that set substitute. A name consists of letters, digits and underscores. A value
	// is one line of at most 1024 characters, and is not confidential.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	// +nullable
	Vars map[string]string `json:"vars,omitempty"`

	// ConfigPatches are applied in order to the generated configuration of the machines in their scope.
	// +optional
	// +kubebuilder:validation:MaxItems=64
	ConfigPatches []v1alpha1.ClusterConfigPatch `json:"configPatches,omitempty"`

	// Addons lists manifests that the provider applies once, in order, as soon as the Kubernetes API responds. Each add-on starts when the
	// previous one is ready. The provider never updates or deletes a finished add-on. The add-ons of the class of controlPlanes come
	// first, and an entry with the same name replaces one of those. Default: none.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=16
	Addons []v1alpha1.Addon `json:"addons,omitempty"`

	// Rollout controls when and how fast spec changes are applied to the machines. The provider updates the control plane nodes one at a
	// time, then one worker, then the remaining workers. The rollout stops at the first machine that fails its health checks.
	// +optional
	// +kubebuilder:default={}
	Rollout v1alpha1.Rollout `json:"rollout,omitzero"`

	// ProviderConfigRef references the provider config of the cluster and its machines: a ProviderConfig in the namespace of the cluster, or
	// a ClusterProviderConfig. Default: the ClusterProviderConfig named default.
	// +optional
	ProviderConfigRef *xpv2.ProviderConfigReference `json:"providerConfigRef,omitempty"`
}

// ControlPlanes are the machines that run etcd and the Kubernetes control plane.
//
// +kubebuilder:validation:XValidation:rule="has(self.install) || !has(self.machines) || self.machines.all(m, has(m.install))",message="install must be set: in spec.controlPlanes, or for each of its machines"
// +kubebuilder:validation:XValidation:rule="has(self.machines) || has(self.from)",message="controlPlanes needs machines: list them in machines, or set from.inventory or from.class"
// +kubebuilder:validation:XValidation:rule="has(self.install) || !has(self.from) || has(self.from.class)",message="install must be set in spec.controlPlanes for machines from an inventory"
type ControlPlanes struct {
	// Count is the number of control plane nodes outside of a replacement: 1, 3 or 5. To replace a node, add the new machine to machines and
	// name the old one in spec.removals. A healthy machine is removed after the new one has joined. A failed machine is removed as soon as
	// the new one is approved. Required.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self in [1, 3, 5]",message="must be 1, 3 or 5"
	Count int `json:"count"`

	// AllowScheduling lets any pod run on the control plane nodes, by removing their taint. A cluster without workers needs it. Default:
	// false.
	// +optional
	AllowScheduling bool `json:"allowScheduling,omitempty"`

	Settings `json:",inline"`

	// From supplies machines when fewer than count are listed. Those of a TalosInventory are named cp- and the name of their entry. The VMs
	// of a TalosMachineClass are named cp-1, cp-2 and so on. If you reduce count, the most recently added machines are removed, one at a
	// time. With a class, outdated and unready machines go first, and then those in the most crowded failure domain.
	// +optional
	From *Source `json:"from,omitempty"`

	// Machines lists the control plane nodes. Required unless from is set.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	Machines []Machine `json:"machines,omitempty"`
}

// Class returns the name of the class of the control plane, or an empty string.
func (c ControlPlanes) Class() string {
	if c.From == nil {
		return ""
	}
	return c.From.Class
}

// A Pool is a set of workers with common settings.
//
// +kubebuilder:validation:XValidation:rule="has(self.install) || ((!has(self.from) || has(self.from.class)) && (!has(self.machines) || self.machines.all(m, has(m.install))))",message="install must be set: in the pool, or for each of its machines"
// +kubebuilder:validation:XValidation:rule="has(self.from) || !has(self.replicas) || self.replicas <= (has(self.machines) ? size(self.machines) : 0)",message="replicas cannot exceed the number of machines in the pool. List more machines, or lower replicas"
// +kubebuilder:validation:XValidation:rule="has(self.from) || has(self.machines)",message="a pool needs machines: list them in machines, or set from.inventory or from.class"
// +kubebuilder:validation:XValidation:rule="!has(self.from) || has(self.from.inventory) != has(self.from.class)",message="from of a pool must set exactly one of inventory, the name of a TalosInventory, and class, the name of a TalosMachineClass"
// +kubebuilder:validation:XValidation:rule="!has(self.from) || (has(self.from.class) ? !has(self.from.selector) : !has(self.from.parameters))",message="from.selector requires from.inventory, and from.parameters requires from.class"
// +kubebuilder:validation:XValidation:rule="!has(self.repair) || (has(self.from) && has(self.from.class))",message="repair requires from.class, because it replaces a dead worker with a new VM"
// +kubebuilder:validation:XValidation:rule="!has(self.from) || has(self.replicas)",message="a pool that sets from must also set replicas: the number of machines to run"
type Pool struct {
	// Name is the name of the pool. It sets the topology.ichor.maesh.dev/pool label of the pool's TalosMachines. Required.
	// +kubebuilder:validation:MaxLength=40
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`

	Settings               `json:",inline"`
	v1alpha1.WorkerUpdates `json:",inline"`

	// Replicas is the number of machines to run, from 0 to 512. Machines that are already in the cluster stay in it, and further machines
	// join in list order. Unused machines remain in maintenance mode. If you reduce replicas, the provider drains and wipes the most
	// recently added machines, one at a time, as for spec.removals. With a class, outdated and unready machines go first, and then those
	// in the most crowded failure domain. Required if from is set. Default: all listed machines.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=512
	Replicas *int `json:"replicas,omitempty"`

	// From supplies machines when the pool lists fewer machines than replicas. A TalosInventory supplies free, approved machines, which
	// stay in the pool until you reduce replicas, even if the inventory changes. A TalosMachineClass creates VMs.
	// +optional
	From *Source `json:"from,omitempty"`

	// Repair replaces dead workers automatically, one at a time. It requires from.class. Default: no repairs.
	// +optional
	Repair *Repair `json:"repair,omitempty"`

	// Machines lists the machines of the pool. Required unless from is set.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=512
	Machines []Machine `json:"machines,omitempty"`
}

// A Source specifies the inventory or the class that supplies machines to a pool or to the control plane.
//
// +kubebuilder:validation:XValidation:rule="has(self.inventory) != has(self.class)",message="from must set exactly one of inventory, the name of a TalosInventory, and class, the name of a TalosMachineClass"
// +kubebuilder:validation:XValidation:rule="has(self.class) ? !has(self.selector) : !has(self.parameters)",message="from.selector requires from.inventory, and from.parameters requires from.class"
type Source struct {
	// Inventory is the name of a TalosInventory in the namespace of the cluster. Required unless class is set.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$`
	Inventory string `json:"inventory,omitempty"`

	// Selector restricts which inventory machines are used. Default: any machine.
	// +optional
	// +structType=atomic
	Selector *Selector `json:"selector,omitempty"`

	// Class is the name of a TalosMachineClass. Its machines are named after the pool, such as workers-1. Required unless inventory is set.
	// +optional
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$`
	Class string `json:"class,omitempty"`

	// Parameters sets the parameters that the class declares. A change replaces the affected VMs, one at a time. Default: the defaults of
	// the class.
	// +optional
	// +kubebuilder:validation:MaxProperties=32
	// +nullable
	Parameters *map[string]intstr.IntOrString `json:"parameters,omitempty"`
}

// A Selector selects inventory machines by label.
type Selector struct {
	// MatchLabels are the labels that a machine must have in the inventory. All labels must match.
	// +optional
	// +kubebuilder:validation:MaxProperties=32
	MatchLabels map[string]string `json:"matchLabels,omitempty"`
}

// Settings are the machine settings of a pool, the control plane or a single machine. A field that is set on a machine replaces the field
// of its pool, with these exceptions. Variables, extensions, and Node labels, annotations and taints are merged, and configPatches are
// appended.
type Settings struct {
	// Install selects the disk that the Talos installer overwrites. Required on each machine or on its pool or controlPlanes. The value on a
	// machine takes precedence.
	// +optional
	Install *v1alpha1.MachineInstall `json:"install,omitempty"`

	// Installer selects the Talos installer image. The value on a machine replaces that of its pool or controlPlanes, which replaces
	// spec.installer. Extensions from the three levels add up.
	// +optional
	Installer *v1alpha1.Installer `json:"installer,omitempty"`

	// Node specifies the labels, annotations and taints of the Kubernetes Node. Values on a machine are merged with those of its pool or
	// controlPlanes.
	// +optional
	// +nullable
	Node *v1alpha1.MachineNode `json:"node,omitempty"`

	// Vars defines variables for the patches that set substitute. A variable of a machine replaces that of its pool or controlPlanes,
	// which replaces that of spec.vars.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	// +nullable
	Vars map[string]string `json:"vars,omitempty"`

	// ConfigPatches are applied to the machine configuration in order: first those of the cluster, then those of the pool or controlPlanes,
	// then those of the machine.
	// +optional
	// +kubebuilder:validation:MaxItems=64
	ConfigPatches []v1alpha1.ConfigPatch `json:"configPatches,omitempty"`

	// Drain configures how the Node is drained before a removal or a reboot. The value on a machine replaces that of its pool or
	// controlPlanes.
	// +optional
	// +structType=atomic
	Drain *v1alpha1.MachineDrain `json:"drain,omitempty"`

	// Reset configures which volumes are wiped when a machine is removed. The value on a machine replaces that of its pool or controlPlanes.
	// +optional
	// +structType=atomic
	Reset *v1alpha1.MachineReset `json:"reset,omitempty"`

	// Unreachable configures how a removal handles an unreachable machine. The value on a machine replaces that of its pool or
	// controlPlanes.
	// +optional
	// +structType=atomic
	Unreachable *v1alpha1.MachineUnreachable `json:"unreachable,omitempty"`
}

// A Machine is one machine of the cluster.
type Machine struct {
	// Name identifies the machine, such as cp-1. It must be unique across the control plane and all pools. The TalosMachine is named after
	// the topology and the machine, such as prod-cp-1. Required.
	// +kubebuilder:validation:MaxLength=40
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`

	// Address is the IP address or hostname of the machine's Talos API, with an optional port. The default port is 50000. Required.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="isIP(self) || self.matches('^[[][0-9A-Fa-f:.]+[]](:[0-9]+)?$') || (self.matches('^[0-9A-Za-z]([-0-9A-Za-z.]*[0-9A-Za-z.])?(:[0-9]+)?$') && (!self.matches('^[0-9.]+(:[0-9]+)?$') || isIP(self.split(':')[0])))",message="must be an IP address or a hostname, with an optional port (default 50000), such as 192.0.2.11 or [2001:db8::11]:50001"
	Address string `json:"address"`

	// Approved allows the provider to send the machine its configuration, which contains cluster secrets. Setting it requires the RBAC verb
	// approve on talosmachines. An approval cannot be revoked. Default: false.
	// +optional
	Approved bool `json:"approved,omitempty"`

	// OutOfService takes the machine out of service for a repair. The provider drains its Node, and you can then turn it off. Rollouts
	// continue without it. Remove the field to return the machine. Default: false.
	// +optional
	OutOfService bool `json:"outOfService,omitempty"`

	// Zone sets the topology.kubernetes.io/zone label of the machine's Node.
	// +optional
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9]([-._A-Za-z0-9]*[A-Za-z0-9])?$`
	Zone string `json:"zone,omitempty"`

	// UUID pins the machine to its SMBIOS UUID. Default: the UUID that the machine reports when it receives its first configuration.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{12}$') && !self.matches('^[0-]+$') && !self.matches('^[fF-]+$')",message="must be an SMBIOS UUID, such as 4c4c4544-0044-4a10-8030-b9c04f303733. All zeros or all Fs means that the manufacturer did not set a UUID; use hardwareAddress instead"
	UUID string `json:"uuid,omitempty"`

	// MaintenanceAddress is where the Talos API responds in maintenance mode, before the machine is configured and after it is reset. Set
	// it if the machine boots with DHCP and a patch gives it a static address. Default: address.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="isIP(self) || self.matches('^[[][0-9A-Fa-f:.]+[]](:[0-9]+)?$') || (self.matches('^[0-9A-Za-z]([-0-9A-Za-z.]*[0-9A-Za-z.])?(:[0-9]+)?$') && (!self.matches('^[0-9.]+(:[0-9]+)?$') || isIP(self.split(':')[0])))",message="must be an IP address or a hostname, with an optional port (default 50000), such as 192.0.2.11 or [2001:db8::11]:50001"
	MaintenanceAddress string `json:"maintenanceAddress,omitempty"`

	// HardwareAddress pins the machine to the permanent MAC address of one of its network interfaces, in addition to its UUID. Default: the
	// provider pins one automatically if the UUID is a placeholder, another machine has the same UUID, or maintenanceAddress is set.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-fA-F]{2}(:[0-9a-fA-F]{2}){5}$')",message="must be a MAC address, such as 00:00:5e:00:53:01"
	HardwareAddress string `json:"hardwareAddress,omitempty"`

	// MaintenanceFingerprint pins the SPKI fingerprint of the certificate that the machine serves in maintenance mode. The certificate
	// changes with every boot. Default: the certificate is not verified.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9A-Za-z+/]{43}=$')",message="must be the fingerprint that Talos prints on the machine's console: a base64-encoded SHA-256 digest of 44 characters"
	MaintenanceFingerprint string `json:"maintenanceFingerprint,omitempty"`

	// Hostname is the hostname of the machine, with or without a domain. Its first label must be unique in the cluster.
	// Default: the name of its TalosMachine.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-z]([-0-9a-z]{0,61}[0-9a-z])?([.][0-9a-z]([-0-9a-z]{0,61}[0-9a-z])?)*$') && !isIP(self)",message="must be a DNS name of lowercase letters, digits and hyphens, with at most 63 characters per label"
	Hostname string `json:"hostname,omitempty"`

	// HostnameSource selects the source of the hostname. Spec writes it to the machine configuration. Platform leaves it to DHCP, the
	// platform or Talos; hostname is then only the name that the provider expects. Default: Spec.
	// +optional
	HostnameSource v1alpha1.HostnameSource `json:"hostnameSource,omitempty"`

	Settings `json:",inline"`
}

// A TalosTopologyStatus represents the observed state of a topology.
type TalosTopologyStatus struct {
	v1alpha1.Summary `json:",inline"`

	// Cluster is the name of the TalosCluster, in the namespace of the topology or of its claim.
	// +optional
	Cluster string `json:"cluster,omitempty"`

	// ControlPlanes counts the composed control plane nodes.
	// +optional
	ControlPlanes Counts `json:"controlPlanes,omitempty"`

	// Workers counts the composed workers.
	// +optional
	Workers Counts `json:"workers,omitempty"`

	// UpToDate is the number of machines that run the desired configuration and versions, as updated/approved.
	// +optional
	UpToDate string `json:"upToDate,omitempty"`

	// Versions shows the running versions, followed by the desired versions if they differ.
	// +optional
	Versions VersionsSummary `json:"versions,omitempty"`

	// Kept lists the machines that are no longer listed in the spec, but are kept because they are not in spec.removals.
	// +optional
	// +listType=set
	Kept []string `json:"kept,omitempty"`

	// Removing is the name of the machine that is being removed.
	// +optional
	Removing string `json:"removing,omitempty"`

	// VMs lists the VMs that were created from a TalosMachineClass, sorted by machine name.
	// +optional
	// +listType=atomic
	VMs []VMStatus `json:"vms,omitempty"`

	// RefusedVMs lists the VMs that the API server has refused recently.
	// +optional
	// +listType=atomic
	RefusedVMs []VMRefusal `json:"refusedVMs,omitempty"`

	// LastNumbers holds the highest number that a VM has had, by name prefix, such as cp or workers. New VMs get higher numbers.
	// +optional
	LastNumbers map[string]int `json:"lastNumbers,omitempty"`

	// Endpoint is the Kubernetes API endpoint of the cluster, from spec.endpoint or from the class of controlPlanes.
	// +optional
	Endpoint string `json:"endpoint,omitempty"`

	// LookedAt is when the topology was last reconciled, to the minute. It is updated only while Crossplane's circuit breaker drops events
	// of the composed resources (Responsive=False). Each update is an event that lets the circuit breaker close after its cooldown.
	// +optional
	LookedAt *metav1.Time `json:"lookedAt,omitempty"`
}

// A VersionsSummary shows the running versions of a cluster, followed by the desired versions if they differ.
type VersionsSummary struct {
	// Talos is the Talos version, such as v1.14.1, or v1.13.9 -> v1.14.1 during an upgrade.
	// +optional
	Talos string `json:"talos,omitempty"`
	// Kubernetes is the Kubernetes version, such as v1.35.4, or v1.34.2 -> v1.35.4 during an upgrade.
	// +optional
	Kubernetes string `json:"kubernetes,omitempty"`
}

// Counts are the machine counts of the control plane or the workers.
type Counts struct {
	// Composed is the number of TalosMachines, including unlisted machines that are kept.
	Composed int `json:"composed"`
	// Ready is the number of ready TalosMachines.
	Ready int `json:"ready"`
	// Summary is ready/composed, such as 2/3.
	Summary string `json:"summary"`
}
