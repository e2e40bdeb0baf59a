package v1alpha1

import (
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A ChangeOutcome is the result of a change.
type ChangeOutcome string

// Stored values of the phases that follow a change. The outcome is empty while the change is running.
const (
	ChangeKept      ChangeOutcome = "Kept"
	ChangeReverted  ChangeOutcome = "Reverted"
	ChangePostponed ChangeOutcome = "Postponed"
)

// A ChangeRecord describes the last configuration change or Talos upgrade of a machine. It is stored as JSON in AnnotationChangeRecord.
// It is written before the change is sent, because a machine that reverted a change is indistinguishable from one that never received it.
type ChangeRecord struct {
	// Change is a keyed hash of the configuration difference, or the installer image of a Talos upgrade. It is equal for machines that
	// receive the same change.
	Change string `json:"change"`
	// Digest identifies the configuration that was sent. It is empty for a Talos upgrade and in records of earlier provider versions.
	Digest string `json:"digest,omitempty"`
	// ClusterGeneration and Generation are the generations of the TalosCluster and the TalosMachine that specified the change.
	ClusterGeneration int64 `json:"clusterGeneration,omitempty"`
	Generation        int64 `json:"generation,omitempty"`
	// Revision is in stored records only, and has no effect.
	Revision string `json:"revision,omitempty"`
	// Kubernetes is the version that the configuration was rendered for. A machine can be reverted only from this version.
	Kubernetes string `json:"kubernetes,omitempty"`
	// Repeated is true if the try is the second one, because the provider could not monitor the first.
	Repeated bool `json:"repeated,omitempty"`
	// At is when the change was sent or postponed.
	At metav1.Time `json:"at,omitzero"`
	// NodeBefore is the state of the Node before the change: Ready, NotReady or Unreachable. The change fails only if the Node ends up in a
	// worse state. If it is empty, the Node must be Ready.
	NodeBefore string `json:"nodeBefore,omitempty"`
	// WorkedBefore has the format of the same field in the status of an operation.
	WorkedBefore string `json:"workedBefore,omitempty"`
	// FailingPods lists the pods of those DaemonSets that were failing when a try started, separated by commas.
	FailingPods string `json:"failingPods,omitempty"`
	// Postponements counts the drains that have timed out in a row. Blockers lists the pods that remained, separated by commas.
	Postponements int    `json:"postponements,omitempty"`
	Blockers      string `json:"blockers,omitempty"`
	// Retry is the value of AnnotationRetry when the change was sent.
	Retry string `json:"retry,omitempty"`
	// Talos is the version that the change installs. It is empty for a configuration change.
	Talos string `json:"talos,omitempty"`
	// BootID identifies the boot in which the installation started. In any later boot, the machine runs the new version or has rolled back.
	BootID string `json:"bootID,omitempty"`
	// Again is true if the installation was also started in an earlier boot, with an unknown result.
	Again bool `json:"again,omitempty"`
	// BootEntry is the default entry of systemd-boot before the installation. It is empty if there was none.
	BootEntry string `json:"bootEntry,omitempty"`
	// Deferred describes the changed settings that take effect later, such as at the next upgrade.
	Deferred string `json:"deferred,omitempty"`
	// Why is the error message of the installer, if the installation failed.
	Why string `json:"why,omitempty"`

	// The progress fields store the phase. Read it with Phase, and change it with To.
	Begun     bool          `json:"begun,omitempty"`
	Tried     bool          `json:"tried,omitempty"`
	Prepared  bool          `json:"prepared,omitempty"`
	Withdrawn bool          `json:"withdrawn,omitempty"`
	Outcome   ChangeOutcome `json:"outcome,omitempty"`
}

// talosPrefix precedes the version in the stored field ChangeRecord.Talos.
const talosPrefix = "Talos "

// TalosVersion returns the version that the change installs, such as v1.14.1. It is empty for a configuration change.
func (r ChangeRecord) TalosVersion() string { return strings.TrimPrefix(r.Talos, talosPrefix) }

// WithTalosVersion returns a copy of the record that describes an upgrade to the given Talos version.
func (r ChangeRecord) WithTalosVersion(version string) ChangeRecord {
	r.Talos = talosPrefix + version
	return r
}

// With describes the change as a noun phrase for messages, so that a user can find the revision that caused a failure.
func (r ChangeRecord) With() string {
	switch {
	case r.Talos != "" && r.Why != "":
		return fmt.Sprintf("%s (%s)", r.Talos, r.Why)
	case r.Talos != "":
		return r.Talos
	case r.ClusterGeneration == 0 || r.Generation == 0: // An earlier provider version wrote the record.
		return "the desired configuration"
	}
	return fmt.Sprintf("the desired configuration (TalosCluster generation %d, TalosMachine generation %d)", r.ClusterGeneration, r.Generation)
}

// ChangeRecord returns the last change of the machine, or an empty record if there was none. It returns an error if the record is
// invalid, so that callers cannot mistake it for a missing record.
func (m *TalosMachine) ChangeRecord() (ChangeRecord, error) {
	return readRecord[ChangeRecord](m, TalosMachineKind, AnnotationChangeRecord)
}

// SetChangeRecord stores r in the annotations of the in-memory object.
func (m *TalosMachine) SetChangeRecord(r ChangeRecord) error {
	return setRecord(m, AnnotationChangeRecord, r)
}
