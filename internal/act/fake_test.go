package act

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	testclock "k8s.io/utils/clock/testing"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/talos"
)

var now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

var errBoom = errors.New("boom")

const uuid = "00000000-0000-4000-8000-0000000000ab"

var by = facts.Disruption{Kind: "TalosMachine", UID: "uid-1", Purpose: "removal"}

var target = Target{By: by, ID: "uid-1", Name: "cp-1", UUID: uuid, BootID: "boot-1", Node: "node-1"}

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

// fakeMachine records every call that would disturb a real one.
type fakeMachine struct {
	*ledger
	uuid     string
	hardware []string
	// boot is the boot that it is in; empty is the target's.
	boot string
	// runs is its configuration.
	runs []byte
	// saved is its persistent configuration. If losesConfig is true, an apply succeeds and saves nothing.
	saved                   []byte
	unmodified, losesConfig bool
	// carries is what it has for Kubernetes.
	carries []talos.Manifest
	// silent is the error that the machine does not prove itself with.
	silent error
	err    error
	// missing is what a pull of an image answers.
	missing error
	// duringUpgrade, if set, is called with the context of an upgrade.
	duringUpgrade func(context.Context)
}

func (m *fakeMachine) BootID(context.Context) (string, error) {
	return cmp.Or(m.boot, target.BootID), nil
}

func (m *fakeMachine) System(context.Context) (talos.System, error) {
	m.addf("prove")
	return talos.System{UUID: m.uuid}, m.silent
}

func (m *fakeMachine) HardwareAddresses(context.Context) ([]string, error) { return m.hardware, nil }

func (m *fakeMachine) ApplyConfig(_ context.Context, c []byte, mode talos.Mode) (talos.ApplyResult, error) {
	m.addf("apply %s %d", c, mode)
	if m.err == nil && !m.losesConfig {
		m.saved = c
	}
	return talos.ApplyResult{}, m.err
}

func (m *fakeMachine) Config(context.Context) (talos.Config, error) {
	return talos.Config{Active: m.runs, Persistent: m.saved, Unmodified: m.unmodified}, nil
}

func (*fakeMachine) Close() {}

func (m *fakeMachine) TryConfig(_ context.Context, c []byte, revertAfter time.Duration) error {
	m.addf("try %s for %s", c, revertAfter)
	return m.err
}

func (m *fakeMachine) Bootstrap(context.Context) error { m.addf("bootstrap"); return m.err }

func (m *fakeMachine) LeaveEtcd(context.Context) error { m.addf("leave"); return m.err }

func (m *fakeMachine) RemoveMember(_ context.Context, id uint64) error {
	m.addf("remove member %x", id)
	return m.err
}

func (m *fakeMachine) SetCheckpoint(context.Context, string) error { return m.err }
func (m *fakeMachine) RestartKubelet(context.Context) error        { m.addf("restart kubelet"); return m.err }
func (m *fakeMachine) ForfeitLeadership(context.Context) error     { m.addf("forfeit"); return m.err }

func (m *fakeMachine) Reset(_ context.Context, o talos.ResetOptions) error {
	m.addf("reset %v", o.Wipe)
	return m.err
}

func (m *fakeMachine) Manifests(context.Context) ([]talos.Manifest, error) { return m.carries, m.err }

func (m *fakeMachine) Reboot(context.Context, talos.RebootMode) error { m.addf("reboot"); return m.err }

func (m *fakeMachine) DefaultBootEntry(context.Context) (string, error) { return "", nil }

func (m *fakeMachine) Defragment(context.Context) error { m.addf("defragment"); return m.err }

func (m *fakeMachine) SendSnapshot(_ context.Context, read func(to io.Writer) error) error {
	m.addf("send snapshot")
	return errors.Join(read(io.Discard), m.err)
}

func (m *fakeMachine) Recover(ctx context.Context) error {
	m.addf("recover")
	return cmp.Or(ctx.Err(), m.err)
}

func (m *fakeMachine) Shutdown(context.Context) error { m.addf("shutdown"); return m.err }

func (m *fakeMachine) Rollback(context.Context) error { m.addf("roll back"); return m.err }

func (m *fakeMachine) PullImage(_ context.Context, image string, _ talos.ImageStore) error {
	m.addf("pull %s", image)
	return m.missing
}

func (m *fakeMachine) InstallTalos(_ context.Context, image string) error {
	m.addf("install %s", image)
	return m.err
}

func (m *fakeMachine) UpgradeTalos(ctx context.Context, image string, _ talos.RebootMode) error {
	if m.duringUpgrade != nil {
		m.duringUpgrade(ctx)
	}
	m.addf("upgrade %s", image)
	return m.err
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
