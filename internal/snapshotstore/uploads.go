package snapshotstore

import (
	"context"
	"sync"
)

// Each upload to a bucket holds one part in memory.
const (
	maxUploads          = 16
	maxUploadsPerTenant = 4
)

// Uploads limits concurrent uploads, in total and per tenant, so that a slow endpoint of one tenant does not delay the other tenants.
// The zero value is ready to use.
type Uploads struct {
	mu       sync.Mutex
	total    int
	byTenant map[string]int
	// finished is closed when an upload ends.
	finished chan struct{}
}

// start waits until the tenant may start an upload. The caller must then call finish.
func (u *Uploads) start(ctx context.Context, tenant string) error {
	for {
		finished := u.tryStart(tenant)
		if finished == nil {
			return nil
		}
		select {
		case <-finished:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// tryStart returns nil if it has counted the upload, and otherwise the channel to wait for.
func (u *Uploads) tryStart(tenant string) <-chan struct{} {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.byTenant == nil {
		u.byTenant, u.finished = map[string]int{}, make(chan struct{})
	}
	if u.total >= maxUploads || u.byTenant[tenant] >= maxUploadsPerTenant {
		return u.finished
	}
	u.total++
	u.byTenant[tenant]++
	return nil
}

func (u *Uploads) finish(tenant string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.total--
	if u.byTenant[tenant]--; u.byTenant[tenant] == 0 {
		delete(u.byTenant, tenant)
	}
	close(u.finished)
	u.finished = make(chan struct{})
}
