package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Labels and annotations of the resources that are composed from a TalosMachineClass.
const (
	// LabelClass names the class of a VM, an endpoint resource or their Usages. Admission prevents tenants from creating, changing or
	// deleting an object with this label, because the topology trusts the address that the object reports.
	LabelClass = Group + "/class"
	// LabelMachine on a VM is the name of its machine within the topology.
	LabelMachine = Group + "/machine"
	// AnnotationRecord on a VM or an endpoint resource holds its rendered template and its lifecycle phase, in JSON. The composition
	// function writes it, so that the resource stays unchanged when its class is changed or deleted.
	AnnotationRecord = Group + "/record"
	// AnnotationVM on a TalosMachine identifies its VM, as <kind>/<name>.
	AnnotationVM = Group + "/vm"
	// AnnotationCheckVolumes on a TalosMachine makes the provider keep reading its local volumes.
	AnnotationCheckVolumes = Group + "/check-volumes"
	// CheckRequested is the value of that annotation if the removal of the machine is requested.
	CheckRequested = "Requested"
	// CheckAlternative is its value if the machine could be removed instead of a blocked one.
	CheckAlternative = "Alternative"
	// AnnotationNamedInRemovals on the TalosMachine of a VM records that spec.removals, not a scale-down, has allowed its deletion.
	AnnotationNamedInRemovals = Group + "/named-in-removals"
	// AnnotationReplaces on a new TalosMachine names the Node of an outdated machine. The new machine is not ready until it runs the
	// DaemonSets that are ready on that Node.
	AnnotationReplaces = Group + "/replaces"
	// AnnotationImageVersion on a TalosMachine holds the Talos version that its VM was created with, if its class has talosUpgrade:
	// Replace. The provider does not upgrade the machine to another version.
	AnnotationImageVersion = Group + "/image-version"
	// AnnotationDeleteVMs on a topology lists machine names, separated by commas. If such a machine is in spec.removals and has no
	// TalosMachine, its VM is deleted without a drain. The VM of an etcd member is still kept.
	AnnotationDeleteVMs = Group + "/delete-vms"
	// LabelReservation marks a ConfigMap that reserves an address, and a VM that has such an address.
	LabelReservation = Group + "/reservation"
)

// Repair configures the automatic replacement of dead workers.
type Repair struct {
	// After is how long the Node of a worker must be NotReady before the worker is replaced, such as 10m. Required.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([1-9][0-9]{0,3}h)?([0-9]{1,4}m)?([0-9]{1,5}s)?$`
	// +kubebuilder:validation:MinLength=2
	After metav1.Duration `json:"after"`

	// MaxUnhealthy stops repairs while more workers of the pool are unhealthy, because they probably have a common cause. Default: a third
	// of replicas, rounded down, and at least 1.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=512
	MaxUnhealthy *int `json:"maxUnhealthy,omitempty"`
}

// VMStatus is the observed state of one VM that was created from a TalosMachineClass.
type VMStatus struct {
	// Machine is the name of the machine within the topology, such as workers-1. Use this name in spec.removals.
	Machine string `json:"machine"`

	// Pool is the pool of a worker. It is empty for a control plane node.
	// +optional
	Pool string `json:"pool,omitempty"`

	// Class is the TalosMachineClass that the VM was created from.
	// +optional
	Class string `json:"class,omitempty"`

	// Resource identifies the VM in the namespace of the cluster, as <kind>/<name>.
	Resource string `json:"resource"`

	// State is Running, Provisioning, OutOfService or Deleting, or the reason of a problem, as in the VMsReady condition.
	State string `json:"state"`

	// Message describes a problem and the next step.
	// +optional
	Message string `json:"message,omitempty"`

	// Address is the address that the VM reports.
	// +optional
	Address string `json:"address,omitempty"`

	// FailureDomain is the failure domain that the class has assigned to the VM.
	// +optional
	FailureDomain string `json:"failureDomain,omitempty"`

	// AssignedAddress is the address that the class has assigned to the VM.
	// +optional
	AssignedAddress string `json:"assignedAddress,omitempty"`

	// TalosVersion is the value of cluster.talosVersion in the template of the VM. It does not change in an upgrade.
	// +optional
	TalosVersion string `json:"talosVersion,omitempty"`

	// Revision is a digest of the class name and the rendered template that the VM was created from.
	// +optional
	Revision string `json:"revision,omitempty"`

	// Outdated is true if the class or its parameters now give a different revision, so that the VM will be replaced.
	// +optional
	Outdated bool `json:"outdated,omitempty"`
}

// A VMRefusal records that the API server has refused to create a VM, for example because of a ResourceQuota.
type VMRefusal struct {
	// Machine is the name of the machine within the topology.
	Machine string `json:"machine"`

	// Message is the error of the API server.
	Message string `json:"message"`

	// RetryAt is the time of the next attempt to create a VM for the pool or the control plane of the machine.
	RetryAt metav1.Time `json:"retryAt"`
}
