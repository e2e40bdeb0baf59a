package model

import (
	"slices"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// rolloutShort lists the configurations of TestModel, and rolloutFull lists those of TestFullWorkflows.
var (
	rolloutShort = map[string]rollouts{
		"Rollout/3+2":                    {cps: 3, workers: 2, replicas: 1, plan: []uint8{0, 1}},
		"Rollout/3+2,BadChangeReverted":  {cps: 3, workers: 2, replicas: 1, plan: []uint8{0, 1, 0}, wrong: bit(1), silent: true},
		"Rollout/1+2,BadChangeCorrected": {cps: 1, workers: 2, replicas: 1, plan: []uint8{0, 1, 2}, wrong: bit(1)},
		"Rollout/1+2,TwoBadChanges": {
			cps: 1, workers: 2, replicas: 1, plan: []uint8{0, 1, 2, 3}, wrong: bit(1) | bit(2), silent: true,
		},
		"Rollout/1+1,Unconfirmed":     {cps: 1, workers: 1, replicas: 1, plan: []uint8{0, 1}, unconfirmed: true},
		"TalosUpgrade/3+1":            {cps: 3, workers: 1, replicas: 1, plan: []uint8{0, 1}, of: talosVersions},
		"TalosUpgrade/1+1,LegacyAPI":  {cps: 1, workers: 1, replicas: 1, faults: 1, plan: []uint8{0, 1}, of: talosVersions, legacy: true},
		"TalosUpgrade/1+1,BadVersion": {cps: 1, workers: 1, replicas: 1, plan: []uint8{0, 1, 2}, wrong: bit(1), of: talosVersions},
		"KubernetesUpgrade/3+1":       {cps: 3, workers: 1, replicas: 1, plan: []uint8{0, 1}, of: kubernetesVersions},
	}
	rolloutFull = map[string]rollouts{
		"Rollout/1+3":                    {cps: 1, workers: 3, replicas: 1, plan: []uint8{0, 1}},
		"Rollout/1+2,BadChange,OneFault": {cps: 1, workers: 2, replicas: 1, faults: 1, plan: []uint8{0, 1, 2}, wrong: bit(1)},
		"Rollout/1+2,Unconfirmed":        {cps: 1, workers: 2, replicas: 1, plan: []uint8{0, 1}, unconfirmed: true},
		"TalosUpgrade/1+2,OneFault":      {cps: 1, workers: 2, replicas: 1, faults: 1, plan: []uint8{0, 1}, of: talosVersions},
		"TalosUpgrade/1+1,BadVersion,OneFault": {
			cps: 1, workers: 1, replicas: 1, faults: 1, plan: []uint8{0, 1, 2}, wrong: bit(1), of: talosVersions,
		},
		"KubernetesUpgrade/1+2,OneFault": {cps: 1, workers: 2, replicas: 1, faults: 1, plan: []uint8{0, 1}, of: kubernetesVersions},
	}
)

// ofOthers lies about what the objects of other machines say of their configuration.
func ofOthers(about func(c *facts.Config, f facts.Cluster, change string)) func(facts.Cluster, facts.MachineID, string) facts.Cluster {
	return func(f facts.Cluster, target facts.MachineID, change string) facts.Cluster {
		f.Machines = slices.Clone(f.Machines)
		for i := range f.Machines {
			if f.Machines[i].ID != target {
				about(&f.Machines[i].Config, f, change)
			}
		}
		return f
	}
}

// rolloutMutants are the rules of a change that reaches one machine after the other.
func rolloutMutants() []mutantSearch {
	small := rollouts{cps: 1, workers: 2, replicas: 1, faults: 1, plan: []uint8{0, 1}, wrong: bit(1)}
	good := rollouts{cps: 1, workers: 2, replicas: 1, plan: []uint8{0, 1}}
	unconfirmed := rollouts{cps: 1, workers: 1, replicas: 1, plan: []uint8{0, 1}, unconfirmed: true}
	pair := rollouts{cps: 1, workers: 1, replicas: 2, plan: []uint8{0, 1}}
	talos := rollouts{cps: 1, workers: 1, replicas: 1, plan: []uint8{0, 1}, of: talosVersions}
	twoVersions, badVersion := talos, talos
	twoVersions.plan, badVersion.wrong = []uint8{0, 1, 2}, bit(1)
	kubernetes := rollouts{cps: 3, replicas: 1, plan: []uint8{0, 1}, of: kubernetesVersions}
	with := func(d rollouts, b rolloutMutation) rollouts { d.broken = b; return d }
	lying := func(d rollouts, about func(c *facts.Config, f facts.Cluster, change string)) rollouts {
		d.show = ofOthers(about)
		return d
	}
	var all []mutantSearch
	for _, m := range []struct {
		name string
		in   rollouts
	}{
		{"machines are changed in any order", lying(small, func(c *facts.Config, f facts.Cluster, _ string) {
			c.Pending, c.Unverified, c.Compared = false, false, f.Generation
		})},
		{"a rollout continues after a revert", lying(small, func(c *facts.Config, _ facts.Cluster, _ string) {
			c.Reverted, c.Failed = false, ""
		})},
		{"workers are changed together without a proof", lying(good, func(c *facts.Config, _ facts.Cluster, change string) {
			c.Kept = change
		})},
		{"a change is recorded after it is sent", with(small, notesTooLate)},
		{"a change is sent without the lock", with(pair, sendsWithoutLock)},
		{"a healthy change is not confirmed", with(good, keepsNothing)},
		{"a reverted change is confirmed", with(small, confirmsBlindly)},
		{"a disk that cannot be read counts as saved", with(unconfirmed, trustsHiddenDisk)},
		{"Talos is installed twice in one boot", with(talos, installsBlindly)},
		{"an installed upgrade is abandoned when the spec changes", with(twoVersions, abandonsInstall)},
		{"a fallback to the previous Talos version is not detected", with(badVersion, missesFallback)},
		{"kubelets do not wait for all API servers", with(kubernetes, hurriesKubelets)},
	} {
		m.in.known = map[rollQuestion]answer{}
		all = append(all, newSearch(m.name, m.in))
	}
	return all
}
