package tools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"
)

// versionTime bounds the question for a program's version: one that does not answer is not taken.
const versionTime = 10 * time.Second

// assetsVariable is where people who test with controller-runtime say that their programs are.
const assetsVariable = "KUBEBUILDER_ASSETS"

// take copies a program that somebody else has built to where ours would be, and reports whether there is one. It has to be of the minor
// version that is pinned, and says so itself. A copy stays what it was when the original is upgraded.
func (b builder) take(ctx context.Context, t Tool, pinned, binary string) bool {
	if len(t.Asks) == 0 {
		return false
	}
	for _, look := range []func() string{
		func() string { return inDir(os.Getenv(assetsVariable), t.Program) },
		func() string { path, _ := exec.LookPath(t.Program); return path }, // Not there is no error.
		func() string { return inDir(b.stock(ctx, b), t.Program) },
	} {
		path := look()
		if path == "" {
			continue
		}
		version, err := versionOf(ctx, path, t.Asks)
		if err == nil && minor(version) != minor(pinned) {
			err = fmt.Errorf("its version is %s, but %s is required", version, minor(pinned))
		}
		if err == nil {
			err = copyProgram(path, binary)
		}
		if err != nil {
			b.sayf(t, "skipping %s: %v\n", path, err)
			continue
		}
		b.sayf(t, "using %s %s from %s\n", t.Name, version, path)
		return true
	}
	return false
}

// inDir is the path of a program in a directory; empty if it is not there.
func inDir(dir, program string) string {
	if path := filepath.Join(dir, program); dir != "" && isFile(path) {
		return path
	}
	return ""
}

var versionText = regexp.MustCompile(`\bv?(\d+\.\d+\.\d+)\b`)

// versionOf asks a program for its version.
func versionOf(ctx context.Context, path string, asks []string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, versionTime)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, asks...)
	cmd.WaitDelay = time.Second // What it has started may keep the pipe open.
	output, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("cannot query its version: %w", err)
	}
	found := versionText.FindSubmatch(output)
	if found == nil {
		return "", errors.New("its output contains no version")
	}
	return "v" + string(found[1]), nil
}

// minor is "v1.36" of "v1.36.3".
func minor(version string) string { return version[:strings.LastIndex(version, ".")] }

// copyProgram makes a whole copy, or none.
func copyProgram(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close() //nolint:errcheck // Only read from.
	partial := to + ".partial"
	out, err := os.OpenFile(partial, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o755)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	if err = errors.Join(err, out.Close()); err != nil {
		return errors.Join(err, os.Remove(partial))
	}
	return os.Rename(partial, to)
}

const (
	// answerTime is how long the index of what can be downloaded may take, and downloadTime how long a download. Building takes longer.
	answerTime   = 5 * time.Second
	downloadTime = 2 * time.Minute
)

// envtest is where setup-envtest keeps kube-apiserver, etcd and kubectl as the Kubernetes project has built them; empty if they cannot be
// had. Each process asks once: what does not come for one tool will not come for the next.
var envtest struct {
	once sync.Once
	dir  string
}

func fromStock(ctx context.Context, b builder) string {
	envtest.once.Do(func() {
		pinned, _, err := b.pins(KubeAPIServer)
		if err == nil {
			var program string
			if program, err = b.ensure(ctx, SetupEnvtest); err == nil {
				envtest.dir, err = fromEnvtest(ctx, program, strings.TrimPrefix(minor(pinned), "v"))
			}
		}
		if err != nil && ctx.Err() == nil {
			words := err.Error() // Long, and begins with what was tried.
			b.sayf(SetupEnvtest, "setup-envtest cannot provide binaries:%s\n", words[strings.LastIndex(words, ": ")+1:])
		}
	})
	return envtest.dir
}

// fromEnvtest has setup-envtest say where it keeps the programs of a minor version of Kubernetes. It downloads them if it has to, and holds
// them against the checksums of their release.
func fromEnvtest(ctx context.Context, program, version string) (string, error) {
	if dir, err := answer(ctx, answerTime, program, "use", "--installed-only", "--print=path", version+".x"); err == nil {
		return dir, nil
	}
	if _, err := answer(ctx, answerTime, program, "list", version+".x"); err != nil {
		return "", err
	}
	return answer(ctx, downloadTime, program, "use", "--print=path", version+".x")
}

// answer is what a program prints within some time. An error is its own last word.
func answer(ctx context.Context, limit time.Duration, program string, args ...string) (string, error) {
	within, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	cmd := exec.CommandContext(within, program, args...)
	cmd.WaitDelay = time.Second
	output, err := cmd.Output()
	if within.Err() != nil {
		return "", fmt.Errorf("timed out after %s", limit)
	}
	if failed := (&exec.ExitError{}); errors.As(err, &failed) {
		lines := strings.Split(strings.TrimSpace(string(failed.Stderr)), "\n")
		return "", errors.New(lines[len(lines)-1])
	}
	return strings.TrimSpace(string(output)), err
}
