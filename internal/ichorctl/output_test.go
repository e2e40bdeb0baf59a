package ichorctl

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"unicode"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/internal/test/kit"
)

// hostile sets the window title, clears the screen, changes the color, returns the cursor and reverses the text.
const hostile = "moving\x1b]0;title\a\x1b[2J\x1b[32mHealthy\u009b2J\r\u202e"

func TestTextFromObjectsStaysPlain(t *testing.T) {
	kube := kit.FakeManagement(t, interceptor.Funcs{})
	create(t, kube, `
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosCluster
metadata: {name: prod}
status: {conditions: [{type: Ready, status: "True", reason: Available}]}
---
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata: {name: w-1}
spec: {forProvider: {clusterRef: {name: prod}, role: worker, approved: true, address: 192.0.2.21}}
status:
  conditions:
    - type: ConfigApplied
      status: "False"
      reason: Reverted
      lastTransitionTime: "2126-01-02T02:59:05Z"
      message: `+strconv.QuoteToASCII(hostile))
	for _, args := range [][]string{{"status"}, {"explain", "w-1"}, {"status", "-o", "json"}, {"diff", "-f", hostile}} {
		out := run(t, kube, "", args...)
		isControl := func(r rune) bool { return r != '\n' && (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)) }
		if strings.ContainsFunc(out, isControl) || !strings.Contains(out, `moving\u001b]0;title`) {
			t.Errorf("%q prints %q", args, out)
		}
	}
	var fromJSON, fromYAML any
	if err := json.Unmarshal([]byte(run(t, kube, "", "status", "-o", "json")), &fromJSON); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(fmt.Sprint(fromJSON), hostile) {
		t.Errorf("JSON output changes the message: %q", fromJSON)
	}
	out := run(t, kube, "", "status", "-o", "yaml")
	err := yaml.Unmarshal([]byte(out), &fromYAML)
	if err != nil || !strings.Contains(fmt.Sprint(fromYAML), hostile) || strings.Contains(out, "\x1b") {
		t.Errorf("YAML output is %q: %v", out, err)
	}
}

func TestValuesCannotAddLines(t *testing.T) {
	p := &printer{width: 80}
	p.linef("%s", "a\nHealthy")
	p.table("", [][]cell{{{"b\nHealthy", plain}, {"c", plain}}})
	if diff := cmp.Diff("a Healthy\nb Healthy  c\n", p.String()); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
}

func TestInputLimits(t *testing.T) {
	talosconfig := filepath.Join(t.TempDir(), "talosconfig")
	if err := os.WriteFile(talosconfig, bytes.Repeat([]byte("#"), 1<<20+1), 0o600); err != nil {
		t.Fatal(err)
	}
	const topology = "apiVersion: topology.ichor.maesh.dev/v1alpha1\nkind: TalosTopology\nmetadata: {name: prod}\n"
	diff := []string{"diff", "-f", "-"}
	for name, tc := range map[string]struct {
		args        []string
		input, want string
	}{
		"Input":     {diff, strings.Repeat("#"+strings.Repeat("x", 1<<20)+"\n---\n", 33), "the input is larger than 32 MiB"},
		"Document":  {diff, "a: b\n---\na: " + strings.Repeat("x", 3<<20), "document 2 is larger than 3 MiB"},
		"Documents": {diff, strings.Repeat("{}\n---\n", 50_001), "the input has more than 50000 documents"},
		"Aliases": {
			diff,
			"a: &a " + strings.Repeat("x", 100<<10) + "\nb: [" + strings.Repeat("*a,", 70) + "]",
			"it expands to more than 6 MiB",
		},
		"Topology": {
			diff,
			topology + "spec: {endpoint: 'https://192.0.2.1:6443', versions: {talos: v1.13.9, kubernetes: v1.35.4}, controlPlanes: {count: 1, " +
				"install: {disk: /dev/sda}, machines: [{name: a, address: 192.0.2.1}]}, " +
				"pools: [{name: a, install: {disk: /dev/sda}, from: {inventory: a}, replicas: 512, configPatches: [{inline: " +
				strings.Repeat("x", 30<<10) + "}]}]}",
			"it composes more than 14 MiB",
		},
		"Answer": {[]string{"init"}, strings.Repeat("x", 5000), "the line is longer than 4096 bytes"},
	} {
		t.Run(name, func(t *testing.T) {
			out := run(t, kit.FakeManagement(t, interceptor.Funcs{}), tc.input, tc.args...)
			if !strings.Contains(out, tc.want) || !strings.HasSuffix(out, "(exit code 1)\n") {
				t.Errorf("got %.300q, want %q", out, tc.want)
			}
		})
	}
	if _, err := loadCredentials(talosconfig); !strings.Contains(fmt.Sprint(err), "is larger than 1024 KiB") {
		t.Errorf("credentialsIn() = %v", err)
	}
	c := &Call{In: strings.NewReader(strings.Repeat("y", 5000)), Out: io.Discard}
	if err := c.confirm(t.Context(), "Continue?"); !strings.Contains(fmt.Sprint(err), "the line is longer than 4096 bytes") {
		t.Errorf("agreed() = %v", err)
	}
}
