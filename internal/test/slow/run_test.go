package slow

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

const suite = `//go:build slow

package suite

import ("os"; "testing"; _ "example.org/m/used")

func TestA(t *testing.T) {
	t.Run("ok", func(t *testing.T) {
		if os.Getenv("BROKEN") != "" { t.Fail() }
	})
	t.Run("skipped", func(t *testing.T) { t.SkipNow() })
}
`

// TestRunner follows the record of one group through edits, commits and failures.
func TestRunner(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(file, text string) {
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil || os.WriteFile(file, []byte(text), 0o644) != nil {
			t.Fatalf("cannot write %s", file)
		}
	}
	commit := func() {
		script := "git init -q && git add . && git -c user.name=test -c user.email=test@example.org -c commit.gpgsign=false commit -qm test"
		if _, err := output(t.Context(), "sh", "-c", script); err != nil {
			t.Fatal(err)
		}
	}
	write("go.mod", "module example.org/m\n")
	write("suite/a_test.go", suite)
	write("used/used.go", "package used\n")
	write("program/main.go", "package main\n")
	write(recordFile, "a-ok 0123456789 1s\n")
	commit()
	var parts []Part
	for _, name := range []string{"missing", "skipped", "ok"} {
		parts = append(parts, Part{
			Name:     "a-" + name,
			Packages: []string{"./suite"},
			Tests:    []string{"TestA/" + name},
			Commands: []string{"./program"},
			Paths:    []string{"crds"},
		})
	}
	run := func(name string, want ...string) {
		t.Helper()
		var out strings.Builder
		fmt.Fprint(&out, Runner{Parts: parts, Timeout: time.Minute, Out: &out}.Run(t.Context(), name))
		for _, w := range want {
			if !strings.Contains(out.String(), w) {
				t.Fatalf("the output of %s lacks %q:\n%s", name, w, &out)
			}
		}
	}
	wantStatus := func(want string) {
		t.Helper()
		var out strings.Builder
		if err := (Runner{Parts: parts, Out: &out}).PrintStatus(t.Context()); err != nil || !strings.Contains(out.String(), want) {
			t.Fatalf("got the error %v, want the status %q:\n%s", err, want, &out)
		}
	}
	wantStatus("does not have the commit")
	run("b", `no part or group "b"`)
	run("a", "TestA/missing did not run", "TestA/skipped did not run", "a-ok: passed")
	parts = parts[2:]
	run("a", "a-ok: skipped")
	wantStatus("current")

	t.Setenv("BROKEN", "1")
	run("a-ok", "a-ok: FAILED")
	run("a", "a-ok: FAILED")
	wantStatus("no recorded success")
	t.Setenv("BROKEN", "")
	run("a", "a-ok: passed")

	inputs := []string{"crds/a/b.yaml", "program/b.go", "suite/b_test.go", "suite/testdata/a/b", "used/b.go"}
	for _, file := range append([]string{"crds.md", "other/b.go", "program/b_test.go", "used/b_test.go"}, inputs...) {
		write(file, "package "+strings.Replace(filepath.Dir(file), "program", "main", 1))
	}
	wantStatus("stale: 5 files changed")
	run("a", "not recorded, because crds/a/b.yaml differs")
	commit()
	changed, err := changedInputs(t.Context(), parts[0], "HEAD^")
	if diff := cmp.Diff(inputs, changed); diff != "" || err != nil {
		t.Errorf("changed inputs: %v, -want +got:\n%s", err, diff)
	}
}

func TestReleaseSetHasOnlyParts(t *testing.T) {
	for _, name := range ReleaseSet {
		if !slices.ContainsFunc(Parts(), func(p Part) bool { return p.Name == name }) {
			t.Errorf("%s is not a part", name)
		}
	}
}

// TestUnqualified checks that a success counts from its commit until the next release, whatever changes in between.
func TestUnqualified(t *testing.T) {
	t.Chdir(t.TempDir())
	const commit = "git -c user.name=test -c user.email=test@example.org -c commit.gpgsign=false commit --allow-empty -qm test; "
	const pass = "echo a $(git rev-parse --short=10 HEAD) 1s > " + recordFile + "; "
	for _, step := range []struct {
		name, script string
		want         []string
	}{
		{"no record", "git init -q; mkdir hack; " + commit + "git branch first", []string{"a"}},
		{"passed in the release", pass + commit, []string{"a"}},
		{"passed after the release", pass, nil},
		{"changed afterwards", commit, nil},
		{"after a pre-release", "git tag v0.1.0-rc.1; " + commit, nil},
		{"at the new tag", "git tag v0.1.0", nil},
		{"after the new tag", commit, []string{"a"}},
		{"passed on a discarded commit", commit + pass + "git reset -q HEAD^", []string{"a"}},
	} {
		if _, err := output(t.Context(), "sh", "-ec", step.script); err != nil {
			t.Fatal(err)
		}
		release, err := PreviousRelease(t.Context(), "first")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := Unqualified(t.Context(), release, []string{"a"}); err != nil || !slices.Equal(got, step.want) {
			t.Errorf("%s: got %q and the error %v, want %q", step.name, got, err, step.want)
		}
	}
}
