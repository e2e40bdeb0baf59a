package act

import "maps"

// A Pool is a kind of background call. Each pool has its own capacity, so that snapshots and image pulls cannot delay a restore or a step.
type Pool int

// Pools of background calls.
const (
	// Steps are the calls that hold a cluster lock.
	Steps Pool = iota
	Pulls
	Snapshots
	// Restores are the copies and the verification that precede the steps of a restore.
	Restores
	// Recoveries are the uploads of a snapshot to a control plane that a restore has wiped.
	Recoveries
)

// A capacity limits the running calls of a pool. No namespace can fill a pool.
type capacity struct{ process, namespace, cluster int }

// A snapshot or a copy holds one part of its upload in memory. docs/reference/limits.md lists these limits.
var capacities = [...]capacity{
	Steps: {64, 48, 48}, Pulls: {32, 24, 24}, Snapshots: {16, 4, 1}, Restores: {8, 2, 2}, Recoveries: {16, 8, 8},
}

// An Owner is the pool and the cluster whose capacity a call uses.
type Owner struct {
	Pool               Pool
	Namespace, Cluster string
	// Operation names the TalosOperation of a call that CancelOperation may cancel. It is empty for other calls.
	Operation string
}

// IsFull reports whether another call of an owner would exceed a limit.
func (b *Background) IsFull(o Owner) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.isFull(o, "")
}

// isFull does not count the call or the reservation for a key.
func (b *Background) isFull(o Owner, key string) bool {
	left, owners := capacities[o.Pool], maps.Clone(b.reserved)
	for other, c := range b.running {
		owners[other] = c.owner
	}
	for other, owner := range owners {
		if other == key || owner.Pool != o.Pool {
			continue
		}
		if left.process--; owner.Namespace != o.Namespace {
			continue
		}
		if left.namespace--; owner.Cluster == o.Cluster {
			left.cluster--
		}
	}
	return min(left.process, left.namespace, left.cluster) <= 0
}

// reserve holds the capacity for a call until Go or unreserve is called with its key. It returns false if there is no capacity.
func (b *Background) reserve(o Owner, key string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.isFull(o, key) {
		return false
	}
	b.reserved[key] = o
	return true
}

func (b *Background) unreserve(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.reserved, key)
}

// CancelOperation cancels the calls of a TalosOperation, so that a stalled transfer does not keep its capacity.
func (b *Background) CancelOperation(namespace, name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range b.running {
		if c.owner.Namespace == namespace && c.owner.Operation == name && len(c.stop) == 0 {
			c.stop <- struct{}{}
		}
	}
}
