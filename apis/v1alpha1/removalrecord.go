package v1alpha1

import (
	"fmt"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A RemovalRecord is the persisted state of a removal, stored as JSON in AnnotationRemovalRecord. It holds the facts that cannot be
// observed after the removal has started, and records its completion.
type RemovalRecord struct {
	// UUID is the SMBIOS UUID of the machine.
	UUID string `json:"uuid"`
	// BootID is the boot ID of the machine when the record was written. It is empty if it could not be read.
	BootID string `json:"bootID,omitempty"`
	// MemberID is the ID that the machine's etcd member had before the removal, in hexadecimal. It is empty if the machine was not a member.
	MemberID string `json:"memberID,omitempty"`
	// Reset is set to true before the first reset request is sent.
	Reset bool `json:"reset,omitempty"`
	// Resets is the number of resets that were started. Repeated requests in the same boot count as one reset.
	Resets int `json:"resets,omitempty"`
	// KeptOut is true if the provider has stopped resetting the machine because it still had its configuration after each reset, or if local
	// volumes or an outage delay its first reset. The machine is kept out of etcd instead, and does not count as a control plane node.
	KeptOut bool `json:"keptOut,omitempty"`
	// VirtualIPMoves is the number of attempts to move a virtual IP to another control plane node.
	VirtualIPMoves int `json:"virtualIPMoves,omitempty"`
	// VirtualIPMoveAt is the time of the last of those attempts.
	VirtualIPMoveAt metav1.Time `json:"virtualIPMoveAt,omitzero"`
	// Completed is true once the removal has finished. The machine is no longer part of the cluster, and this object never configures it
	// again.
	Completed bool `json:"completed,omitempty"`
}

// Member returns the ID of the machine's etcd member, or zero if the machine was not a member.
func (r *RemovalRecord) Member() (uint64, error) { return ParseMemberID(r.MemberID) }

// RemovalRecord returns the persisted state of the removal, or nil if no removal has started. It returns an error if the record is
// invalid, so that callers cannot mistake it for a missing record.
func (m *TalosMachine) RemovalRecord() (*RemovalRecord, error) {
	r, err := readRecord[RemovalRecord](m, TalosMachineKind, AnnotationRemovalRecord)
	if _, ok := m.GetAnnotations()[AnnotationRemovalRecord]; !ok || err != nil {
		return nil, err
	}
	if _, err := r.Member(); err != nil {
		return nil, fmt.Errorf("cannot parse annotation %q of TalosMachine %q: %w", AnnotationRemovalRecord, m.GetName(), err)
	}
	return &r, nil
}

// SetRemovalRecord stores r in the annotations of the in-memory object.
func (m *TalosMachine) SetRemovalRecord(r RemovalRecord) error {
	return setRecord(m, AnnotationRemovalRecord, r)
}

// FormatMemberID formats an etcd member ID in hexadecimal, as etcdctl does. It returns an empty string for zero, which means no member.
func FormatMemberID(id uint64) string {
	if id == 0 {
		return ""
	}
	return strconv.FormatUint(id, 16)
}

// ParseMemberID is the inverse of FormatMemberID.
func ParseMemberID(text string) (uint64, error) {
	if text == "" {
		return 0, nil
	}
	id, err := strconv.ParseUint(text, 16, 64)
	if err != nil {
		return 0, fmt.Errorf("cannot parse etcd member ID %q: %w", text, err)
	}
	return id, nil
}
