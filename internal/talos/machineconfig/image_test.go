package machineconfig

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestLosesKernelArgs(t *testing.T) {
	for config, want := range map[string]bool{
		"machine: {install: {extraKernelArgs: [console=ttyS1]}}":                           true,
		"machine: {install: {extraKernelArgs: [console=ttyS1], grubUseUKICmdline: false}}": true,
		"machine: {install: {extraKernelArgs: [console=ttyS1], grubUseUKICmdline: true}}":  false,
		"machine: {install: {extraKernelArgs: []}}":                                        false,
		"machine: {install: {disk: /dev/sda}}":                                             false,
	} {
		if got := LosesKernelArgs([]byte(config)); got != want {
			t.Errorf("LosesKernelArgs(%s) = %v, want %v", config, got, want)
		}
	}
}

func TestExperimentalEtcdArgs(t *testing.T) {
	for config, want := range map[string][]string{
		"cluster: {etcd: {extraArgs: {experimental-b: x, election-timeout: '5000', experimental-a: y}}}": {"experimental-a", "experimental-b"},
		"cluster: {etcd: {extraArgs: {election-timeout: '5000'}}}":                                       {},
		"machine: {type: worker}": {},
	} {
		if diff := cmp.Diff(want, append([]string{}, ExperimentalEtcdArgs([]byte(config))...)); diff != "" {
			t.Errorf("ExperimentalEtcdArgs(%s): -want +got:\n%s", config, diff)
		}
	}
}
