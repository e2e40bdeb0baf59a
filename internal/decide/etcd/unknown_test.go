package etcd_test

import (
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

type input = fixture.Input[struct{}]

// TestUnknown checks that an unknown fact never allows a step and never counts as success.
func TestUnknown(t *testing.T) {
	fixture.UnknownProperty[struct{}]{
		Decisions: map[string]func(input) fixture.Result{
			"HealthOf is AllHealthy": func(in input) fixture.Result {
				return fixture.AllowedIf(etcd.HealthOf(in.Cluster).Verdict == etcd.AllHealthy)
			},
			"HealthOf IsAvailable": func(in input) fixture.Result {
				return fixture.AllowedIf(etcd.HealthOf(in.Cluster).IsAvailable())
			},
			"Find is Absent": func(in input) fixture.Result {
				return fixture.AllowedIf(etcd.Find(in.Cluster, in.Machine()).State == etcd.Absent)
			},
			"NeverBootstrapped": func(in input) fixture.Result { return fixture.AllowedIf(etcd.NeverBootstrapped(in.Cluster)) },
			"HasStarted":        func(in input) fixture.Result { return fixture.AllowedIf(etcd.HasStarted(in.Cluster)) },
			"AwaitsBootstrap":   func(in input) fixture.Result { return fixture.AllowedIf(etcd.AwaitsBootstrap(in.Cluster)) },
			"IsUnhealthy":       func(in input) fixture.Result { return fixture.AllowedIf(etcd.IsUnhealthy(in.Cluster, in.Machine())) },
		},
		Exceptions: unknownExceptions,
	}.Check(t)
}

var unknownExceptions = []fixture.Exception[struct{}]{
	{
		Reason: "etcd must stay operable while a minority is down. A member that is not known to be healthy cannot contradict the " +
			"healthy voters.",
		Decisions: []string{"Find is Absent", "HealthOf is AllHealthy"},
		Facts:     []string{fixture.EtcdStatus},
		From:      []string{"refuse"},
		To:        []string{"allow"},
		When:      fixture.HasHealthyVoter[struct{}],
	},
	{
		Reason: "A healthy voter has a leader and returns a linearizable member list, so one list is enough for a status. Guards " +
			"require every list.",
		Decisions: []string{"HealthOf is AllHealthy"},
		Facts:     []string{"View.Members"},
		From:      []string{"refuse"},
		To:        []string{"allow"},
		When:      fixture.HasHealthyVoter[struct{}],
	},
	{
		Reason: "Without a healthy voter that returns its list, the recorded members are used. A member that still follows a leader " +
			"shows that etcd may serve, which only prevents a restore.",
		Decisions: []string{"HealthOf IsAvailable"},
		Facts:     []string{fixture.EtcdStatus},
		From:      []string{"refuse"},
		To:        []string{"allow"},
		When: func(in input, _ facts.Machine) bool {
			h := etcd.HealthOf(in.Cluster)
			return h.Verdict == etcd.Degraded && h.Leader != 0
		},
	},
	{
		Reason: "Before any etcd member was observed, no machine can become healthy, and waiting for one would keep the lock from " +
			"Bootstrap. Bootstrap itself waits for unreachable control planes.",
		Decisions: []string{"AwaitsBootstrap"},
		Facts:     []string{"Machine.Live"},
		From:      []string{"refuse"},
		To:        []string{"allow"},
		When: func(in input, _ facts.Machine) bool {
			return !etcd.HasStarted(in.Cluster)
		},
	},
}
