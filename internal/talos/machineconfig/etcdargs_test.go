package machineconfig

import (
	"errors"
	"strings"
	"testing"
)

func TestReservedEtcdArgs(t *testing.T) {
	for name, tc := range map[string]struct {
		talos, arg string
		isRefused  bool
	}{
		"Always":        {talos: "v1.13.9", arg: "data-dir", isRefused: true},
		"UntilUpgrade":  {talos: "v1.13.9", arg: "experimental-watch-progress-notify-interval", isRefused: true},
		"BeforeUpgrade": {talos: "v1.13.9", arg: "tls-min-version"},
		"AfterUpgrade":  {talos: "v1.14.1", arg: "tls-min-version", isRefused: true},
		"Overridable":   {talos: "v1.14.1", arg: "advertise-client-urls"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Render(testInput(t, func(in *Input) {
				in.TalosVersion = tc.talos
				in.Patches = patches("machine: {}", "cluster: {etcd: {extraArgs: {"+tc.arg+": x}}}",
					"cluster: {etcd: {extraArgs: {other-"+tc.arg+": x}}}")
			}))
			switch pe, ok := errors.AsType[*PatchError](err); {
			case !tc.isRefused && err == nil:
			case !tc.isRefused || !ok || pe.Name != "configPatches[1]" || !strings.Contains(pe.Problem, tc.arg):
				t.Errorf("Render() = %v, want a refusal: %t", err, tc.isRefused)
			}
		})
	}
}
