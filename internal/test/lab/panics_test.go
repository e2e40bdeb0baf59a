package lab

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

func TestStopReportsPanics(t *testing.T) {
	for name, tc := range map[string]struct{ file, line, want string }{
		"Crash":        {"provider.log", "panic: runtime error", "panic: runtime error\nmain.go:1"},
		"Recovered":    {"provider.log", "ERROR\tObserved a panic\t{}", "Observed a panic"},
		"HTTPHandler":  {"provider.log", "12:00:00 http: panic serving 127.0.0.1:1", "panic serving"},
		"SharedRead":   {"provider.log", "DEBUG\tcannot complete the shared read: panic: runtime error", "shared read"},
		"Package":      {"crossplane/provider-ichor-1a2b.log", "fatal error: concurrent map writes", "concurrent map writes"},
		"Function":     {"crossplane/function-ichor-topology-1a2b.log", "panic: runtime error", "function-ichor-topology"},
		"LongLine":     {"provider.log", strings.Repeat("x", 1<<20) + "\npanic: runtime error", "panic: runtime error"},
		"QuotedError":  {"provider.log", "DEBUG\tthe machine reports a fatal error: kernel panic: no init", ""},
		"OtherProgram": {"management/kube-apiserver.log", "Observed a panic", ""},
	} {
		t.Run(name, func(t *testing.T) {
			l := &Lab{}
			if err := l.createDir(); err != nil {
				t.Fatal(err)
			}
			path := filepath.Join(l.Dir, tc.file)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte("Starting\n"+tc.line+"\nmain.go:1\nStarting\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			err := l.Stop()
			if (err != nil) != (tc.want != "") || err != nil && !strings.Contains(err.Error(), tc.want) {
				t.Errorf("Stop() = %v, want %q", err, tc.want)
			}
		})
	}
}

func TestKillProviderReportsEarlierExit(t *testing.T) {
	p, err := labkube.StartProcess(labkube.Command{
		Name: "provider", Path: "/bin/sh", Args: []string{"-c", "exit 3"}, Log: filepath.Join(t.TempDir(), "provider.log"),
	})
	if err != nil {
		t.Fatal(err)
	}
	<-p.Died()
	if err := (&Lab{provider: p}).KillProvider(); err == nil || !strings.Contains(err.Error(), "exit status 3") {
		t.Errorf("KillProvider() = %v, want the exit status", err)
	}
}
