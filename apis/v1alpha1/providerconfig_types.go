package v1alpha1

import (
	"reflect"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A ProviderConfigSpec defines settings that are shared by all clusters that use the provider config.
type ProviderConfigSpec struct {
	// Credentials specifies how the provider authenticates to the Talos API. Required.
	Credentials ProviderCredentials `json:"credentials"`

	// Timeouts configures the timeouts of Talos API calls.
	// +optional
	Timeouts Timeouts `json:"timeouts,omitzero"`

	// Drain specifies the default drain settings. A TalosMachine can override them in spec.forProvider.drain.
	// +optional
	Drain MachineDrain `json:"drain,omitzero"`

	// ImageFactory is the Image Factory for installers that are specified by schematic. Use a host with an optional port and path, and
	// without a scheme. Default: factory.talos.dev.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^(([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|[[][0-9A-Fa-f:.]+[]])(:[0-9]+)?(/[0-9A-Za-z._-]+)*)?$')",message="must be a host with an optional port and path, and without https://, such as factory.talos.dev or registry.example.org:5000/factory"
	ImageFactory string `json:"imageFactory,omitempty"`

	// IntermediateVersions selects the patch versions through which a cluster passes if its upgrade needs several steps. Default: the
	// versions that are built into the provider.
	// +optional
	IntermediateVersions IntermediateVersions `json:"intermediateVersions,omitzero"`

	// Snapshots specifies where etcd snapshots are stored. Set exactly one of s3 and directory. A snapshot contains all Kubernetes API
	// objects of a cluster, including Secrets. If unset, no snapshots can be taken.
	// +optional
	Snapshots *SnapshotStore `json:"snapshots,omitempty"`
}

// IntermediateVersions replace the built-in patch versions of an upgrade path. The first entry with a minor version applies.
type IntermediateVersions struct {
	// Talos lists Talos versions, such as v1.13.10. At most 16 entries.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:Pattern=`^v?1[.][0-9]{1,3}[.][0-9]{1,3}$`
	Talos []string `json:"talos,omitempty"`

	// Kubernetes lists Kubernetes versions, such as v1.35.4. At most 16 entries.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:Pattern=`^v?1[.][0-9]{1,3}[.][0-9]{1,3}$`
	Kubernetes []string `json:"kubernetes,omitempty"`
}

// ProviderCredentials specify the source of the Talos API credentials.
// +kubebuilder:validation:XValidation:rule="(self.source == 'Secret') == has(self.secretRef)",message="spec.credentials.secretRef must be set if spec.credentials.source is Secret, and is not allowed otherwise"
type ProviderCredentials struct {
	// Source is None or Secret. With None, the provider issues short-lived client certificates from the PKI of each cluster. With Secret, it
	// uses the talosconfig in secretRef, which is intended for clusters that were created by another tool. Required.
	// +kubebuilder:validation:XValidation:rule="self in ['None', 'Secret']",message="must be None or Secret"
	Source xpv2.CredentialsSource `json:"source"`

	// SecretRef selects the Secret key that contains a talosconfig. For a ProviderConfig, the Secret must be in the same namespace. Required
	// if source is Secret, and not allowed otherwise.
	// +optional
	SecretRef *xpv2.SecretKeySelector `json:"secretRef,omitempty"`
}

// Timeouts configures the timeouts of Talos API calls.
type Timeouts struct {
	// Request is the timeout of a single short call. All reads from one machine in a reconcile share at most 45s, so a longer value has no
	// further effect on reads. Slow calls, such as Bootstrap, have longer timeouts. Default: 10s.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]+([.][0-9]+)?(ns|us|ms|s|m|h))+$') && duration(self) > duration('0s')",message="must be a positive duration, such as 10m or 1h30m"
	Request *metav1.Duration `json:"request,omitempty"`

	// Dial is the timeout for establishing a connection. Default: 5s.
	// +optional
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]+([.][0-9]+)?(ns|us|ms|s|m|h))+$') && duration(self) > duration('0s')",message="must be a positive duration, such as 10m or 1h30m"
	Dial *metav1.Duration `json:"dial,omitempty"`
}

// A ClusterProviderConfigSpec defines settings and policies for clusters in any namespace.
type ClusterProviderConfigSpec struct {
	ProviderConfigSpec `json:",inline"`

	// MachinePolicy restricts which machines may be used. It applies to every TalosMachine, regardless of its providerConfigRef, because
	// tenants control that reference. If several ClusterProviderConfigs have a policy, each policy must allow the machine. The provider
	// sends no secrets to a machine that is not allowed, even if its TalosMachine predates the policy. Default: all machines are allowed.
	// +optional
	MachinePolicy *MachinePolicy `json:"machinePolicy,omitempty"`

	// ImageFactoryURL is the URL of the HTTP API of imageFactory. The provider registers the schematics of installer.extensions, kernelArgs
	// and overlay there. Default: imageFactory with the scheme https.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="isURL(self) && url(self).getScheme() in ['http', 'https'] && !self.contains('@')",message="must be an http or https URL without credentials, such as https://factory.example.org"
	ImageFactoryURL string `json:"imageFactoryURL,omitempty"`

	// SnapshotPolicy restricts the S3 endpoints of all namespaced ProviderConfigs. If several ClusterProviderConfigs have a policy, each
	// policy must allow the endpoint. Default: any endpoint.
	// +optional
	SnapshotPolicy *SnapshotPolicy `json:"snapshotPolicy,omitempty"`

	// Sites lists the networks that the provider reaches through a proxy. A cluster selects one with its field site, regardless of its
	// providerConfigRef. Only one ClusterProviderConfig may define a name. Default: none.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=1024
	Sites []Site `json:"sites,omitempty"`
}

// A MachinePolicy restricts which machines may be used.
//
// It is a field of ClusterProviderConfig, which tenants cannot write. It is not a separate kind, because Crossplane would require that
// kind to be activated first, and all machines would be allowed until then.
type MachinePolicy struct {
	// Addresses lists the CIDRs that spec.forProvider.address of a machine must be in, such as 192.0.2.0/24. If set, hostnames are rejected,
	// because the owner of a DNS name could point it to any address. Default: any address.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:Format=cidr
	Addresses []string `json:"addresses,omitempty"`

	// Ports lists the allowed Talos API ports. Default: only 50000.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:Minimum=1
	// +kubebuilder:validation:items:Maximum=65535
	Ports []int32 `json:"ports,omitempty"`

	// RequiredPins lists the fields that every TalosMachine must set: uuid, maintenanceFingerprint or both. Only the fingerprint
	// authenticates a machine in maintenance mode, because the UUID can be forged. Default: none.
	// +optional
	// +listType=set
	RequiredPins []MachinePin `json:"requiredPins,omitempty"`
}

// A MachinePin is the name of a TalosMachine field that pins the identity of the machine.
// +kubebuilder:validation:Enum=uuid;maintenanceFingerprint
type MachinePin string

// Machine pins.
const (
	// PinUUID is spec.forProvider.uuid.
	PinUUID MachinePin = "uuid"
	// PinMaintenanceFingerprint is spec.forProvider.maintenanceFingerprint.
	PinMaintenanceFingerprint MachinePin = "maintenanceFingerprint"
)

// A ProviderConfigStatus represents the observed state of a provider config.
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

	// +kubebuilder:validation:XValidation:rule="!has(self.snapshots) || !has(self.snapshots.directory)",message="only a ClusterProviderConfig can store snapshots in a directory of the provider pod: set spec.snapshots.s3"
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

// A ProviderConfigUsage records that a managed resource uses a ProviderConfig or a ClusterProviderConfig.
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

// Provider config type metadata.
var (
	ProviderConfigKind                    = reflect.TypeFor[ProviderConfig]().Name()
	ProviderConfigGroupVersionKind        = SchemeGroupVersion.WithKind(ProviderConfigKind)
	ClusterProviderConfigKind             = reflect.TypeFor[ClusterProviderConfig]().Name()
	ClusterProviderConfigGroupVersionKind = SchemeGroupVersion.WithKind(ClusterProviderConfigKind)
	ProviderConfigUsageKind               = reflect.TypeFor[ProviderConfigUsage]().Name()
	ProviderConfigUsageGroupVersionKind   = SchemeGroupVersion.WithKind(ProviderConfigUsageKind)
	ProviderConfigUsageListKind           = reflect.TypeFor[ProviderConfigUsageList]().Name()
	ProviderConfigUsageListGVK            = SchemeGroupVersion.WithKind(ProviderConfigUsageListKind)
)
