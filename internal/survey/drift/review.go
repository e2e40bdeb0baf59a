package drift

import (
	"bytes"
	"cmp"
	"errors"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/rules"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// review applies the validation rules. running is nil for a first configuration. It ignores the rules that predict a refusal by Talos or
// by the upgrade, which decide from the state of the machine.
func (s Subject) review(in machineconfig.Input, desired, running *machineconfig.Config) (warnings []string, refusal error) {
	d, err := spec.Describe(s.Cluster, s.Machine, in, desired)
	if err != nil {
		return nil, err
	}
	c := rules.Change{Machine: d, IsRunning: running != nil, AllowsNetworkChange: spec.AllowsNetworkChange(s.Cluster)}
	// A machine that joins or restores a cluster may need a setting that the other machines have.
	p := s.Cluster.Spec.ForProvider
	c.IsUncertain = s.Cluster.GetAnnotations()[v1alpha1.AnnotationBootstrapped] != "" || p.SecretsRef != nil || p.RestoreFrom != nil
	if running != nil {
		previous := d
		if !bytes.Equal(desired.Bytes, running.Bytes) { // Describing is half of the cost of a restart.
			previous, err = spec.Describe(s.Cluster, s.Machine, in, running)
		}
		if previous.BootVersion, _ = s.Live.TalosVersion.Get(); !s.talosBuild().IsDue() {
			c.BootVersion = previous.BootVersion
		}
		// A newer Talos version can have settings that this provider cannot read.
		if c.IsUncertain, c.IsUnreadable = false, err != nil; err == nil {
			c.Previous = &previous
		}
	}
	for _, f := range rules.Check(c) {
		switch f.Result {
		case rules.Refused:
			refusal = cmp.Or[error](refusal, RefusedError{errors.New(f.Rule + ": " + f.Message)})
		case rules.Warning:
			warnings = append(warnings, f.Rule+": "+f.Message)
		case rules.Blocked:
		}
	}
	return warnings, refusal
}

// correctsBoot reports whether the desired configuration removes a setting with which the next Talos version must not boot.
func (c *comparison) correctsBoot(desired *machineconfig.Config) bool {
	if !c.talos.IsDue() {
		return false
	}
	from, _ := c.running.Settings() // The review has already handled an unreadable configuration.
	if len(from.Unusable) == 0 {
		return false
	}
	to, _ := desired.Settings()
	return rules.CorrectsBoot(from, to, c.talos.Desired)
}
