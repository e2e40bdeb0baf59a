package model

import (
	"slices"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// rolloutShort and rolloutFull are what is explored of changes, like short and full.
var (
	rolloutShort = map[string]rollouts{
		"changes, 3 and 2":                          {cps: 3, workers: 2, replicas: 1, plan: []uint8{0, 1}},
		"changes, 3 and 2, a mistake is taken back": {cps: 3, workers: 2, replicas: 1, plan: []uint8{0, 1, 0}, wrong: bit(1), silent: true},
		"changes, 1 and 2, a mistake is corrected":  {cps: 1, workers: 2, replicas: 1, plan: []uint8{0, 1, 2}, wrong: bit(1)},
		"changes, 1 and 2, two mistakes": {
			cps: 1, workers: 2, replicas: 1, plan: []uint8{0, 1, 2, 3}, wrong: bit(1) | bit(2), silent: true,
		},
		"changes, 1 and 1, left unconfirmed": {cps: 1, workers: 1, replicas: 1, plan: []uint8{0, 1}, unconfirmed: true},
		"Talos, 3 and 1":                     {cps: 3, workers: 1, replicas: 1, plan: []uint8{0, 1}, of: talosVersions},
		"Talos, 1 and 1, in one call":        {cps: 1, workers: 1, replicas: 1, faults: 1, plan: []uint8{0, 1}, of: talosVersions, legacy: true},
		"Talos, 1 and 1, a bad version":      {cps: 1, workers: 1, replicas: 1, plan: []uint8{0, 1, 2}, wrong: bit(1), of: talosVersions},
		"Kubernetes, 3 and 1":                {cps: 3, workers: 1, replicas: 1, plan: []uint8{0, 1}, of: kubernetesVersions},
	}
	rolloutFull = map[string]rollouts{
		"changes, 1 and 3":                          {cps: 1, workers: 3, replicas: 1, plan: []uint8{0, 1}},
		"changes, 1 and 2, a mistake and one fault": {cps: 1, workers: 2, replicas: 1, faults: 1, plan: []uint8{0, 1, 2}, wrong: bit(1)},
		"changes, 1 and 2, left unconfirmed":        {cps: 1, workers: 2, replicas: 1, plan: []uint8{0, 1}, unconfirmed: true},
		"Talos, 1 and 2, one fault":                 {cps: 1, workers: 2, replicas: 1, faults: 1, plan: []uint8{0, 1}, of: talosVersions},
		"Talos, 1 and 1, a bad version and one fault": {
			cps: 1, workers: 1, replicas: 1, faults: 1, plan: []uint8{0, 1, 2}, wrong: bit(1), of: talosVersions,
		},
		"Kubernetes, 1 and 2, one fault": {cps: 1, workers: 2, replicas: 1, faults: 1, plan: []uint8{0, 1}, of: kubernetesVersions},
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
	with := func(d rollouts, b rollBlunder) rollouts { d.broken = b; return d }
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
		{"a change goes on after a machine went back", lying(small, func(c *facts.Config, _ facts.Cluster, _ string) {
			c.Reverted, c.Failed = false, ""
		})},
		{"workers are changed together without a proof", lying(good, func(c *facts.Config, _ facts.Cluster, change string) {
			c.Kept = change
		})},
		{"a change is written down after it is sent", with(small, notesTooLate)},
		{"a change is sent without the lock", with(pair, sendsWithoutLock)},
		{"what a machine works with is not confirmed", with(good, keepsNothing)},
		{"what a machine went back from is confirmed", with(small, confirmsBlindly)},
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
