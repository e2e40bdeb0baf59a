package v1alpha1

import (
	"reflect"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// TalosClusterParameters are what a user declares of a Talos cluster.
//
// +kubebuilder:validation:XValidation:rule="has(self.secretsRef) == has(oldSelf.secretsRef) && (!has(self.secretsRef) || (self.secretsRef.name == oldSelf.secretsRef.name && self.secretsRef.key == oldSelf.secretsRef.key))",messageExpression="'spec.forProvider.secretsRef is immutable and cannot become ' + (has(self.secretsRef) ? self.secretsRef.name + '/' + self.secretsRef.key : 'unset') + ': a cluster keeps the PKI that it was created with. To use another PKI, create another TalosCluster'",message="spec.forProvider.secretsRef is immutable: a cluster keeps the PKI that it was created with. To use another PKI, create another TalosCluster"
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.network) || (has(self.network) && self.network == oldSelf.network)",message="spec.forProvider.network is immutable once set: Kubernetes cannot change its networks in place"
// +kubebuilder:validation:XValidation:rule="has(self.endpoint)",message="endpoint must be set: the https URL of the Kubernetes API of the cluster, such as https://192.0.2.10:6443"
// +kubebuilder:validation:XValidation:rule="has(self.controlPlane) && has(self.controlPlane.count)",message="controlPlane.count must be set: 1, 3 or 5"
// +kubebuilder:validation:XValidation:rule="has(self.versions)",message="versions.talos and versions.kubernetes must be set, such as v1.13.9 and v1.35.4"
// +kubebuilder:validation:XValidation:rule="!has(self.restoreFrom) || has(self.secretsRef)",message="restoreFrom needs secretsRef: with a new PKI nobody could read what is in a snapshot"
type TalosClusterParameters struct {
	// Endpoint is the https URL of the Kubernetes API of the cluster, as nodes and users reach it: a virtual IP, a load
	// balancer or, for a single control plane, the machine itself. For example https://192.0.2.10:6443. It can be changed once the
	// new one leads to the control planes, too. Tokens and clients of the earlier one stay valid.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^https://([0-9A-Za-z]([-0-9A-Za-z.]*[0-9A-Za-z])?|[[][0-9A-Fa-f:.]+[]]):([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])/?$') && (self.matches('^https://((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9]):') || !self.matches('^https://([^/]*[.])?[0-9]+:'))",message="must be an https URL with only a host and a port, such as https://192.0.2.10:6443"
	Endpoint string `json:"endpoint"`

	// ControlPlane says how many control planes the cluster has.
	// +optional
	ControlPlane ControlPlaneParameters `json:"controlPlane"`

	// Versions of Talos and Kubernetes that the machines should run.
	// +optional
	Versions ClusterVersions `json:"versions"`

	// Installer names the image that installs Talos. Without it, the official installer of versions.talos is used: from Talos 1.14 on that is
	// the one of factory.talos.dev without extensions, before that ghcr.io/siderolabs/installer.
	// +optional
	Installer *Installer `json:"installer,omitempty"`

	// Network of the cluster. Immutable once set: Kubernetes cannot change it in place.
	// +optional
	Network *ClusterNetwork `json:"network,omitempty"`

	// CertSANs are further names and addresses that the Kubernetes API and Talos API certificates are valid for.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=512
	// +kubebuilder:validation:items:XValidation:rule="isIP(self) || (self.matches('^([*][.])?[0-9A-Za-z_]([-0-9A-Za-z_.]*[0-9A-Za-z_.])?$') && !self.matches('(^|[.])[0-9]+$'))",message="must be an IP address or a DNS name, such as api.example.org or *.example.org"
	CertSANs []string `json:"certSANs,omitempty"`

	// SecretsRef names a Secret in the same namespace with an existing Talos secrets bundle, to import the PKI of a
	// cluster that exists already. Immutable. Without it a new PKI is created, once.
	// +optional
	SecretsRef *SecretsBundleReference `json:"secretsRef,omitempty"`

	// RestoreFrom has the cluster begin with a snapshot of the etcd that it had, such as after all of its control planes were lost. It has to
	// have the namespace, the name and the PKI (secretsRef) that it had then. Without it etcd begins empty.
	// +optional
	RestoreFrom *SnapshotReference `json:"restoreFrom,omitempty"`

	// ConfigPatches change the generated machine configuration, in order.
	// +optional
	// +kubebuilder:validation:MaxItems=64
	ConfigPatches []ClusterConfigPatch `json:"configPatches,omitempty"`

	// Rollout says when and how fast a change of this declaration reaches the machines.
	// +optional
	Rollout Rollout `json:"rollout,omitzero"`

	// Snapshots has snapshots of etcd taken again and again. They are kept where the ProviderConfig says. Default: none is taken unasked.
	// +optional
	Snapshots *SnapshotSchedule `json:"snapshots,omitempty"`
}

// ControlPlaneParameters say how many control planes a cluster has.
type ControlPlaneParameters struct {
	// Count of control planes: 1, 3 or 5. Even counts have no more tolerance than the odd count below them. A removal
	// that would leave fewer approved control planes than this is refused, so a replacement is added first.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self in [1, 3, 5]",message="must be 1, 3 or 5"
	Count int `json:"count"`
}

// ClusterVersions are the versions that the machines of a cluster should run.
//
// +kubebuilder:validation:XValidation:rule="has(self.talos) && has(self.kubernetes)",message="talos and kubernetes must be set, such as v1.13.9 and v1.35.4"
type ClusterVersions struct {
	// Talos version, such as v1.13.9.
	// +optional
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:XValidation:rule="self.matches('^v1[.][0-9]+[.][0-9]+(-[0-9A-Za-z.-]+)?$')",message="must be a version of Talos, such as v1.13.9"
	Talos string `json:"talos"`

	// Kubernetes version, such as v1.35.4.
	// +optional
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:XValidation:rule="self.matches('^v1[.][0-9]+[.][0-9]+(-[0-9A-Za-z.-]+)?$')",message="must be a version of Kubernetes, such as v1.35.4"
	Kubernetes string `json:"kubernetes"`
}

// Installer names the image that installs Talos: whole, or as a schematic of an image factory.
//
// +kubebuilder:validation:XValidation:rule="has(self.image) != has(self.schematic)",messageExpression="(has(self.image) ? 'image and schematic are both set' : 'neither image nor schematic is set') + '. Set exactly one of them'",message="exactly one of image and schematic must be set"
type Installer struct {
	// Image is the whole reference of the installer image, with its tag. Machines that run get another one of the same version only if its
	// name has the schematic that it was made from: others do not tell what is in them, and are installed with the next version.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9A-Za-z][0-9A-Za-z._:/-]*(:[0-9A-Za-z_][0-9A-Za-z_.-]*|@sha256:[0-9a-f]{64})$')",message="must be a full image reference with a tag, such as registry.example.org/talos/installer:v1.14.1"
	Image string `json:"image,omitempty"`

	// Schematic is the ID of an image factory schematic: 64 hexadecimal digits.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-f]{64}$')",message="must be the ID of a schematic: 64 hexadecimal digits in lower case, as the image factory shows it"
	Schematic string `json:"schematic,omitempty"`

	// Factory is the host of the image factory, with an optional port and path. Default: imageFactory of the provider config, or
	// factory.talos.dev.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^(([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|[[][0-9A-Fa-f:.]+[]])(:[0-9]+)?(/[0-9A-Za-z._-]+)*)?$')",message="must be a host with an optional port and path, and without https://, such as factory.talos.dev or registry.example.org:5000/factory"
	Factory string `json:"factory,omitempty"`
}

// ClusterNetwork is the network of a cluster.
//
// +kubebuilder:validation:XValidation:rule="[has(self.podCIDRs) && self.podCIDRs.size() > 0 ? self.podCIDRs : ['10.244.0.0/16']].all(pods, [has(self.serviceCIDRs) && self.serviceCIDRs.size() > 0 ? self.serviceCIDRs : ['10.96.0.0/12']].all(services, pods.all(p, services.all(s, !isCIDR(p) || !isCIDR(s) || !(cidr(p).containsCIDR(s) || cidr(s).containsCIDR(p))))))",messageExpression="'podCIDRs ' + (has(self.podCIDRs) && self.podCIDRs.size() > 0 ? self.podCIDRs.join(', ') : '10.244.0.0/16 (by default)') + ' and serviceCIDRs ' + (has(self.serviceCIDRs) && self.serviceCIDRs.size() > 0 ? self.serviceCIDRs.join(', ') : '10.96.0.0/12 (by default)') + ' must not overlap'",message="podCIDRs and serviceCIDRs must not overlap. The defaults are 10.244.0.0/16 and 10.96.0.0/12"
type ClusterNetwork struct {
	// PodCIDRs are the address ranges of pods. Default: 10.244.0.0/16.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=64
	// +kubebuilder:validation:items:XValidation:rule="isCIDR(self) && cidr(self).masked() == cidr(self)",message="must be a CIDR without host bits, such as 10.244.0.0/16"
	// +kubebuilder:validation:XValidation:rule="self.filter(c, isCIDR(c) && cidr(c).ip().family() == 4).size() <= 1 && self.filter(c, isCIDR(c) && cidr(c).ip().family() == 6).size() <= 1",messageExpression="self.join(' and ') + ': there can be at most one IPv4 CIDR and one IPv6 CIDR'",message="there can be at most one IPv4 CIDR and one IPv6 CIDR"
	PodCIDRs []string `json:"podCIDRs,omitempty"`

	// ServiceCIDRs are the address ranges of Services. Default: 10.96.0.0/12.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=64
	// +kubebuilder:validation:items:XValidation:rule="isCIDR(self) && cidr(self).masked() == cidr(self)",message="must be a CIDR without host bits, such as 10.96.0.0/12"
	// +kubebuilder:validation:XValidation:rule="self.filter(c, isCIDR(c) && cidr(c).ip().family() == 4).size() <= 1 && self.filter(c, isCIDR(c) && cidr(c).ip().family() == 6).size() <= 1",messageExpression="self.join(' and ') + ': there can be at most one IPv4 CIDR and one IPv6 CIDR'",message="there can be at most one IPv4 CIDR and one IPv6 CIDR"
	ServiceCIDRs []string `json:"serviceCIDRs,omitempty"`

	// DNSDomain of the cluster. Default: cluster.local.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-z]([-0-9a-z]*[0-9a-z])?([.][0-9a-z]([-0-9a-z]*[0-9a-z])?)*$')",message="must be a domain name in lower case, such as cluster.local"
	DNSDomain string `json:"dnsDomain,omitempty"`

	// CNI that Talos deploys: flannel (default) or none (bring your own).
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self in ['flannel', 'none']",message="must be flannel, or none if you bring your own"
	CNI string `json:"cni,omitempty"`
}

// A SecretsBundleReference names a Talos secrets bundle (`talosctl gen secrets`) in a Secret of the same namespace.
//
// +kubebuilder:validation:XValidation:rule="has(self.name)",message="name must be set: the name of a Secret in the same namespace"
type SecretsBundleReference struct {
	// Name of the Secret.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.size() <= 253 && self.matches('^[0-9a-z]([-0-9a-z.]*[0-9a-z])?$')",message="must be the name of a Secret"
	Name string `json:"name"`

	// Key of the Secret whose value is the bundle in YAML. Default: secrets.yaml.
	// +optional
	// +kubebuilder:default="secrets.yaml"
	Key string `json:"key,omitempty"`

	// TalosVersion that the cluster was created with, such as v1.9.0, whatever it runs today. The configuration of its machines is
	// generated as for that version, so that nothing changes on them but what you declare. Default: found out from what they run.
	// +optional
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:XValidation:rule="self.matches('^v1[.][0-9]+([.][0-9]+(-[0-9A-Za-z.-]+)?)?$')",message="must be the version of Talos that the cluster was created with, such as v1.9.0"
	TalosVersion string `json:"talosVersion,omitempty"`
}

// PatchScope says to which machines of a cluster a patch applies.
// +kubebuilder:validation:MaxLength=253
// +kubebuilder:validation:XValidation:rule="self in ['All', 'ControlPlane', 'Worker']",message="must be All, ControlPlane or Worker"
type PatchScope string

// Scopes of a patch.
const (
	// PatchScopeAll applies a patch to every machine.
	PatchScopeAll PatchScope = "All"
	// PatchScopeControlPlane applies a patch to control planes only.
	PatchScopeControlPlane PatchScope = "ControlPlane"
	// PatchScopeWorker applies a patch to workers only.
	PatchScopeWorker PatchScope = "Worker"
)

// A ClusterConfigPatch changes the configuration of the machines in its scope.
type ClusterConfigPatch struct {
	// Scope of the patch: All (default), ControlPlane or Worker.
	// +optional
	// +kubebuilder:default=All
	Scope PatchScope `json:"scope,omitempty"`

	ConfigPatch `json:",inline"`
}

// No rule of a ConfigPatch may be on its field inline itself: the API server shows the whole value of a field that it refuses, and a
// patch may hold secrets.

// A ConfigPatch changes a machine configuration: a strategic merge patch (YAML documents as talosctl takes them) or a
// JSON 6902 patch (a YAML or JSON list of operations), inline or from a Secret.
//
// +kubebuilder:validation:XValidation:rule="has(self.inline) != has(self.secretKeyRef)",message="exactly one of inline and secretKeyRef must be set"
// +kubebuilder:validation:XValidation:rule="!has(self.inline) || (self.inline.size() > 0 && self.inline.size() <= 262144)",message="inline must be a patch of 1 to 262144 characters"
type ConfigPatch struct {
	// Inline is the patch itself: at most 256 KiB. Keys and tokens do not belong here: use secretKeyRef.
	// +optional
	Inline string `json:"inline,omitempty"`

	// SecretKeyRef selects a key of a Secret in the same namespace whose value is the patch.
	// +optional
	SecretKeyRef *xpv2.LocalSecretKeySelector `json:"secretKeyRef,omitempty"`
}

// TalosClusterObservation is what is observed of a Talos cluster.
type TalosClusterObservation struct {
	// ClusterID is the ID of the cluster from its secrets bundle. It is no secret.
	// +optional
	ClusterID string `json:"clusterID,omitempty"`

	// BeganWith is the version of Talos that the cluster began with. The configurations of its machines keep the form of that version, and so
	// must patches. Absent if the declared version has the same form.
	// +optional
	BeganWith string `json:"beganWith,omitempty"`

	// BootstrappedBy is the SMBIOS UUID of the machine that Bootstrap was sent to.
	// +optional
	BootstrappedBy string `json:"bootstrappedBy,omitempty"`

	// ControlPlanes counts control planes. Absent until the cluster was looked at.
	// +optional
	ControlPlanes ControlPlaneCounts `json:"controlPlanes,omitzero"`

	// Etcd is what the control planes say of etcd.
	// +optional
	Etcd EtcdObservation `json:"etcd,omitempty"`

	// Disruption is the disruptive work that holds the lock of this cluster now, if any.
	// +optional
	Disruption *DisruptionObservation `json:"disruption,omitempty"`

	// Rollout is how far this declaration has reached the machines. Absent until the cluster was looked at.
	// +optional
	Rollout *RolloutObservation `json:"rollout,omitempty"`

	// Snapshot is the last one of etcd that was kept.
	// +optional
	Snapshot *SnapshotObservation `json:"snapshot,omitempty"`

	// Versions that the machines were seen to run, each once, in order.
	// +optional
	Versions ObservedVersions `json:"versions,omitempty"`

	// CredentialsExpireAt is when the published kubeconfig and talosconfig expire. They are renewed at half of their
	// life.
	// +optional
	CredentialsExpireAt *metav1.Time `json:"credentialsExpireAt,omitempty"`

	// Removal is the state of the teardown of a cluster that is being deleted.
	// +optional
	Removal *RemovalObservation `json:"removal,omitempty"`
}

// ControlPlaneCounts counts control planes of a cluster.
type ControlPlaneCounts struct {
	// Declared in spec.forProvider.controlPlane.count.
	Declared int `json:"declared"`
	// Approved TalosMachines of role controlplane.
	Approved int `json:"approved"`
	// Voters is the number of voting etcd members, or -1 if it is unknown. The provider always writes an integer.
	Voters intstr.IntOrString `json:"voters"`
	// HealthyVoters is the number of healthy voting etcd members, or -1 if it is unknown. The provider always writes an integer.
	HealthyVoters intstr.IntOrString `json:"healthyVoters"`
}

// EtcdObservation is what the control planes say of etcd.
type EtcdObservation struct {
	// Leader is the name of the machine that leads, or its member ID in hexadecimal if the machine is not known.
	// +optional
	Leader string `json:"leader,omitempty"`

	// Term in which it was elected. Each election begins another one, so it only changes when the leader may have.
	// +optional
	Term int64 `json:"term,omitempty"`

	// Members of etcd, in the order of their IDs.
	// +optional
	// +listType=map
	// +listMapKey=id
	Members []EtcdMemberObservation `json:"members,omitempty"`
}

// EtcdMemberObservation is what is observed of one etcd member.
type EtcdMemberObservation struct {
	// ID of the member in hexadecimal.
	ID string `json:"id"`
	// Machine is the name of the TalosMachine that runs the member; empty if none is known.
	// +optional
	Machine string `json:"machine,omitempty"`
	// Learner is true while the member has no vote.
	// +optional
	Learner bool `json:"learner,omitempty"`
	// Healthy is yes, no or unknown.
	// +kubebuilder:validation:Enum=yes;no;unknown
	Healthy string `json:"healthy"`
	// Alarms that are raised for the member.
	// +optional
	Alarms []string `json:"alarms,omitempty"`
	// DatabaseMiB is how large its database is, rounded up to about an eighth, so that it does not change all the time. Absent while the
	// member does not say.
	// +optional
	DatabaseMiB int64 `json:"databaseMiB,omitempty"`
	// StorageVersion is the oldest etcd that can read its database, such as 3.6.0: it says whether the machine can go back to an earlier
	// Talos. Absent while the member does not say.
	// +optional
	StorageVersion string `json:"storageVersion,omitempty"`
}

// DisruptionObservation is the disruptive work that holds the lock of a cluster.
type DisruptionObservation struct {
	// Holder is the object for which the work is done, as kind/name.
	Holder string `json:"holder"`
	// For is what is being done.
	For string `json:"for"`
	// Since is when the lock was taken. Absent if the lock does not tell.
	// +optional
	Since *metav1.Time `json:"since,omitempty"`
}

// ObservedVersions are the versions that the machines of a cluster were seen to run.
type ObservedVersions struct {
	// Talos versions.
	// +optional
	// +listType=set
	Talos []string `json:"talos,omitempty"`
	// Kubernetes versions of kubelets.
	// +optional
	// +listType=set
	Kubernetes []string `json:"kubernetes,omitempty"`
}

// A TalosClusterSpec declares a Talos cluster.
type TalosClusterSpec struct {
	xpv2.ManagedResourceSpec `json:",inline"`
	// +optional
	ForProvider TalosClusterParameters `json:"forProvider"`
}

// A TalosClusterStatus is what is observed of a Talos cluster.
type TalosClusterStatus struct {
	xpv2.ManagedResourceStatus `json:",inline"`
	// AtProvider is what was observed.
	// +optional
	AtProvider TalosClusterObservation `json:"atProvider,omitempty"`
}

// A TalosCluster is a Kubernetes cluster on Talos Linux machines: its PKI, its bootstrap and its credentials.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Namespaced,categories={crossplane,managed,ichor},shortName=tc
// +kubebuilder:printcolumn:name="READY",type="string",JSONPath=".status.conditions[?(@.type=='Ready')].status"
// +kubebuilder:printcolumn:name="SYNCED",type="string",JSONPath=".status.conditions[?(@.type=='Synced')].status"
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
// +kubebuilder:printcolumn:name="ENDPOINT",type="string",JSONPath=".spec.forProvider.endpoint",priority=1
// +kubebuilder:printcolumn:name="AGE",type="date",JSONPath=".metadata.creationTimestamp"
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 50",message="metadata.name of a TalosCluster must be at most 50 characters: names of Secrets and Leases are made from it"
// +kubebuilder:validation:XValidation:rule="has(self.spec) && has(self.spec.forProvider)",message="spec.forProvider must be set: the endpoint, the versions and the number of control planes of the cluster"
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

// Kind metadata of TalosCluster.
var (
	TalosClusterKind             = reflect.TypeFor[TalosCluster]().Name()
	TalosClusterGroupKind        = schema.GroupKind{Group: Group, Kind: TalosClusterKind}
	TalosClusterGroupVersionKind = SchemeGroupVersion.WithKind(TalosClusterKind)
)

func init() {
	SchemeBuilder.Register(&TalosCluster{}, &TalosClusterList{})
}
