package v1alpha1

import (
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// AllNamespaces in the namespaces of a TalosMachineClass allows every namespace.
const AllNamespaces = "*"

// A TalosMachineClassSpec describes how to create one machine, and who may use the class.
type TalosMachineClassSpec struct {
	// Approved allows topologies to use the class. Its VMs then receive cluster secrets without a separate approval. Setting it, and any
	// change to an approved class, requires the RBAC verb approve on talosmachineclasses. Default: false.
	// +optional
	Approved bool `json:"approved,omitempty"`

	// Namespaces lists the namespaces whose topologies may use the class. Use `*` for all namespaces. Required.
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MaxLength=63
	// +kubebuilder:validation:items:Pattern=`^([*]|[a-z0-9]([-a-z0-9]*[a-z0-9])?)$`
	Namespaces []string `json:"namespaces"`

	// Site is the site in which the VMs get their addresses. Only topologies of that site may use the class. Default: none.
	// +optional
	Site SiteName `json:"site,omitempty"`

	// MaxMachines is the maximum number of VMs of this class in each namespace. It includes VMs that are being created or deleted, and a
	// rolling replacement needs room for one more VM. Lowering it removes no machine. Required.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10000
	MaxMachines int `json:"maxMachines"`

	// Parameters declares the values that a topology may set in from.parameters. Templates read them as params.<name>. Default: none.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=32
	Parameters []ClassParameter `json:"parameters,omitempty"`

	// VM describes the resource that creates one machine. The machine must boot Talos in maintenance mode. Required.
	VM ClassVM `json:"vm"`

	// Endpoint supplies the Kubernetes API endpoint of a topology that uses the class for its control plane and has no spec.endpoint.
	// Default: none.
	// +optional
	Endpoint *ClassEndpoint `json:"endpoint,omitempty"`

	// Install selects the install disk, unless the pool or controlPlanes sets one. Required.
	Install MachineInstall `json:"install"`

	// Versions specifies the initial versions of a topology that uses the class for its control plane and has no spec.versions. Changing
	// it does not upgrade existing clusters. Default: each topology must set spec.versions.
	// +optional
	Versions *ClusterVersions `json:"versions,omitempty"`

	// Network specifies the networks of a topology that uses the class for its control plane and has no spec.network. Changing it does
	// not affect existing clusters. Default: the defaults of a topology.
	// +optional
	Network *ClusterNetwork `json:"network,omitempty"`

	// Addons lists the add-ons of a topology that uses the class for its control plane. A new entry does not affect clusters that are
	// already running. Default: none.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=16
	Addons []Addon `json:"addons,omitempty"`

	// FailureDomains lists the hosts, racks or zones that fail independently. Each new VM gets the least used one of its pool or control
	// plane, as machine.failureDomain and as the topology.kubernetes.io/zone label of its Node. VMs outside of a list that is not empty
	// are replaced. Default: none.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=63
	// +kubebuilder:validation:items:Pattern=`^[0-9A-Za-z]([-0-9A-Za-z._]*[0-9A-Za-z])?$`
	FailureDomains []string `json:"failureDomains,omitempty"`

	// Addresses lists IPv4 ranges, such as 192.0.2.10-192.0.2.99, with at most 4096 addresses in total. Each new VM gets one address as
	// machine.address, and the template must pass it to the guest. No two VMs of a management cluster get the same address. VMs outside of
	// a list that is not empty are replaced. Default: none.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=31
	Addresses []string `json:"addresses,omitempty"`

	// ConfigPatches are applied to each machine in order, after the patches of its topology. A change is rolled out to the existing
	// machines. Default: none.
	// +optional
	// +kubebuilder:validation:MaxItems=16
	ConfigPatches []ClassPatch `json:"configPatches,omitempty"`

	// Extensions lists the official system extensions that each machine must have. Include all extensions of the boot image. A topology
	// can add extensions, but cannot set installer.image or installer.schematic. A change reinstalls Talos. Default: none.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=128
	// +kubebuilder:validation:items:Pattern=`^([0-9a-z][0-9a-z._-]*/)?[0-9a-z][0-9a-z._-]*$`
	Extensions []string `json:"extensions,omitempty"`
}

// A ClassPatch is a configuration patch for the machines of a class.
type ClassPatch struct {
	// Scope selects the machines that the patch applies to: All, ControlPlane or Worker. Default: All.
	// +optional
	Scope PatchScope `json:"scope,omitempty"`

	// Inline is the text of the patch, with the same expressions as vm.template. The patches of a class can have 32 KiB in total. They
	// are not confidential. Required.
	// +kubebuilder:validation:MinLength=1
	Inline string `json:"inline"`
}

// A TalosUpgradeMethod specifies how the VMs of a class get a new Talos version.
// +kubebuilder:validation:Enum=InPlace;Replace
type TalosUpgradeMethod string

// Methods of a Talos upgrade.
const (
	TalosUpgradeInPlace TalosUpgradeMethod = "InPlace"
	TalosUpgradeReplace TalosUpgradeMethod = "Replace"
)

// ParameterType is the type of a class parameter.
// +kubebuilder:validation:Enum=string;integer
type ParameterType string

// Parameter types.
const (
	ParameterString  ParameterType = "string"
	ParameterInteger ParameterType = "integer"
)

// A ClassParameter declares a value that a topology may set.
type ClassParameter struct {
	// Name is the name of the parameter, such as cpus. Required.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[A-Za-z][A-Za-z0-9_]*$`
	Name string `json:"name"`

	// Type is string or integer. Required.
	Type ParameterType `json:"type"`

	// Description explains the parameter to the users of the class.
	// +optional
	// +kubebuilder:validation:MaxLength=1024
	Description string `json:"description,omitempty"`

	// Default is the value for a topology that does not set the parameter. Default: the parameter is required.
	// +optional
	Default *intstr.IntOrString `json:"default,omitempty"`

	// Enum lists the allowed values of a string. Default: any value that matches pattern.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=128
	// +kubebuilder:validation:items:MaxLength=253
	Enum []string `json:"enum,omitempty"`

	// Pattern is a regular expression that the whole string must match. Default: up to 63 letters, digits, dots, underscores and hyphens.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	Pattern string `json:"pattern,omitempty"`

	// Minimum is the lowest allowed integer. Default: no limit.
	// +optional
	Minimum *int32 `json:"minimum,omitempty"`

	// Maximum is the highest allowed integer. Default: no limit.
	// +optional
	Maximum *int32 `json:"maximum,omitempty"`
}

// ClassVM describes the resource that creates one machine.
type ClassVM struct {
	// Template is one namespaced resource of another provider, or a composite resource. It must not set a name or a namespace. Strings can
	// contain CEL expressions as `${...}`, with the variables machine (name, role, pool, failureDomain, address), cluster (name, namespace,
	// talosVersion) and params. talosVersion is the version of the cluster when the VM is created. A string that is a single expression
	// takes the type of its result. Write `$${` for a literal `${`. If the rendered template changes, the VMs are replaced one at a time.
	// Required.
	// +kubebuilder:pruning:PreserveUnknownFields
	Template runtime.RawExtension `json:"template"`

	VMExpressions `json:",inline"`

	// DestroysDisk states that deleting the VM destroys its disks. A removal then does not wait for maintenance mode, and an unreachable
	// machine is removed without an acknowledgement. Default: false.
	// +optional
	DestroysDisk bool `json:"destroysDisk,omitempty"`

	// TalosUpgrade specifies the effect of a new versions.talos. InPlace upgrades the running VMs. Replace creates a new VM for each
	// machine, after the same checks and in the same order, and requires cluster.talosVersion in the template. Default: InPlace.
	// +optional
	TalosUpgrade TalosUpgradeMethod `json:"talosUpgrade,omitempty"`

	// AddressTimeout is how long a new VM may have no address before the topology reports a problem. The VM is not deleted. Default: 10m.
	// +optional
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]+([.][0-9]+)?(ms|s|m|h))+$') && duration(self) > duration('0s')",message="must be a positive duration, such as 10m or 1h30m"
	AddressTimeout *metav1.Duration `json:"addressTimeout,omitempty"`
}

// VMExpressions are CEL expressions that read the state of a VM from the variable object. An expression that refers to a missing field
// has no result yet.
type VMExpressions struct {
	// Address returns the address of the machine's Talos API, such as object.status.atProvider.ipv4Address. Required unless the class
	// has addresses. Default: machine.address.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=2048
	Address string `json:"address,omitempty"`

	// UUID returns the SMBIOS UUID of the machine. Only a machine with that UUID receives the configuration. Default: the provider pins the
	// UUID that the machine reports.
	// +optional
	// +kubebuilder:validation:MaxLength=2048
	UUID string `json:"uuid,omitempty"`

	// HardwareAddress returns a MAC address of the machine. Only a machine with that address receives the configuration. Default: none.
	// +optional
	// +kubebuilder:validation:MaxLength=2048
	HardwareAddress string `json:"hardwareAddress,omitempty"`

	// Ready returns true when the VM is ready to join a cluster. Default: the VM is ready when it has an address.
	// +optional
	// +kubebuilder:validation:MaxLength=2048
	Ready string `json:"ready,omitempty"`

	// Error returns a message if the VM has failed, and an empty string otherwise. Default: the message of a Synced or LastAsyncOperation
	// condition that is False.
	// +optional
	// +kubebuilder:validation:MaxLength=2048
	Error string `json:"error,omitempty"`
}

// ClassEndpoint supplies the Kubernetes API endpoint of a cluster, for example from a load balancer.
type ClassEndpoint struct {
	// Resources lists the resources to create for each cluster. They are updated in place, and deleted after the cluster. Default: none.
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=8
	Resources []EndpointResource `json:"resources,omitempty"`

	// URL is a CEL expression that returns the endpoint, such as 'https://' + resources.lb.status.atProvider.ipv4 + ':6443'. It has the
	// variables resources, cluster and params. The cluster is created when the expression has a result. Required.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=2048
	URL string `json:"url"`
}

// An EndpointResource is a resource that provides the endpoint of a cluster.
type EndpointResource struct {
	// Name identifies the resource, such as lb. The object is named after the topology, such as prod-endpoint-lb. Required.
	// +kubebuilder:validation:MaxLength=12
	// +kubebuilder:validation:Pattern=`^[a-z][a-z0-9]*$`
	Name string `json:"name"`

	// Template is a namespaced resource, as in vm.template. Its variables are cluster, params and controlPlaneAddresses, which is the list
	// of the current control plane hosts. Required.
	// +kubebuilder:pruning:PreserveUnknownFields
	Template runtime.RawExtension `json:"template"`
}

// A TalosMachineClass describes how to create machines on demand with another Crossplane provider. The pools and control planes of a
// topology use it with from.class.
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Cluster,categories={crossplane,ichor},shortName=tmc
// +kubebuilder:printcolumn:name="APPROVED",type="boolean",JSONPath=".spec.approved"
// +kubebuilder:printcolumn:name="VM",type="string",JSONPath=".spec.vm.template.kind"
// +kubebuilder:printcolumn:name="MAX",type="integer",JSONPath=".spec.maxMachines"
// +kubebuilder:printcolumn:name="NAMESPACES",type="string",JSONPath=".spec.namespaces"
// +kubebuilder:printcolumn:name="AGE",type="date",JSONPath=".metadata.creationTimestamp"
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 63",message="metadata.name of a TalosMachineClass must be at most 63 characters: it is used as a label value"
type TalosMachineClass struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec TalosMachineClassSpec `json:"spec"`
}

// TalosMachineClassList is a list of TalosMachineClasses.
//
// +kubebuilder:object:root=true
type TalosMachineClassList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []TalosMachineClass `json:"items"`
}

// TalosMachineClass type metadata.
var (
	TalosMachineClassKind             = reflect.TypeFor[TalosMachineClass]().Name()
	TalosMachineClassGroupVersionKind = SchemeGroupVersion.WithKind(TalosMachineClassKind)
)
