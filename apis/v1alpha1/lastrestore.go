package v1alpha1

import (
	"encoding/json"
	"fmt"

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
	text, ok := c.GetAnnotations()[AnnotationLastRestore]
	if !ok {
		return LastRestore{}, nil
	}
	var r LastRestore
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		return LastRestore{}, fmt.Errorf("cannot parse annotation %q of TalosCluster %q: %w", AnnotationLastRestore, c.GetName(), err)
	}
	return r, nil
}
