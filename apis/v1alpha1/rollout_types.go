package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// A Rollout controls when and how fast spec changes are applied to the machines of a cluster. The provider updates the control plane
// nodes one at a time, then one worker, then the remaining workers. The rollout stops at the first machine that fails its health checks.
// In phase Drop of a Kubernetes CA rotation, all workers are updated before the control plane nodes.
type Rollout struct {
	// Paused pauses all disruptions. Set it to a one-line reason, such as "no changes before Monday". While it is set, no change, reboot or
	// removal starts. Work that is in progress is completed. Default: not paused.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^[^[:cntrl:]]*$')",message="must be a single line that gives the reason, such as no changes before Monday"
	Paused string `json:"paused,omitempty"`

	// MaxUnavailable is the maximum number of workers that are updated at the same time: 1 to 1000, or a percentage of all workers, such as
	// 10%. A percentage is rounded down, to a minimum of 1. Control plane nodes are always updated one at a time. Default: 1.
	// +optional
	// +kubebuilder:validation:XValidation:rule="type(self) == int ? self >= 1 && self <= 1000 : self.matches('^([1-9][0-9]?|100)%$')",message="must be a number from 1 to 1000, or a percentage such as 10%"
	MaxUnavailable *intstr.IntOrString `json:"maxUnavailable,omitempty"`

	// AcceptDowntime allows the provider to reboot the only control plane node of a cluster for a change, or to upgrade it to a new
	// Kubernetes minor version. The Kubernetes API is unavailable during that time. In a self-managed cluster, it also allows a reboot of
	// the last Node that can run the provider, without a drain. Default: false.
	// +optional
	AcceptDowntime bool `json:"acceptDowntime,omitempty"`

	// RebootMode selects how the provider reboots machines. A reboot with kexec is faster, but does not prove that the firmware and the boot
	// loader can start the machine. Talos uses kexec only if the machine supports it, and chooses the mode of a rollback or a reset itself.
	//
	//   - Auto: at least the first machine that gets an installer reboots through its firmware. Other reboots use kexec. This is the default.
	//   - PowerCycle: every reboot passes through the firmware.
	//   - Kexec: every reboot uses kexec.
	// +optional
	RebootMode RebootMode `json:"rebootMode,omitempty"`

	// SyncUserManifests also applies the inline and extra manifests of the machine configuration after each upgrade. This overwrites
	// changes that Helm or another tool has made to those objects. Default: false, which applies only the manifests of Talos, such as
	// CoreDNS, kube-proxy and Flannel.
	// +optional
	SyncUserManifests bool `json:"syncUserManifests,omitempty"`

	// Windows lists the maintenance windows in which a change may start on a machine. A change that is in progress when a window closes is
	// completed. Default: changes may start at any time.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	Windows []RolloutWindow `json:"windows,omitempty"`

	// IgnoreDaemonSets lists the DaemonSets that do not count toward the health of a machine, as `<namespace>/<name>` or `<namespace>/*`.
	// Every other DaemonSet that has a ready pod on a Node before a change or a reboot must have one again afterward. Default: none.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=317
	// +kubebuilder:validation:items:XValidation:rule="self.matches('^[-0-9a-z]+/([-0-9a-z.]+|[*])$')",message="must be a namespace and a name, such as monitoring/node-exporter or monitoring/*"
	IgnoreDaemonSets []string `json:"ignoreDaemonSets,omitempty"`

	// Checks lists conditions that must be true in the workload cluster before a change starts on a machine, for example that a storage
	// system is healthy. Default: none.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	Checks []RolloutCheck `json:"checks,omitempty"`

	// After makes this cluster follow another one. A change of the versions, or of a patch from a ConfigMap, waits until that cluster has
	// run it and stayed healthy. All other work continues meanwhile. Default: changes start immediately.
	// +optional
	After *Predecessor `json:"after,omitempty"`

	// FollowerNamespaces lists the other namespaces whose clusters may name this one in rollout.after, and so learn its state. The entry *
	// allows all. Default: none.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=63
	FollowerNamespaces []string `json:"followerNamespaces,omitempty"`
}

// WorkerUpdates are the settings with which workers differ from the versions and the rollout of their cluster.
type WorkerUpdates struct {
	// Versions keeps a worker on an earlier Talos version than its cluster. Default: the version of the cluster.
	// +optional
	Versions WorkerVersions `json:"versions,omitzero"`

	// Rollout limits how many workers of a pool are updated at the same time. Default: the limit of the cluster.
	// +optional
	Rollout WorkerRollout `json:"rollout,omitzero"`
}

// WorkerVersions are the newest versions that a worker may get.
type WorkerVersions struct {
	// Talos is the newest Talos version that a worker gets, such as v1.13.9. It can be one minor version behind the cluster, and must support
	// its Kubernetes version. It never downgrades a machine. Default: no limit.
	// +optional
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^v?1[.][0-9]+[.][0-9]+(-[0-9A-Za-z.-]+)?$`
	Talos string `json:"talos,omitempty"`
}

// A WorkerRollout replaces the rollout settings of a cluster for some workers.
type WorkerRollout struct {
	// MaxUnavailable replaces rollout.maxUnavailable of the cluster: 1 to 1000, or a percentage of the workers in the same pool, such as
	// 10%. A worker starts only while fewer workers of the cluster are being updated. Default: the value of the cluster.
	// +optional
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:MaxLength=4
	// +kubebuilder:validation:XValidation:rule="type(self) == int ? self >= 1 && self <= 1000 : self.matches('^([1-9][0-9]?|100)%$')",message="must be a number from 1 to 1000, or a percentage such as 10%"
	MaxUnavailable *intstr.IntOrString `json:"maxUnavailable,omitempty"`
}

// A RebootMode selects how the provider reboots machines.
// +kubebuilder:validation:Enum=Auto;PowerCycle;Kexec
type RebootMode string

// Reboot modes. See Rollout.RebootMode.
const (
	RebootAuto       RebootMode = "Auto"
	RebootPowerCycle RebootMode = "PowerCycle"
	RebootKexec      RebootMode = "Kexec"
)

// A RolloutCheck is a CEL condition on objects in the workload cluster.
// +kubebuilder:validation:XValidation:rule="has(self.apiVersion) && has(self.kind) && has(self.expression)",message="apiVersion, kind and expression must be set, such as apiVersion: ceph.rook.io/v1, kind: CephCluster and expression: object.status.ceph.health == 'HEALTH_OK'"
type RolloutCheck struct {
	// APIVersion is the API version of the objects to check, such as ceph.rook.io/v1. Required.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9a-z]([-0-9a-z.]*[0-9a-z])?/)?[a-z]([-0-9a-z]*[0-9a-z])?$')",message="must be the API version of the objects, such as ceph.rook.io/v1"
	APIVersion string `json:"apiVersion"`

	// Kind is the kind of the objects to check, such as CephCluster. Required.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[A-Za-z]([-0-9A-Za-z]*[0-9A-Za-z])?$')",message="must be the kind of the objects, such as CephCluster"
	Kind string `json:"kind"`

	// Namespace limits the check to one namespace. Default: all namespaces.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9a-z]([-0-9a-z]*[0-9a-z])?)?$')",message="must be the name of a namespace"
	Namespace string `json:"namespace,omitempty"`

	// Name limits the check to the object with this name. Default: all objects of the kind.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[^/%[:space:]]*$')",message="must be the name of an object"
	Name string `json:"name,omitempty"`

	// Expression is a CEL expression over the variable object, such as object.status.ceph.health == 'HEALTH_OK'. The check passes if at
	// least one object exists and the expression is true for every object. Required.
	// +optional
	// +kubebuilder:validation:MaxLength=4096
	// +kubebuilder:validation:XValidation:rule="self.matches('[^[:space:]]')",message="must be a CEL expression, such as object.status.ceph.health == 'HEALTH_OK'"
	Expression string `json:"expression"`
}

// A RolloutWindow is a recurring maintenance window.
// +kubebuilder:validation:XValidation:rule="has(self.start) && has(self.duration)",message="start and duration must be set, such as start: 0 22 * * 5 and duration: 4h"
type RolloutWindow struct {
	// Start is when the window opens, as a cron expression: minute, hour, day of month, month, day of week. For example, "0 22 * * 5" is
	// every Friday at 22:00. Required.
	// +optional
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:XValidation:rule="self.matches('^([-0-9A-Za-z*/,?]+ +){4}[-0-9A-Za-z*/,?]+$')",message="must be a cron expression of five fields, such as 0 22 * * 5 for Fridays at 22:00"
	Start string `json:"start"`

	// Duration is how long the window stays open, from 1m to 168h, such as 4h. Required.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]+([.][0-9]+)?(ns|us|ms|s|m|h))+$') && duration(self) >= duration('1m') && duration(self) <= duration('168h')",message="must be a duration from 1m to 168h, such as 4h"
	Duration string `json:"duration"`

	// TimeZone is the IANA time zone of start, such as Europe/Vienna. Default: UTC.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9A-Za-z_+/-]*$') && self != 'Local'",message="must be the name of a time zone, such as Europe/Vienna"
	TimeZone string `json:"timeZone,omitempty"`
}

// RolloutObservation is the progress of applying the spec of a cluster to its machines.
type RolloutObservation struct {
	// NewerCheckpoint is set while all work is stopped, because the resources of the cluster are older than its machines. To continue, copy it
	// to the annotation ichor.maesh.dev/accept-checkpoint.
	// +optional
	NewerCheckpoint string `json:"newerCheckpoint,omitempty"`
	// Machines is the number of machines that the rollout applies to.
	Machines int `json:"machines"`
	// Updated is the number of machines that run the desired configuration and versions.
	Updated int `json:"updated"`
	// Progress is updated/machines, such as 3/6.
	Progress string `json:"progress"`
	// Changing lists the machines that are being updated, in sorted order.
	// +optional
	// +listType=set
	Changing []string `json:"changing,omitempty"`
	// Failed lists the machines that failed their health checks after the change and run their previous configuration, in sorted order.
	// +optional
	// +listType=set
	Failed []string `json:"failed,omitempty"`
	// Talos is the desired Talos version, preceded by any other versions that machines still run, such as v1.13.9 -> v1.14.1.
	// +optional
	Talos string `json:"talos,omitempty"`

	// Kubernetes is the desired Kubernetes version, preceded by any other versions that machines still run, such as v1.34.2 -> v1.35.4.
	// +optional
	Kubernetes string `json:"kubernetes,omitempty"`
	// Path lists the upgrades that lead to the desired versions, such as Talos v1.14.1. It is set only while more than one is needed.
	// +optional
	// +listType=atomic
	Path []string `json:"path,omitempty"`
	// Step is the number of the current entry of path, starting at 1. It is unset during the checks that precede the first entry.
	// +optional
	Step int `json:"step,omitempty"`
	// Took lists the update durations of the three most recently updated machines, latest first.
	// +optional
	// +listType=atomic
	Took []string `json:"took,omitempty"`
	// Since is when the provider first observed that a machine was out of date. It is unset while all machines are up to date.
	// +optional
	Since *metav1.Time `json:"since,omitempty"`
}
