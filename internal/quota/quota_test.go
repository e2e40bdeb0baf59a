package quota

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestLimits(t *testing.T) {
	p, started := New(8, 2), ""
	for _, tenant := range "aaabbbcccddde" {
		if _, ok := p.TryReserve(string(tenant), 1); ok {
			started += string(tenant)
		}
	}
	if started != "aabbccdd" {
		t.Errorf("the requests of %q started, want two for each of four tenants", started)
	}
}

func TestBacklogDoesNotPrecedeOtherTenants(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, order := New(4, 4), make(chan rune, 5)
		for _, tenant := range "aaaab" {
			go func() {
				release, _ := p.Reserve(t.Context(), string(tenant), 100)
				<-time.After(time.Second)
				release()
				order <- tenant
			}()
			synctest.Wait()
		}
		got := string([]rune{<-order, <-order, <-order, <-order, <-order})
		if got != "abaaa" || len(p.tenants) > 0 {
			t.Errorf("got the order %q and %d remaining tenants, want abaaa and none", got, len(p.tenants))
		}
	})
}

func TestFailedRequestHoldsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(2, 2)
		release, _ := p.TryReserve("a", 2)
		go p.Reserve(t.Context(), "b", 0) // It keeps the share of the tenant in the pool.
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, ok := p.Reserve(ctx, "b", 2); ok {
			t.Fatal("the request exceeded the total")
		}
		release()
		if _, ok := p.TryReserve("b", 2); !ok {
			t.Error("the failed request has kept a part of the pool")
		}
	})
}
