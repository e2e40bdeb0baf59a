package disruption

import (
	"sync"

	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
)

// spareAttempts is the number of concurrent attempts that may exceed the free slots of a shared lock, because some attempts are refused.
const spareAttempts = 2

// lockAttempts limits how many reconciles in this process try to join a shared lock at once. Each attempt takes seconds in a large
// cluster, so unlimited attempts would starve the current holders. This is only an optimization; the Lease enforces the limit.
type lockAttempts struct {
	mu sync.Mutex
	n  map[types.NamespacedName]int
}

// admit registers an attempt if the lock may have a free slot. The caller must call leave when the attempt succeeds or fails.
func (a *lockAttempts) admit(cluster types.NamespacedName, now *clusterlock.Info, limit int) (leave func(), full *clusterlock.HeldError) {
	if limit == 0 {
		return func() {}, nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if full = now.Full(limit - max(a.n[cluster]-spareAttempts, 0)); full != nil {
		full.Limit = limit
		return func() {}, full
	}
	if a.n == nil {
		a.n = map[types.NamespacedName]int{}
	}
	a.n[cluster]++
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.n[cluster]--; a.n[cluster] == 0 {
			delete(a.n, cluster)
		}
	}, nil
}
