package act

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/eviction"
	"github.com/maesh/provider-ichor/internal/talos"
)

// fakeClients open one fake machine for each address, all with one ledger.
type fakeClients struct {
	Clients
	*ledger
	t *testing.T
	// err is the result of each changing call.
	err  error
	kube kubernetes.Interface
}

func (d fakeClients) Session(address string) Session {
	d.addf("open %s", address)
	return newMachine(d.t, d.ledger, d.err)
}

func (d fakeClients) MaintenanceSession(address, _ string) MaintenanceSession {
	d.addf("open %s in maintenance", address)
	return newMachine(d.t, d.ledger, d.err).inMaintenance()
}

func (d fakeClients) Kubernetes() (kubernetes.Interface, error) {
	if d.kube == nil {
		return nil, errBoom
	}
	return d.kube, nil
}

func (fakeClients) Objects() (dynamic.Interface, error) { return nil, errBoom }

// newJob is a job on the first of three control planes, and the ledger of all that is done in it.
func newJob(t *testing.T, kube kubernetes.Interface) (Job, *ledger) {
	l := &ledger{}
	voter := func(id facts.MachineID) facts.View { return facts.View{Machine: id, Healthy: facts.Of(true)} }
	machine := facts.Machine{
		ID: target.ID, Name: target.Name, Role: facts.ControlPlane,
		Live:    facts.Of(facts.Live{TalosVersion: facts.Of("v1.14.0"), BootID: facts.Of(target.BootID)}),
		Node:    facts.Of(facts.Node{Exists: true, Name: target.Node}),
		Volumes: facts.Of([]facts.Volume{{Name: "u-data"}, {Name: "u-dir", Directory: true}}),
		UUID:    uuid, Wipe: []string{"u-data", "u-dir"},
		LastMember: 0xbad,
	}
	object := &v1alpha1.TalosMachine{Namespace: "metal", Name: target.Name, UID: "uid-1"}
	object.Spec.ForProvider.Address = "192.0.2.1"
	return Job{
		By:      by,
		Lock:    &fakeLock{ledger: l},
		Target:  machine,
		Clients: fakeClients{t: t, ledger: l, kube: kube},
		Object:  object,
		Change: Change{
			Config: []byte("config"), Before: []byte("before"), Runs: []byte("config"),
			Record: v1alpha1.ChangeRecord{Change: "c1"}, TryFor: time.Minute,
		},
		Facts: facts.Cluster{
			Machines: []facts.Machine{
				machine,
				{ID: "uid-2", UUID: uuid, Address: "192.0.2.2"},
				{ID: "uid-3", UUID: uuid, Address: "192.0.2.3"},
			},
			Etcd: facts.Etcd{Views: []facts.View{voter("uid-1"), voter("uid-2"), voter("uid-3")}},
		},
	}, l
}

// sent are the calls of a ledger that change a machine, without those that look and those of the lock.
func sent(l *ledger) []string {
	var calls []string
	for _, c := range l.calls {
		switch c {
		case "prove", "check lock", "mark irreversible", "renew while":
		default:
			calls = append(calls, c)
		}
	}
	return calls
}

// TestStepsReachTheirMachine: each decided step becomes the one call that it names, to the machine that it is for.
func TestStepsReachTheirMachine(t *testing.T) {
	cases := map[step.Step][]string{
		step.Try:              {"open 192.0.2.1", "TryConfig config 1m0s"},
		step.Confirm:          {"open 192.0.2.1", "ApplyConfig(2) config"},
		step.Revert:           {"open 192.0.2.1", "ApplyConfig(2) before"},
		step.Stage:            {"open 192.0.2.1", "ApplyConfig(3) config"},
		step.MoveVirtualIP:    {"open 192.0.2.1", "RestartKubelet"},
		step.MoveLeadership:   {"open 192.0.2.1", "ForfeitLeadership"},
		step.LeaveEtcd:        {"open 192.0.2.1", "LeaveEtcd"},
		step.RemoveMember:     {"open 192.0.2.2", "RemoveMember(a1)"},
		step.RemoveLostMember: {"open 192.0.2.1 in maintenance", "open 192.0.2.2", "RemoveMember(a1)"},
		step.Reboot:           {"open 192.0.2.1", "Reboot"},
		step.Reset:            {"open 192.0.2.1", "Reset STATE EPHEMERAL CRI KUBELET LOG ETCD u-data"},
	}
	for s, want := range cases {
		t.Run(string(s), func(t *testing.T) {
			a, c := newRecorded(t)
			j, l := newJob(t, nil)
			j.Object = stored(t, c)
			j.Object.Spec.ForProvider = v1alpha1.TalosMachineParameters{Address: "192.0.2.1", Reset: v1alpha1.MachineReset{Wipe: []string{"u-data"}}}
			d := grant(s)
			d.Member = 0xa1
			err := a.Do(context.Background(), j, d)
			a.background.calls.Wait()
			if diff := cmp.Diff(want, sent(l)); diff != "" || err != nil {
				t.Errorf("%v, -want, +got:\n%s", err, diff)
			}
		})
	}
}

func TestUnknownStepsAreRefused(t *testing.T) {
	a := newTestActor(t)
	j, l := newJob(t, nil)
	for _, s := range []step.Step{"", "Erase"} {
		if err := a.Do(context.Background(), j, grant(s)); err == nil {
			t.Errorf("step %q was carried out", s)
		}
	}
	if slices.ContainsFunc(l.calls, func(call string) bool { return !strings.HasPrefix(call, "open ") }) {
		t.Errorf("something was done: %q", l.calls)
	}
}

// TestMemberRemovalPeers: a member is removed through a voter that serves, and never through the machine whose member it is, nor one that
// the survey does not know.
func TestMemberRemovalPeers(t *testing.T) {
	cases := map[string]struct {
		reason string
		change func(*facts.View)
		want   []string
	}{
		"Healthy":   {reason: "A healthy voter is asked.", change: func(*facts.View) {}, want: []string{"open 192.0.2.2", "RemoveMember(a1)"}},
		"Itself":    {reason: "A machine is no peer of its own.", change: func(v *facts.View) { v.Machine = target.ID }},
		"Learner":   {reason: "A learner cannot change the members.", change: func(v *facts.View) { v.Learner = true }},
		"Unhealthy": {reason: "A member without a leader cannot, either.", change: func(v *facts.View) { v.Healthy = facts.Of(false) }},
		"Unknown": {
			reason: "Neither can one of which nothing is known.",
			change: func(v *facts.View) { v.Healthy = facts.Unknown[bool]("no answer") },
		},
		"Foreign": {reason: "There is no way to a machine that is not declared.", change: func(v *facts.View) { v.Machine = "uid-9" }},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			j, l := newJob(t, nil)
			v := facts.View{Machine: "uid-2", Healthy: facts.Of(true)}
			tc.change(&v)
			j.Facts.Etcd.Views = []facts.View{v}
			d := grant(step.RemoveMember)
			d.Member = 0xa1
			err := newTestActor(t).Do(context.Background(), j, d)
			if diff := cmp.Diff(tc.want, sent(l)); diff != "" || (err != nil) != (tc.want == nil) {
				t.Errorf("\n%s\n%v, -want, +got:\n%s", tc.reason, err, diff)
			}
		})
	}
}

// TestTargetIsTheRecordedMachine: what a removal was begun with is what it goes on with, whatever is declared by now.
func TestTargetIsTheRecordedMachine(t *testing.T) {
	cases := map[string]struct {
		reason string
		change func(*facts.Machine)
		want   Target
	}{
		"NoRecord": {reason: "Without a record the pinned UUID counts.", change: func(*facts.Machine) {}, want: target},
		"Record": {
			reason: "The UUID in the record counts, or a changed declaration would have another machine reset.",
			change: func(m *facts.Machine) { m.Record, m.UUID = &facts.Record{UUID: uuid}, "another" },
			want:   target,
		},
		"RecordWithoutUUID": {
			reason: "A record of a machine that had none yet names none.",
			change: func(m *facts.Machine) { m.Record = &facts.Record{} },
			want:   target,
		},
		"NoNode": {
			reason: "A Node that does not exist has no name.",
			change: func(m *facts.Machine) { m.Node = facts.Of(facts.Node{Name: "left"}) },
			want:   Target{By: by, ID: target.ID, Name: target.Name, UUID: uuid, BootID: target.BootID},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			j, _ := newJob(t, nil)
			tc.change(&j.Target)
			tc.want.Namespace = "metal"
			if diff := cmp.Diff(tc.want, j.target()); diff != "" {
				t.Errorf("\n%s\n-want, +got:\n%s", tc.reason, diff)
			}
		})
	}
}

// TestDrainIsForcedOnlyIfConfigured: what a drain may lose is what the job says.
func TestDrainIsForcedOnlyIfConfigured(t *testing.T) {
	for _, o := range []eviction.Options{{}, {Force: true}, {DeleteEmptyDirData: true}, {Force: true, DeleteEmptyDirData: true}} {
		objects := []runtime.Object{node("node-1", uuid, true, ""), pod("bare", unmanaged), pod("data", withData)}
		k := fake.NewClientset(objects...)
		asked := evictions(k, nil)
		j, _ := newJob(t, k)
		j.Drain = o
		err := newTestActor(t).Do(context.Background(), j, grant(step.Drain))
		blocked := (*DrainBlockedError)(nil)
		want := []string(nil)
		if o.Force && o.DeleteEmptyDirData {
			want = []string{"bare", "data"}
		}
		if diff := cmp.Diff(want, asked()); diff != "" || errors.As(err, &blocked) != (want == nil) {
			t.Errorf("with %+v: %v, evictions: -want, +got:\n%s", o, err, diff)
		}
	}
}

// A step that reaches the Node by mistake does nothing to it, although its permit is good.
func TestOnlyNodeStepsModifyNodes(t *testing.T) {
	a, api, l := newTestActor(t), fake.NewClientset(node("node-1", uuid, false, "")), &ledger{}
	j := Job{Lock: &fakeLock{ledger: l}, Clients: fakeClients{ledger: l, kube: api}}
	for _, s := range []step.Step{step.LeaveEtcd, step.Reboot} {
		if err := a.doNodeStep(t.Context(), j, target, grant(s)); err == nil {
			t.Errorf("onNode(...) carried %s out, which is no step on a Node", s)
		}
	}
	if actions := api.Actions(); len(actions) > 0 || len(l.calls) > 0 {
		t.Errorf("the API was asked %v, and %v was called", actions, l.calls)
	}
}

// TestNodeStepsNeedTheKubernetesAPI: a step on a Node is not taken for done because its API cannot be opened.
func TestNodeStepsNeedTheKubernetesAPI(t *testing.T) {
	for _, s := range []step.Step{step.Cordon, step.Drain, step.Uncordon, step.DeleteNode} {
		j, _ := newJob(t, nil)
		if err := newTestActor(t).Do(context.Background(), j, grant(s)); !errors.Is(err, errBoom) {
			t.Errorf("%s: %v", s, err)
		}
	}
}

// maintenance opens one machine in maintenance mode.
type maintenance struct {
	Clients
	machine MaintenanceSession
}

func (m maintenance) MaintenanceSession(string, string) MaintenanceSession { return m.machine }

// TestFirstConfig: only a blank machine may be rebooted by its configuration, so only there Talos decides.
func TestFirstConfig(t *testing.T) {
	a, c := newRecorded(t)
	apply := func(m testMachine) error {
		return a.FirstConfig(t.Context(), stored(t, c), maintenance{machine: m.inMaintenance()}, Install{UUID: uuid, Config: []byte("config")})
	}
	l, want := &ledger{}, &ledger{}
	if err := apply(newMachine(t, l, nil)); err != nil {
		t.Error(err)
	}
	want.addf("prove")
	want.addf("ApplyConfig(%d) config", talos.Auto)
	if diff := cmp.Diff(want.calls, l.calls); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
	l = &ledger{}
	if err := apply(newMachine(t, l, nil).withUUID("another")); err == nil || len(sent(l)) > 0 {
		t.Errorf("another machine was given the keys of the cluster: %v, %q", err, l.calls)
	}
	if err := apply(newMachine(t, l, errBoom)); !errors.Is(err, errBoom) {
		t.Errorf("a refused configuration is taken for applied: %v", err)
	}
}

// installingMachine is pulling its installer.
type installingMachine struct{ testMachine }

func (installingMachine) Status(context.Context) (talos.Status, error) {
	return talos.Status{Installation: talos.PreparingInstaller}, nil
}

type installingClients struct {
	Clients
	machine installingMachine
}

func (c installingClients) Session(string) Session { return c.machine }

// TestCorrectionNeedsBothInstallDisks checks that a configuration that cannot be read causes neither a reboot nor a new configuration.
func TestCorrectionNeedsBothInstallDisks(t *testing.T) {
	_, c := newRecorded(t)
	l := &ledger{}
	clients := installingClients{machine: installingMachine{newMachine(t, l, nil)}}
	err := CorrectFirstConfig(t.Context(), stored(t, c), clients, Install{UUID: uuid, Config: []byte("config")})
	if err == nil || !strings.Contains(err.Error(), "cannot compare the install disks") || len(sent(l)) > 0 {
		t.Errorf("got the error %v and the calls %q", err, l.calls)
	}
}

// TestEveryStepNeedsAnUncachedPermit also covers the steps that only write to the management cluster.
func TestEveryStepNeedsAnUncachedPermit(t *testing.T) {
	cached := step.NewTarget(facts.Cluster{Source: facts.Cache, TakenAt: now}, facts.Machine{ID: target.ID})
	for _, s := range []step.Step{
		step.Record, step.Release, step.Uncordon, step.Install, step.RecordBoot, step.Rotate, step.Bootstrap, step.SyncManifests, step.Try, step.Reset,
	} {
		j, l := newJob(t, fake.NewClientset())
		err := newTestActor(t).Do(t.Context(), j, cached.Act(s, ""))
		if err == nil || !strings.Contains(err.Error(), "uncached survey") || len(l.calls) > 0 {
			t.Errorf("Do(%s) with a permit from the cache: %v, calls: %q", s, err, l.calls)
		}
	}
}
