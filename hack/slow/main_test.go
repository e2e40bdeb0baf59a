package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/internal/test/sources"
)

const root = "../.."

// TestReleaseRequiresTheReleaseSet runs the first command of the release job in a repository without the commits at which the parts passed.
func TestReleaseRequiresTheReleaseSet(t *testing.T) {
	if testing.Short() {
		t.Skip("needs make and go")
	}
	sources.Track(t, root)
	for _, input := range []string{root + "/Makefile", "main.go"} { // The test cache also records these files.
		if _, err := os.Stat(input); err != nil {
			t.Fatal(err)
		}
	}
	command := firstReleaseCommand(t)
	if !strings.HasPrefix(command, "make slow-status") {
		t.Fatalf("the release job starts with %q, want make slow-status", command)
	}
	const commit = "git -c user.name=test -c user.email=test@example.org -c commit.gpgsign=false commit --allow-empty -qm test; "
	cmd := exec.CommandContext(
		t.Context(),
		"sh",
		"-ec",
		"git init -q --bare; export GIT_WORK_TREE=$GIT_DIR; "+commit+"git tag v0.1.0; "+commit+command,
	)
	cmd.Dir, cmd.Env = root, append(os.Environ(), "GIT_DIR="+t.TempDir(), "GOFLAGS=-buildvcs=false")
	const want = "have not passed since the release v0.1.0"
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
		t.Errorf("%s returned the error %v, want a failure with %q:\n%s", command, err, want, out)
	}
}

func firstReleaseCommand(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(root + "/.github/workflows/release.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var workflow struct {
		Jobs map[string]struct{ Steps []struct{ Run string } }
	}
	if err := yaml.Unmarshal(text, &workflow); err != nil {
		t.Fatal(err)
	}
	for _, step := range workflow.Jobs["release"].Steps {
		if step.Run != "" {
			return step.Run
		}
	}
	t.Fatal("the release job runs no command")
	return ""
}
