package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// A Rollout says when and how fast a changed declaration reaches the machines of a cluster. It reaches control planes first, one at a time,
// then one worker alone, then the other workers. It stops at the first machine that does not work with it.
// In phase Drop of a Kubernetes CA rotation, all workers are updated before the control planes.
type Rollout struct {
	// Paused says why no machine may be disturbed now, such as "no changes before Monday". While it is set no change, reboot or removal
	// begins; what has begun is finished. Default: not paused.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^[^[:cntrl:]]*$')",message="must be text of one line that says why, such as no changes before Monday"
	Paused string `json:"paused,omitempty"`

	// MaxUnavailable is how many workers may be changed at the same time, as a number or as a percentage of all workers. It is rounded
	// down, to 1 at least. Control planes are always changed one at a time. Default: 1.
	// +optional
	// +kubebuilder:validation:XValidation:rule="type(self) == int ? self >= 1 && self <= 1000 : self.matches('^([1-9][0-9]?|100)%$')",message="must be a number from 1 to 1000, or a percentage such as 10%"
	MaxUnavailable *intstr.IntOrString `json:"maxUnavailable,omitempty"`

	// AcceptDowntime lets the only control plane of a cluster reboot for a change, or get another minor version of Kubernetes. Its
	// Kubernetes API is down meanwhile.
	// Default: false.
	// +optional
	AcceptDowntime bool `json:"acceptDowntime,omitempty"`

	// Windows are the times in which a change may begin on a machine. What has begun is finished after them. Default: always.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	Windows []RolloutWindow `json:"windows,omitempty"`

	// Checks must hold in the cluster before a change begins on a machine, such as that a storage system is healthy. Default: none.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	Checks []RolloutCheck `json:"checks,omitempty"`
}

// A RolloutCheck is a condition on objects of the cluster that the machines form.
//
// +kubebuilder:validation:XValidation:rule="has(self.apiVersion) && has(self.kind) && has(self.expression)",message="apiVersion, kind and expression must be set, such as apiVersion: ceph.rook.io/v1, kind: CephCluster and expression: object.status.ceph.health == 'HEALTH_OK'"
type RolloutCheck struct {
	// APIVersion of the objects, such as ceph.rook.io/v1.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9a-z]([-0-9a-z.]*[0-9a-z])?/)?[a-z]([-0-9a-z]*[0-9a-z])?$')",message="must be the API version of the objects, such as ceph.rook.io/v1"
	APIVersion string `json:"apiVersion"`

	// Kind of the objects, such as CephCluster.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[A-Za-z]([-0-9A-Za-z]*[0-9A-Za-z])?$')",message="must be the kind of the objects, such as CephCluster"
	Kind string `json:"kind"`

	// Namespace of the objects. Default: all.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9a-z]([-0-9a-z]*[0-9a-z])?)?$')",message="must be the name of a namespace"
	Namespace string `json:"namespace,omitempty"`

	// Name of one object. Default: all of the kind.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[^/%[:space:]]*$')",message="must be the name of an object"
	Name string `json:"name,omitempty"`

	// Expression in CEL that must be true of each of the objects, and of one at least. The variable object is the object, as in
	// object.status.ceph.health == 'HEALTH_OK'.
	// +optional
	// +kubebuilder:validation:MaxLength=4096
	// +kubebuilder:validation:XValidation:rule="self.matches('[^[:space:]]')",message="must be a condition in CEL, such as object.status.ceph.health == 'HEALTH_OK'"
	Expression string `json:"expression"`
}

// A RolloutWindow is a time that comes again and again.
//
// +kubebuilder:validation:XValidation:rule="has(self.start) && has(self.duration)",message="start and duration must be set, such as start: 0 22 * * 5 and duration: 4h"
type RolloutWindow struct {
	// Start of the window as a cron expression: minute, hour, day of the month, month, day of the week. For example "0 22 * * 5": Fridays
	// at 22:00.
	// +optional
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:XValidation:rule="self.matches('^([-0-9A-Za-z*/,?]+ +){4}[-0-9A-Za-z*/,?]+$')",message="must be a cron expression of five fields, such as 0 22 * * 5 for Fridays at 22:00"
	Start string `json:"start"`

	// Duration of the window, such as 4h.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]+([.][0-9]+)?(ns|us|ms|s|m|h))+$') && duration(self) >= duration('1m') && duration(self) <= duration('168h')",message="must be a time from 1m to 168h, such as 4h"
	Duration string `json:"duration"`

	// TimeZone of start, such as Europe/Vienna. Default: UTC.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9A-Za-z_+/-]*$') && self != 'Local'",message="must be the name of a time zone, such as Europe/Vienna"
	TimeZone string `json:"timeZone,omitempty"`
}

// RolloutObservation is how far the declaration of a cluster has reached its machines.
type RolloutObservation struct {
	// Machines that are to run what is declared.
	Machines int `json:"machines"`
	// Updated is how many of them do.
	Updated int `json:"updated"`
	// Progress is both, for people: 3/6.
	Progress string `json:"progress"`
	// Changing are the machines that are being changed now, in order.
	// +optional
	// +listType=set
	Changing []string `json:"changing,omitempty"`
	// Failed are the machines that did not work with what is declared and have their earlier configuration again, in order.
	// +optional
	// +listType=set
	Failed []string `json:"failed,omitempty"`
	// Talos and Kubernetes are the declared versions, each after those that machines still run instead: v1.13.9 -> v1.14.1.
	// +optional
	Talos string `json:"talos,omitempty"`
	// +optional
	Kubernetes string `json:"kubernetes,omitempty"`
	// Took is how long each of the three machines that were changed last had its turn, the last one first.
	// +optional
	// +listType=atomic
	Took []string `json:"took,omitempty"`
	// Since is when the first of the machines that are not updated was seen not to be.
	// +optional
	Since *metav1.Time `json:"since,omitempty"`
}
