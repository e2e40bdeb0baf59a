package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A KeyRecord is the value of AnnotationVolumeKeys.
// +kubebuilder:object:generate=false
type KeyRecord struct {
	// Keys identifies the encryption keys of all volumes, and BootID is a boot in which a configuration with these keys was active.
	Keys   string `json:"keys,omitempty"`
	BootID string `json:"bootID,omitempty"`
	// EnrolledIn is a boot in which Talos had attempted to enroll these keys. It is set only before the removal of a key.
	EnrolledIn string `json:"enrolledIn,omitempty"`
	// EnrolledAt is the time at which EnrolledIn was recorded.
	EnrolledAt metav1.Time `json:"enrolledAt,omitzero"`
	// Changed names the volumes with a key change that is not verified yet.
	Changed []string `json:"changed,omitempty"`
	// Failed is true if no key may open the volume STATE in the next boot.
	Failed bool `json:"failed,omitempty"`
}

// KeyRecord returns the record of the encryption keys. An invalid record counts as empty, which costs a reboot and allows nothing.
func (m *TalosMachine) KeyRecord() KeyRecord {
	r, _ := readRecord[KeyRecord](m, TalosMachineKind, AnnotationVolumeKeys)
	return r
}

// SetKeyRecord stores r in the annotations of the in-memory object.
func (m *TalosMachine) SetKeyRecord(r KeyRecord) error {
	return setRecord(m, AnnotationVolumeKeys, r)
}
