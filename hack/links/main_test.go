package main

import (
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

func TestFindBrokenLinks(t *testing.T) {
	got, err := findBrokenLinks(fstest.MapFS{
		"README.md":   {Data: []byte("[a](docs/a.md#use-ichorctl-init) [b](docs/b.md) [c](https://example.org/x) [d](docs) `[e](gone)`\n")},
		"alerts.yaml": {Data: []byte("runbook_url: https://example.org/blob/main/docs/a.md#gone\n")},
		"docs/a.md":   {Data: []byte("## Use `ichorctl init`\n```sh\n# comment\n[x](gone)\n```\n[a](#comment) [b](../README.md) [c](../../x)\n")},
		"main.go":     {Data: []byte("// See docs/a.md and docs/c.md.\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"README.md: docs/b.md: no such file",
		"alerts.yaml: docs/a.md#gone: no such heading",
		"docs/a.md: docs/a.md#comment: no such heading",
		"docs/a.md: ../x: no such file",
		"main.go: docs/c.md: no such file",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
}
