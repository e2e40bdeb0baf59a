// Package quota shares a limited resource of the process among tenants. It must never know what the resource is used for.
package quota

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"
)

// A Pool limits the use of a resource in total and for each tenant. Requests are served in order, first within their tenant and then
// across tenants, so the backlog of one tenant never precedes the request of another. It is safe for concurrent use.
type Pool struct {
	total     *semaphore.Weighted
	perTenant int64

	mu      sync.Mutex
	tenants map[string]*tenant
}

type tenant struct {
	*semaphore.Weighted

	// requests counts the holders and the waiters.
	requests int
}

// New returns a Pool. perTenant must not exceed total.
func New(total, perTenant int64) *Pool {
	return &Pool{total: semaphore.NewWeighted(total), perTenant: perTenant, tenants: map[string]*tenant{}}
}

// Reserve waits for n units, and returns the function that releases them. It returns false if the context ends first. A request for more
// than the share of a tenant takes that share.
func (p *Pool) Reserve(ctx context.Context, name string, n int64) (release func(), ok bool) {
	return p.take(name, n, func(s *semaphore.Weighted, n int64) bool { return s.Acquire(ctx, n) == nil })
}

// TryReserve is like Reserve, but does not wait.
func (p *Pool) TryReserve(name string, n int64) (release func(), ok bool) {
	return p.take(name, n, (*semaphore.Weighted).TryAcquire)
}

func (p *Pool) take(name string, n int64, acquire func(*semaphore.Weighted, int64) bool) (func(), bool) {
	n = min(n, p.perTenant)
	t := p.count(name, 1)
	if acquire(t.Weighted, n) {
		if acquire(p.total, n) {
			return func() {
				p.total.Release(n)
				t.Release(n)
				p.count(name, -1)
			}, true
		}
		t.Release(n)
	}
	p.count(name, -1)
	return nil, false
}

// count changes the number of a tenant's requests. It drops a tenant that has none.
func (p *Pool) count(name string, delta int) *tenant {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.tenants[name]
	if t == nil {
		t = &tenant{Weighted: semaphore.NewWeighted(p.perTenant)}
		p.tenants[name] = t
	}
	if t.requests += delta; t.requests == 0 {
		delete(p.tenants, name)
	}
	return t
}
