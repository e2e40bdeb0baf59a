package vm

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/maesh/provider-ichor/internal/test/lab"
)

func TestListPeers(t *testing.T) {
	machines := []lab.Machine{
		{Name: "slow", Address: "127.10.0.11", PoweredOn: true, Etcd: "Running"},
		{Name: "fast", Address: "127.10.0.12", PoweredOn: true, Etcd: "Running"},
	}
	for name, tc := range map[string]struct {
		silence             time.Duration
		refusal             error
		stops               bool
		wantList, wantError bool
	}{
		"LostProposal": {silence: 8 * time.Second, wantList: true},
		"Learner":      {silence: 8 * time.Second, refusal: errors.New("etcdserver: rpc not supported for learner")},
		"Stopped":      {silence: time.Hour, stops: true},
		"Hung":         {silence: time.Hour, wantError: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				machineAt := func(ctx context.Context, _ string) (lab.Machine, error) {
					return lab.Machine{PoweredOn: !tc.stops, Etcd: "Running"}, ctx.Err()
				}
				peers, err := listPeers(t.Context(), machines, machineAt, func(ctx context.Context, address string) ([]string, error) {
					waited := time.Since(start)
					switch {
					case address == machines[1].Address && waited > 0:
						t.Errorf("the slow member delayed the query of the fast one by %s", waited)
					case address == machines[0].Address && waited < tc.silence:
						return nil, errors.Join(lab.Pause(ctx, queryTimeout), context.DeadlineExceeded)
					case address == machines[0].Address && tc.refusal != nil:
						return nil, tc.refusal
					}
					return []string{"https://127.10.0.13:2380"}, nil
				})
				if (err != nil) != tc.wantError || (len(peers["slow"]) > 0) != tc.wantList || len(peers["fast"]) == 0 {
					t.Errorf("listPeers() = %v, %v; want a list from the slow member: %t, and an error: %t", peers, err, tc.wantList, tc.wantError)
				}
			})
		})
	}
}
