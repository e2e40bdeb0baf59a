package tools

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// TestFailedBackgroundBuild has a tool fail that nobody needs yet.
func TestFailedBackgroundBuild(t *testing.T) {
	root, broken := toy(t, "package main\n\nfunc main() { undefinedName() }\n")
	good := broken
	good.Name, good.Dir = "good", "hack/good"
	write(t, filepath.Join(root, "hack/good/go.mod"),
		"module toy.test/tool\n\ngo 1.25\n\nrequire toy.test/dep v1.2.3\n\nreplace toy.test/dep => ../dep\n")
	write(t, filepath.Join(root, "hack/good/go.sum"), "")
	write(t, filepath.Join(root, "hack/good/main.go"), goodMain)

	var mu sync.Mutex
	var said strings.Builder
	next := make(chan struct{})
	b := builder{root: root, cache: t.TempDir(), progress: writerFunc(func(p []byte) (int, error) {
		mu.Lock()
		defer mu.Unlock()
		if strings.HasPrefix(string(p), "building good") {
			close(next)
		}
		return said.Write(p)
	})}
	stop := b.begin(t.Context(), []Tool{broken, good})
	defer stop()
	select {
	case <-next: // So the first one has failed.
	case <-time.After(time.Minute):
		t.Fatal("the second tool is not built after one that fails")
	}
	if path, err := b.ensure(t.Context(), good); err != nil || !isFile(path) {
		t.Errorf("the good one: %q, %v", path, err)
	}
	mu.Lock()
	const want = "building toy v1.2.3 in the background (once, a moment), 1 more queued\n" +
		"building good v1.2.3 in the background (once, a moment), 0 more queued\n"
	if got := strings.ReplaceAll(said.String(), "waiting for good, which is being built (a moment)\n", ""); got != want {
		t.Errorf("said %q, want %q", got, want)
	}
	mu.Unlock()
	_, err := b.ensure(t.Context(), broken)
	if err == nil || !strings.HasPrefix(err.Error(), "cannot build toy v1.2.3: ") || strings.Contains(err.Error(), "\n") {
		t.Errorf("whoever needs the broken one is told %v, want one line that says why", err)
	}
}

// TestStopBackgroundBuild has a Go command that takes forever, and says its process ID first.
func TestStopBackgroundBuild(t *testing.T) {
	root, tool := toy(t, goodMain)
	bin := t.TempDir()
	pipe := filepath.Join(bin, "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	script(t, filepath.Join(bin, "go"), "echo $$ >"+pipe+"; exec sleep 60")
	t.Setenv("PATH", bin+string(filepath.ListSeparator)+os.Getenv("PATH"))

	stop := builder{root: root, cache: t.TempDir(), progress: writerFunc(func(p []byte) (int, error) { return len(p), nil })}.
		begin(t.Context(), []Tool{tool})
	text, err := os.ReadFile(pipe)
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		t.Fatal(err)
	}
	from := time.Now()
	stop()
	if err := syscall.Kill(pid, 0); !errors.Is(err, syscall.ESRCH) || time.Since(from) > 30*time.Second {
		t.Errorf("process %d: %v after %s, want it gone at once", pid, err, time.Since(from))
	}
}
