package v1alpha1

import "fmt"

// BlockedDrain lists the pods that block the drain of a Node.
type BlockedDrain struct {
	// Node is the name of the Node.
	Node string `json:"node"`
	// Blockers lists the first five causes, sorted by pod name.
	// +listType=atomic
	Blockers []DrainBlocker `json:"blockers"`
	// Omitted is the number of additional causes that are not listed.
	// +optional
	Omitted int `json:"omitted,omitempty"`
}

// A DrainBlocker is one cause of a blocked drain.
type DrainBlocker struct {
	// Namespace is the namespace of the pod and its PodDisruptionBudget. It is set only if a budget is the cause.
	// +optional
	Namespace string `json:"namespace,omitempty"`
	// Pod is the name of the protected pod. It is set only if a budget is the cause.
	// +optional
	Pod string `json:"pod,omitempty"`
	// Budget is the name of the PodDisruptionBudget that protects the pod.
	// +optional
	Budget string `json:"budget,omitempty"`
	// Permanent is true if only a user can end the cause. Other causes may end when more pods become ready.
	// +optional
	Permanent bool `json:"permanent,omitempty"`

	// Message describes the state of the budget and the next step. Without a budget, it names the pods and the cause.
	Message string `json:"message"`
}

// String describes the blocker in one sentence.
func (b DrainBlocker) String() string {
	if b.Budget == "" {
		return b.Message
	}
	return fmt.Sprintf("pod %s/%s is protected by PodDisruptionBudget %q, which %s", b.Namespace, b.Pod, b.Budget, b.Message)
}
