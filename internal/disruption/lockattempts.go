package disruption

import (
	"sync"

	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
)

// spareApplicants is how many more may ask for a shared lock at the same time than there are free places: some are refused on the way.
const spareApplicants = 2

// applicants are the passes of this process that are on their way to a shared lock. In a large cluster that way takes seconds. If all
// who wait took it for one free place, those who have their turn would get no pass. It only saves work: who gets in is for the lock to say.
type applicants struct {
	mu sync.Mutex
	n  map[types.NamespacedName]int
}

// admit one more to the lock of a cluster, if there may be a place for it. It has to leave when it has the lock or gives up.
func (a *applicants) admit(cluster types.NamespacedName, now *clusterlock.Info, limit int) (leave func(), full *clusterlock.HeldError) {
	if limit == 0 {
		return func() {}, nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if full = now.Full(limit - max(a.n[cluster]-spareApplicants, 0)); full != nil {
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
