package talosmachine

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/google/go-cmp/cmp"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
)

var rewrite = flag.Bool("rewrite", false, "write what is told now into testdata, to be reviewed as prose")

const (
	// outage is how long an API server is away: longer than a lock lives.
	outage = 10 * time.Minute
	// deadline is by when whoever could not renew a lock has stopped, before anybody else may take it: after four minutes,
	// and before five.
	deadline = 4*time.Minute + 30*time.Second
)

var errDown = errors.New("connection refused")

// A siege is a cluster of five control planes and a worker: cp-4 is being removed, cp-5 and w-1 wait for that. All that they
// say is written down.
type siege struct {
	*bench
	told *strings.Builder
}

// TestRemovalSurvivesLockFaults takes the lock of a removal away in every way, and an API server down for longer than a lock lives. No
// other machine is disturbed meanwhile, the removal ends, and what everybody says is held against testdata/lock.txt.
func TestRemovalSurvivesLockFaults(t *testing.T) {
	var told strings.Builder
	for _, s := range []struct {
		name string
		run  func(siege)
		left int // how often cp-4 is sent a leave
	}{
		{"ManagementDownInADrain", managementDownInADrain, 1},
		{"ManagementDownInALeave", func(s siege) { managementDownInALeave(s, false) }, 2},
		{"ManagementDownInALeaveThatHappens", func(s siege) { managementDownInALeave(s, true) }, 1},
		{"KubernetesDownInADrain", kubernetesDownInADrain, 1},
		{"KubernetesDownInALeave", kubernetesDownInALeave, 1},
		{"StolenInADrain", stolenInADrain, 1},
		{"StolenInALeave", stolenInALeave, 1},
		{"StolenForGood", stolenForGood, 1},
		{"DeletedByHandAfterTheLeave", deletedByHandAfterTheLeave, 1},
		{"LostBetweenLookAndCall", lostBetweenLookAndCall, 1},
	} {
		t.Run(s.name, func(t *testing.T) {
			b := siege{bench: newBench(t, 3, []string{"cp-1", "cp-2", "cp-3", "cp-4", "cp-5"}, []string{"w-1"}), told: &told}
			fmt.Fprintf(&told, "# %s\n", s.name)
			s.run(b)
			b.finish()
			if n := b.leaves("cp-4"); n != s.left {
				b.Violatedf("cp-4 was sent a leave %d times, want %d", n, s.left)
			}
		})
	}
	path := filepath.Join("testdata", "lock.txt")
	if *rewrite {
		if err := os.WriteFile(path, []byte(told.String()), 0o644); err != nil { //nolint:gosec // A text for everybody.
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), told.String()); diff != "" && !t.Failed() {
		t.Errorf("what people are told: -want, +got:\n%s", diff)
	}
}

// says writes down what the removals of machines say.
func (s siege) says(when string, machines ...string) {
	s.t.Helper()
	fmt.Fprintf(s.told, "%s:\n", when)
	for _, name := range machines {
		m := s.get(name)
		c := m.GetCondition(v1alpha1.TypeRemoval)
		if m.Status.AtProvider.Removal == nil {
			s.t.Fatalf("%s says nothing of its removal", name)
		}
		note := map[bool]string{true: " (past the point of no return)"}[m.Status.AtProvider.Removal.Irreversible]
		fmt.Fprintf(s.told, "  %s: %s %s%s\n    %s\n", name, c.Status, c.Reason, note, c.Message)
	}
	fmt.Fprintln(s.told)
}

// others are asked for as well, and look a few times. Nothing is done to them.
func (s siege) othersWait(when string) {
	s.t.Helper()
	if s.get("w-1").GetDeletionTimestamp() == nil {
		s.remove("cp-5")
		s.remove("w-1")
	}
	for range 3 {
		s.pass("cp-5")
		s.pass("w-1")
	}
	s.untouched("cp-5", "w-1")
	s.says(when, "cp-5", "w-1")
}

// untouched expects that nothing was done to those who wait.
func (s siege) untouched(names ...string) {
	s.t.Helper()
	for _, name := range names {
		if x := s.Machine(name); s.node(name).Spec.Unschedulable || x.Stage != "running" || x.Leaves > 0 {
			s.Violatedf("%s waits and was disturbed", name)
		}
	}
}

// hold gets the removal of cp-4 to where it is drained, and keeps it there; letGo has it go on.
func (s siege) hold() {
	s.t.Helper()
	s.annotate("cp-4", v1alpha1.AnnotationHoldPrefix+"storage", "replicas move")
	s.remove("cp-4")
	s.passUntil("cp-4", func() bool { return s.removalReason("cp-4") == reasons.Held })
}

func (s siege) letGo() {
	s.t.Helper()
	s.change("cp-4", func(m *v1alpha1.TalosMachine) { meta.RemoveAnnotations(m, v1alpha1.AnnotationHoldPrefix+"storage") })
}

// drainsForLong gets the removal of cp-4 into a drain that does not end before the pod is gone that is returned.
func (s siege) drainsForLong() (end func()) {
	s.t.Helper()
	pod := &corev1.Pod{
		Namespace: "apps", Name: "slow", DeletionTimestamp: new(metav1.Now()), Finalizers: []string{"example.org/slow"},
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "StatefulSet", Name: "slow", Controller: new(true)}},
		Spec:            corev1.PodSpec{NodeName: "cp-4"},
	}
	s.must(s.Kube.Tracker().Add(pod))
	s.remove("cp-4")
	s.passUntil("cp-4", func() bool { return s.removalReason("cp-4") == reasons.Drain })
	return func() {
		s.must(s.Kube.Tracker().Delete(corev1.SchemeGroupVersion.WithResource("pods"), "apps", "slow"))
	}
}

// leavesForLong gets the removal of cp-4 into a leave that does not end by itself.
func (s siege) leavesForLong() *fakecluster.Machine {
	s.t.Helper()
	x := s.Machine("cp-4")
	x.Leaving = make(chan struct{})
	s.remove("cp-4")
	s.passUntil("cp-4", func() bool { return s.background.Running(disruptionOf(s.get("cp-4"), purposeRemoval).String()) })
	// The leave, and both that watch over its lock: one that renews it, and one that ends the leave at the deadline.
	s.soon("cp-4 leaves", func() bool { return s.leaves("cp-4") == 1 && s.clock.Waiters() == 2 })
	return x
}

// down is an outage, in which everybody goes on looking. It lasts until the function that is returned is called.
func (s siege) down(management bool, d time.Duration) (up func()) {
	s.t.Helper()
	set := func(err error) {
		s.Lock()
		defer s.Unlock()
		if management {
			s.mgmtErr = err
		} else {
			s.KubeErr = err
		}
	}
	set(errDown)
	sent := len(s.sent())
	for spent := time.Duration(0); spent < d; spent += 3 * pass {
		for _, name := range []string{"cp-4", "cp-5", "w-1"} {
			s.pass(name)
		}
		if !management {
			s.soon("the lock is renewed", func() bool { return s.clock.Since(s.lease().Spec.RenewTime.Time) < time.Minute })
		}
	}
	if all := s.sent(); len(all) != sent {
		s.Violatedf("in the outage was sent %q", all[sent:])
	}
	return func() { set(nil) }
}

// seen has somebody who waits see the last renewal of the lock. It expires for him five minutes after that, and no sooner.
func (s siege) seen(by string) {
	s.t.Helper()
	fresh := func() bool { return s.clock.Since(s.lease().Spec.RenewTime.Time) < time.Minute }
	for range maxPasses {
		s.soon("the lock is renewed", fresh)
		last := s.lease().Spec.RenewTime
		if s.pass(by); fresh() && s.lease().Spec.RenewTime.Equal(last) {
			return
		}
	}
	s.t.Fatalf("%s never sees the last renewal of the lock", by)
}

// finish lets all three go, whoever is asked first.
func (s siege) finish() {
	s.t.Helper()
	all := []string{"w-1", "cp-5", "cp-4"}
	for range 2 * maxPasses {
		for _, name := range all {
			if s.get(name) != nil {
				s.pass(name)
			}
		}
		if c := s.cordoned(); len(c) > 1 {
			s.Violatedf("I3: more than one control plane is cordoned: %q", c)
		}
	}
	s.allRemoved(all...)
}

func managementDownInADrain(s siege) {
	end := s.drainsForLong()
	s.othersWait("while cp-4 is drained")
	s.down(true, outage)()
	for range 3 { // The lock has expired, and a worker may go meanwhile; another control plane may not.
		s.pass("cp-5")
		s.pass("w-1")
	}
	s.untouched("cp-5")
	s.says("after ten minutes without the management cluster, before cp-4 is looked at", "cp-5", "w-1")
	s.pass("cp-4")
	s.says("then", "cp-4")
	end()
}

// managementDownInALeave: nobody can renew the lock, so the call is given up before another may take it. Whether the
// machine left all the same is for the others to say.
func managementDownInALeave(s siege, happens bool) {
	x := s.leavesForLong()
	x.LeavesLate = happens
	s.othersWait("while cp-4 leaves etcd")
	s.seen("w-1")
	s.down(true, deadline)        // And it goes on, or the lock might be renewed after all.
	s.quiet("cp-4", s.background) // Or this is a failure.
	if _, listed := s.Members[x.Member]; listed == happens {
		s.t.Fatalf("the leave has happened: %t", !listed)
	}
	x.Leaving = nil
	s.down(true, outage-deadline)()
	s.othersWait("after ten minutes without the management cluster, before cp-4 is looked at")
	s.pass("cp-4")
	s.says("then", "cp-4")
}

func kubernetesDownInADrain(s siege) {
	end := s.drainsForLong()
	s.othersWait("while cp-4 is drained")
	s.down(false, outage)()
	s.says("after ten minutes without the cluster's Kubernetes API", "cp-4", "cp-5", "w-1")
	end()
}

func kubernetesDownInALeave(s siege) {
	x := s.leavesForLong()
	s.othersWait("while cp-4 leaves etcd")
	s.down(false, outage)()
	s.says("after ten minutes without the cluster's Kubernetes API", "cp-4", "cp-5", "w-1")
	close(x.Leaving)
	s.quiet("cp-4", s.background)
	x.Leaving = nil
}

// lease of the cluster, to be created if it has no version yet.
func (s siege) lease() *coordinationv1.Lease {
	s.t.Helper()
	l := &coordinationv1.Lease{Namespace: namespace, Name: clusterlock.LeaseName(clusterName)}
	s.must(client.IgnoreNotFound(s.mgmt.Get(context.Background(), client.ObjectKeyFromObject(l), l)))
	return l
}

// steal writes another holder into the Lease, and nobody knows who that is. If it says that there is only forward, it keeps the
// lock for good.
func (s siege) steal(forGood bool) {
	s.t.Helper()
	ctx, l := context.Background(), s.lease()
	if l.ResourceVersion == "" {
		s.must(s.mgmt.Create(ctx, l))
	}
	l.Annotations, l.Spec.HolderIdentity = nil, new("somebody")
	if forGood {
		l.Annotations = map[string]string{"clusterlock.ichor.maesh.dev/irreversible": "true"}
	}
	s.must(s.mgmt.Update(ctx, l))
}

func stolenInADrain(s siege) {
	s.hold()
	s.steal(false)
	s.letGo()
	for range 4 {
		s.pass("cp-4")
	}
	s.othersWait("while somebody has the lock")
	s.says("and", "cp-4")
	if s.leaves("cp-4") > 0 {
		s.Violatedf("I7: cp-4 was sent a leave without the lock")
	}
	s.clock.Step(outage)
}

// stolenInALeave: the call is given up at the next renewal, and nothing follows it.
func stolenInALeave(s siege) {
	x := s.leavesForLong()
	x.LeavesLate = true
	s.steal(false)
	for range 6 { // A renewal is due each minute.
		s.pass("cp-4")
	}
	s.quiet("cp-4", s.background)
	x.Leaving = nil
	s.othersWait("while somebody has the lock, and cp-4 has left etcd")
	sent := len(s.sent())
	for range 3 {
		s.pass("cp-4")
	}
	s.says("and", "cp-4")
	if all := s.sent(); len(all) != sent {
		s.Violatedf("I7: without the lock was sent %q", all[sent:])
	}
	s.clock.Step(outage)
}

func deletedByHandAfterTheLeave(s siege) {
	s.remove("cp-4")
	s.passUntil("cp-4", func() bool { return count(s.sent(), "LeaveEtcd") > 0 })
	s.must(s.mgmt.DeleteAllOf(context.Background(), &coordinationv1.Lease{}, client.InNamespace(namespace)))
	s.remove("cp-5")
	for range 4 {
		s.pass("cp-5")
	}
	s.untouched("cp-5")
	s.says("the lock of a removal that is half done was deleted by hand", "cp-5")
	s.steal(false)
	s.pass("cp-4")
	s.says("and somebody takes it", "cp-4")
	s.remove("w-1")
	s.clock.Step(outage)
}

// lostBetweenLookAndCall: the lock is taken by somebody else while the survey is made.
func lostBetweenLookAndCall(s siege) {
	s.hold()
	s.letGo()
	s.remove("cp-5")
	s.remove("w-1")
	s.Kube.PrependReactor("list", "nodes", func(clienttesting.Action) (bool, runtime.Object, error) {
		s.steal(false)
		return false, nil, nil
	})
	s.pass("cp-4")
	s.Kube.ReactionChain = slices.Delete(s.Kube.ReactionChain, 0, 1)
	s.says("the lock is lost between look and call", "cp-4")
	if s.leaves("cp-4") > 0 {
		s.Violatedf("I7: cp-4 was sent a leave without the lock")
	}
	s.pass("cp-4")
	s.says("and then", "cp-4")
	s.clock.Step(outage)
}

// stolenForGood: the thief says that there is only forward, so that the lock does not expire. A person does what is said.
func stolenForGood(s siege) {
	s.hold()
	s.steal(true)
	s.letGo()
	s.pass("cp-4")
	s.clock.Step(outage)
	s.pass("cp-4")
	s.othersWait("while somebody has the lock for good")
	s.says("and", "cp-4")
	s.loseLock()
}

// TestMachineWithoutWorkLeavesLockQueue: a machine that is in line for the lock, and has nothing left to do, gets out of the way of others.
func TestMachineWithoutWorkLeavesLockQueue(t *testing.T) {
	b := newConfigured(t, four[:3], []string{"w-1", "w-2"})
	key := types.NamespacedName{Namespace: namespace, Name: clusterlock.LeaseName(clusterName)}
	locks, held := clusterlock.New(b.mgmt, b.mgmt, b.clock), (*clusterlock.HeldError)(nil)
	other := clusterlock.Holder{Kind: "TalosMachine", Name: "w-2", UID: "w-2", Purpose: "something"}
	_, err := locks.Join(t.Context(), key, other, 2)
	b.must(err)
	if _, err := locks.Acquire(t.Context(), key, holderOf(b.get("w-1"), purposeConfig)); !errors.As(err, &held) {
		t.Fatalf("w-1 is not in line: %v", err)
	}
	b.pass("w-1")
	now, err := locks.Peek(t.Context(), key)
	if err != nil || len(now.Waiting) > 0 || now.Holder.Name != "w-2" {
		t.Errorf("%v; the lock: %+v", err, now)
	}
	if sent := b.sent(); len(sent) > 0 {
		t.Errorf("sent: %q", sent)
	}
}
