package v1alpha1

import (
	"testing"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
)

func TestPinnedIdentity(t *testing.T) {
	for name, tc := range map[string]struct {
		uuid, address, annotation, externalName string
		wantUUID, wantAddress                   string
	}{
		"Unpinned":        {},
		"OnlyAnAddress":   {annotation: "A", wantAddress: "a"},
		"BeforeInstall":   {uuid: "U", address: "A", wantUUID: "u+a", wantAddress: "a"},
		"PinnedLater":     {uuid: "u", annotation: "a", externalName: "u", wantUUID: "u", wantAddress: "a"},
		"LostAnnotation":  {externalName: "U+A", wantUUID: "u+a", wantAddress: "a"},
		"ChangedUUID":     {uuid: "v", externalName: "u+a", wantUUID: "v+a", wantAddress: "a"},
		"ReplacedAddress": {address: "b", annotation: "a", externalName: "u+a", wantUUID: "u+a", wantAddress: "b"},
	} {
		m := &TalosMachine{}
		m.Spec.ForProvider.UUID, m.Spec.ForProvider.HardwareAddress = tc.uuid, tc.address
		m.SetAnnotations(map[string]string{AnnotationHardwareAddress: tc.annotation, meta.AnnotationKeyExternalName: tc.externalName})
		if uuid, address := m.PinnedUUID(), m.PinnedHardwareAddress(); uuid != tc.wantUUID || address != tc.wantAddress {
			t.Errorf("%s: got %q and %q, want %q and %q", name, uuid, address, tc.wantUUID, tc.wantAddress)
		}
	}
}
