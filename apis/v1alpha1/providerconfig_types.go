package v1alpha1

import (
	"reflect"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// A ProviderConfigSpec holds what a site decides once for all of its clusters.
type ProviderConfigSpec struct {
	// Credentials for the Talos API of clusters.
	Credentials ProviderCredentials `json:"credentials"`

	// Timeouts of calls to machines.
	// +optional
	Timeouts Timeouts `json:"timeouts,omitzero"`

	// Drain holds defaults for machines that declare none.
	// +optional
	Drain MachineDrain `json:"drain,omitzero"`

	// ImageFactory is the image factory for installers that are specified by schematic: a host with an optional port and path, and
	// without a scheme. Default: factory.talos.dev.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^(([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|[[][0-9A-Fa-f:.]+[]])(:[0-9]+)?(/[0-9A-Za-z._-]+)*)?$')",message="must be a host with an optional port and path, and without https://, such as factory.talos.dev or registry.example.org:5000/factory"
	ImageFactory string `json:"imageFactory,omitempty"`

	// Snapshots says where snapshots of etcd are kept. Default: nowhere, so that none can be taken.
	// +optional
	Snapshots *SnapshotStore `json:"snapshots,omitempty"`
}

// ProviderCredentials say where the credentials for the Talos API come from.
//
// +kubebuilder:validation:XValidation:rule="(self.source == 'Secret') == has(self.secretRef)",message="spec.credentials.secretRef must be set if spec.credentials.source is Secret, and only then"
type ProviderCredentials struct {
	// Source of the credentials: None (short-lived client certificates made from the cluster's own PKI) or Secret (a
	// talosconfig, for clusters that someone else created).
	// +kubebuilder:validation:XValidation:rule="self in ['None', 'Secret']",message="must be None or Secret"
	Source xpv2.CredentialsSource `json:"source"`

	// SecretRef selects the key of a Secret whose value is a talosconfig. The Secret of a ProviderConfig must be in the
	// namespace of that ProviderConfig.
	// +optional
	SecretRef *xpv2.SecretKeySelector `json:"secretRef,omitempty"`
}

// Timeouts of calls to machines.
type Timeouts struct {
	// Request is the deadline of one call that reads or changes something quickly. Default: 10s. All reads from one machine in a
	// reconcile share at most 45s, so a longer value has no further effect on reads. Slow calls, such as Bootstrap, have longer deadlines.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]+([.][0-9]+)?(ns|us|ms|s|m|h))+$') && duration(self) > duration('0s')",message="must be a positive time, such as 10m or 1h30m"
	Request *metav1.Duration `json:"request,omitempty"`

	// Dial is the deadline for a connection. Default: 5s.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]+([.][0-9]+)?(ns|us|ms|s|m|h))+$') && duration(self) > duration('0s')",message="must be a positive time, such as 10m or 1h30m"
	Dial *metav1.Duration `json:"dial,omitempty"`
}

// A ClusterProviderConfigSpec holds what a site decides for machines in any namespace.
type ClusterProviderConfigSpec struct {
	ProviderConfigSpec `json:",inline"`

	// MachinePolicy says which machines the site allows. Unlike everything else in here it holds for every TalosMachine,
	// whichever provider config that refers to: a tenant chooses his reference. Where several ClusterProviderConfigs have
	// one, each of them holds. Nothing secret is sent to a machine that it does not allow, also if the machine was declared
	// before. Default: any machine.
	// +optional
	MachinePolicy *MachinePolicy `json:"machinePolicy,omitempty"`

	// SnapshotPolicy restricts the S3 endpoints of all namespaced ProviderConfigs. If several ClusterProviderConfigs have a policy, each
	// policy must allow the endpoint. Default: any endpoint.
	// +optional
	SnapshotPolicy *SnapshotPolicy `json:"snapshotPolicy,omitempty"`
}

// A MachinePolicy says which machines a site allows.
//
// It is a field of a ClusterProviderConfig, which tenants cannot write, and no kind of its own: Crossplane takes every other
// kind of a provider for one that somebody has to activate first, and a policy that is not there yet would allow everything.
type MachinePolicy struct {
	// Addresses are the ranges that spec.forProvider.address of a machine must be in, such as 192.0.2.0/24. With a range,
	// host names are refused: whoever owns a name would decide where it leads. Default: any address.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:Format=cidr
	Addresses []string `json:"addresses,omitempty"`

	// Ports that the Talos API of machines may be at. Default: 50000 alone.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:Minimum=1
	// +kubebuilder:validation:items:Maximum=65535
	Ports []int32 `json:"ports,omitempty"`

	// RequiredPins are what each machine must be pinned by: uuid, maintenanceFingerprint or both. Only the fingerprint
	// proves anything of a machine in maintenance mode, where anybody may claim any UUID. Default: none.
	// +optional
	// +listType=set
	RequiredPins []MachinePin `json:"requiredPins,omitempty"`
}

// A MachinePin is a field of a TalosMachine that pins the machine.
// +kubebuilder:validation:Enum=uuid;maintenanceFingerprint
type MachinePin string

// Pins of a machine.
const (
	// PinUUID is spec.forProvider.uuid.
	PinUUID MachinePin = "uuid"
	// PinMaintenanceFingerprint is spec.forProvider.maintenanceFingerprint.
	PinMaintenanceFingerprint MachinePin = "maintenanceFingerprint"
)

// A ProviderConfigStatus is the status of a ProviderConfig.
type ProviderConfigStatus struct {
	xpv2.ProviderConfigStatus `json:",inline"`
}

// A ProviderConfig configures the provider for managed resources in its own namespace.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Namespaced,categories={crossplane,provider,ichor}
// +kubebuilder:printcolumn:name="SOURCE",type="string",JSONPath=".spec.credentials.source"
// +kubebuilder:printcolumn:name="USERS",type="integer",JSONPath=".status.users"
// +kubebuilder:printcolumn:name="SECRET-NAME",type="string",JSONPath=".spec.credentials.secretRef.name",priority=1
// +kubebuilder:printcolumn:name="AGE",type="date",JSONPath=".metadata.creationTimestamp"
type ProviderConfig struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +kubebuilder:validation:XValidation:rule="!has(self.snapshots) || !has(self.snapshots.directory)",message="only a ClusterProviderConfig can keep snapshots in a directory of the provider: set spec.snapshots.s3"
	// +kubebuilder:validation:XValidation:rule="!has(self.snapshots) || !has(self.snapshots.s3) || !has(self.snapshots.s3.podIdentity) || !self.snapshots.s3.podIdentity",message="only a ClusterProviderConfig can use the identity of the provider's pod: set spec.snapshots.s3.secretRef"
	Spec   ProviderConfigSpec   `json:"spec"`
	Status ProviderConfigStatus `json:"status,omitempty"`
}

// ProviderConfigList is a list of ProviderConfigs.
//
// +kubebuilder:object:root=true
type ProviderConfigList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []ProviderConfig `json:"items"`
}

// A ClusterProviderConfig configures the provider for managed resources in any namespace.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Cluster,categories={crossplane,provider,ichor}
// +kubebuilder:printcolumn:name="SOURCE",type="string",JSONPath=".spec.credentials.source"
// +kubebuilder:printcolumn:name="USERS",type="integer",JSONPath=".status.users"
// +kubebuilder:printcolumn:name="SECRET-NAME",type="string",JSONPath=".spec.credentials.secretRef.name",priority=1
// +kubebuilder:printcolumn:name="AGE",type="date",JSONPath=".metadata.creationTimestamp"
type ClusterProviderConfig struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec   ClusterProviderConfigSpec `json:"spec"`
	Status ProviderConfigStatus      `json:"status,omitempty"`
}

// ClusterProviderConfigList is a list of ClusterProviderConfigs.
//
// +kubebuilder:object:root=true
type ClusterProviderConfigList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []ClusterProviderConfig `json:"items"`
}

// A ProviderConfigUsage says that a managed resource uses a ProviderConfig or a ClusterProviderConfig.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Namespaced,categories={crossplane,provider,ichor}
// +kubebuilder:printcolumn:name="CONFIG-NAME",type="string",JSONPath=".providerConfigRef.name"
// +kubebuilder:printcolumn:name="RESOURCE-KIND",type="string",JSONPath=".resourceRef.kind"
// +kubebuilder:printcolumn:name="RESOURCE-NAME",type="string",JSONPath=".resourceRef.name"
// +kubebuilder:printcolumn:name="AGE",type="date",JSONPath=".metadata.creationTimestamp"
type ProviderConfigUsage struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	xpv2.TypedProviderConfigUsage `json:",inline"`
}

// ProviderConfigUsageList is a list of ProviderConfigUsages.
//
// +kubebuilder:object:root=true
type ProviderConfigUsageList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []ProviderConfigUsage `json:"items"`
}

// Kind metadata of the configuration kinds.
var (
	ProviderConfigKind                    = reflect.TypeFor[ProviderConfig]().Name()
	ProviderConfigGroupKind               = schema.GroupKind{Group: Group, Kind: ProviderConfigKind}
	ProviderConfigGroupVersionKind        = SchemeGroupVersion.WithKind(ProviderConfigKind)
	ClusterProviderConfigKind             = reflect.TypeFor[ClusterProviderConfig]().Name()
	ClusterProviderConfigGroupKind        = schema.GroupKind{Group: Group, Kind: ClusterProviderConfigKind}
	ClusterProviderConfigGroupVersionKind = SchemeGroupVersion.WithKind(ClusterProviderConfigKind)
	ProviderConfigUsageKind               = reflect.TypeFor[ProviderConfigUsage]().Name()
	ProviderConfigUsageGroupVersionKind   = SchemeGroupVersion.WithKind(ProviderConfigUsageKind)
	ProviderConfigUsageListKind           = reflect.TypeFor[ProviderConfigUsageList]().Name()
	ProviderConfigUsageListGVK            = SchemeGroupVersion.WithKind(ProviderConfigUsageListKind)
)

func init() {
	SchemeBuilder.Register(
		&ProviderConfig{}, &ProviderConfigList{},
		&ClusterProviderConfig{}, &ClusterProviderConfigList{},
		&ProviderConfigUsage{}, &ProviderConfigUsageList{},
	)
}
