package machineconfig

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// firstWithEtcd37 is the first Talos version that reserves etcd37Args.
const firstWithEtcd37 = "v1.14.0"

var etcd37Args = []string{"feature-gates", "listen-client-http-urls", "tls-min-version", "watch-progress-notify-interval"}

// reservedEtcdArgs returns the etcd arguments that a Talos version sets and does not allow in extraArgs.
func reservedEtcdArgs(talos string) []string {
	always := []string{
		"name", "data-dir", "listen-peer-urls", "listen-client-urls",
		"auto-tls", "client-cert-auth", "cert-file", "key-file", "trusted-ca-file",
		"peer-auto-tls", "peer-client-cert-auth", "peer-cert-file", "peer-key-file", "peer-trusted-ca-file",
	}
	if compat.Newer(firstWithEtcd37, talos) {
		return append(always,
			"experimental-initial-corrupt-check", "experimental-compact-hash-check-enabled", "experimental-watch-progress-notify-interval")
	}
	return append(always, etcd37Args...)
}

// newlyReservedEtcdArgs returns the etcd arguments that a machine can run, but that must be removed before a Talos upgrade.
func newlyReservedEtcdArgs(c coreconfig.Provider) []facts.UnusableSetting {
	if c.Machine() == nil || !c.Machine().Type().IsControlPlane() {
		return nil
	}
	var all []facts.UnusableSetting
	extra := c.Cluster().Etcd().ExtraArgs()
	for _, arg := range etcd37Args {
		if _, isSet := extra[arg]; isSet {
			problem := fmt.Sprintf("extraArgs of etcd has the reserved argument %q", arg)
			all = append(all, facts.UnusableSetting{Problem: problem, Since: firstWithEtcd37})
		}
	}
	return all
}

// checkEtcdArgs returns an error if a control plane node would not start etcd. Talos accepts the configuration, and detects a reserved
// argument only at the next boot. The error names the last patch that has the argument.
func (in *Input) checkEtcdArgs(c coreconfig.Provider) error {
	if in.Role != RoleControlPlane {
		return nil
	}
	extra := c.Cluster().Etcd().ExtraArgs()
	for _, arg := range reservedEtcdArgs(in.TalosVersion) {
		if _, isSet := extra[arg]; !isSet {
			continue
		}
		err := &PatchError{Problem: fmt.Sprintf("it must not set %q in cluster.etcd.extraArgs, because Talos %s reserves that argument and "+
			"would not start etcd", arg, in.TalosVersion)}
		mentions := regexp.MustCompile(`(?s)etcd.*extraArgs(.*[^\w-])?` + arg + `[^\w-]`)
		for _, p := range slices.Backward(in.Patches) {
			if err.Name = p.Name; mentions.Match(p.Data) {
				break
			}
		}
		return err
	}
	return nil
}

func experimental[V any](args map[string]V) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(args)), func(a string) bool { return !strings.HasPrefix(a, "experimental-") })
}
