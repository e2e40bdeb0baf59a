// Package checkpoint detects that the resources of a cluster are older than its machines, as after a restore of the management cluster. It
// must never advance a checkpoint that a machine has passed, because that would hide the restore.
//
// Whenever the requested work changes, the TalosCluster records the time. The control planes then receive that checkpoint. A backup of the
// TalosCluster therefore has an earlier checkpoint than the machines if any request has changed since.
package checkpoint

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/guard"
)

const prefix = "ichor:"

// Value returns the form of a checkpoint on a machine. It names the cluster, because META survives a reset.
func Value(f facts.Cluster, at int64) string { return fmt.Sprint(prefix, f.ID, ":", at) }

// IsOf reports whether a value on a machine is a checkpoint of the cluster with an ID.
func IsOf(clusterID, value string) bool { return strings.HasPrefix(value, prefix+clusterID+":") }

// storedOn returns the checkpoint of a machine. It is zero for that of another cluster, and negative if the key has data of a user.
func storedOn(f facts.Cluster, m facts.Machine) (at int64, known bool) {
	live, _ := m.Live.Get()
	value, known := live.Checkpoint.Get()
	if value != "" && !strings.HasPrefix(value, prefix) {
		return -1, known
	}
	if IsOf(f.ID, value) {
		_, _ = fmt.Sscan(value[len(prefix+f.ID+":"):], &at) // An invalid number is overwritten.
	}
	return at, known
}

// read returns the newest checkpoint on the control planes, and how many of them have returned theirs.
func read(f facts.Cluster) (newest int64, known int) {
	for _, m := range f.APIServers() {
		if at, ok := storedOn(f, m); ok {
			newest, known = max(newest, at), known+1
		}
	}
	return newest, known
}

// Unaccepted returns the checkpoint that a user must accept before any work continues, or zero. If a cluster runs its own provider and no
// control plane has a checkpoint any more, then all of them were reinstalled, which also means a restore.
func Unaccepted(f facts.Cluster) int64 {
	own := f.Checkpoint
	newest, known := read(f)
	switch {
	case own.Inputs == "":
	case newest > own.At && newest != f.AcceptedCheckpoint:
		return newest
	case newest == 0 && known > 0 && f.SelfManaged && own.HasPredecessor && own.At != f.AcceptedCheckpoint:
		return own.At
	}
	return 0
}

// IsUnknown reports whether a cluster has checkpoints, and fewer than half of its members have returned one. Those may have missed a write.
func IsUnknown(f facts.Cluster) bool {
	_, known := read(f)
	members := slices.DeleteFunc(f.APIServers(), func(m facts.Machine) bool { return m.Joined == "" })
	return f.Checkpoint.At > 0 && 2*known < max(len(members), 1)
}

// Next returns the checkpoint that the TalosCluster should record. If that is the recorded one, it also returns the control planes that
// must receive it. The first record only adopts the state of the machines, so that neither an import nor an upgrade writes to them.
func Next(f facts.Cluster, operations []facts.Operation) (facts.Checkpoint, []facts.Machine) {
	own, inputs := f.Checkpoint, digest(f, operations)
	newest, known := read(f)
	switch {
	case Unaccepted(f) != 0 || !etcd.HasQuorum(known, len(f.APIServers())):
		return own, nil
	case own.Inputs == "":
		return facts.Checkpoint{At: newest, Inputs: inputs}, nil
	case newest > own.At || (newest == own.At && own.Inputs != inputs):
		return facts.Checkpoint{At: max(f.TakenAt.Unix(), newest+1), Inputs: inputs, HasPredecessor: newest > 0}, nil
	}
	return own, slices.DeleteFunc(f.APIServers(), func(m facts.Machine) bool {
		at, ok := storedOn(f, m)
		isBusy := m.Deleting || m.Config.Unverified // A write could erase the fallback of an upgrade.
		return !ok || at < 0 || at == own.At || isBusy || guard.Identity(f, m.ID) != nil || guard.Policy(m, facts.Update) != nil
	})
}

// digest identifies the requested work. Referenced patches have no generation, so the changes that the machines have kept stand for them.
func digest(f facts.Cluster, operations []facts.Operation) string {
	h, kept := sha256.New(), map[string]bool{}
	for _, m := range f.Machines {
		kept[m.Config.Kept] = true
		h.Write(fmt.Appendln(nil, m.ID, m.Generation, m.Deleting, m.Uncommitted, m.AllowDelete, m.Rejoin, m.Holds, m.Restrictions))
	}
	for _, o := range operations {
		h.Write(fmt.Appendln(nil, o.Name, o.Generation))
	}
	h.Write(fmt.Appendln(nil, f.Generation, slices.Sorted(maps.Keys(kept))))
	return fmt.Sprintf("%.8x", h.Sum(nil))
}
