package v1alpha1

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A FailedChange keeps a rollout stopped after the TalosMachine on which the change failed is deleted. It is stored as JSON in
// AnnotationFailedChange.
type FailedChange struct {
	// Machine is the name of the TalosMachine.
	Machine string `json:"machine"`
	// Change identifies the change, as in ChangeRecord.
	Change string `json:"change"`
	// Talos is the version of a Talos upgrade, such as v1.14.1. No machine is upgraded to that version, regardless of its image. If it is
	// empty, all changes are stopped.
	Talos string `json:"talos,omitempty"`
	// Revision is in stored records only, and has no effect.
	Revision string `json:"revision,omitempty"`
	// With describes the change for messages.
	With string `json:"with"`
	// At is when the machine received the change.
	At metav1.Time `json:"at,omitzero"`
	// Retry is the value of AnnotationRetry on the TalosCluster when the failure was recorded.
	Retry string `json:"retry,omitempty"`
}

// IsRetried reports whether the annotations request a retry that is newer than the recorded one. Removing AnnotationRetry is not a
// request, because GitOps controllers remove annotations that are not in Git.
func IsRetried(annotations map[string]string, recorded string) bool {
	retry := annotations[AnnotationRetry]
	return retry != "" && retry != recorded
}

// UpgradeHold returns the cause for which a provider upgrade has stopped all changes. It is empty after a retry.
func (c *TalosCluster) UpgradeHold() string {
	cause, retry, _ := strings.Cut(c.GetAnnotations()[AnnotationUpgradeHold], "\n")
	if IsRetried(c.GetAnnotations(), retry) {
		return ""
	}
	return cause
}

// FailedChange returns the recorded failure of a removed machine, or nil.
func (c *TalosCluster) FailedChange() (*FailedChange, error) {
	return readRecord[*FailedChange](c, TalosClusterKind, AnnotationFailedChange)
}

// SetFailedChange stores f in the annotations of the in-memory object.
func (c *TalosCluster) SetFailedChange(f FailedChange) error {
	return setRecord(c, AnnotationFailedChange, f)
}
