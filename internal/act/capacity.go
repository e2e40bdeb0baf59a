package act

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
)

// A capacity limits the running calls of a pool. No namespace can fill a pool.
type capacity struct{ process, namespace, cluster int }

// A snapshot or a copy holds one part of its upload in memory. docs/limitations.md lists these limits.
var capacities = [...]capacity{
	Steps: {64, 48, 48}, Pulls: {32, 24, 24}, Snapshots: {16, 4, 1}, Restores: {8, 2, 2},
}

// An Owner is the pool and the cluster whose capacity a call uses.
type Owner struct {
	Pool               Pool
	Namespace, Cluster string
}

// IsFull reports whether another call of an owner would exceed a limit.
func (b *Background) IsFull(o Owner) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.isFull(o)
}

func (b *Background) isFull(o Owner) bool {
	left := capacities[o.Pool]
	for _, c := range b.running {
		if c.owner.Pool != o.Pool {
			continue
		}
		if left.process--; c.owner.Namespace == o.Namespace {
			left.namespace--
		}
		if c.owner == o {
			left.cluster--
		}
	}
	return min(left.process, left.namespace, left.cluster) <= 0
}
