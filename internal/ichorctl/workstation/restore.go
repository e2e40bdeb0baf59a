package workstation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/restore"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/etcdcopy"
	"github.com/maesh/provider-ichor/internal/ichorctl/progress"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
)

const (
	// unpackLimit is how long a machine may be unpacking the snapshot of an earlier run.
	unpackLimit = 15 * time.Minute
	// resumeLimit is how long after its start a restore can be continued.
	resumeLimit = 24 * time.Hour
	// earlierBoot is recorded as the boot before the wipe, for a machine that needs none.
	earlierBoot = "earlier"
)

// ErrServing means that there is nothing to restore.
var ErrServing = errors.New("etcd is serving, so nothing was restored. To return to an earlier state, add --snapshot")

// A Request describes a restore.
type Request struct {
	Store *snapshotstore.Repository
	// Snapshot is empty for the newest data.
	Snapshot string
	// Lost names the control planes that are destroyed or permanently off.
	Lost []string
}

// A restoration is one run of Restore.
type restoration struct {
	*Cluster

	transfer etcdcopy.Transfer
	state    restore.Restore
	// earlier is the data that a recent run has sent to a machine, or zero.
	earlier snapshotstore.Snapshot
	// installs are the confirmed first configurations that are not sent yet.
	installs []installation
}

// Restore starts etcd from the newest data, and returns when all control planes are voters. The result is the first snapshot of the new
// history, which an interrupted run may have started.
func (c *Cluster) Restore(ctx context.Context, in Request) (snapshotstore.Snapshot, error) {
	r := &restoration{
		Cluster: c, state: restore.Restore{Acknowledged: true, Named: in.Snapshot, Wiped: map[facts.MachineID]string{}},
		transfer: etcdcopy.Transfer{
			Store: in.Store, Clients: c.clients, Clock: c.Clock, Name: snapshotstore.Name(c.began, "recover"), ClusterID: c.Bundle.ClusterID(),
		},
	}
	for _, name := range in.Lost {
		i := slices.IndexFunc(c.controlPlanes(), func(id facts.MachineID) bool { return c.IsNamed(string(id), name) })
		if i < 0 {
			return r.earlier, fmt.Errorf("--lost names %q, which is not an approved control plane in the files", name)
		}
		r.state.Lost = append(r.state.Lost, c.controlPlanes()[i])
	}
	err := cmp.Or(c.checkCount(), r.readHistory(ctx))
	if err == nil {
		err = c.Log.AwaitEvery(ctx, surveyInterval, "etcd", r.advance)
	}
	if err == nil {
		c.Log.Set("etcd", "is serving the restored data")
		err = r.readHistory(ctx)
	}
	return r.earlier, err
}

// IsNamed reports whether a name is that of a TalosMachine, or the one that it has within its topology.
func (o Options) IsNamed(machine, name string) bool {
	return machine == name || machine == o.Cluster.GetName()+"-"+name
}

func (r *restoration) readHistory(ctx context.Context) error {
	l, err := r.transfer.Store.List(ctx)
	for _, s := range l.Of(r.transfer.ClusterID) {
		if s.RestoredFrom != "" && r.Clock.Since(s.TakenAt) < resumeLimit {
			r.earlier = s
			break
		}
	}
	return err
}

// planes returns the control planes that take part.
func (r *restoration) planes(f facts.Cluster) []facts.Machine {
	return slices.DeleteFunc(slices.Clone(f.Machines), func(m facts.Machine) bool {
		return m.Role != facts.ControlPlane || (slices.Contains(r.state.Lost, m.ID) && !m.Live.IsKnown())
	})
}

func mayHaveData(m facts.Machine) bool {
	live, isKnown := m.Live.Get()
	return !isKnown || etcd.MayHaveData(live)
}

// mayHaveQuorum reports whether enough machines may have the old data to serve it.
func (r *restoration) mayHaveQuorum(f facts.Cluster) bool {
	holders := slices.DeleteFunc(r.planes(f), func(m facts.Machine) bool { return !mayHaveData(m) })
	return etcd.HasQuorum(len(holders), f.ApprovedControlPlanes())
}

func (r *restoration) advance(ctx context.Context) error {
	f, err := r.survey(ctx)
	if err == nil {
		err = r.transfer.Observe(ctx, f, &r.state)
	}
	switch f.Restored = r.earlier.RestoredFrom; {
	case err != nil:
		return err
	case r.state.Snapshot == "":
		return r.plan(ctx, f)
	case r.actor.Running(disruption):
		return progress.Pendingf("Sending snapshot %s", r.state.Snapshot)
	}
	if len(r.installs) > 0 && !r.mayHaveQuorum(f) { // A new control plane would join the old etcd cluster.
		for _, in := range r.installs {
			r.state.Wiped[facts.MachineID(in.machine.GetUID())] = earlierBoot
		}
		err, r.installs = r.send(ctx, r.installs), nil
		return cmp.Or(err, error(progress.Pending("waiting for the new control planes")))
	}
	return r.step(ctx, f)
}

// inCommand replaces the advice for a TalosOperation.
var inCommand = strings.NewReplacer(
	"add its name to spec.restore.lost of this operation", "run the command again with its name in --lost",
	"set spec.cancel of this operation to true, and create a new operation", "run the command again with --lost or --snapshot",
	"Create a new operation that does not list it", "Run the command again without it",
	"Cancel this operation, and create one that names a snapshot in spec.restore.snapshot", "Name one with --snapshot",
	"spec.restore.lost", "--lost",
)

func (r *restoration) step(ctx context.Context, f facts.Cluster) error {
	switch d := restore.Next(f, r.state).(type) {
	case step.Act:
		return r.do(ctx, f, d, act.Inputs{Recorder: r, Snapshot: r.transfer.Upload(r.state.Snapshot)})
	case step.Refuse:
		if d.Refusal.Reason == reasons.EtcdServes {
			return ErrServing
		}
		return errors.New(inCommand.Replace(d.Refusal.Error()))
	case step.Wait:
		if d.Reason == reasons.SavingEtcdData {
			return r.saveNext(ctx, f)
		}
		return progress.Pending(inCommand.Replace(d.Message))
	default:
		return nil
	}
}

// Record implements act.Recorder.
func (r *restoration) Record(_ context.Context, d step.Act, f facts.Cluster) error {
	m, _ := f.Machine(d.Machine)
	live, _ := m.Live.Get()
	boot, _ := live.BootID.Get()
	if d.Step == step.Recover {
		r.state.RecoveryMachine, r.state.RecoveryBootID, r.state.At = m.ID, boot, f.TakenAt
	} else if r.state.Wiped[m.ID] = boot; r.state.Since.IsZero() {
		r.state.Since = f.TakenAt
	}
	return nil
}

// saveNext copies the data of one control plane to the store.
func (r *restoration) saveNext(ctx context.Context, f facts.Cluster) error {
	source, _ := restore.Unsaved(f, r.state)
	r.Log.Set("etcd", "Copying the data of "+source.Machine.Name+" to the snapshot store")
	err := r.transfer.Save(ctx, f, source, len(r.state.Copies)+1)
	if _, isFetch := errors.AsType[etcdcopy.FetchError](err); isFetch {
		return progress.Pendingf("cannot copy the etcd data of %s, so it is not wiped: %v. If this persists, reboot it, or turn it off and "+
			"name it in --lost", source.Machine.Name, err)
	}
	return cmp.Or(err, error(progress.Pending("Saved the data of "+source.Machine.Name)))
}
