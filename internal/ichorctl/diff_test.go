package ichorctl

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/internal/test/kit"
)

// withWorkers writes a topology with three control planes and n workers, and returns its path and text.
func withWorkers(tb testing.TB, n int) (file, text string) {
	tb.Helper()
	data, err := os.ReadFile("../../examples/topology/three-control-planes.yaml")
	for i := 2; i <= n; i++ {
		data = fmt.Appendf(data, "        - {name: worker-%d, address: 10.1.%d.%d, approved: true}\n", i, i/200, i%200+1)
	}
	if file = filepath.Join(tb.TempDir(), "before.yaml"); err == nil {
		err = os.WriteFile(file, data, 0o600)
	}
	if err != nil {
		tb.Fatal(err)
	}
	return file, string(data)
}

func TestDiffOfSimilarMachines(t *testing.T) {
	file, before := withWorkers(t, 4)
	for change, want := range map[string]string{
		`configPatches: [{inline: "machine: {sysctls: {a.b: c}}"}]`:                           "three-worker-1, three-worker-2, three-worker-3, three-worker-4",
		`configPatches: [{inline: "machine: {sysctls: {a.b: '${name}'}}", substitute: true}]`: `"three-worker-4"`,
		`certSANs: [10.1.0.4]`: "three-worker-4\n" + `    ~ machine.certSANs[0]: "10.1.0.5"`,
	} {
		if out := run(t, nil, before+"  "+change+"\n", "diff", "-f", "-", "--against", file); !strings.Contains(out, want) {
			t.Errorf("%s: want %q in:\n%s", change, want, out)
		}
	}
}

func BenchmarkDiffOf500Machines(b *testing.B) {
	file, text := withWorkers(b, 497)
	text += `  configPatches: [{inline: "machine: {sysctls: {a.b: c}}"}]`
	for b.Loop() {
		c := &Call{In: strings.NewReader(text), Out: io.Discard, Err: b.Output(), Clock: kit.FakeClock(), Name: "ichorctl"}
		if code := c.Run(b.Context(), []string{"diff", "-f", "-", "--against", file}); code != exitOK {
			b.Fatalf("got the exit code %d", code)
		}
	}
}

// TestOfflineDiffKeepsTheForm uses a cluster that was created with Talos 1.13 and runs 1.14. A patch in a Secret makes errors uncertain.
func TestOfflineDiffKeepsTheForm(t *testing.T) {
	data, err := os.ReadFile("testdata/topology/before.yaml")
	if err != nil {
		t.Fatal(err)
	}
	with := func(patch string) string {
		return strings.Replace(string(data), "v1.13.9", "v1.14.1", 1) +
			"  configPatches: [{secretKeyRef: {name: a, key: b}}, {scope: ControlPlane, inline: '" + patch + "'}]\n"
	}
	before, file := with("cluster: {proxy: {disabled: true}}"), filepath.Join(t.TempDir(), "before.yaml")
	if err := os.WriteFile(file, []byte(before), 0o600); err != nil {
		t.Fatal(err)
	}
	for after, isValid := range map[string]bool{before: true, with("{apiVersion: v1alpha1, kind: KubeProxyConfig, enabled: false}"): false} {
		if out := run(t, nil, after, "diff", "-f", "-", "--against", file, "--strict"); strings.Contains(out, "(exit code") == isValid {
			t.Errorf("the manifest is valid: %t, but the output is:\n%s", isValid, out)
		}
	}
}
