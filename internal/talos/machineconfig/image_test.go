package machineconfig

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/internal/decide/installer"
)

func TestCmdlineOf(t *testing.T) {
	for config, want := range map[string]installer.Cmdline{
		"machine: {install: {extraKernelArgs: [console=ttyS1]}}":              {HasExtraArgs: true, IgnoresImage: true},
		"machine: {install: {extraKernelArgs: [], grubUseUKICmdline: false}}": {IgnoresImage: true},
		"machine: {install: {grubUseUKICmdline: true}}":                       {},
		"machine: {type: worker}":                                             {},
	} {
		if got := parse(t, []byte(config)).Cmdline; got != want {
			t.Errorf("CmdlineOf(%s) = %+v, want %+v", config, got, want)
		}
	}
}

func TestExperimentalEtcdArgs(t *testing.T) {
	for config, want := range map[string][]string{
		"cluster: {etcd: {extraArgs: {experimental-b: x, election-timeout: '5000', experimental-a: y}}}": {"experimental-a", "experimental-b"},
		"cluster: {etcd: {extraArgs: {election-timeout: '5000'}}}":                                       {},
		"machine: {type: worker}": {},
	} {
		if diff := cmp.Diff(want, append([]string{}, parse(t, []byte(config)).ExperimentalEtcdArgs...)); diff != "" {
			t.Errorf("ExperimentalEtcdArgs(%s): -want +got:\n%s", config, diff)
		}
	}
}
