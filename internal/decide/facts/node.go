package facts

import "time"

// A Node is the state of a machine's Node in the Kubernetes API of the workload cluster.
type Node struct {
	// Exists is false if no Node has the machine's UUID or recorded name.
	Exists bool
	Name   string
	Ready  bool
	// Former names the Node that the machine had under another hostname, or is empty.
	Former string
	// MachineID identifies the Node if its system UUID does not, and is empty otherwise.
	MachineID string
	// ReportsNotReady is true if the kubelet itself set the Ready condition to False, for example because no CNI is installed.
	ReportsNotReady bool
	// LacksNetwork is true if the kubelet gives a missing pod network as the cause.
	LacksNetwork bool
	// Service is the mark of a Node whose machine was taken out of service. Its cordon does not count as OwnCordon.
	Service Service
	// NotReadySince is when the Ready condition last changed, if it is not true. It is zero if that time is unknown.
	NotReadySince time.Time
	// KubeletVersion is the running kubelet version, with the leading v.
	KubeletVersion string
	// Addresses are the addresses that the kubelet reports, sorted and without duplicates. They are only used for the status.
	Addresses []string
	// Cordoned is true if the Node is unschedulable. OwnCordon is true if the provider cordoned it for this machine; see Cluster.OwnsCordon.
	Cordoned, OwnCordon bool
	// CordonedAt is when the Node was cordoned, or zero if that is unknown.
	CordonedAt time.Time
	// ProceedAt is when a reboot stops waiting for the drain. It is zero if the reboot waits indefinitely.
	ProceedAt time.Time
	// Taints are the taints that keep new pods away, as key=value:effect.
	Taints []string
	// Outdated is true if the Node lacks desired labels or taints, or has provider-managed ones that are no longer desired.
	Outdated bool
	// AwaitsImage is true if the Node has the taint that keeps workloads away until the machine runs the desired Talos image.
	AwaitsImage bool
	// Evictable is the sorted list of pods that a drain must still evict, as namespace/name.
	Evictable []string
	// TerminatedBy is when the last grace period of these pods ends. It is zero unless all of them are terminating.
	TerminatedBy time.Time
	// Attached is the sorted list of volumes that are still attached to the Node.
	Attached []string
	// DaemonSets are those that should run on the Node, except for ignored ones. They are read only for the target of a survey.
	DaemonSets []DaemonSet
	// BootedAt is when the machine booted. It is read only with DaemonSets.
	BootedAt time.Time
}

// A Service is the mark on the Node of a machine that is out of service. It is stored in an annotation.
type Service string

// Marks of a Node.
const (
	// InService means that the Node has no mark.
	InService Service = ""
	// CordonedOut means that the Node could not be drained, because its kubelet was down.
	CordonedOut Service = "cordoned"
	// DrainedOut means that the Node was drained.
	DrainedOut Service = "drained"
)

// HasKubelet reports whether the kubelet updates the Node.
func (n Node) HasKubelet() bool { return n.Ready || n.ReportsNotReady }

// TakesPods reports whether the Node of a machine is known to be Ready and schedulable, and its removal has not started.
func (m Machine) TakesPods() bool {
	node, _ := m.Node.Get()
	return m.Record == nil && !m.Removed && node.Ready && !node.Cordoned
}
