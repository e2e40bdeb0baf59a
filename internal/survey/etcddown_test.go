package survey

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/runtime"
	kubefake "k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos"
)

// An etcd that does not run answers nothing until the deadline of each question, so a machine that waits for it to be begun,
// or has left it, is not asked any of it: else a bring-up and a removal would wait ten seconds in every pass.
func TestStoppedEtcdIsNotQueried(t *testing.T) {
	cases := map[string]struct {
		stage, service string
		fail           map[string]error
		look, survey   []string
	}{
		"Preparing": {
			stage: "booting", service: "Preparing",
			look:   []string{"BootID", "Config", "EtcdService", "HardwareAddresses", "Image", "Status", "System", "Version", "Volumes"},
			survey: []string{"BootID", "Checkpoint", "EtcdService", "HasEtcdData", "Nodename", "Status", "System", "Version"},
		},
		"Finished": {
			stage: "running", service: "Finished",
			look:   []string{"BootID", "BootTime", "Config", "EtcdStatus", "HardwareAddresses", "Image", "Status", "System", "Version"},
			survey: []string{"BootID", "Checkpoint", "EtcdService", "Nodename", "Status", "System", "Version"},
		},
		"Failed": {
			stage: "booting", service: "Failed",
			look: []string{"BootID", "Config", "EtcdService", "HardwareAddresses", "Image", "Status", "System", "Version", "Volumes"},
			survey: []string{"BootID",
				"BootTime", "Checkpoint", "EtcdService", "Nodename", "Status", "System", "Version"},
		},
		"Waiting": { // Its member was removed, so its etcd ends as soon as it is started.
			stage: "booting", service: "Waiting",
			look:   []string{"BootID", "Config", "EtcdService", "HardwareAddresses", "Image", "Status", "System", "Version", "Volumes"},
			survey: []string{"BootID", "Checkpoint", "EtcdService", "Nodename", "Status", "System", "Version"},
		},
		"Running": {
			stage:   "booting",
			service: "Running",
			look: []string{
				"BootID", "Config", "EtcdService", "EtcdStatus", "HardwareAddresses", "Image", "Status", "System", "Version", "Volumes",
			},
			survey: []string{
				"BootID",
				"Checkpoint",
				"EtcdAlarms",
				"EtcdMembers",
				"EtcdService",
				"EtcdStatus",
				"Nodename",
				"Status",
				"System",
				"Version",
			},
		},
		"Unknown": {
			stage: "booting",
			fail:  map[string]error{"EtcdService": failed(talos.NotReady)},
			look: []string{
				"BootID", "Config", "EtcdService", "EtcdStatus", "HardwareAddresses", "Image", "Status", "System", "Version", "Volumes",
			},
			survey: []string{
				"BootID",
				"Checkpoint",
				"EtcdAlarms",
				"EtcdMembers",
				"EtcdService",
				"EtcdStatus",
				"Nodename",
				"Status",
				"System",
				"Version",
			},
		},
		"StageUnknown": {
			service: "Preparing", fail: map[string]error{"Status": failed(talos.NotReady)},
			look:   nil, // Not even an observation.
			survey: []string{"BootID", "Checkpoint", "EtcdService", "HasEtcdData", "Nodename", "Status", "System", "Version"},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			a := &fakeAccess{configured: threeMembers(), kube: kubefake.NewClientset()}
			m, object := a.configured["addr-cp-1"], machineObject("cp-1")
			m.Status, m.Service.State, m.fail = inStage(tc.stage), tc.service, tc.fail
			s, _ := surveyor(t, a, cluster(), object)

			o, err := s.Observe(t.Context(), object, a)
			if (err == nil) != (tc.look != nil) {
				t.Fatalf("error %v", err)
			}
			if diff := cmp.Diff(tc.look, m.questions()); tc.look != nil && diff != "" {
				t.Errorf("questions of an observation: -want +got:\n%s", diff)
			}
			if tc.service == "Preparing" && (o.Etcd.IsKnown() || o.Live.Member.IsKnown()) {
				t.Errorf("etcd %v, member %v: what was not asked is unknown", o.Etcd, o.Live.Member)
			}

			m.calls = nil
			f, err := s.Cluster(t.Context(), home, "")
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tc.survey, m.questions()); diff != "" {
				t.Errorf("questions of a survey: -want +got:\n%s", diff)
			}
			if live, _ := f.Machines[0].Live.Get(); live.EtcdData.IsKnown() != (tc.stage != "" && tc.service == "Preparing") {
				t.Errorf("whether it has data is %v", live.EtcdData)
			}
			if live, _ := f.Machines[0].Live.Get(); tc.stage != "" && tc.service != "" && !facts.Is(live.EtcdService, tc.service) {
				t.Errorf("the etcd service is %v, want %q", live.EtcdService, tc.service)
			}
		})
	}
}

// Without etcd, an API server holds each request. Every step of a restore would wait ten seconds for Nodes that it does not need. A member
// that only restarts must not shorten the wait, because the only control plane is rebooted without a drain if its Node is unknown.
func TestNodesAreNotAwaitedWithoutEtcd(t *testing.T) {
	for name, tc := range map[string]struct {
		running          int
		hasData, isKnown bool
	}{
		"Wiped": {}, "Joining": {running: 1, isKnown: true}, "Restarting": {hasData: true, isKnown: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			kube, respond := kubefake.NewClientset(), make(chan struct{})
			kube.PrependReactor("list", "nodes", func(kubetesting.Action) (bool, runtime.Object, error) {
				<-respond
				return false, nil, nil
			})
			a := &fakeAccess{configured: threeMembers(), kube: kube}
			for _, address := range []string{"addr-cp-1", "addr-cp-2", "addr-cp-3"}[tc.running:] {
				a.configured[address].Service.State, a.configured[address].Data = statePreparing, tc.hasData
			}
			s, _ := surveyor(t, a, controlPlanes()...)
			time.AfterFunc(nodeBudget/2, func() { close(respond) })
			f, err := s.Cluster(t.Context(), home, "")
			<-respond
			if err != nil {
				t.Fatal(err)
			}
			if got := f.Machines[0].Node; got.IsKnown() != tc.isKnown {
				t.Errorf("%s: the Node is known: %t (%s)", name, got.IsKnown(), got.Why())
			}
		})
	}
}

// leaderless is a machine whose etcd member has lost its quorum.
type leaderless struct{ Machine }

func (leaderless) EtcdService(context.Context) (talos.Service, error) {
	return talos.Service{State: "Running"}, nil
}

func (leaderless) EtcdStatus(context.Context) (talos.EtcdStatus, error) {
	return talos.EtcdStatus{Member: 1}, nil
}

func (leaderless) EtcdMembers(context.Context) ([]talos.Member, error) {
	return nil, failed(talos.NotReady)
}

func (leaderless) EtcdAlarms(ctx context.Context) ([]talos.Alarm, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestAlarmsAreNotAwaitedWithoutLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var s machineResponse
		observeEtcd(ctx, leaderless{}, &s, &facts.Live{}, facts.Survey)
		if ctx.Err() != nil || s.alarms.IsKnown() {
			t.Errorf("got the alarms %v, and the context error %v", s.alarms, ctx.Err())
		}
	})
}
