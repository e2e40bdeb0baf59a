//go:build slow

package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/maesh/provider-ichor/internal/xpkg"
)

// TestSign runs make release-sign with a new key against a loopback registry, without a transparency log.
func TestSign(t *testing.T) {
	cosign := cmp.Or(os.Getenv("COSIGN"), "cosign")
	r, dir := newRelease(t), t.TempDir()
	must(t, r.build(t.Context(), dir))
	must(t, pushPackages(t.Context(), dir, io.Discard))
	t.Setenv("COSIGN_PASSWORD", "test")
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	execute := func(program string, args ...string) error {
		if output, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", program, err, output)
		}
		return nil
	}
	key, otherKey := filepath.Join(t.TempDir(), "cosign"), filepath.Join(t.TempDir(), "cosign")
	must(t, execute(cosign, "generate-key-pair", "--output-key-prefix="+key))
	must(t, execute(cosign, "generate-key-pair", "--output-key-prefix="+otherKey))
	verify := func(key string, p xpkg.Package) error {
		return execute(cosign, "verify", "--key="+key+".pub", "--insecure-ignore-tlog", "--new-bundle-format=false", r.options.Reference(p))
	}
	wantError(t, verify(key, xpkg.Provider), "no signatures found")

	must(t, execute("make", "-C", repository, "release-sign", "RELEASE_DIR="+dir, "COSIGN="+cosign, "COSIGN_KEY="+key+".key",
		"COSIGN_FLAGS=--tlog-upload=false"))
	for _, p := range xpkg.All() {
		must(t, verify(key, p))
	}
	wantError(t, verify(otherKey, xpkg.Provider), "no matching signatures")
}
