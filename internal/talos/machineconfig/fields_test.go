package machineconfig

import (
	"slices"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
)

// TestKindsAreKnown: a document that is misspelt here would be sent to machines that refuse it.
func TestKindsAreKnown(t *testing.T) {
	for minor, kinds := range kindsByMinor {
		if !slices.IsSorted(kinds) {
			t.Errorf("those of 1.%d are not in order", minor)
		}
		for _, kind := range kinds {
			_, err := configloader.NewFromBytes([]byte("apiVersion: v1alpha1\nkind: " + kind + "\n"))
			if err != nil && strings.Contains(err.Error(), "not registered") {
				t.Errorf("%s: %v", kind, err)
			}
		}
	}
}
