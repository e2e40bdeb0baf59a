package workstation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/bootstrap"
	"github.com/maesh/provider-ichor/internal/decide/checkpoint"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/install"
	"github.com/maesh/provider-ichor/internal/decide/rejoin"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/ichorctl/progress"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
)

const bootAdvice = "Boot it from a Talos medium, and check its address and port 50000"

// A start is one run of Start.
type start struct {
	*Cluster

	// checkRunning returns nil if an etcd that this run has not started may be changed. It is nil once that is known.
	checkRunning func(context.Context) error
	// hasBegun is true once a machine is known to have the keys.
	hasBegun bool
	// dueSince is when etcd was first ready for its bootstrap.
	dueSince time.Time
}

// Start installs the machines that are in maintenance mode, and bootstraps etcd. It returns when etcd runs. If etcd already runs, a
// provider may manage the cluster, so Start changes nothing unless checkRunning returns nil.
func (c *Cluster) Start(ctx context.Context, checkRunning func(context.Context) error) error {
	if c.Cluster.Spec.ForProvider.RestoreFrom != nil {
		return errors.New("the spec has restoreFrom, so etcd must not start empty. Use the command recover")
	}
	if err := c.checkCount(); err != nil {
		return err
	}
	for _, mg := range c.Machines { // An earlier run may have started them.
		c.recordInstall(mg, install.Start(facts.Install{}, c.began))
	}
	return c.Log.AwaitEvery(ctx, surveyInterval, "etcd", (&start{Cluster: c, checkRunning: checkRunning}).advance)
}

// AwaitMachines prints the progress of the machines until all have joined.
func (c *Cluster) AwaitMachines(ctx context.Context) error {
	return c.Log.AwaitEvery(ctx, 4*surveyInterval, "machines", func(ctx context.Context) error {
		f, err := c.survey(ctx)
		if err == nil && slices.ContainsFunc(f.Machines, func(m facts.Machine) bool { return m.Install.Phase != "" }) {
			return progress.Pending("waiting until all have joined")
		}
		return err
	})
}

func (c *Cluster) controlPlanes() (ids []facts.MachineID) {
	for _, mg := range c.Machines {
		if mg.IsApprovedControlPlane(c.Cluster.GetName()) {
			ids = append(ids, facts.MachineID(mg.GetUID()))
		}
	}
	return ids
}

func isConfigured(m facts.Machine) bool {
	live, _ := m.Live.Get()
	return live.Mode == facts.Configured
}

func (s *start) advance(ctx context.Context) error {
	f, err := s.survey(ctx)
	if err == nil && !s.hasBegun {
		err = s.begin(ctx, f)
	}
	if err == nil && s.checkRunning != nil && etcd.HasStarted(f) {
		if err := s.checkRunning(ctx); err != nil {
			return err
		}
		s.checkRunning = nil
		return progress.Pending("was started by an earlier run")
	}
	if err == nil {
		err = s.correct(ctx, f)
	}
	switch unconfigured := s.unconfigured(f.Machines); {
	case err != nil:
		return err
	case len(unconfigured) > 0:
		return s.install(ctx, f, unconfigured)
	case etcd.HasStarted(f):
		s.Log.Set("etcd", "is running")
		return nil
	}
	return s.bootstrap(ctx, f)
}

// begin requires that all machines respond, unless an earlier run has already configured some of them.
func (s *start) begin(ctx context.Context, f facts.Cluster) (err error) {
	if slices.ContainsFunc(f.Machines, isConfigured) {
		err = s.checkKeys(ctx, f.Machines)
	} else if err = s.checkReachable(ctx, f.Machines, bootAdvice); err == nil && s.OtherEndpoint != "" {
		err = fmt.Errorf("the keys belong to the cluster at %s. To get new ones, name a file that does not exist with --secrets", s.OtherEndpoint)
	} else if err == nil {
		err = s.checkEndpointIsFree(ctx)
	}
	s.hasBegun = err == nil
	return err
}

// install asks once for all unconfigured machines, and configures them.
func (s *start) install(ctx context.Context, f facts.Cluster, unconfigured []facts.Machine) error {
	if err := s.checkIsNew(ctx, f, unconfigured); err != nil {
		return err
	}
	for _, m := range unconfigured {
		switch d := rejoin.Next(f, m.ID).(type) {
		case step.Refuse:
			return progress.Pending(d.Refusal.Message)
		case step.Wait:
			return errors.New(d.Message)
		case step.Act, step.Done:
		}
	}
	all, err := s.prepare(ctx, f, unconfigured)
	if err == nil {
		err = s.Confirm(ctx, effects(all))
	}
	if err == nil {
		err = s.send(ctx, all)
	}
	if err != nil {
		return err
	}
	return progress.Pending("waiting for the control planes")
}

// checkIsNew refuses to start an empty cluster in the place of one that has lost its etcd.
func (s *start) checkIsNew(ctx context.Context, f facts.Cluster, unconfigured []facts.Machine) error {
	if s.HasNewKeys || etcd.HasStarted(f) {
		return nil
	}
	isStarting := func(m facts.Machine) bool {
		return m.Role == facts.ControlPlane && !slices.ContainsFunc(unconfigured, hasID(m.ID))
	}
	for _, m := range f.Machines {
		live, _ := m.Live.Get()
		switch {
		case facts.Is(live.EtcdService, "Running"), facts.Is(live.EtcdData, true):
			return progress.Pendingf("%s has etcd data, but etcd does not respond. If it has lost quorum, use the command recover", m.Name)
		case isConfigured(m) && !slices.ContainsFunc(f.Machines, isStarting):
			return fmt.Errorf("%s belongs to this cluster, but all control planes are unconfigured. To keep the data, use the command recover. "+
				"To start again, reset that machine", m.Name)
		}
	}
	return s.checkNoSnapshots(ctx)
}

func (s *start) checkNoSnapshots(ctx context.Context) error {
	latest, err := s.latestSnapshot(ctx)
	if err != nil && !s.AssumesNoSnapshots {
		return fmt.Errorf("it is unknown whether these keys have snapshots: %w. To restore a cluster, use the command recover. If this "+
			"cluster has never run, add --assume-no-snapshots", err)
	}
	if bootstrap.CheckEmpty(latest, s.Cluster.Cluster.Spec.ForProvider.SkipRestoreOf) != nil {
		return fmt.Errorf("the snapshot store has data of this cluster. To restore it, use the command recover. To start with an empty "+
			"etcd, set skipRestoreOf: %s", latest)
	}
	return nil
}

func hasID(id facts.MachineID) func(facts.Machine) bool {
	return func(m facts.Machine) bool { return m.ID == id }
}

var errNoStore = errors.New("the files have no provider config with a snapshot store")

// Snapshots opens the bucket in the provider config of the files.
func (c *Cluster) Snapshots(ctx context.Context) (*snapshotstore.Repository, error) {
	config, _, _ := c.connector.ConfigSpec(ctx, c.Cluster) // A missing provider config has no store.
	switch s := config.Snapshots; {
	case !s.Exists():
		return nil, errNoStore
	case s.S3 == nil || s.S3.PodIdentity:
		return nil, errors.New("only the pod of the provider can open the snapshot store in the files")
	}
	return c.connector.Snapshots(ctx, c.Cluster)
}

func (c *Cluster) latestSnapshot(ctx context.Context) (string, error) {
	store, err := c.Snapshots(ctx)
	if errors.Is(err, errNoStore) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	l, err := store.List(ctx)
	if all := l.Of(c.Bundle.ClusterID()); len(all) > 0 {
		return all[0].Name, nil
	}
	return "", err
}

// bootstrap has no record of an earlier run. It waits until all control planes are configured, so that each run selects the same one.
func (s *start) bootstrap(ctx context.Context, f facts.Cluster) error {
	if d, isDue := bootstrap.NextRepair(f).(step.Act); isDue {
		return s.do(ctx, f, d, act.Inputs{})
	}
	for _, id := range s.controlPlanes() {
		m, _ := f.Machine(id)
		if live, _ := m.Live.Get(); !isConfigured(m) || live.IsInstalling() || (m.Install.Phase != "" && !live.EtcdService.IsKnown()) {
			return progress.Pending("waiting for the control planes")
		}
	}
	switch d := bootstrap.Next(f).(type) {
	case step.Refuse:
		return d.Refusal
	case step.Wait:
		return progress.Pending(d.Message)
	case step.Act:
		if len(s.sent) == 0 { // No request precedes the last configuration.
			if err := s.resume(ctx, f); err != nil {
				return err
			}
		}
		s.checkRunning = nil
		return s.do(ctx, f, d, act.Inputs{})
	default:
		return nil
	}
}

// resume asks before a bootstrap of machines that this run has not installed, because a restore may have wiped them. It then waits,
// because a second request would stop the etcd of the first.
func (s *start) resume(ctx context.Context, f facts.Cluster) error {
	if s.dueSince.IsZero() {
		if err := s.checkNoSnapshots(ctx); err != nil {
			return err
		}
		if err := s.Confirm(ctx, []string{"start an empty etcd on the installed control planes"}); err != nil {
			return err
		}
		s.dueSince = f.TakenAt
	} else if f.TakenAt.Sub(s.dueSince) >= s.Settle {
		return nil
	}
	return progress.Pending("waiting, in case an earlier run has already requested the bootstrap")
}

// WasManaged reports whether a provider has ever stored a checkpoint of this cluster on a control plane.
func (c *Cluster) WasManaged(ctx context.Context) (bool, error) {
	for _, id := range c.controlPlanes() {
		value, err := c.clients.Access.Machine(c.machine(id).Spec.ForProvider.Address).Checkpoint(ctx)
		if err != nil || checkpoint.IsOf(c.Bundle.ClusterID(), value) {
			return err == nil, retryIfBooting(err)
		}
	}
	return false, nil
}
