package talos

import (
	"context"
	"testing"
	"time"

	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
)

// TestDeadlines: a leave may take what Talos itself waits for in it. One that were given up earlier would be sent again while
// the first still goes on.
func TestDeadlines(t *testing.T) {
	const slack = time.Minute
	cases := map[string]struct {
		request    time.Duration
		call       func(context.Context, *Client) error
		atLeast    time.Duration
		noMoreThan time.Duration
	}{
		"Leave": {
			request:    30 * time.Second,
			call:       func(ctx context.Context, c *Client) error { return c.LeaveEtcd(ctx) },
			atLeast:    leaveTimeout - slack,
			noMoreThan: leaveTimeout,
		},
		"LongerLeave": {
			request:    2 * leaveTimeout,
			call:       func(ctx context.Context, c *Client) error { return c.LeaveEtcd(ctx) },
			atLeast:    2*leaveTimeout - slack,
			noMoreThan: 2 * leaveTimeout,
		},
		"Bootstrap": {
			request:    DefaultRequestTimeout,
			call:       func(ctx context.Context, c *Client) error { return c.Bootstrap(ctx) },
			atLeast:    4 * time.Minute,
			noMoreThan: 5 * time.Minute,
		},
		"RemoveMember": {
			request:    DefaultRequestTimeout,
			call:       func(ctx context.Context, c *Client) error { return c.RemoveMember(ctx, 1) },
			atLeast:    DefaultRequestTimeout,
			noMoreThan: 30 * time.Second,
		},
		"ForfeitLeadership": {
			request:    DefaultRequestTimeout,
			call:       func(ctx context.Context, c *Client) error { return c.ForfeitLeadership(ctx) },
			atLeast:    DefaultRequestTimeout,
			noMoreThan: 30 * time.Second,
		},
		"Rollback": {
			request:    DefaultRequestTimeout,
			call:       func(ctx context.Context, c *Client) error { return c.Rollback(ctx) },
			atLeast:    DefaultRequestTimeout,
			noMoreThan: 30 * time.Second,
		},
		"Reset": {
			request:    30 * time.Second,
			call:       func(ctx context.Context, c *Client) error { return c.Reset(ctx, ResetOptions{Wipe: []string{"STATE"}}) },
			noMoreThan: 30 * time.Second,
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			m, c := running(t)
			var left time.Duration
			reply := m.unary
			m.unary = func(ctx context.Context, method string, req any) (any, error) {
				if at, ok := ctx.Deadline(); ok {
					left = time.Until(at)
				}
				return reply(ctx, method, req)
			}
			if err := tc.call(t.Context(), c.WithTimeouts(tc.request, 0)); err != nil {
				t.Fatal(err)
			}
			if left <= 0 || left < tc.atLeast || left > tc.noMoreThan {
				t.Errorf("the machine had %s to answer, want %s to %s", left, tc.atLeast, tc.noMoreThan)
			}
		})
	}
}

// TestReadDeadlineIsNotPropagated to themselves. The machine learns all the same that a read was given up.
func TestReadDeadlineIsNotPropagated(t *testing.T) {
	m, c := running(t)
	told := make(chan bool, 1)
	m.unary = func(ctx context.Context, _ string, _ any) (any, error) {
		<-ctx.Done()
		_, ok := ctx.Deadline()
		told <- ok
		return nil, ctx.Err()
	}
	if _, err := c.System(t.Context()); err != nil { // The handshake has its usual time.
		t.Fatal(err)
	}
	if _, err := c.WithTimeouts(2*time.Second, 0).Version(t.Context()); ClassOf(err) != Timeout {
		t.Fatalf("got %v, want a timeout", err)
	}
	select {
	case ok := <-told:
		if ok {
			t.Error("the machine was sent the deadline of a read")
		}
	case <-time.After(20 * time.Second):
		t.Error("the machine goes on with a read that was given up")
	}
}

// TestMultiMachineResponseIsRejected: a reply of several machines is of none, since nobody can tell which of them is the one that was asked.
func TestMultiMachineResponseIsRejected(t *testing.T) {
	m, c := running(t)
	m.unary = func(context.Context, string, any) (any, error) {
		one := &machineapi.EtcdStatus{MemberStatus: &machineapi.EtcdMemberStatus{MemberId: 11, Leader: 12}}
		return &machineapi.EtcdStatusResponse{Messages: []*machineapi.EtcdStatus{one, one}}, nil
	}
	if s, err := c.EtcdStatus(t.Context()); ClassOf(err) != Other {
		t.Errorf("EtcdStatus: %+v, %v", s, err)
	}
}
