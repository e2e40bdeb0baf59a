package ichorctl

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/internal/version"
)

func TestVersionNeedsNoKubeconfig(t *testing.T) {
	missing := "--kubeconfig=" + filepath.Join(t.TempDir(), "missing")
	for _, arg := range []string{"version", "--version"} {
		var out, stderr strings.Builder
		code := (&Call{Out: &out, Err: &stderr, Name: "ichorctl"}).Run(t.Context(), []string{arg, missing})
		if want := "ichorctl version " + version.Version + "\n"; code != exitOK || out.String() != want {
			t.Errorf("ichorctl %s: exit code %d, output %q, error %q; want output %q", arg, code, out.String(), stderr.String(), want)
		}
	}
}
