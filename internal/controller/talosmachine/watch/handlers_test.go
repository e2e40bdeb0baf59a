package watch

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/google/go-cmp/cmp"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	clientfake "sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// fleet is a cache with the machines of three clusters and one of none, of which two have the same name.
func fleet(t *testing.T) finder {
	t.Helper()
	machine := func(ns, name, cluster string, waits xpv2.ConditionType) client.Object {
		m := &v1alpha1.TalosMachine{Namespace: ns, Name: name}
		if cluster != "" {
			m.Spec.ForProvider.ClusterRef = &v1alpha1.ClusterReference{Name: cluster}
		}
		if waits != "" {
			m.SetConditions(xpv2.Condition{Type: waits, Status: corev1.ConditionFalse, Reason: reasons.WaitingForLock})
		}
		return m
	}
	return findsAmong(t,
		machine(namespace, "holds-it", clusterName, ""),
		machine(namespace, "removal-waits", clusterName, v1alpha1.TypeRemoval),
		machine(namespace, "reboot-waits", clusterName, v1alpha1.TypeConfigApplied),
		machine(namespace, "of-another", "another", v1alpha1.TypeRemoval),
		machine(namespace, "of-none", "", v1alpha1.TypeRemoval),
		machine("elsewhere", "of-a-namesake", clusterName, v1alpha1.TypeRemoval),
	)
}

// findsAmong has these machines in its cache.
func findsAmong(t *testing.T, machines ...client.Object) finder {
	t.Helper()
	s := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(s); err != nil {
		t.Fatal(err)
	}
	c := clientfake.NewClientBuilder().WithScheme(s).WithObjects(machines...).Build()
	return newFinder(c, kit.Informers{From: c})
}

// wakes tells whom an event wakes: a create if there was nothing before, a delete if there is nothing after, else an update.
func wakes(h handler.EventHandler, p predicate.Predicate, before, after client.Object) []string {
	q := priorityqueue.New[reconcile.Request]("")
	defer q.ShutDown()
	ctx := context.Background()
	switch {
	case before == nil:
		if e := (event.CreateEvent{Object: after}); p.Create(e) {
			h.Create(ctx, e, q)
		}
	case after == nil:
		if e := (event.DeleteEvent{Object: before}); p.Delete(e) {
			h.Delete(ctx, e, q)
		}
	default:
		if e := (event.UpdateEvent{ObjectOld: before, ObjectNew: after}); p.Update(e) {
			h.Update(ctx, e, q)
		}
	}
	var names []string
	for q.Len() > 0 {
		r, _ := q.Get()
		names = append(names, r.Name)
	}
	slices.Sort(names)
	return names
}

// TestLockReleaseEnqueuesWaiters: those who wait for it, when it is free, and nobody else: one that gave it back itself would take it
// again at once, and so forever.
func TestLockReleaseEnqueuesWaiters(t *testing.T) {
	lease := func(holder string) client.Object {
		return &coordinationv1.Lease{
			Namespace: namespace, Labels: map[string]string{v1alpha1.LabelCluster: clusterName},
			Spec: coordinationv1.LeaseSpec{HolderIdentity: new(holder)},
		}
	}
	waiting := []string{"reboot-waits", "removal-waits"}
	cases := map[string]struct {
		reason        string
		before, after client.Object
		want          []string
	}{
		"Released":   {reason: "A lock that is given back is for those who wait.", before: lease("one"), after: lease(""), want: waiting},
		"Deleted":    {reason: "A lock that a person took away is free as well.", before: lease("one"), want: waiting},
		"Taken":      {reason: "There is nothing to be had.", before: lease(""), after: lease("one")},
		"Renewed":    {reason: "It is held as before, a minute later.", before: lease("one"), after: lease("one")},
		"HandedOver": {reason: "Somebody else was faster.", before: lease("one"), after: lease("two")},
		"First":      {reason: "It is made by who takes it.", after: lease("one")},
		"FreeAsEver": {reason: "Nobody waits for what nobody had.", before: lease(""), after: lease("")},
		"OfNoCluster": {
			reason: "A Lease of something else is nobody's lock.",
			before: &coordinationv1.Lease{Namespace: namespace},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(tc.want, wakes(fleet(t).lockWaitersHandler(), lockReleased(), tc.before, tc.after)); diff != "" {
				t.Errorf("\n%s\nwoken: -want, +got:\n%s", tc.reason, diff)
			}
		})
	}
}

// TestClusterChangeEnqueuesItsMachines: all of its machines, and those of no other.
func TestClusterChangeEnqueuesItsMachines(t *testing.T) {
	c := &v1alpha1.TalosCluster{Namespace: namespace, Name: clusterName}
	want := []string{"holds-it", "reboot-waits", "removal-waits"}
	if diff := cmp.Diff(want, wakes(fleet(t).clusterHandler(), predicate.Funcs{}, c, c)); diff != "" {
		t.Errorf("woken: -want, +got:\n%s", diff)
	}
}

// TestRecordsEnqueueNoWorker checks that a removal or a snapshot does not cause a reconcile of thousands of workers.
func TestRecordsEnqueueNoWorker(t *testing.T) {
	var all []client.Object
	for name, role := range map[string]v1alpha1.MachineRole{"cp-1": v1alpha1.RoleControlPlane, "w-1": v1alpha1.RoleWorker} {
		m := &v1alpha1.TalosMachine{Namespace: namespace, Name: name}
		m.Spec.ForProvider.Role, m.Spec.ForProvider.ClusterRef = role, &v1alpha1.ClusterReference{Name: clusterName}
		all = append(all, m)
	}
	for key, want := range map[string]string{
		v1alpha1.AnnotationCheckpoint: "", v1alpha1.AnnotationRemovedNodes: "", v1alpha1.AnnotationSnapshot: "cp-1",
		v1alpha1.AnnotationRotation: "cp-1 w-1",
	} {
		was := &v1alpha1.TalosCluster{Namespace: namespace, Name: clusterName}
		is := was.DeepCopy()
		is.Annotations = map[string]string{v1alpha1.AnnotationRemovedMachines: "uid", key: "new"}
		if got := strings.Join(wakes(findsAmong(t, all...).clusterHandler(), predicate.Funcs{}, was, is), " "); got != want {
			t.Errorf("%s enqueues %q, want %q", key, got, want)
		}
	}
}

// TestWorkersAreEnqueuedLast: a cluster of thousands must not keep its control planes, who go first, or a machine that changes meanwhile.
func TestWorkersAreEnqueuedLast(t *testing.T) {
	var all []client.Object
	for _, name := range []string{"w-3", "cp-2", "w-1", "cp-1", "w-2"} {
		m := &v1alpha1.TalosMachine{Namespace: namespace, Name: name}
		m.Spec.ForProvider.Role, m.Spec.ForProvider.ClusterRef = v1alpha1.RoleWorker, &v1alpha1.ClusterReference{Name: clusterName}
		if strings.HasPrefix(name, "cp") {
			m.Spec.ForProvider.Role = v1alpha1.RoleControlPlane
		}
		all = append(all, m)
	}
	q := priorityqueue.New[reconcile.Request]("test")
	defer q.ShutDown()
	for _, name := range []string{"w-2", "w-3", "w-1"} { // Their next polls.
		r := reconcile.Request{Namespace: namespace, Name: name}
		q.AddWithOpts(priorityqueue.AddOpts{After: time.Hour, Priority: ptr.To(handler.LowPriority)}, r)
	}
	was := &v1alpha1.TalosCluster{Namespace: namespace, Name: clusterName, ResourceVersion: "1"}
	is := was.DeepCopy()
	is.ResourceVersion = "2"
	findsAmong(t, all...).clusterHandler().Update(t.Context(), event.UpdateEvent{ObjectOld: was, ObjectNew: is}, q)
	q.Add(reconcile.Request{Name: "changes-meanwhile"})
	var got []string
	for range 6 {
		r, _ := q.Get()
		got = append(got, r.Name)
	}
	if want := []string{"cp-1", "cp-2", "changes-meanwhile", "w-1", "w-2", "w-3"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestRolloutEnqueuesNextMachines: a machine that is done wakes who may be changed next, and not all who wait.
func TestRolloutEnqueuesNextMachines(t *testing.T) {
	machine := func(name string, role v1alpha1.MachineRole, waits bool) *v1alpha1.TalosMachine {
		m := &v1alpha1.TalosMachine{Namespace: namespace, Name: name}
		m.Spec.ForProvider.Role, m.Spec.ForProvider.ClusterRef = role, &v1alpha1.ClusterReference{Name: clusterName}
		if waits {
			m.SetConditions(xpv2.Condition{Type: v1alpha1.TypeConfigApplied, Status: corev1.ConditionFalse, Reason: reasons.WaitingForTurn})
		}
		return m
	}
	all := []client.Object{machine("cp-1", v1alpha1.RoleControlPlane, true), machine("cp-2", v1alpha1.RoleControlPlane, false)}
	for i := range 50 {
		all = append(all, machine(fmt.Sprintf("w-%02d", i), v1alpha1.RoleWorker, i > 0))
	}
	cache := &dropping{}
	wakesUp := findsAmong(t, all...).rolloutHandler(cache)
	is := machine("w-00", v1alpha1.RoleWorker, false)
	was := is.DeepCopy()
	was.Status.AtProvider.Config.State = v1alpha1.ConfigTrying
	for _, done := range []v1alpha1.ConfigState{v1alpha1.ConfigInSync, v1alpha1.ConfigVersionDiffers} {
		is.Status.AtProvider.Config.State = done
		woken := wakes(wakesUp, rolloutProgressed(), was, is)
		if len(woken) < 2 || len(woken) > 3 || woken[0] != "cp-1" || woken[1] != "w-01" {
			t.Errorf("%s: woken: %q, want cp-1, w-01 and at most one more", done, woken)
		}
	}
	if cache.times == 0 {
		t.Error("the next machine decides on a cached state in which the previous one has not finished")
	}
	for name, states := range map[string][2]v1alpha1.ConfigState{
		"Begins": {v1alpha1.ConfigDrifted, v1alpha1.ConfigTrying}, "Rests": {v1alpha1.ConfigInSync, v1alpha1.ConfigInSync},
	} {
		was.Status.AtProvider.Config.State, is.Status.AtProvider.Config.State = states[0], states[1]
		if woken := wakes(wakesUp, rolloutProgressed(), was, is); len(woken) > 0 {
			t.Errorf("%s: woken: %q", name, woken)
		}
	}
	was.Status.AtProvider.Config.State, is.Status.AtProvider.Config.State = v1alpha1.ConfigInSync, v1alpha1.ConfigInSync
	is.Status.AtProvider.Config.ClusterGeneration++
	if woken := wakes(wakesUp, rolloutProgressed(), was, is); len(woken) == 0 {
		t.Error("nobody is woken by a machine that has nothing to change, and was to go first")
	}
	was = machine("w-00", v1alpha1.RoleWorker, true)
	if woken := wakes(wakesUp, rolloutProgressed(), was, machine("w-00", v1alpha1.RoleWorker, false)); len(woken) == 0 {
		t.Error("nobody is woken by a machine that has its turn: the next minute has room for more")
	}
	if woken := wakes(wakesUp, rolloutProgressed(), was, was); len(woken) > 0 {
		t.Errorf("a machine that waits on wakes %q, who wait as well", woken)
	}
}

// TestDuplicateEnqueuesOriginalMachine: the machine that was there first, once. Both are blocked from then on, and would wake each other for ever.
func TestDuplicateEnqueuesOriginalMachine(t *testing.T) {
	fine := pinned("twin", "uuid-1")
	cache := survey.NewWith(
		nil,
		kit.Unindexed{Reader: findsAmong(t, pinned("w-1", "uuid-1"), pinned("w-2", "uuid-2")).cached},
		nil,
		nil,
	).Cache()
	blocked := fine.DeepCopy()
	blocked.SetConditions(xpv2.Condition{Type: v1alpha1.TypeReachable, Status: corev1.ConditionFalse, Reason: reasons.DuplicateUUID})
	if got := wakes(duplicateHandler(cache), predicate.Funcs{}, fine, blocked); !slices.Equal(got, []string{"w-1"}) {
		t.Errorf("a twin that was found wakes %q", got)
	}
	if got := wakes(duplicateHandler(cache), predicate.Funcs{}, blocked, blocked); len(got) > 0 {
		t.Errorf("a twin that was known wakes %q", got)
	}
}
