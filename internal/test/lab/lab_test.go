package lab

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestKeepLogs(t *testing.T) {
	l := &Lab{Dir: t.TempDir(), o: Options{Logs: filepath.Join(t.TempDir(), "logs")}}
	for name, text := range map[string]string{"provider.log": "a secret", "machines/m1/etcd.log": "nothing", "kubeconfig": "a secret"} {
		path := filepath.Join(l.Dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	dir, err := l.KeepLogs(func(text string) string { return strings.ReplaceAll(text, "secret", "(hidden)") })
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		text, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		got[e.Name()] = string(text)
	}
	want := map[string]string{"provider.log": "a (hidden)", "machines-m1-etcd.log": "nothing"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
}

func TestAwait(t *testing.T) {
	asked := 0
	err := Await(t.Context(), "it is asked twice", time.Minute, func(context.Context) error {
		if asked++; asked < 2 {
			return errors.New("once")
		}
		return nil
	})
	if err != nil || asked != 2 {
		t.Errorf("error %v after %d questions", err, asked)
	}
	no := errors.New("no")
	err = Await(t.Context(), "yes", time.Second, func(ctx context.Context) error {
		if asked++; asked < 4 {
			return no
		}
		<-ctx.Done()
		return ctx.Err()
	})
	if !errors.Is(err, no) || !strings.Contains(err.Error(), "timed out after 1s waiting until yes") {
		t.Errorf("error %v, want what was waited for and the last answer", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := Await(ctx, "yes", time.Minute, func(context.Context) error { return no }); !errors.Is(err, context.Canceled) {
		t.Errorf("error %v, want that of the context", err)
	}
}
