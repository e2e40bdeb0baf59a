package restore

import (
	"fmt"
	"slices"
	"time"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// liveCopyAge is how long a copy of a serving etcd cluster counts as current. Such a cluster accepts writes continuously, so no copy is
// exact. Each further copy doubles the limit, so that a restore completes even if one copy takes longer than liveCopyAge.
const liveCopyAge = 2 * time.Minute

// A Position identifies the state of the etcd data on a machine. The data cannot change without quorum. A member that has had quorum
// since it started responds and reports its Raft index, so an unchanged position means unchanged data.
type Position struct {
	BootID string
	// Responds is true if the etcd member reports its status, and Index is the Raft index in that status.
	Responds bool
	Index    uint64
}

// A Copy is etcd data that this restore has saved in the snapshot store.
type Copy struct {
	// Machine is the name of the source, and Position its position before the copy started.
	Machine  string
	Position Position
	TakenAt  time.Time
	// Covers lists the members of the etcd cluster if the source was serving, and is empty otherwise.
	Covers []facts.MemberID
}

// A Source describes how to copy the etcd data of a machine.
type Source struct {
	Machine  facts.Machine
	Position Position
	// Snapshots is true if the member can stream a snapshot. Otherwise, only its database file is available.
	Snapshots bool
	// Serves is true if the member is a voter that follows a leader.
	Serves bool
}

// SourceOf returns the current position of a machine and the way to copy its data.
func SourceOf(f facts.Cluster, m facts.Machine) Source {
	live, _ := m.Live.Get()
	boot, _ := live.BootID.Get()
	v, responds := f.Etcd.ViewOf(m.ID)
	return Source{
		Machine: m, Position: Position{BootID: boot, Responds: responds, Index: v.Index},
		Snapshots: responds && !v.Learner, Serves: responds && !v.Learner && v.Leader != 0,
	}
}

// Unsaved returns the machine whose etcd data must be copied next. All control planes are saved before the first wipe and before a
// snapshot is selected. Later, each machine is checked again directly before its wipe.
func Unsaved(f facts.Cluster, r Restore) (Source, bool) {
	if r.RecoveryMachine != "" && !r.isRecoveryMachineLost(f) {
		return Source{}, false
	}
	planes := r.controlPlanes(f)
	if r.Snapshot != "" && r.HasStarted(f) {
		next, _ := r.wipeNext(f, planes).(step.Act)
		planes = slices.DeleteFunc(planes, func(m facts.Machine) bool { return next.Step != step.WipeData || m.ID != next.Machine })
	}
	var unsaved []Source
	for _, m := range planes {
		if !r.isSaved(f, m) {
			unsaved = append(unsaved, SourceOf(f, m))
		}
	}
	if len(unsaved) == 0 {
		return Source{}, false
	}
	// One copy from a serving member covers its whole cluster.
	return unsaved[max(slices.IndexFunc(unsaved, func(s Source) bool { return s.Serves }), 0)], true
}

// copyData waits while etcd data must be copied before the next wipe. Otherwise it returns nil.
func (r Restore) copyData(f facts.Cluster) step.Decision {
	s, unsaved := Unsaved(f, r)
	if !unsaved {
		return nil
	}
	if d := awaitMachine(step.NewTarget(f, s.Machine)); d != nil {
		return d
	}
	return step.Wait{Reason: reasons.SavingEtcdData, Lock: step.Keep, Irreversible: r.HasStarted(f), Message: fmt.Sprintf(
		"Copying the etcd data of %s to the snapshot store", s.Machine.Name)}
}

// isSaved reports whether the machine has no etcd database or the snapshot store has a copy of it. The write-ahead log is not copied.
func (r Restore) isSaved(f facts.Cluster, m facts.Machine) bool {
	live, responds := m.Live.Get()
	if !responds {
		return false
	}
	if !etcd.MayHaveData(live) || (CanProveEmpty(m) && facts.Is(live.BootID, r.Empty[m.ID])) {
		return true
	}
	at := SourceOf(f, m).Position
	return slices.ContainsFunc(r.Copies, func(c Copy) bool { return c.Machine == m.Name && c.Position == at }) || r.isCovered(f, m)
}

// isCovered reports whether the machine belongs to a serving etcd cluster that was copied recently.
func (r Restore) isCovered(f facts.Cluster, m facts.Machine) bool {
	v, _ := f.Etcd.ViewOf(m.ID)
	covering := slices.DeleteFunc(slices.Clone(r.Copies), func(c Copy) bool { return !slices.Contains(c.Covers, v.Self) })
	return v.Leader != 0 && slices.ContainsFunc(covering, func(c Copy) bool {
		return f.TakenAt.Sub(c.TakenAt) <= liveCopyAge<<min(len(covering)-1, 8)
	})
}

// CanProveEmpty reports whether the etcd service of a machine has ended and an empty data directory proves that there is no data. Talos
// releases the volumes of a service that ends. Since Talos 1.14, that can unmount the data directory.
func CanProveEmpty(m facts.Machine) bool {
	live, _ := m.Live.Get()
	version, _ := live.TalosVersion.Get()
	var minor int
	_, err := fmt.Sscanf(version, "v1.%d", &minor)
	return hasEnded(live) && err == nil && minor < 14
}

// hasEnded reports whether the etcd service stays stopped until the next boot.
func hasEnded(live facts.Live) bool {
	return facts.Is(live.EtcdService, "Failed") || facts.Is(live.EtcdService, "Finished")
}

// IsForeign reports whether a database with these members belongs to a different etcd cluster than the machine. A matching database lists
// the last known member ID of the machine, or its hostname if no ID is known.
func IsForeign(m facts.Machine, members []facts.Member) bool {
	ids := etcd.IDs(m)
	return !slices.ContainsFunc(members, func(e facts.Member) bool {
		return slices.Contains(ids, e.ID) || (len(ids) == 0 && e.Name == m.Hostname)
	})
}
