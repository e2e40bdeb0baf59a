package v1alpha1

import (
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// An OperationRecord is the persisted progress of an operation, stored as JSON in AnnotationOperationRecord. The status is derived from
// it.
type OperationRecord struct {
	// Turns lists the progress on each machine, in the order in which the machines were started.
	Turns []OperationTurn `json:"turns,omitempty"`
	// Targets identifies the machines that a Reset or Reinstall selected when it was created, by their pinned UUID or else their name.
	Targets []string `json:"targets,omitempty"`
	// Snapshot describes the snapshot that the operation stored.
	Snapshot *SnapshotObservation `json:"snapshot,omitempty"`
	// Asked is true once the operation has requested new credentials from the TalosCluster.
	Asked bool `json:"asked,omitempty"`
	// Replaces is the fingerprint of the CA that the rotation replaces. It is empty until the rotation starts.
	Replaces string `json:"replaces,omitempty"`

	// Rotation is the progress of a rotation beyond phase Accept.
	Rotation RotationProgress `json:"rotation,omitempty"`
	// Restore is the progress of an etcd restore.
	Restore RestoreRecord `json:"restore,omitzero"`
	// RollbackTo is the Talos version that a rollback must reach. It is recorded before the first machine is changed.
	RollbackTo string `json:"rollbackTo,omitempty"`
	// FailedSources lists the machines that failed to deliver the snapshot, with the most recent failure last.
	FailedSources []string `json:"failedSources,omitempty"`
	// EndingSince is when the provider first observed that the operation was canceled or had failed while a machine was in progress.
	EndingSince metav1.Time `json:"endingSince,omitzero"`
	// Notice is added to the message of an operation that succeeded.
	Notice string `json:"notice,omitempty"`
	// Phase is the final phase, and At is when the operation reached it. Both are unset until then.
	Phase OperationPhase `json:"phase,omitempty"`
	At    *metav1.Time   `json:"at,omitempty"`
	// Why describes why the operation failed or was rejected.
	Why string `json:"why,omitempty"`
	// Retry is the value of AnnotationRetry at the last retry, and RetriedAt is the time of that retry.
	Retry     string      `json:"retry,omitempty"`
	RetriedAt metav1.Time `json:"retriedAt,omitzero"`
}

// A RestoreRecord is the persisted progress of an etcd restore.
type RestoreRecord struct {
	// Snapshot is the name of the verified snapshot, and Revision is its etcd revision.
	Snapshot string `json:"snapshot,omitempty"`
	Revision int64  `json:"revision,omitempty"`
	// FirstRevision is the raised revision with which etcd starts from the snapshot.
	FirstRevision int64 `json:"firstRevision,omitempty"`
	// TakenAt is when the snapshot was taken.
	TakenAt metav1.Time `json:"takenAt,omitzero"`
	// WrittenAt is when the data in the snapshot was last written. It is zero if that is unknown.
	WrittenAt metav1.Time `json:"writtenAt,omitzero"`
	// Founder is the machine that received the request to bootstrap etcd, and BootID and At record the boot and the time of that request. A
	// second request in the same boot would destroy the restored data.
	Founder string      `json:"founder,omitempty"`
	BootID  string      `json:"bootID,omitempty"`
	At      metav1.Time `json:"at,omitzero"`
}

// OperationRecord returns the persisted progress of the operation. It returns an error if the record is invalid, because treating it as
// empty would repeat the operation on finished machines.
func (o *TalosOperation) OperationRecord() (OperationRecord, error) {
	return readRecord[OperationRecord](o, TalosOperationKind, AnnotationOperationRecord)
}

// SetOperationRecord stores r in the annotations of the in-memory object.
func (o *TalosOperation) SetOperationRecord(r OperationRecord) error {
	return setRecord(o, AnnotationOperationRecord, r)
}

// ConfirmationPatch returns the merge patch that confirms an existing operation.
func (o *TalosOperation) ConfirmationPatch() []byte {
	return fmt.Appendf(nil, `{"spec":{"confirm":%q}}`, o.GetUID())
}

// A RotationProgress is the last milestone of a CA rotation. It is empty while the rotation can be canceled.
type RotationProgress string

// The milestones of a CA rotation.
const (
	// RotationCommitted is recorded before phase Swap starts.
	RotationCommitted RotationProgress = "Committed"
	// RotationRestarted is recorded after the system components have been restarted.
	RotationRestarted RotationProgress = "Restarted"
)

// IsRotationCommitted reports whether the operation is a CA rotation that can no longer be canceled.
func (o *TalosOperation) IsRotationCommitted() bool {
	r, err := o.OperationRecord()
	return err == nil && r.Rotation != "" && r.Phase == ""
}

// Turn returns the progress on the named machine, or nil if the operation has not started on it.
func (r *OperationRecord) Turn(machine string) *OperationTurn {
	for i := range r.Turns {
		if r.Turns[i].Machine == machine {
			return &r.Turns[i]
		}
	}
	return nil
}

// RestoreOperationName returns the name of the operation with which the provider starts a cluster from spec.forProvider.restoreFrom. It
// includes the UID, because the operation of an earlier cluster with the same name may still exist.
func (c *TalosCluster) RestoreOperationName() string {
	return fmt.Sprintf("%s-restore-%.8s", c.GetName(), c.GetUID())
}
