package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
)

// releasing lets one lab at a time build a release, so that the next one finds the objects in the build cache.
var releasing sync.Mutex

// workDir returns the user's working directory. It is outside the checkout, and contains only the release and the extracted ichorctl.
func (e *E2E) workDir() string { return filepath.Join(e.lab.Dir, "user") }

// registry returns the registry and organization of the packages.
func (e *E2E) registry() string { return e.packages.Address + "/" + organization }

// buildRelease runs make release in a source tree for the host platform, pushes the packages to the lab's registry, and extracts ichorctl.
func (e *E2E) buildRelease(ctx context.Context, root, version string) error {
	releasing.Lock()
	defer releasing.Unlock()
	if err := os.MkdirAll(e.workDir(), 0o755); err != nil {
		return fmt.Errorf("cannot create the working directory: %w", err)
	}
	dir := "RELEASE_DIR=" + filepath.Join(e.workDir(), "dist")
	for _, args := range [][]string{
		{"-s", "release", dir, "VERSION=" + version, "REGISTRY=" + e.registry(), "PLATFORMS=" + runtime.GOOS + "/" + runtime.GOARCH},
		{"-s", "release-push", dir},
	} {
		if _, err := e.run(ctx, root, "", "make", args...); err != nil {
			return err
		}
	}
	archive := fmt.Sprintf("dist/ichorctl-%s-%s-%s.tar.gz", version, runtime.GOOS, runtime.GOARCH)
	_, err := e.run(ctx, e.workDir(), "", "tar", "-xzf", archive)
	return err
}

// checkReleasedCLI checks that ichorctl from the release reports its version and lists the control plane nodes of the claim.
func (e *E2E) checkReleasedCLI(ctx context.Context) error {
	ichorctl := filepath.Join(e.workDir(), "ichorctl")
	output, err := e.run(ctx, e.workDir(), "", ichorctl, "version")
	if err != nil {
		return err
	}
	if !strings.HasSuffix(output, " "+version+"\n") {
		return fmt.Errorf("ichorctl reports %q, want version %s", output, version)
	}
	if output, err = e.run(ctx, e.workDir(), "", ichorctl, "status", claimName); err != nil {
		return err
	}
	for _, name := range []string{"cp-1", "cp-2", "cp-3"} {
		if !strings.Contains(output, name) {
			return fmt.Errorf("ichorctl status does not list %s", name)
		}
	}
	return nil
}
