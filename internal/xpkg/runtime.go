package xpkg

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
)

const (
	// modulePath is the Go module path of this repository.
	modulePath = "github.com/maesh/provider-ichor"

	// binaries is the directory of the binaries in a runtime image.
	binaries = "/usr/local/bin/"

	// nonroot is the default user of a runtime. It is numeric so that the kubelet can verify runAsNonRoot.
	nonroot = "65532:65532"

	// interruptGrace is how long an interrupted Go command may take to stop its compilers.
	interruptGrace = 10 * time.Second
)

// Compile builds a command into a static binary. It overrides the Go settings that would make the result depend on the build host.
func (o Options) Compile(ctx context.Context, command, goos, arch, output string) error {
	flags := fmt.Sprintf("-ldflags=-s -w -X %[1]s.Version=%[2]s -X %[1]s.Registry=%[3]s",
		modulePath+"/internal/version", o.Version, o.Registry)
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", flags, "-o", output, "./cmd/"+command)
	cmd.Dir = o.Root
	cmd.Env = append(os.Environ(), "GOOS="+goos, "GOARCH="+arch, "CGO_ENABLED=0", "GOAMD64=v1", "GOARM64=v8.0", "GOEXPERIMENT=",
		"GOWORK=off", "GOFLAGS=-mod=readonly -buildvcs=false")
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = interruptGrace
	if log, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("cannot compile %s for %s/%s: %w: %s", command, goos, arch, err, bytes.TrimSpace(log))
	}
	return nil
}

// runtimeImage returns the base image of a package, which contains only static binaries and /tmp. The base image of a package without
// a command is empty.
func (o Options) runtimeImage(p Package, arch, built string) (v1.Image, error) {
	config := &v1.ConfigFile{
		OS: "linux", Architecture: arch,
		RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{Labels: map[string]string{
			"org.opencontainers.image.title":    p.Name,
			"org.opencontainers.image.version":  o.Version,
			"org.opencontainers.image.source":   "https://" + modulePath,
			"org.opencontainers.image.licenses": "Apache-2.0",
		}},
	}
	if p.Command == "" {
		return mutate.ConfigFile(empty.Image, config)
	}
	config.Config.User = nonroot
	config.Config.WorkingDir = "/"
	config.Config.Entrypoint = []string{binaries + p.Command}
	image, err := mutate.ConfigFile(empty.Image, config)
	if err != nil {
		return nil, err
	}
	files := []file{}
	for _, command := range p.binaries() {
		content, err := os.ReadFile(filepath.Join(built, command))
		if err != nil {
			return nil, fmt.Errorf("cannot read the binary: %w", err)
		}
		files = append(files, file{path: binaries + command, mode: 0o755, content: content})
	}
	layer, err := layerOf(append(files, file{path: "/tmp/", mode: 0o1777}))
	if err != nil {
		return nil, err
	}
	return mutate.AppendLayers(image, layer)
}
