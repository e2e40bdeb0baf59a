package v1alpha1

import (
	"encoding/json"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// An OperationRecord is the value of AnnotationOperationRecord, in JSON: how far an operation is. The status says the same for people.
type OperationRecord struct {
	// Turns of machines, in their order.
	Turns []OperationTurn `json:"turns,omitempty"`
	// Snapshot that was kept.
	Snapshot *SnapshotObservation `json:"snapshot,omitempty"`
	// Asked is true once something was asked of the TalosCluster.
	Asked bool `json:"asked,omitempty"`
	// Replaces is the fingerprint of the authority that there was when its rotation began; empty before.
	Replaces string `json:"replaces,omitempty"`
	// Restore is how far a restore of etcd is.
	Restore RestoreRecord `json:"restore,omitzero"`
	// RollbackTo is the Talos version that a rollback must reach. It is recorded before the first machine is changed.
	RollbackTo string `json:"rollbackTo,omitempty"`
	// FailedSources names the machines that failed to deliver the snapshot, the latest last.
	FailedSources []string `json:"failedSources,omitempty"`
	// EndingSince is when the provider first observed that the operation was cancelled or had failed while a machine was in progress.
	EndingSince metav1.Time `json:"endingSince,omitzero"`
	// Notice is added to the message of an operation that succeeded.
	Notice string `json:"notice,omitempty"`
	// Phase in which the operation ended, and At when; empty before.
	Phase OperationPhase `json:"phase,omitempty"`
	At    *metav1.Time   `json:"at,omitempty"`
	// Why it failed or was rejected.
	Why string `json:"why,omitempty"`
	// Retry is what AnnotationRetry said when it was tried again, and RetriedAt is when that was.
	Retry     string      `json:"retry,omitempty"`
	RetriedAt metav1.Time `json:"retriedAt,omitzero"`
}

// A RestoreRecord is how far a restore of etcd is.
type RestoreRecord struct {
	// Snapshot that was found to be whole, and Revision that it has at least.
	Snapshot string `json:"snapshot,omitempty"`
	Revision int64  `json:"revision,omitempty"`
	// TakenAt is when that was.
	TakenAt metav1.Time `json:"takenAt,omitzero"`
	// Founder is the machine that was told to begin etcd, in the boot BootID, at the time At. Told twice in one boot it would lose what it
	// has.
	Founder string      `json:"founder,omitempty"`
	BootID  string      `json:"bootID,omitempty"`
	At      metav1.Time `json:"at,omitzero"`
}

// OperationRecord returns how far the operation is. A record that cannot be read is an error: taken for none, machines would have their
// turns again.
func (o *TalosOperation) OperationRecord() (OperationRecord, error) {
	r := OperationRecord{}
	text, ok := o.GetAnnotations()[AnnotationOperationRecord]
	if !ok {
		return r, nil
	}
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		return r, fmt.Errorf("cannot parse annotation %q of TalosOperation %q: %w", AnnotationOperationRecord, o.GetName(), err)
	}
	return r, nil
}

// SetOperationRecord writes r into the annotations of this object, in memory only.
func (o *TalosOperation) SetOperationRecord(r OperationRecord) error {
	text, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("cannot encode the record of TalosOperation %q: %w", o.GetName(), err)
	}
	meta.AddAnnotations(o, map[string]string{AnnotationOperationRecord: string(text)})
	return nil
}

// Turn is that of a machine by its name, or nil if it has not begun.
func (r *OperationRecord) Turn(machine string) *OperationTurn {
	for i := range r.Turns {
		if r.Turns[i].Machine == machine {
			return &r.Turns[i]
		}
	}
	return nil
}
