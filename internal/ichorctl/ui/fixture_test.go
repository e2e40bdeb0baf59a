package ui

import (
	"context"
	"fmt"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/utils/clock"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/view"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// storyClock says when stories are, and goes as fast as any other.
type storyClock struct{ clock.RealClock }

func (storyClock) Now() time.Time                    { return kit.FakeClock().Now() }
func (c storyClock) Since(t time.Time) time.Duration { return c.Now().Sub(t) }

// stored are the clusters that a page shows, which a test changes while somebody looks.
type stored struct {
	mu    sync.Mutex
	fleet view.Fleet
	err   error
	reads int
}

func (s *stored) read(context.Context) (view.Fleet, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reads++
	return s.fleet, s.err
}

func (s *stored) change(do func(*stored)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do(s)
}

// open serves a page of these clusters, and returns its address.
func open(t *testing.T, s *stored) string {
	t.Helper()
	server := httptest.NewUnstartedServer(nil)
	page := Page{
		Read: s.read, Interval: 20 * time.Millisecond, Hosts: []string{server.Listener.Addr().String()}, Token: "secret", Clock: storyClock{},
	}
	handler := page.handler(t.Context())
	server.Config.Handler = handler
	server.Start()
	t.Cleanup(server.Close)
	t.Cleanup(server.CloseClientConnections) // Streams have no end of their own.
	return server.URL
}

// story is what a story of the command line begins with: the page shows the same.
func story(t *testing.T, name string, changes ...func(*view.Objects)) view.Fleet {
	t.Helper()
	text, err := os.ReadFile("../testdata/" + name + ".txt")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), "\nobjects\n")
	documents, _, found := strings.Cut(rest, "\n----\n")
	if !found {
		t.Fatalf("story %q has no objects", name)
	}
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	objects := view.Objects{}
	for document := range strings.SplitSeq(documents, "\n---\n") {
		if strings.HasPrefix(document, "apiVersion: topology.") {
			topology := view.Topology{}
			if err := yaml.Unmarshal([]byte(document), &topology); err != nil {
				t.Fatal(err)
			}
			objects.Topologies.Items = append(objects.Topologies.Items, topology)
			continue
		}
		decoded, _, err := serializer.NewCodecFactory(scheme).UniversalDeserializer().Decode([]byte(document), nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		switch o := decoded.(type) {
		case *v1alpha1.TalosCluster:
			objects.Clusters = append(objects.Clusters, *o)
		case *v1alpha1.TalosMachine:
			objects.Machines = append(objects.Machines, *o)
		}
	}
	for _, change := range changes {
		change(&objects)
	}
	kit.PublishStates(objects.Clusters, objects.Machines, nil)
	f := view.NewFleet(objects, kit.FakeClock().Now())
	for i := range f.Clusters {
		f.Clusters[i].Namespace = "metal"
	}
	return f
}

func ago(d time.Duration) *time.Time {
	at := kit.FakeClock().Now().Add(-d)
	return &at
}

// workers of a pool that are ready.
func workers(pool string, n int) view.Pool {
	p := view.Pool{Name: pool}
	for i := range n {
		name := fmt.Sprintf("%s-%03d", pool, i+1)
		p.Machines = append(p.Machines, view.Machine{
			Name: name, Role: "worker", Address: fmt.Sprintf("192.0.2.%d", i%250+1), Approved: true, Ready: true, Stage: "running",
			Talos: "v1.14.1", Node: name, Config: "InSync", Removable: &view.Plan{Verdict: v1alpha1.PlanReady, Reason: "Removable"},
		})
	}
	return p
}

// busy is a cluster in which much goes on at once: a rollout, a removal that is blocked, and an operation that may not begin.
func busy() view.Cluster {
	c := view.Cluster{
		Namespace: "metal", Name: "prod", State: v1alpha1.StateDegraded, Endpoint: "https://192.0.2.10:6443", Talos: "v1.13.9 -> v1.14.1",
		Kubernetes: "v1.35.4", SnapshotAt: ago(2 * time.Hour), CredentialsExpireAt: ago(-300 * 24 * time.Hour),
		Etcd: view.Etcd{Says: "AllMembersHealthy", Leader: "cp-1", Term: 7, Voters: 3, Healthy: 3, Quorum: 2},
		Lock: &view.Lock{Holder: "TalosMachine/web-017", For: "removal", Since: ago(12 * time.Minute)},
		Rollout: &view.Rollout{
			Updated: 71, Machines: 99, Since: ago(50 * time.Minute),
			Message: "71 of 99 machines are up to date. The others wait for the removal of web-017",
		},
		Pools: []view.Pool{workers("gpu", 6), workers("web", 90)},
	}
	for i := range 3 {
		name := fmt.Sprintf("cp-%d", i+1)
		c.Etcd.Members = append(c.Etcd.Members,
			view.Member{ID: fmt.Sprintf("a%d", i), Machine: name, Leader: i == 0, Healthy: "yes", DatabaseMiB: 40})
		c.ControlPlanes = append(c.ControlPlanes, view.Machine{
			Name: name, Role: "controlplane", Approved: true, Ready: true, Stage: "running", Talos: "v1.14.1", Etcd: "voter", Removable: &view.Plan{
				Verdict: v1alpha1.PlanBlocked, Reason: "BelowDeclaredCount",
				Message: "3 control planes are approved and 2 would remain, but the desired count is 3. Approve a replacement first",
			},
		})
	}
	web := c.Pools[1].Machines
	for i := 62; i < 90; i++ {
		web[i].Talos, web[i].Config, web[i].Doing, web[i].Since = "v1.13.9", "VersionDiffers", "WaitingForTurn", ago(50*time.Minute)
	}
	const blocked = "Node web-017 cannot be drained: pod shop/cart-0 is protected by PodDisruptionBudget shop/cart. Make another pod of " +
		"this budget ready, or change the budget. The eviction is retried every 15 seconds"
	web[16].Removable, web[16].Doing, web[16].Message, web[16].Stuck = nil, "DrainBlocked", blocked, true
	web[16].Ready = false
	web[16].Removal, web[16].Since = &view.Removal{
		Steps: []string{"Record", "Cordon", "Drain", "Reset", "DeleteNode", "Release"}, Step: "Drain", Since: ago(11 * time.Minute),
	}, ago(11*time.Minute)
	c.Problems = []view.Problem{{Object: "TalosMachine/web-017", Reason: "DrainBlocked", Message: blocked, Since: ago(11 * time.Minute)}}
	c.Operations = []view.Operation{{
		Name: "reboot-gpu", Kind: "Reboot", Phase: "Pending", Since: ago(5 * time.Minute), Plan: &view.Plan{
			Verdict: v1alpha1.PlanBlocked,
			Reason:  "WaitingForLock",
			Message: "The removal of TalosMachine web-017 has held the lock for 12 minutes.",
			WayOut:  "Resumes automatically when the lock is released.",
			Steps:   []string{"Cordon", "Drain", "Reboot", "Uncordon"},
		},
	}}
	for i, e := range []view.Event{
		{Object: "TalosMachine/web-017", Reason: "MachineRemovalWaits", Message: "DrainBlocked: " + blocked, Count: 3, Warning: true},
		{Object: "TalosMachine/web-017", Reason: "MachineRemoval", Message: "Cordoned Node web-017", Count: 1},
		{Object: "TalosOperation/reboot-gpu", Reason: "OperationWaits", Message: "Waiting for the cluster lock", Count: 1},
		{Object: "TalosMachine/web-062", Reason: "MachineUpgrade", Message: "The machine runs Talos v1.14.1 and is healthy", Count: 1},
		{Object: "TalosMachine/web-061", Reason: "MachineUpgrade", Message: "The machine runs Talos v1.14.1 and is healthy", Count: 1},
		{Object: "TalosCluster/prod", Reason: "UpdatedManifests", Message: "Updated CoreDNS, kube-proxy and other manifests from cp-1", Count: 1},
	} {
		e.At = *ago(time.Duration(i*3+1) * time.Minute)
		c.Events = append(c.Events, e)
	}
	return c
}
