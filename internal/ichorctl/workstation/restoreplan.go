package workstation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/restore"
	"github.com/maesh/provider-ichor/internal/ichorctl/progress"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
)

// plan runs the checks, saves the data of the survivors, selects a snapshot and asks the user. It returns nil if etcd already serves the
// data of an earlier run.
func (r *restoration) plan(ctx context.Context, f facts.Cluster) error {
	planes := r.planes(f)
	if err := r.check(ctx, f, planes); errors.Is(err, ErrServing) && r.earlier.Name != "" {
		return nil
	} else if err != nil {
		return err
	}
	installs, err := r.prepare(ctx, f, r.unconfigured(planes))
	if err != nil {
		return err
	}
	if _, isUnsaved := restore.Unsaved(f, r.state); isUnsaved {
		return r.saveNext(ctx, f)
	}
	wiped := slices.DeleteFunc(slices.Clone(planes), func(m facts.Machine) bool { return !isConfigured(m) || r.isClean(ctx, f, m) })
	s, members, err := r.selectSnapshot(ctx)
	if err == nil {
		err = r.Confirm(ctx, slices.Concat(r.describe(f, s, wiped), effects(installs), r.warn(ctx, f, members)))
	}
	if err != nil {
		return err
	}
	r.state.Snapshot, r.installs = s.Name, installs
	for _, m := range planes {
		if isConfigured(m) && !slices.ContainsFunc(wiped, hasID(m.ID)) {
			r.state.Wiped[m.ID] = earlierBoot
		}
	}
	return progress.Pending("Restoring " + s.Name)
}

func (r *restoration) check(ctx context.Context, f facts.Cluster, planes []facts.Machine) error {
	switch refusal := restore.Validate(f, r.state); {
	case refusal == nil, refusal.Reason == reasons.MachineUnreachable, refusal.Reason == reasons.NoTargets && len(planes) > 0:
	case refusal.Reason == reasons.EtcdServes:
		return ErrServing
	default:
		return errors.New(inCommand.Replace(refusal.Error()))
	}
	api, err := r.API()
	err = cmp.Or(err, r.checkReachable(ctx, planes, "Bring it back online. If it is destroyed or permanently off, name it in --lost"),
		r.awaitEarlierRun(f, planes))
	if err == nil && len(etcd.Healthy(etcd.Voters(f, ""))) == 0 && api.Ready(ctx) == nil {
		return progress.Pending("the Kubernetes API is ready, although no listed control plane serves etcd. If this persists, the files " +
			"lack control planes. Add them")
	}
	return err
}

// isClean reports whether an earlier run has wiped or installed a control plane, and it cannot join the old etcd cluster. A machine that
// is unpacking a snapshot looks the same, so it must have booted since the last upload.
func (r *restoration) isClean(ctx context.Context, f facts.Cluster, m facts.Machine) bool {
	if mayHaveData(m) || r.mayHaveQuorum(f) {
		return false
	}
	if f.TakenAt.Sub(r.earlier.TakenAt) > unpackLimit {
		return true
	}
	booted, err := r.clients.Access.Machine(m.Address).BootTime(ctx)
	return err == nil && booted.After(r.earlier.TakenAt)
}

// awaitEarlierRun gives a machine the time to start etcd from the snapshot that an interrupted run has sent.
func (r *restoration) awaitEarlierRun(f facts.Cluster, planes []facts.Machine) error {
	isUnpacking := slices.ContainsFunc(planes, func(m facts.Machine) bool {
		live, _ := m.Live.Get()
		return facts.Is(live.EtcdService, "Preparing") && facts.Is(live.EtcdData, true)
	})
	if age := f.TakenAt.Sub(r.earlier.TakenAt); age < unpackLimit && (isUnpacking || f.TakenAt.Sub(r.began) < r.Settle) {
		return progress.Pending("waiting, in case etcd is starting from the snapshot of an earlier run")
	}
	return nil
}

// selectSnapshot returns the named snapshot or the newest data, and its etcd members, after it has verified the whole file.
func (r *restoration) selectSnapshot(ctx context.Context) (s snapshotstore.Snapshot, _ []snapshotstore.Member, _ error) {
	store, name := r.transfer.Store, r.state.Named
	if name == "" {
		l, err := store.List(ctx)
		newest, refusal := restore.Select(r.Clock.Now(), snapshotstore.Candidates(l.Of(r.transfer.ClusterID)))
		switch name = newest.Name; {
		case err != nil:
			return s, nil, err
		case refusal != nil:
			return s, nil, errors.New(inCommand.Replace(refusal.Error()))
		case name == "":
			return s, nil, errors.New("the store has no usable snapshot with these keys. Check --secrets, the store, the namespace and the name")
		}
	}
	s, err := store.Get(ctx, name)
	if err = cmp.Or(err, restore.CheckSnapshot(s.Candidate(), r.transfer.ClusterID)); err != nil {
		return s, nil, err
	}
	db, err := store.Prepare(ctx, s, r.Clock.Now())
	if err != nil {
		return s, nil, fmt.Errorf("cannot use snapshot %s: %w. Check --secrets and --identity, or name another one with --snapshot", name, err)
	}
	defer db.Close()
	return s, db.Members, nil
}

func (r *restoration) describe(f facts.Cluster, s snapshotstore.Snapshot, wiped []facts.Machine) []string {
	lines := []string{
		fmt.Sprintf("restore %s (%s), and apply the files. All later writes are lost", s.Name, restore.DescribeData(f.TakenAt, s.Candidate())),
	}
	for _, m := range wiped {
		lines = append(lines, fmt.Sprintf("%s at %s: wipe its etcd data, its pod data and its directory volumes", m.Name, m.Address))
	}
	for _, m := range f.Machines {
		if slices.Contains(r.state.Lost, m.ID) {
			lines = append(lines, m.Name+" is lost. If it returns with its old disk, the provider wipes its etcd and pod data")
		}
	}
	return lines
}

// warn describes the signs that the files are older than the cluster.
func (r *restoration) warn(ctx context.Context, f facts.Cluster, members []snapshotstore.Member) (lines []string) {
	for _, member := range members {
		if !slices.ContainsFunc(f.Machines, func(m facts.Machine) bool { return m.Hostname == member.Name }) {
			lines = append(lines, fmt.Sprintf("warning: the files lack the etcd member %q. If that machine exists, it must stay off", member.Name))
		}
	}
	if names := r.outdated(ctx, f); len(names) > 0 {
		lines = append(lines, "warning: the files differ from what these machines run, so they may be outdated: "+strings.Join(names, ", "))
	}
	return lines
}

// Outdated names the reachable machines that are not known to run what the files describe.
func (c *Cluster) Outdated(ctx context.Context) ([]string, error) {
	f, err := c.survey(ctx)
	return c.outdated(ctx, f), err
}

func (c *Cluster) outdated(ctx context.Context, f facts.Cluster) (names []string) {
	for _, m := range f.Machines {
		if !isConfigured(m) {
			continue
		}
		if differs, err := c.differs(ctx, f, m); differs || err != nil {
			names = append(names, m.Name)
		}
	}
	return names
}
