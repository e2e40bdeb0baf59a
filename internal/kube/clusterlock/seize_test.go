package clusterlock

import (
	"context"
	"errors"
	"testing"
)

// TestSeize: whoever had the lock finds out before it does anything that cannot be undone, and waits like anybody else.
func TestSeize(t *testing.T) {
	a, clk := newAPI(), fakeClock()
	hers := acquire(t, a.process(clk), alice)
	if err := hers.MarkIrreversible(context.Background()); err != nil {
		t.Fatal(err)
	}
	l := a.process(clk)
	his, err := l.Seize(context.Background(), key, bob)
	if err != nil {
		t.Fatal(err)
	}
	if err := his.Check(context.Background()); err != nil {
		t.Errorf("it was seized, and is not held: %v", err)
	}
	if lost := (*LostError)(nil); !errors.As(hers.Check(context.Background()), &lost) {
		t.Error("two have the lock")
	}
	if held := (*HeldError)(nil); true {
		if _, err := a.process(clk).Acquire(context.Background(), key, alice); !errors.As(err, &held) || held.Holder != bob || held.Irreversible {
			t.Errorf("who had it before is told: %v", err)
		}
	}
}
