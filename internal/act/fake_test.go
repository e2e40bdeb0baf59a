package act

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	testclock "k8s.io/utils/clock/testing"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
)

var now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

var errBoom = errors.New("boom")

const uuid = "00000000-0000-4000-8000-0000000000ab"

var by = facts.Disruption{Kind: "TalosMachine", UID: "uid-1", Purpose: "removal"}

var target = Target{By: by, ID: "uid-1", Name: "cp-1", UUID: uuid, BootID: "boot-0-of-cp-1", Node: "node-1"}

// ledger records, in order, everything that was done.
type ledger struct{ calls []string }

func (l *ledger) addf(format string, a ...any) { l.calls = append(l.calls, fmt.Sprintf(format, a...)) }

// fakeLock is a lock that can be lost.
type fakeLock struct {
	*ledger
	lost, cannotMark error
}

func (l *fakeLock) Check(context.Context) error { l.addf("check lock"); return l.lost }

func (l *fakeLock) MarkIrreversible(context.Context) error {
	l.addf("mark irreversible")
	return l.cannotMark
}

func (l *fakeLock) RenewWhile(ctx context.Context, fn func(context.Context) error) error {
	l.addf("renew while")
	return fn(ctx)
}

// testMachine is a client of the target, which is the only machine of an in-memory cluster.
type testMachine struct {
	fakecluster.API

	cluster *fakecluster.Cluster
	state   *fakecluster.Machine
}

// newMachine returns a machine that adds its changing calls and its identity checks to a ledger. If err is not nil, each changing call
// except a pull fails with it.
func newMachine(t *testing.T, l *ledger, err error) testMachine {
	c := fakecluster.New(t)
	m := c.Add(target.Name, true)
	m.Active = []byte("config")
	api := c.API(m.Address, false)
	if err := api.ApplyConfig(t.Context(), m.Active, talos.Staged); err != nil { // This makes the configuration on disk readable.
		t.Fatal(err)
	}
	c.Teardown, m.UUID, m.GRUB = true, uuid, true
	m.OnChange = func(call string) { l.addf("%s", call) }
	m.Fault = func(op string) (bool, error) {
		if op == "PullImage" {
			return true, nil
		}
		return err == nil, err
	}
	m.AfterCall = func(op string) bool {
		if op == "System" {
			l.addf("prove")
		}
		return false
	}
	return testMachine{api, c, m}
}

// inMaintenance returns the machine without its configuration.
func (m testMachine) inMaintenance() testMachine {
	m.state.Active, m.API = nil, m.cluster.API(m.state.Address, true)
	return m
}

// withUUID returns the machine with another SMBIOS UUID.
func (m testMachine) withUUID(uuid string) testMachine {
	m.state.UUID = uuid
	return m
}

// peersOf returns peers that must report the UUID of the target.
func peersOf(machines ...Session) []peer {
	peers := make([]peer, 0, len(machines))
	for _, m := range machines {
		peers = append(peers, peer{target, func() Session { return m }})
	}
	return peers
}

// newTestActor returns an actor whose long calls end with the test.
func newTestActor(t *testing.T) *Actor {
	t.Helper()
	b := NewBackground()
	t.Cleanup(b.Stop)
	return New(nil, testclock.NewFakePassiveClock(now), b)
}

// grant permits a step on the target.
func grant(s step.Step) step.Act { return permitted(target.ID, s, now) }

func permitted(id facts.MachineID, s step.Step, at time.Time) step.Act {
	return step.NewTarget(facts.Cluster{Source: facts.Survey, TakenAt: at}, facts.Machine{ID: id}).Act(s, "")
}

func (l *fakeLock) Begin(context.Context) error { return nil }

// outlastingMachine ends the reconcile at the start of a long call, and fails the call if that has canceled it.
type outlastingMachine struct {
	testMachine

	endReconcile func()
}

func (m outlastingMachine) UpgradeTalos(ctx context.Context, image string, mode talos.RebootMode) error {
	if m.endReconcile(); ctx.Err() != nil {
		return ctx.Err()
	}
	return m.API.UpgradeTalos(ctx, image, mode)
}

func (m outlastingMachine) Recover(ctx context.Context) error {
	if m.endReconcile(); ctx.Err() != nil {
		return ctx.Err()
	}
	return m.API.Recover(ctx)
}
