package contract

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"

	"github.com/maesh/provider-ichor/internal/talos"
)

// Talos reverts an unconfirmed try after its timeout. The suite waits for the short one, and confirms the long one.
const (
	shortTry = 3 * time.Second
	longTry  = time.Hour
)

// withoutQuorum is the state in which a blocked call and a missing leader count as one result.
const withoutQuorum = "without quorum"

// A Step moves the machines to new states and observes them. It fails only if a machine does not reach a state.
type Step struct {
	// Description names the calls and states.
	Description string
	Run         func(context.Context) error
}

// Steps returns all steps. They must run in order.
func (s *Suite) Steps() []Step {
	return []Step{
		{"maintenance mode, installation and bootstrap", s.install()},
		{"both upgrade APIs and a rollback", s.upgrade()},
		{"a reverted try, a confirmed try, a staged configuration and a reboot", s.configure()},
		{"a reset and a first boot", s.reset()},
		{"etcd leave, quorum loss and member removal", s.changeMembers()},
		{"etcd recovery from a snapshot", s.recoverEtcd()},
	}
}

func (s *Suite) install() action {
	first, second := s.first, s.second
	return sequence(
		first.PowerOn, second.PowerOn, s.await(second.isInMaintenance),
		s.observe("maintenance mode", first, first.isInMaintenance),
		s.observeLinks(first),
		s.apply("ApplyConfig, invalid", first, s.configs.invalid, talos.Auto),
		s.call("Bootstrap", first, (*talos.Client).Bootstrap),
		func(ctx context.Context) error {
			defer s.env.HoldInstaller(installerOf(s.env.Release.Version))()
			return sequence(
				s.apply("ApplyConfig, control plane", first, s.configs.controlPlane, talos.Auto),
				s.apply("ApplyConfig, worker", second, s.configs.worker, talos.Auto),
				s.observe("installing", first, first.isInstalling),
			)(ctx)
		},
		s.observe("installed, before bootstrap", first, first.awaitsBootstrap),
		s.call("Bootstrap", first, (*talos.Client).Bootstrap),
		s.await(first.hasVoters(1)),
		s.observe("worker", second, second.isReady),
		s.call("Bootstrap", second, (*talos.Client).Bootstrap),
		s.observe("boot from disk", first, first.isReady),
		s.observeLinks(first),
		s.observeBootEntry("before any upgrade", first),
		s.call("Bootstrap", first, (*talos.Client).Bootstrap),
		s.storeCheckpoint(first),
		s.call("Defragment", first, (*talos.Client).Defragment),
		s.call("ForfeitLeadership of the only member", first, (*talos.Client).ForfeitLeadership),
		s.call("RemoveMember, unknown", first, func(c *talos.Client, ctx context.Context) error { return c.RemoveMember(ctx, 1) }),
		s.pull("PullImage", first, kubeletImage),
		s.pull("PullImage, missing", first, missingImage),
		s.pullWithLegacyAPI(first),
		s.call("RestartKubelet", first, (*talos.Client).RestartKubelet),
		s.await(first.isReady),
	)
}

// upgrade uses the worker, because an emulated control plane node has too little CPU time left to download an installer in time.
func (s *Suite) upgrade() action {
	m, nextInstaller := s.second, installerOf(s.env.Release.NextPatch)
	install := func(c *talos.Client, ctx context.Context) error { return c.InstallTalos(ctx, nextInstaller) }
	upgradeTo := func(image string) func(*talos.Client, context.Context) error {
		return func(c *talos.Client, ctx context.Context) error { return c.UpgradeTalos(ctx, image, talos.PowerCycle) }
	}
	return sequence(
		s.call("InstallTalos, worker", m, install),
		s.observeBootEntry("after the installation", m),
		s.restart("Reboot, worker", m, reboot(talos.PowerCycle)),
		s.observe("after upgrade", m, m.isReady),
		s.restart("Rollback", m, (*talos.Client).Rollback),
		s.observe("after rollback", m, m.isReady),
		s.observeBootEntry("restored", m),
		s.call("UpgradeTalos, missing", m, upgradeTo(missingImage)),
		s.restart("UpgradeTalos", m, upgradeTo(nextInstaller)),
		s.observe("after legacy upgrade", m, m.isReady),
	)
}

func (s *Suite) observeBootEntry(when string, m *machine) action {
	return s.query("DefaultBootEntry, "+when, m, (*talos.Client).DefaultBootEntry)
}

func (s *Suite) storeCheckpoint(m *machine) action {
	read := func(c *talos.Client, ctx context.Context) (string, error) {
		value, err := c.Checkpoint(ctx)
		return cmp.Or(value, "0"), err
	}
	return sequence(
		s.query("Checkpoint, before the first write", m, read),
		s.call("SetCheckpoint", m, func(c *talos.Client, ctx context.Context) error { return c.SetCheckpoint(ctx, "7") }),
		s.query(ResourcePrefix+runtime.MetaKeyType, m, read),
	)
}

func reboot(mode talos.RebootMode) func(*talos.Client, context.Context) error {
	return func(c *talos.Client, ctx context.Context) error { return c.Reboot(ctx, mode) }
}

func (s *Suite) configure() action {
	m, c := s.first, s.configs
	return sequence(
		s.apply("ApplyConfig, invalid", m, c.invalid, talos.NoReboot),
		s.try("TryConfig", m, c.liveChange, shortTry),
		s.await(m.hasReverted(c.controlPlane)),
		s.observe("try reverted", m, m.isReady),
		s.try("TryConfig", m, c.liveChange, longTry),
		s.observe("try", m, m.isReady),
		s.apply("ApplyConfig, no reboot", m, c.liveChange, talos.NoReboot),
		s.observe("try confirmed", m, m.isReady),
		s.apply("ApplyConfig, needs a reboot", m, c.rebootChange, talos.NoReboot),
		s.await(m.restore(c.liveChange)),
		s.try("TryConfig, needs a reboot", m, c.rebootChange, shortTry),
		s.await(m.runs(c.liveChange)),
		s.apply("ApplyConfig, staged", m, c.rebootChange, talos.Staged),
		s.observe("staged", m, m.isReady),
		s.restart("Reboot", m, reboot(talos.Kexec)),
		s.observe("after reboot", m, m.isReady),
	)
}

func (s *Suite) reset() action {
	m := s.second
	return sequence(
		s.wipe("Reset, unknown volume", m, "UNKNOWN"),
		s.wipe("Reset", m, constants.StatePartitionLabel, constants.EphemeralPartitionLabel),
		s.observe("after reset", m, m.isInMaintenance),
		s.apply("ApplyConfig, control plane", m, s.configs.secondControlPlane, talos.Auto),
		s.await(m.hasVoters(2)),
		s.observe("first boot", m, m.isReady),
	)
}

func (s *Suite) changeMembers() action {
	first, second := s.first, s.second
	return sequence(
		s.call("ForfeitLeadership", second, (*talos.Client).ForfeitLeadership),
		s.call("LeaveEtcd", second, (*talos.Client).LeaveEtcd),
		s.await(first.hasVoters(1)),
		s.observe("after etcd leave", second, second.hasEtcdState("Finished")),
		s.restart("Reboot", second, reboot(talos.Kexec)),
		s.await(second.hasVoters(2)),
		s.call("Shutdown", second, (*talos.Client).Shutdown),
		s.await(second.isUnreachable),
		s.observe(withoutQuorum, first, first.hasNoLeader),
		second.PowerOn,
		s.await(second.hasVoters(2), first.hasVoters(2)),
		s.removeMember(second, first),
		s.await(first.hasVoters(1)),
		s.call("Shutdown", second, (*talos.Client).Shutdown),
		s.await(second.isUnreachable),
	)
}

func (s *Suite) recoverEtcd() action {
	m := s.first
	var snapshot bytes.Buffer
	return sequence(
		s.await(m.noteBoot),
		s.call("Snapshot for recovery", m, func(c *talos.Client, ctx context.Context) error { return c.Snapshot(ctx, &snapshot) }),
		s.wipe("Reset, EPHEMERAL", m, constants.EphemeralPartitionLabel),
		s.await(m.hasRebooted),
		s.observe("after EPHEMERAL reset", m, m.awaitsBootstrap),
		s.call("SendSnapshot", m, func(c *talos.Client, ctx context.Context) error {
			return c.SendSnapshot(ctx, func(to io.Writer) error {
				_, err := snapshot.WriteTo(to)
				return err
			})
		}),
		s.call("Recover", m, (*talos.Client).Recover),
		s.await(m.hasVoters(1)),
		s.observe("after recovery", m, m.isReady),
	)
}
