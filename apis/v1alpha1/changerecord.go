package v1alpha1

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A ChangeOutcome is what became of a change.
type ChangeOutcome string

// Outcomes of a change. One that is not known yet has none.
const (
	// ChangeKept means that the machine works with it.
	ChangeKept ChangeOutcome = "Kept"
	// ChangeReverted means that the machine did not work with it, and went back to what it had before.
	ChangeReverted ChangeOutcome = "Reverted"
	// ChangePostponed means that the machine could not be drained for it in time, and has its next turn after the others.
	ChangePostponed ChangeOutcome = "Postponed"
)

// A ChangeRecord is the value of AnnotationChangeRecord, in JSON: the last change of its configuration, or of its version of Talos, that a
// machine was given. It is written before the change is sent, since a machine that went back looks like one that never had it.
type ChangeRecord struct {
	// Change is a keyed hash of what differed, or the image of another Talos. Machines that change in the same way have the same one.
	Change string `json:"change"`
	// Digest identifies the configuration that was sent. It is empty for a Talos upgrade and in records of earlier provider versions.
	Digest string `json:"digest,omitempty"`
	// ClusterGeneration and Generation are those of the TalosCluster and the TalosMachine that declared it.
	ClusterGeneration int64 `json:"clusterGeneration,omitempty"`
	Generation        int64 `json:"generation,omitempty"`
	// Kubernetes is the version that was declared then. A machine goes back from no other one.
	Kubernetes string `json:"kubernetes,omitempty"`
	// Tried is true if the machine goes back from it by itself unless it is confirmed.
	Tried bool `json:"tried,omitempty"`
	// Begun is true if the machine was not given it yet, because it is drained before.
	Begun bool `json:"begun,omitempty"`
	// At is when the machine was given it, or when it was postponed.
	At metav1.Time `json:"at,omitzero"`
	// NodeBefore is the state of the Node before the change: Ready, NotReady or Unreachable. The change fails only if the Node ends up in a
	// worse state. If it is empty, the Node must be Ready.
	NodeBefore string `json:"nodeBefore,omitempty"`
	// Outcome of the change; empty as long as it is not known.
	Outcome ChangeOutcome `json:"outcome,omitempty"`
	// Retry is what AnnotationRetry said when the change was sent.
	Retry string `json:"retry,omitempty"`
	// Talos is the version that the change installs; empty if it is a change of configuration.
	Talos string `json:"talos,omitempty"`
	// Prepared is true once the machine has that version at hand, and only has to reboot for it.
	Prepared bool `json:"prepared,omitempty"`
	// BootID is the boot in which that version was installed, or was begun to be. Any later boot runs it, or went back from it.
	BootID string `json:"bootID,omitempty"`
	// Again is true if that was begun in an earlier boot, too, and nobody knows how it ended there.
	Again bool `json:"again,omitempty"`
	// Why the installer refused, in its own words.
	Why string `json:"why,omitempty"`
}

// talosPrefix precedes the version in the stored field ChangeRecord.Talos.
const talosPrefix = "Talos "

// TalosVersion returns the version that the change installs, such as v1.14.1. It is empty for a configuration change.
func (r ChangeRecord) TalosVersion() string { return strings.TrimPrefix(r.Talos, talosPrefix) }

// WithTalosVersion returns the record as an upgrade to a Talos version.
func (r ChangeRecord) WithTalosVersion(version string) ChangeRecord {
	r.Talos = talosPrefix + version
	return r
}

// With is what the machine was given, for people who look for the revision that broke it: "it did not work with" that.
func (r ChangeRecord) With() string {
	switch {
	case r.Talos != "" && r.Why != "":
		return fmt.Sprintf("%s (%s)", r.Talos, r.Why)
	case r.Talos != "":
		return r.Talos
	case r.ClusterGeneration == 0 || r.Generation == 0: // It was written down by an earlier version of the provider.
		return "what is declared"
	}
	return fmt.Sprintf("what is declared (generation %d of the TalosCluster, %d of the TalosMachine)", r.ClusterGeneration, r.Generation)
}

// ChangeRecord returns the last change that the machine was given; one without a name if it was given none. A record that cannot be read
// is an error: it must not be taken for none.
func (m *TalosMachine) ChangeRecord() (ChangeRecord, error) {
	r := ChangeRecord{}
	text, ok := m.GetAnnotations()[AnnotationChangeRecord]
	if !ok {
		return r, nil
	}
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		return r, fmt.Errorf("cannot parse annotation %q of TalosMachine %q: %w", AnnotationChangeRecord, m.GetName(), err)
	}
	return r, nil
}

// SetChangeRecord writes r into the annotations of this object, in memory only.
func (m *TalosMachine) SetChangeRecord(r ChangeRecord) error {
	text, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("cannot encode the change record of TalosMachine %q: %w", m.GetName(), err)
	}
	meta.AddAnnotations(m, map[string]string{AnnotationChangeRecord: string(text)})
	return nil
}
