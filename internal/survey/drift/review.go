package drift

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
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
	if running != nil {
		previous := d
		if !bytes.Equal(desired.Bytes, running.Bytes) { // Describing is half of the cost of a restart.
			previous, err = spec.Describe(s.Cluster, s.Machine, in, running)
		}
		if previous.BootVersion, _ = s.Live.TalosVersion.Get(); !s.talosBuild().IsDue() {
			c.BootVersion = previous.BootVersion
		}
		// A newer Talos version can have settings that this provider cannot read.
		if c.IsUnreadable = err != nil; err == nil {
			c.Previous = &previous
		}
	}
	screen, refusal := s.screen(in), s.checkNodeName(c)
	for _, f := range rules.Check(c) {
		switch f.Message = screen.Hide(f.Message); {
		case f.Result == rules.Refused && (running != nil || !s.mayNeed(f.Rule)):
			refusal = cmp.Or[error](refusal, RefusedError{errors.New(f.Rule + ": " + f.Message)})
		case f.Result != rules.Blocked:
			warnings = append(warnings, f.Rule+": "+f.Message)
		}
	}
	return warnings, refusal
}

// checkNodeName refuses a new Node name that another machine may also have. The rules see only one machine here.
func (s Subject) checkNodeName(c rules.Change) error {
	if len(s.sameLabel) == 0 || c.RegistersFQDN || (c.Previous != nil && c.Previous.NodeName() == c.NodeName()) {
		return nil
	}
	return RefusedError{
		fmt.Errorf("its Node would have the same name as that of %s. Set a different spec.forProvider.hostname", s.sameLabel[0]),
	}
}

// mayNeed reports whether a first configuration may have to break a rule, because its cluster does. That is unknown for a former member,
// and for the first machine of an imported or restored cluster. No machine needs a setting that stops its first boot.
func (s Subject) mayNeed(rule string) bool {
	p := s.Cluster.Spec.ForProvider
	isUnknown := s.Machine.GetAnnotations()[v1alpha1.AnnotationJoined] != "" ||
		(len(s.peers) == 0 && (p.SecretsRef != nil || p.RestoreFrom != nil))
	return rule != facts.RuleUnusableSetting &&
		(isUnknown || slices.ContainsFunc(s.peers, func(c facts.Config) bool { return c.Warnings.Has(rule) }))
}

// checkNextBoot refuses to start a change whose reboot would activate an unusable setting. If the desired configuration corrects such a
// setting, the warning remains until the machine runs it, so that no operation reboots the machine before.
func (c *comparison) checkNextBoot(context.Context) error {
	warnings, _ := c.result.Warnings.Get()
	i := slices.IndexFunc(warnings, func(w string) bool { return strings.HasPrefix(w, facts.RuleUnusableSetting) })
	switch config := c.result.Config; {
	case i >= 0 && configure.Verdict(config) == configure.NeedsReboot && !config.Last.Phase.IsOpen():
		return RefusedError{errors.New(warnings[i])}
	case i < 0 && facts.Is(config.Active, false):
		version, _ := c.Live.TalosVersion.Get()
		if settings, _ := c.running.Settings(); rules.CorrectsBoot(settings, facts.Settings{}, version) {
			c.result.Warnings = facts.Of(
				append(slices.Clone(warnings), facts.RuleUnusableSetting+": The machine has not received the correction yet"),
			)
		}
	}
	return nil
}

// correctsBoot reports whether the next Talos image boots only with the desired configuration.
func (c *comparison) correctsBoot(desired *machineconfig.Config) bool {
	if !c.talos.IsDue() {
		return false
	}
	from, _ := c.running.Settings() // The review has already handled an unreadable configuration.
	to, _ := desired.Settings()
	return rules.CorrectsBoot(from, to, c.talos.Desired)
}
