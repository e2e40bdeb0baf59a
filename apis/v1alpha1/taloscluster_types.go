package v1alpha1

import (
	"reflect"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// TalosClusterParameters are the configurable fields of a TalosCluster.
// +kubebuilder:validation:XValidation:rule="has(self.secretsRef) == has(oldSelf.secretsRef) && (!has(self.secretsRef) || (self.secretsRef.name == oldSelf.secretsRef.name && self.secretsRef.key == oldSelf.secretsRef.key))",messageExpression="'spec.forProvider.secretsRef is immutable and cannot become ' + (has(self.secretsRef) ? self.secretsRef.name + '/' + self.secretsRef.key : 'unset') + ': a cluster keeps the PKI that it was created with. To use another PKI, create another TalosCluster'",message="spec.forProvider.secretsRef is immutable: a cluster keeps the PKI that it was created with. To use another PKI, create another TalosCluster"
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.network) || (has(self.network) && self.network == oldSelf.network)",message="spec.forProvider.network is immutable once set: Kubernetes cannot change its networks in place"
// +kubebuilder:validation:XValidation:rule="has(self.endpoint)",message="endpoint must be set: the https URL of the Kubernetes API of the cluster, such as https://192.0.2.10:6443"
// +kubebuilder:validation:XValidation:rule="has(self.controlPlane) && has(self.controlPlane.count)",message="controlPlane.count must be set: 1, 3 or 5"
// +kubebuilder:validation:XValidation:rule="has(self.versions)",message="versions.talos and versions.kubernetes must be set, such as v1.13.9 and v1.35.4"
// +kubebuilder:validation:XValidation:rule="!has(self.restoreFrom) || has(self.secretsRef)",message="restoreFrom requires secretsRef: a snapshot can only be used with the PKI of its cluster"
type TalosClusterParameters struct {
	// Endpoint is the HTTPS URL, with a port, at which nodes and users reach the Kubernetes API, such as https://192.0.2.10:6443. Use a
	// virtual IP, a load balancer or the address of the only control plane node. Before you change it, make sure that the new endpoint
	// routes to the control plane. Tokens and clients that use an earlier endpoint stay valid. Required.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^https://([0-9A-Za-z]([-0-9A-Za-z.]*[0-9A-Za-z])?|[[][0-9A-Fa-f:.]+[]]):([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])/?$') && (self.matches('^https://((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9]):') || !self.matches('^https://([^/]*[.])?[0-9]+:'))",message="must be an https URL with only a host and a port, such as https://192.0.2.10:6443"
	Endpoint string `json:"endpoint"`

	// Site selects an entry in spec.sites of a ClusterProviderConfig. The provider reaches the machines and the endpoint through its proxy.
	// Each TalosMachine needs the same value. Default: the provider connects directly.
	// +optional
	Site SiteName `json:"site,omitempty"`

	// ControlPlane specifies the size of the control plane. Required.
	// +optional
	ControlPlane ControlPlaneParameters `json:"controlPlane"`

	// Versions specifies the desired Talos and Kubernetes versions. Raising a version starts a rolling upgrade. Required.
	// +optional
	Versions ClusterVersions `json:"versions"`

	// ConfigVersion is the Talos minor version whose configuration form and defaults the machines get, such as v1.14. An upgrade does not
	// change it. Raise it in a separate edit after the upgrade, with `ichorctl convert`. That reboots every machine. Default:
	// secretsRef.talosVersion, or the Talos version that the cluster was created with.
	// +optional
	ConfigVersion ConfigVersion `json:"configVersion,omitempty"`

	// Installer selects the Talos installer image. Set image, or schematic, or any of extensions, kernelArgs and overlay. Default: each
	// machine keeps the schematic that it booted with, or gets the official installer for versions.talos.
	// +optional
	Installer *Installer `json:"installer,omitempty"`

	// Network configures the pod and Service networks, the DNS domain and the CNI. Immutable once set, because Kubernetes cannot change
	// these settings in place.
	// +optional
	Network *ClusterNetwork `json:"network,omitempty"`

	// CertSANs lists additional DNS names and IP addresses for the Kubernetes API and Talos API certificates.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=512
	// +kubebuilder:validation:items:XValidation:rule="isIP(self) || (self.matches('^([*][.])?[0-9A-Za-z_]([-0-9A-Za-z_.]*[0-9A-Za-z_.])?$') && !self.matches('(^|[.])[0-9]+$'))",message="must be an IP address or a DNS name, such as api.example.org or *.example.org"
	CertSANs []string `json:"certSANs,omitempty"`

	// SecretsRef references a Talos secrets bundle (`talosctl gen secrets`) in a Secret in the same namespace. Use it to import the PKI of
	// an existing cluster. Only talosVersion can change. Default: the provider generates a new PKI once.
	// +optional
	SecretsRef *SecretsBundleReference `json:"secretsRef,omitempty"`

	// RestoreFrom bootstraps the cluster from an etcd snapshot, for example after all control plane nodes were lost. The TalosCluster must
	// have the namespace, the name and the PKI (secretsRef) of the original cluster. Default: etcd starts empty.
	// +optional
	RestoreFrom *SnapshotReference `json:"restoreFrom,omitempty"`

	// SkipRestoreOf confirms that etcd starts empty although the store has snapshots of this cluster ID. Set it to the name of the latest
	// snapshot, which the condition Ready shows. It does not cover later snapshots. Default: such a cluster is not bootstrapped.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	SkipRestoreOf string `json:"skipRestoreOf,omitempty"`

	// Vars defines variables for the patches and add-ons that set substitute. A name consists of letters, digits and underscores. A value
	// is one line of at most 1024 characters, and is not confidential.
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	Vars map[string]string `json:"vars,omitempty"`

	// ConfigPatches are applied to the generated machine configuration in order, before the patches of each TalosMachine.
	// +optional
	// +kubebuilder:validation:MaxItems=64
	ConfigPatches []ClusterConfigPatch `json:"configPatches,omitempty"`

	// Addons lists manifests that the provider applies once, in order, as soon as the Kubernetes API responds. Each add-on starts when the
	// previous one is ready. The provider never updates or deletes a finished add-on. Default: none.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=32
	Addons []Addon `json:"addons,omitempty"`

	// Rollout controls when and how fast spec changes are applied to the machines. The provider updates the control plane nodes one at a
	// time, then one worker, then the remaining workers. The rollout stops at the first machine that fails its health checks.
	// +optional
	Rollout Rollout `json:"rollout,omitzero"`

	// Credentials lists additional client credentials with limited rights. The provider publishes each entry in its own Secret and renews
	// it like the connection Secret. Removing an entry deletes its Secret, but does not revoke copies. Default: none.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=8
	Credentials []LimitedCredentials `json:"credentials,omitempty"`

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
	Snapshots *SnapshotSchedule `json:"snapshots,omitempty"`
}

// ControlPlaneParameters specify the size of the control plane.
type ControlPlaneParameters struct {
	// Count is the number of control plane nodes: 1, 3 or 5. An even count would not add fault tolerance. The provider refuses a removal
	// that would leave fewer approved control plane nodes, so add a replacement first. Required.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self in [1, 3, 5]",message="must be 1, 3 or 5"
	Count int `json:"count"`

	// AllowScheduling lets any pod run on the control plane nodes, by removing their taint. A cluster without workers needs it. Default:
	// false.
	// +optional
	AllowScheduling bool `json:"allowScheduling,omitempty"`
}

// A ConfigVersion is the Talos minor version that machine configurations are generated for.
// +kubebuilder:validation:MaxLength=16
// +kubebuilder:validation:XValidation:rule="self.matches('^v1[.][0-9]{1,3}$')",message="must be a Talos minor version, such as v1.14"
type ConfigVersion string

// ClusterVersions are the desired versions of a cluster. The prefix v is optional.
// +kubebuilder:validation:XValidation:rule="has(self.talos) && has(self.kubernetes)",message="talos and kubernetes must be set, such as v1.13.9 and v1.35.4"
type ClusterVersions struct {
	// Talos is the desired Talos version, such as v1.13.9. The provider upgrades through each minor version before it. To downgrade,
	// use a TalosOperation of kind Rollback. Required.
	// +optional
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:XValidation:rule="self.matches('^v?1[.][0-9]+[.][0-9]+(-[0-9A-Za-z.-]+)?$')",message="must be a Talos version, such as v1.13.9"
	Talos string `json:"talos"`

	// Kubernetes is the desired Kubernetes version, such as v1.35.4. The provider upgrades through each minor version before it. The
	// minor version cannot be downgraded. Required.
	// +optional
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:XValidation:rule="self.matches('^v?1[.][0-9]+[.][0-9]+(-[0-9A-Za-z.-]+)?$')",message="must be a Kubernetes version, such as v1.35.4"
	Kubernetes string `json:"kubernetes"`
}

// ClusterNetwork is the network configuration of a cluster.
// +kubebuilder:validation:XValidation:rule="[has(self.podCIDRs) && self.podCIDRs.size() > 0 ? self.podCIDRs : ['10.244.0.0/16']].all(pods, [has(self.serviceCIDRs) && self.serviceCIDRs.size() > 0 ? self.serviceCIDRs : ['10.96.0.0/12']].all(services, pods.all(p, services.all(s, !isCIDR(p) || !isCIDR(s) || !(cidr(p).containsCIDR(s) || cidr(s).containsCIDR(p))))))",messageExpression="'podCIDRs ' + (has(self.podCIDRs) && self.podCIDRs.size() > 0 ? self.podCIDRs.join(', ') : '10.244.0.0/16 (by default)') + ' and serviceCIDRs ' + (has(self.serviceCIDRs) && self.serviceCIDRs.size() > 0 ? self.serviceCIDRs.join(', ') : '10.96.0.0/12 (by default)') + ' must not overlap'",message="podCIDRs and serviceCIDRs must not overlap. The defaults are 10.244.0.0/16 and 10.96.0.0/12"
type ClusterNetwork struct {
	// PodCIDRs lists the pod address ranges: at most one IPv4 and one IPv6 CIDR. They must not overlap serviceCIDRs. Default: 10.244.0.0/16.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=64
	// +kubebuilder:validation:items:XValidation:rule="isCIDR(self) && cidr(self).masked() == cidr(self)",message="must be a CIDR without host bits, such as 10.244.0.0/16"
	// +kubebuilder:validation:XValidation:rule="self.filter(c, isCIDR(c) && cidr(c).ip().family() == 4).size() <= 1 && self.filter(c, isCIDR(c) && cidr(c).ip().family() == 6).size() <= 1",messageExpression="self.join(' and ') + ': there can be at most one IPv4 CIDR and one IPv6 CIDR'",message="there can be at most one IPv4 CIDR and one IPv6 CIDR"
	PodCIDRs []string `json:"podCIDRs,omitempty"`

	// ServiceCIDRs lists the Service address ranges: at most one IPv4 and one IPv6 CIDR. Default: 10.96.0.0/12.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=64
	// +kubebuilder:validation:items:XValidation:rule="isCIDR(self) && cidr(self).masked() == cidr(self)",message="must be a CIDR without host bits, such as 10.96.0.0/12"
	// +kubebuilder:validation:XValidation:rule="self.filter(c, isCIDR(c) && cidr(c).ip().family() == 4).size() <= 1 && self.filter(c, isCIDR(c) && cidr(c).ip().family() == 6).size() <= 1",messageExpression="self.join(' and ') + ': there can be at most one IPv4 CIDR and one IPv6 CIDR'",message="there can be at most one IPv4 CIDR and one IPv6 CIDR"
	ServiceCIDRs []string `json:"serviceCIDRs,omitempty"`

	// DNSDomain is the DNS domain of the cluster. Default: cluster.local.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-z]([-0-9a-z]*[0-9a-z])?([.][0-9a-z]([-0-9a-z]*[0-9a-z])?)*$')",message="must be a lowercase domain name, such as cluster.local"
	DNSDomain string `json:"dnsDomain,omitempty"`

	// CNI is the network plugin that Talos deploys: flannel, or none if you install your own. Default: flannel.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self in ['flannel', 'none']",message="must be flannel, or none if you install your own CNI"
	CNI string `json:"cni,omitempty"`
}

// A SecretsBundleReference references a Talos secrets bundle (`talosctl gen secrets`) in a Secret in the same namespace.
// +kubebuilder:validation:XValidation:rule="has(self.name)",message="name must be set: the name of a Secret in the same namespace"
type SecretsBundleReference struct {
	// Name is the name of the Secret. Required.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.size() <= 253 && self.matches('^[0-9a-z]([-0-9a-z.]*[0-9a-z])?$')",message="must be the name of a Secret"
	Name string `json:"name"`

	// Key is the key in the Secret that contains the bundle in YAML, or a file from `ichorctl export`. For an encrypted file, the Secret
	// also needs the age identity in the key age.key. Default: secrets.yaml.
	// +optional
	// +kubebuilder:default="secrets.yaml"
	Key string `json:"key,omitempty"`

	// TalosVersion is the Talos version that the cluster was originally created with, such as v1.9.0. The provider generates machine
	// configurations for that version, so newer defaults do not change the imported machines. Keep it when you upgrade Talos.
	// configVersion takes precedence. Default: the version in a file from `ichorctl export`, or else detected from the running configuration.
	// +optional
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:XValidation:rule="self.matches('^v?1[.][0-9]+([.][0-9]+(-[0-9A-Za-z.-]+)?)?$')",message="must be the Talos version that the cluster was created with, such as v1.9.0"
	TalosVersion string `json:"talosVersion,omitempty"`
}

// TalosClusterObservation is the observed state of a Talos cluster.
type TalosClusterObservation struct {
	// ClusterID is the cluster ID from the secrets bundle. It is not confidential.
	// +optional
	ClusterID string `json:"clusterID,omitempty"`

	// SelfManaged is true if this cluster is also the management cluster. The provider then refuses actions that would stop it halfway.
	// +optional
	SelfManaged bool `json:"selfManaged,omitempty"`

	// BeganWith is the Talos version that the cluster was created with. Machine configurations keep the format of that version, unless
	// configVersion selects another one. It is unset if the desired Talos version uses the same format.
	// +optional
	BeganWith string `json:"beganWith,omitempty"`

	// BootstrappedBy is the SMBIOS UUID of the machine on which etcd was bootstrapped.
	// +optional
	BootstrappedBy string `json:"bootstrappedBy,omitempty"`

	// ControlPlanes counts the control plane nodes and etcd voters. It is unset until the cluster is first observed.
	// +optional
	ControlPlanes ControlPlaneCounts `json:"controlPlanes,omitzero"`

	// Etcd is the state of etcd, as reported by the control plane nodes.
	// +optional
	Etcd EtcdObservation `json:"etcd,omitempty"`

	// Disruption describes the current holder of the cluster lock. It is unset while the lock is free.
	// +optional
	Disruption *DisruptionObservation `json:"disruption,omitempty"`

	// Rollout is the progress of applying the spec to the machines. It is unset until the cluster is first observed.
	// +optional
	Rollout *RolloutObservation `json:"rollout,omitempty"`

	// Promotion is set if the cluster has rollout.after, or can have followers.
	// +optional
	Promotion PromotionObservation `json:"promotion,omitzero"`

	// Snapshot describes the latest stored etcd snapshot.
	// +optional
	Snapshot *SnapshotObservation `json:"snapshot,omitempty"`

	// Versions lists the distinct versions that the machines run, in sorted order.
	// +optional
	Versions ObservedVersions `json:"versions,omitempty"`

	// OutOfService names the TalosMachines that are out of service.
	// +optional
	// +listType=set
	OutOfService []string `json:"outOfService,omitempty"`

	// CredentialsExpireAt is when the published kubeconfig and talosconfig expire. The provider renews them after half of their lifetime.
	// +optional
	CredentialsExpireAt *metav1.Time `json:"credentialsExpireAt,omitempty"`

	// CredentialsGeneration is the suffix of the groups ichor:admins and ichor:readers that are bound in the workload cluster. A
	// RenewCredentials operation changes it, which revokes earlier kubeconfigs.
	// +optional
	CredentialsGeneration int64 `json:"credentialsGeneration,omitempty"`

	// CredentialSecrets lists the Secrets with the limited credentials of spec.forProvider.credentials.
	// +optional
	// +listType=set
	CredentialSecrets []string `json:"credentialSecrets,omitempty"`

	// Addons is the progress of each add-on in the spec.
	// +optional
	// +listType=atomic
	Addons []AddonObservation `json:"addons,omitempty"`

	// Removal is the progress of the teardown. It is set only while the TalosCluster is being deleted.
	// +optional
	Removal *RemovalObservation `json:"removal,omitempty"`
}

// ControlPlaneCounts counts the control plane nodes and etcd voters of a cluster.
type ControlPlaneCounts struct {
	// Declared is the value of spec.forProvider.controlPlane.count.
	Declared int `json:"declared"`
	// Approved is the number of approved TalosMachines with the role controlplane.
	Approved int `json:"approved"`
	// Voters is the number of voting etcd members, or -1 if it is unknown. The provider always writes an integer.
	Voters intstr.IntOrString `json:"voters"`
	// HealthyVoters is the number of healthy voting etcd members, or -1 if it is unknown. The provider always writes an integer.
	HealthyVoters intstr.IntOrString `json:"healthyVoters"`
}

// EtcdObservation is the state of etcd, as reported by the control plane nodes.
type EtcdObservation struct {
	// Leader is the name of the TalosMachine that runs the etcd leader. If that machine is unknown, it is the member ID in hexadecimal.
	// +optional
	Leader string `json:"leader,omitempty"`

	// Term is the Raft term in which the leader was elected. It increases with each election.
	// +optional
	Term int64 `json:"term,omitempty"`

	// UnconfirmedSince is when etcd stopped reporting its leader, its members or its alarms. It is unset while etcd reports them.
	// +optional
	UnconfirmedSince *metav1.Time `json:"unconfirmedSince,omitempty"`

	// Members lists the etcd members, sorted by ID.
	// +optional
	// +listType=map
	// +listMapKey=id
	Members []EtcdMemberObservation `json:"members,omitempty"`
}

// EtcdMemberObservation is the observed state of an etcd member.
type EtcdMemberObservation struct {
	// ID is the member ID, in hexadecimal.
	ID string `json:"id"`
	// Machine is the name of the TalosMachine that runs the member. It is empty if that machine is unknown.
	// +optional
	Machine string `json:"machine,omitempty"`
	// Learner is true if the member is a non-voting learner.
	// +optional
	Learner bool `json:"learner,omitempty"`
	// UnstartedSince is when the provider first observed a learner that has not started. It is unset for other members.
	// +optional
	UnstartedSince *metav1.Time `json:"unstartedSince,omitempty"`
	// Healthy reports whether the member is healthy: yes, no or unknown.
	// +kubebuilder:validation:Enum=yes;no;unknown
	Healthy string `json:"healthy"`
	// Alarms lists the active etcd alarms of the member.
	// +optional
	Alarms []string `json:"alarms,omitempty"`
	// DatabaseMiB is the size of the member's database in MiB. It is rounded up in steps of about one eighth to limit status updates. It is
	// unset if the member does not report it.
	// +optional
	DatabaseMiB int64 `json:"databaseMiB,omitempty"`
	// StorageVersion is the oldest etcd version that can read the member's database, such as 3.6.0. It determines whether Talos can be
	// rolled back. It is unset if the member does not report it.
	// +optional
	StorageVersion string `json:"storageVersion,omitempty"`
}

// DisruptionObservation describes the holder of the cluster lock.
type DisruptionObservation struct {
	// Holder is the object that holds the lock, as kind/name.
	Holder string `json:"holder"`
	// For is the purpose for which the lock is held.
	For string `json:"for"`
	// Since is when the lock was acquired. It is unset if the Lease does not record the time.
	// +optional
	Since *metav1.Time `json:"since,omitempty"`
}

// ObservedVersions are the versions that the machines of a cluster run.
type ObservedVersions struct {
	// Talos lists the Talos versions of all machines, except those in pinnedTalos.
	// +optional
	// +listType=set
	Talos []string `json:"talos,omitempty"`
	// PinnedTalos lists the Talos versions of the workers that have reached their own versions.talos.
	// +optional
	// +listType=set
	PinnedTalos []string `json:"pinnedTalos,omitempty"`
	// Kubernetes lists the kubelet versions.
	// +optional
	// +listType=set
	Kubernetes []string `json:"kubernetes,omitempty"`
}

// A TalosClusterSpec defines the desired state of a TalosCluster.
type TalosClusterSpec struct {
	xpv2.ManagedResourceSpec `json:",inline"`
	// ForProvider is the desired state of the cluster. Required.
	// +optional
	ForProvider TalosClusterParameters `json:"forProvider"`
}

// A TalosClusterStatus represents the observed state of a TalosCluster.
type TalosClusterStatus struct {
	xpv2.ManagedResourceStatus `json:",inline"`
	Summary                    `json:",inline"`

	// Heartbeat is a Lease as namespace/name that the provider renews while it runs. The state is outdated if that Lease is.
	// +optional
	Heartbeat string `json:"heartbeat,omitempty"`

	// AtProvider is the observed state of the cluster.
	// +optional
	AtProvider TalosClusterObservation `json:"atProvider,omitempty"`
}

// A TalosCluster is a Kubernetes cluster on Talos Linux machines. The provider manages its PKI, bootstraps etcd and publishes its
// credentials. Each machine is a separate TalosMachine.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Namespaced,categories={crossplane,managed,ichor},shortName=tc
// +kubebuilder:printcolumn:name="READY",type="string",JSONPath=".status.conditions[?(@.type=='Ready')].status"
// +kubebuilder:printcolumn:name="SYNCED",type="string",JSONPath=".status.conditions[?(@.type=='Synced')].status"
// +kubebuilder:printcolumn:name="STATE",type="string",JSONPath=".status.state"
// +kubebuilder:printcolumn:name="DECLARED",type="integer",JSONPath=".spec.forProvider.controlPlane.count"
// +kubebuilder:printcolumn:name="APPROVED",type="integer",JSONPath=".status.atProvider.controlPlanes.approved"
// +kubebuilder:printcolumn:name="VOTERS",type="string",JSONPath=".status.atProvider.controlPlanes.voters"
// +kubebuilder:printcolumn:name="HEALTHY",type="string",JSONPath=".status.atProvider.controlPlanes.healthyVoters"
// +kubebuilder:printcolumn:name="ETCD",type="string",JSONPath=".status.conditions[?(@.type=='EtcdHealthy')].reason"
// +kubebuilder:printcolumn:name="TRANSITIONING",type="string",JSONPath=".status.conditions[?(@.type=='Transitioning')].status"
// +kubebuilder:printcolumn:name="UPDATED",type="string",JSONPath=".status.atProvider.rollout.progress"
// +kubebuilder:printcolumn:name="TALOS",type="string",JSONPath=".status.atProvider.rollout.talos"
// +kubebuilder:printcolumn:name="KUBERNETES",type="string",JSONPath=".status.atProvider.rollout.kubernetes"
// +kubebuilder:printcolumn:name="DISRUPTION",type="string",JSONPath=".status.atProvider.disruption.holder"
// +kubebuilder:printcolumn:name="BACKUP",type="string",JSONPath=".status.conditions[?(@.type=='BackedUp')].reason"
// +kubebuilder:printcolumn:name="ENDPOINT",type="string",JSONPath=".spec.forProvider.endpoint",priority=1
// +kubebuilder:printcolumn:name="AGE",type="date",JSONPath=".metadata.creationTimestamp"
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 50",message="metadata.name of a TalosCluster must be at most 50 characters: Secret and Lease names are derived from it"
// +kubebuilder:validation:XValidation:rule="has(self.spec) && has(self.spec.forProvider)",message="spec.forProvider must be set: the endpoint, the versions and the control plane count of the cluster"
type TalosCluster struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +optional
	Spec   TalosClusterSpec   `json:"spec"`
	Status TalosClusterStatus `json:"status,omitempty"`
}

// TalosClusterList is a list of TalosClusters.
//
// +kubebuilder:object:root=true
type TalosClusterList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []TalosCluster `json:"items"`
}

// TalosCluster type metadata.
var (
	TalosClusterKind             = reflect.TypeFor[TalosCluster]().Name()
	TalosClusterGroupKind        = schema.GroupKind{Group: Group, Kind: TalosClusterKind}
	TalosClusterGroupVersionKind = SchemeGroupVersion.WithKind(TalosClusterKind)
)
