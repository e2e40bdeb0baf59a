package tools

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// script writes a program that runs these lines of a shell.
func script(t *testing.T, path, lines string) string {
	t.Helper()
	write(t, path, "#!/bin/sh\n"+lines+"\n")
	if err := os.Chmod(path, 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestProgramLookupOrder has three places with a program each, and v1.2.3 pinned.
func TestProgramLookupOrder(t *testing.T) {
	cases := map[string]struct {
		reason              string
		assets, path, stock string // What the program there prints; empty if there is none.
		want                string // What the one that is taken prints.
		says                string
	}{
		"Assets": {
			reason: "Who sets $KUBEBUILDER_ASSETS wants what is there.",
			assets: "Toy v1.2.9 of assets", path: "Toy v1.2.3 of path", stock: "Toy v1.2.3 of stock",
			want: "Toy v1.2.9 of assets", says: "using toy v1.2.9 from ",
		},
		"Path": {
			reason: "Another minor version does not fit, and whoever set it is told.",
			assets: "Toy v1.1.3 of assets", path: "toy version: 1.2.0 of path", stock: "Toy v1.2.3 of stock",
			want: "toy version: 1.2.0 of path", says: "its version is v1.1.3, but v1.2 is required",
		},
		"Stock": {
			reason: "What does not tell its version is something else.",
			path:   "a toy", stock: "Toy v1.2.4 of stock", want: "Toy v1.2.4 of stock", says: "its output contains no version",
		},
		"Longer": {
			reason: "v1.20 is not v1.2.", path: "Toy v1.20.3", want: "v1.2.3", says: "building toy v1.2.3",
		},
		"Nowhere": {reason: "What nobody has is built.", want: "v1.2.3", says: "building toy v1.2.3"},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			root, tool := toy(t, goodMain)
			tool.Program, tool.Asks = "toy", []string{"--version"}
			dirs := map[string]string{}
			for at, prints := range map[string]string{"assets": tc.assets, "path": tc.path, "stock": tc.stock} {
				dirs[at] = t.TempDir()
				if prints != "" {
					script(t, filepath.Join(dirs[at], "toy"), "[ $1 = --version ] && echo "+prints)
				}
			}
			t.Setenv("KUBEBUILDER_ASSETS", dirs["assets"])
			t.Setenv("PATH", dirs["path"]+string(filepath.ListSeparator)+os.Getenv("PATH"))
			var progress bytes.Buffer
			b := builder{root: root, cache: t.TempDir(), progress: &progress, stock: func(context.Context, builder) string { return dirs["stock"] }}
			binary, err := b.ensure(t.Context(), tool)
			if err != nil {
				t.Fatal(err)
			}
			for _, dir := range dirs { // What was taken has to stay when its original goes.
				if err := os.RemoveAll(dir); err != nil {
					t.Fatal(err)
				}
			}
			out, err := exec.CommandContext(t.Context(), binary, "--version").CombinedOutput()
			if got := strings.TrimSpace(string(out)); err != nil || got != tc.want {
				t.Errorf("%s\nit says %q (%v), want %q", tc.reason, got, err, tc.want)
			}
			if !strings.Contains(progress.String(), tc.says) {
				t.Errorf("%s\nprogress %q, want %q", tc.reason, progress.String(), tc.says)
			}
		})
	}
}

func TestUnresponsiveProgramIsNotWaitedFor(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	from := time.Now()
	version, err := versionOf(ctx, script(t, filepath.Join(t.TempDir(), "toy"), "exec sleep 60"), nil)
	if err == nil || time.Since(from) > versionTime/2 {
		t.Errorf("version %q, error %v after %s", version, err, time.Since(from))
	}
}

func TestFromEnvtest(t *testing.T) {
	cases := map[string]struct {
		reason string
		lines  string
		want   string
		err    string
	}{
		"Installed": {
			reason: "What is in the store needs no network.",
			lines:  `[ "$*" = "use --installed-only --print=path 1.36.x" ] && echo /store/1.36.2 || exit 7`,
			want:   "/store/1.36.2",
		},
		"Downloaded": {
			reason: "What is not there is downloaded if the index answers.",
			lines:  `case "$*" in *installed-only*) exit 2;; list*) echo available;; "use --print=path 1.36.x") echo /store/1.36.4;; esac`,
			want:   "/store/1.36.4",
		},
		"Offline": {
			reason: "Without an index nothing is downloaded, and the last line says why.",
			lines:  `case "$*" in use*installed-only*) exit 2;; list*) echo trying >&2; echo no such host >&2; exit 1;; *) echo /never;; esac`,
			err:    "no such host",
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			got, err := fromEnvtest(t.Context(), script(t, filepath.Join(t.TempDir(), "setup-envtest"), tc.lines), "1.36")
			text := ""
			if err != nil {
				text = err.Error()
			}
			if got != tc.want || text != tc.err {
				t.Errorf("%s\ngot %q, %q; want %q, %q", tc.reason, got, text, tc.want, tc.err)
			}
		})
	}
}
