package ichorctl

import (
	"bytes"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/maesh/provider-ichor/internal/ichorctl/preview"
	"github.com/maesh/provider-ichor/internal/test/fuzz"
)

// FuzzColoredOutput checks that the only control characters in colored output are the program's own colors and line feeds.
func FuzzColoredOutput(f *testing.F) {
	fuzz.Seed(f, 300, hostile, "\x1b[31mred\x1b[0m", "plain text, größer")
	f.Fuzz(func(t *testing.T, data []byte) {
		p, out := &printer{width: 40, useColor: true}, &strings.Builder{}
		p.wrap("", p.colorize(red, "x"+string(data)))
		if _, err := (plainWriter{out}).Write([]byte(p.String())); err != nil {
			t.Fatal(err)
		}
		text, colored := strings.CutPrefix(out.String(), "\x1b[31m")
		text, ended := strings.CutSuffix(text, "\x1b[0m\n")
		if !colored || !ended || !utf8.ValidString(text) || strings.ContainsFunc(strings.ReplaceAll(text, "\n", ""), unicode.IsControl) {
			t.Errorf("%q is written as %q", data, out.String())
		}
	})
}

// FuzzDiffInput checks that the loader of diff returns either objects or an error.
func FuzzDiffInput(f *testing.F) {
	fuzz.Seed(f, 500,
		"apiVersion: topology.ichor.maesh.dev/v1alpha1\nkind: TalosTopology\nmetadata: {name: prod}\nspec:\n"+
			"  controlPlanes: {count: 1, machines: [&m {name: a, address: 192.0.2.1}]}\n"+
			"  pools: [{name: p, replicas: 2, from: {inventory: i}, machines: [*m]}]\n",
		`{"apiVersion":"ichor.maesh.dev/v1alpha1","kind":"TalosMachine","metadata":{"name":"a"},`+
			`"spec":{"forProvider":{"clusterRef":{"name":"prod"}}}}`,
		"---\n# comment\n---\napiVersion: ichor.maesh.dev/v1alpha1\nkind: TalosCluster\nmetadata: {name: prod}\n",
	)
	f.Fuzz(func(t *testing.T, data []byte) {
		files := &preview.Files{Namespace: "metal", Lenient: true}
		if files.Load(t.Context(), "input", bytes.NewReader(data)) != nil {
			return
		}
		for _, key := range preview.Clusters(files) {
			if d := files.Previous(key); d.Cluster == nil && len(d.Machines) == 0 {
				t.Errorf("%q names the cluster %q, but has no object of it", data, key)
			}
		}
	})
}
