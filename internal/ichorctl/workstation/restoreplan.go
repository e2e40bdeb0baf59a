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
	s, warnings, err := r.selectSnapshot(ctx, f)
	if err == nil {
		err = r.Confirm(ctx, slices.Concat(r.describe(f, s, wiped), effects(installs), warnings))
	}
	if err == nil {
		err = r.checkUnchanged(ctx, f)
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

// checkUnchanged requests a new plan if etcd has recovered while the user was reading this one, or if another run has started.
func (r *restoration) checkUnchanged(ctx context.Context, planned facts.Cluster) error {
	summarize := func(f facts.Cluster) string {
		text := fmt.Append(nil, r.earlier.Name, len(etcd.Healthy(etcd.Voters(f, ""))) > 0)
		for _, m := range r.planes(f) {
			live, _ := m.Live.Get()
			boot, _ := live.BootID.Get()
			text = fmt.Appendln(text, live.Mode, boot)
		}
		return string(text)
	}
	before := summarize(planned)
	f, err := r.survey(ctx)
	if err = cmp.Or(err, r.readHistory(ctx)); err == nil && summarize(f) != before {
		return progress.Pending("the cluster has changed, so that plan was discarded")
	}
	return err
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

// selectSnapshot returns the named snapshot or the newest data, and the warnings about it, after it has verified the whole file.
func (r *restoration) selectSnapshot(ctx context.Context, f facts.Cluster) (s snapshotstore.Snapshot, warnings []string, _ error) {
	store, name := r.transfer.Store, r.state.Named
	l, err := store.List(ctx)
	stored := l.Of(r.transfer.ClusterID)
	if err == nil && name == "" {
		name, err = r.newest(stored)
	}
	if err != nil {
		return s, nil, err
	}
	s, err = store.Get(ctx, name)
	if err = cmp.Or(err, restore.CheckSnapshot(s.Candidate(), r.transfer.ClusterID)); err != nil {
		return s, nil, err
	}
	db, err := store.Prepare(ctx, s, r.Clock.Now())
	if err != nil {
		return s, nil, fmt.Errorf("cannot use snapshot %s: %w. Check --secrets and --identity, or name another one with --snapshot", name, err)
	}
	defer db.Close()
	if !db.HasCluster(r.Cluster.Cluster.GetNamespace(), r.Cluster.Cluster.GetName()) {
		const text = "the cluster does not manage itself in that data. If it has a management cluster, restore it there"
		if warnings = append(warnings, "warning: "+text); r.state.Named == "" {
			return s, nil, fmt.Errorf("the newest data is %s, but %s. Otherwise add --snapshot=%[1]s", name, text)
		}
	}
	for _, c := range stored {
		if c.Copy.SavedBy == r.transfer.Name && (c.Copy.Foreign || c.Copy.Damage != "") {
			warnings = append(warnings, fmt.Sprintf("warning: the data of %s is saved as %s, but cannot be restored: %s", c.Machine, c.Name,
				cmp.Or(c.Copy.Damage, "it belongs to another etcd cluster")))
		}
	}
	return s, append(warnings, r.warn(ctx, f, db.Members)...), nil
}

// newest names the newest data. It refuses a store that has only the copies of survivors, because the right store may have newer data.
func (r *restoration) newest(stored []snapshotstore.Snapshot) (string, error) {
	const advice = "Check --from, --secrets, the namespace and the name"
	switch newest, refusal := restore.Select(r.Clock.Now(), snapshotstore.Candidates(stored)); {
	case refusal != nil:
		return "", errors.New(inCommand.Replace(refusal.Error()))
	case newest.Name == "":
		return "", errors.New("the store has no usable snapshot with these keys. " + advice)
	case !slices.ContainsFunc(stored, func(s snapshotstore.Snapshot) bool { return s.Copy.SavedBy == "" }):
		return "", fmt.Errorf("the store has no snapshot with these keys. %s. To restore the data of a survivor, add --snapshot=%s",
			advice, newest.Name)
	default:
		return newest.Name, nil
	}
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
