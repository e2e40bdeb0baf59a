package survey

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	kubefake "k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/maesh/provider-ichor/internal/talos"
)

func TestProbe(t *testing.T) {
	for name, tc := range map[string]struct {
		change    func(*fakeMachine, *kubefake.Clientset)
		unchanged bool
	}{
		"Nothing":     {func(*fakeMachine, *kubefake.Clientset) {}, true},
		"Writes":      {func(m *fakeMachine, _ *kubefake.Clientset) { m.Etcd.RaftIndex, m.Etcd.InUse = 99, 99 }, true},
		"Leader":      {func(m *fakeMachine, _ *kubefake.Clientset) { m.Etcd.Leader = 2 }, false},
		"Term":        {func(m *fakeMachine, _ *kubefake.Clientset) { m.Etcd.Term++ }, false},
		"Alarm":       {func(m *fakeMachine, _ *kubefake.Clientset) { m.Etcd.Errors = []string{"memberID:1 alarm:NOSPACE"} }, false},
		"Growth":      {func(m *fakeMachine, _ *kubefake.Clientset) { m.Etcd.Size = 1 << 30 }, false},
		"OtherMember": {func(m *fakeMachine, _ *kubefake.Clientset) { m.Etcd.Member = 9 }, false},
		"NewLearner":  {func(m *fakeMachine, _ *kubefake.Clientset) { m.Members = append(m.Members, talos.Member{ID: 9}) }, false},
		"Unreachable": {func(m *fakeMachine, _ *kubefake.Clientset) {
			m.fail = map[string]error{"EtcdStatus": failed(talos.Unreachable)}
		}, false},
		"APIDown": {func(_ *fakeMachine, k *kubefake.Clientset) {
			k.PrependReactor("list", "nodes", func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, errors.New("down") })
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			o, kube := gated(), kubefake.NewClientset()
			o.kube = kube
			close(o.gate)
			s, clk := surveyor(t, o, controlPlanes()...)
			f, err := s.Cache().Cluster(t.Context(), home, 0)
			if err != nil {
				t.Fatal(err)
			}
			probe := s.Cache().Probe(home, f)
			tc.change(o.configured["addr-cp-2"], kube)
			unchanged := true
			for range f.Etcd.Views {
				unchanged = probe(t.Context()) && unchanged
				clk.SetTime(clk.Now().Add(evictAfter))
				s.cache.entries.evictUnused(clk.Now())
			}
			if unchanged != tc.unchanged {
				t.Errorf("the probes of all control planes returned %t, want %t", unchanged, tc.unchanged)
			}
			if kept := s.cache.entries.slotFor(home).get().responses != nil; kept != tc.unchanged {
				t.Errorf("the cache entry was kept: %t, want %t", kept, tc.unchanged)
			}
		})
	}
}

// A deadline would close the connection, which ends the watch of the machine and triggers another reconcile.
func TestUnhealthyEtcdIsCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var cause error
		_, err := askEtcd(t.Context(), true, func(ctx context.Context) (int, error) {
			<-ctx.Done()
			cause = ctx.Err()
			return 0, cause
		})
		if !errors.Is(err, errUnhealthyEtcd) || !errors.Is(cause, context.Canceled) || time.Since(began) != unhealthyEtcdWait {
			t.Errorf("got %v after %s, and the query ended with %v", err, time.Since(began), cause)
		}
	})
}
