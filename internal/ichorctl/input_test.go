package ichorctl

import (
	"context"
	"io"
	"os"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/maesh/provider-ichor/internal/test/kit"
)

func TestInterruptEndsARead(t *testing.T) {
	for _, args := range [][]string{{"init"}, {"diff", "-f", "-"}} {
		ctx, cancel := context.WithCancel(t.Context())
		blocked := readerFunc(func([]byte) (int, error) {
			cancel()
			<-t.Context().Done()
			return 0, io.EOF
		})
		c := &Call{In: blocked, Out: io.Discard, Err: io.Discard, Clock: kit.FakeClock(), Name: "ichorctl"}
		if code := c.Run(ctx, args); code != exitDetached {
			t.Errorf("%s exited with %d, want %d", args[0], code, exitDetached)
		}
		cancel()
	}
}

func TestDiffReadsWindowsFiles(t *testing.T) {
	const file = "testdata/topology/before.yaml"
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	text := strings.ReplaceAll("kind: Other\n---\n"+string(data)+"  removals: [w-2]\n", "\n", "\r\n")
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	for _, input := range []string{utf16, "\uFEFF" + text} {
		if out := run(t, nil, input, "diff", "-f", "-", "--against", file); !strings.Contains(out, "wiped: edge-w-2") {
			t.Errorf("output for %.20q: %s", input, out)
		}
	}
}
