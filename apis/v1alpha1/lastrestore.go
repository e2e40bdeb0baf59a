package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A LastRestore is the value of AnnotationLastRestore.
// +kubebuilder:object:generate=false
type LastRestore struct {
	// At is when etcd was bootstrapped from the snapshot.
	At metav1.Time `json:"at"`
	// LostMembers are the etcd member IDs of the machines that the restore did not wipe.
	LostMembers []uint64 `json:"lostMembers,omitempty"`
	// WipeOnReturn is true if the user has confirmed a plan that wipes those machines if they return.
	WipeOnReturn bool `json:"wipeOnReturn,omitempty"`
}

// LastRestore returns the record of the last restore. It is zero if there is none.
func (c *TalosCluster) LastRestore() (LastRestore, error) {
	return readRecord[LastRestore](c, TalosClusterKind, AnnotationLastRestore)
}
