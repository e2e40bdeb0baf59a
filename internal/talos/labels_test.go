package talos

import (
	"strings"
	"testing"
)

func TestDataLabels(t *testing.T) {
	for version, want := range map[string]string{"": "EPHEMERAL", "v1.13.9": "EPHEMERAL", "v1.14.1": "EPHEMERAL ETCD"} {
		if got := strings.Join(DataLabels(version), " "); got != want {
			t.Errorf("%q: got %s, want %s", version, got, want)
		}
	}
}
