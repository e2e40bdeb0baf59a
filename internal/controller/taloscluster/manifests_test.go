package taloscluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos"
)

// A carrier records which machines were asked for their manifests, and returns none.
type carrier struct {
	clients
	of  []string
	err error
}

func (c *carrier) Session(address string) act.Session {
	return carrierMachine{carrier: c, name: address}
}

type carrierMachine struct {
	act.Session
	carrier *carrier
	name    string
}

func (carrierMachine) Close() {}

func (m carrierMachine) System(context.Context) (talos.System, error) {
	return talos.System{UUID: "uuid-" + m.name}, nil
}

func (m carrierMachine) Manifests(context.Context) ([]talos.Manifest, error) {
	m.carrier.of = append(m.carrier.of, m.name)
	return nil, m.carrier.err
}

// TestManifests: what control planes carry is applied once after all machines got other versions, and never before.
func TestManifests(t *testing.T) {
	const now, earlier = "v1.35.4 " + testTalos, "v1.34.1 v1.12.11"
	running := func(changes ...func(*facts.Cluster)) facts.Cluster {
		return controlPlanes(3, append([]func(*facts.Cluster){func(f *facts.Cluster) {
			for i := range f.Machines {
				m := &f.Machines[i]
				live, _ := m.Live.Get()
				live.UUID = "uuid-" + m.Name
				m.UUID, m.LastVersion, m.Config.APIServer, m.Live = live.UUID, testTalos, "v1.35.4", facts.Of(live)
				m.Address, m.Config.Compared = m.Name, newCluster().GetGeneration()
			}
		}}, changes...)...)
	}
	pending := func(f *facts.Cluster) { f.Machines[2].Config.Pending = true }
	errBoom := errors.New("boom")
	cases := map[string]struct {
		reason   string
		is, want string // in the annotation
		seen     facts.Cluster
		fresh    func(*facts.Cluster) // what has changed by the time at which the lock is held
		err      error
		pods     error // what its pods lack, which is no failure
		of       []string
	}{
		"First": {reason: "What people have changed before is left.", want: now, seen: running()},
		"Same":  {reason: "It is done once.", is: now, want: now, seen: running()},
		"Other": {reason: "All machines run other versions.", is: earlier, want: now, seen: running(), of: []string{"cp-1"}},
		"DeadWorker": {
			reason: "A machine that is down does not delay the update.", is: earlier, want: now, of: []string{"cp-1"},
			seen: running(func(f *facts.Cluster) {
				f.Machines = append(f.Machines, facts.Machine{
					Name: "w-1", Role: facts.Worker, Node: facts.Of(facts.Node{Exists: true}),
					Approved: true,
					Joined:   "uuid-w-1", Config: facts.Config{Pending: true},
				})
			}),
		},
		"Underway": {
			reason: "Kubelets and nodes may need what is there now.", is: earlier, want: earlier, seen: running(pending),
		},
		"SinceThen": {reason: "What counts is read under the lock.", is: earlier, want: earlier, seen: running(), fresh: pending},
		"Paused": {
			reason: "Nothing begins then.", is: earlier, want: earlier, seen: running(func(f *facts.Cluster) { f.Rollout.Paused = "fair" }),
		},
		"Unknown": {
			reason: "It may run anything.", is: earlier, want: earlier,
			seen: running(func(f *facts.Cluster) { f.Machines[1].Config.APIServer = "" }),
		},
		"Refused": {reason: "It is tried again.", is: earlier, want: earlier, seen: running(), err: errBoom, of: []string{"cp-1"}},
		"Pods": {
			reason: "It is not done before pods run it.", is: earlier, want: earlier, seen: running(),
			pods: &act.RollingOutError{Object: "Deployment kube-system/coredns", Status: "1 of 2 new pods"}, of: []string{"cp-1"},
		},
	}
	cluster := types.NamespacedName{Namespace: testNamespace, Name: testCluster}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, newCluster(annotated(v1alpha1.AnnotationManifests, tc.is)))
			fresh := tc.seen
			fresh.Machines = slices.Clone(fresh.Machines)
			if tc.fresh != nil {
				tc.fresh(&fresh)
			}
			e, a := w.external(&surveys{fresh: fresh}, cacheOf(tc.seen)), &carrier{w: w, err: errors.Join(tc.err, tc.pods)}
			j := manifestsJob{kube: w.api, cache: e.cache, locks: e.locks, runner: e.runner, clock: w.clock, record: e.record}
			j.open = func(context.Context, *v1alpha1.TalosCluster, bool) (wiring.Clients, error) { return a, nil }
			c := w.cluster(t.Context())
			e.requestManifests(c, rolloutOf(tc.seen, c, nil))
			_, err := j.run(t.Context(), c)
			if do := e.firstManifestsTask(c, tc.seen); do != nil && err == nil {
				_, err = do(t.Context(), c)
			}
			if !errors.Is(err, tc.err) {
				t.Errorf("\n%s\nerror: %v, want %v", tc.reason, err, tc.err)
			}
			if got := w.cluster(t.Context()).GetAnnotations()[v1alpha1.AnnotationManifests]; got != tc.want || !slices.Equal(a.of, tc.of) {
				t.Errorf("\n%s\nnoted %q, want %q; applied what %q carry, want %q", tc.reason, got, tc.want, a.of, tc.of)
			}
			if says := c.GetCondition(v1alpha1.TypeManifestsApplied).Message; tc.pods != nil && !strings.Contains(says, tc.pods.Error()) {
				t.Errorf("ManifestsApplied does not name the pods: %q", says)
			}
			if lock, err := e.locks.Peek(t.Context(), cluster); err != nil || lock != nil {
				t.Errorf("the lock stays: %v, %v", lock, err)
			}
		})
	}
}
