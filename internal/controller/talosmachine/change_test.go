package talosmachine

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
)

// patchAll declares, for all machines, what Talos changes without a reboot.
func (b *bench) patchAll(value string) {
	b.t.Helper()
	b.editCluster(func(c *v1alpha1.TalosCluster) {
		c.Spec.ForProvider.ConfigPatches = []v1alpha1.ClusterConfigPatch{{
			Scope: v1alpha1.PatchScopeAll, Inline: "machine:\n  sysctls:\n    vm.swappiness: \"" + value + "\"",
		}}
	})
}

func (b *bench) editCluster(edit func(c *v1alpha1.TalosCluster)) {
	b.t.Helper()
	c := &v1alpha1.TalosCluster{}
	b.must(b.mgmt.Get(context.Background(), types.NamespacedName{Namespace: namespace, Name: clusterName}, c))
	edit(c)
	c.Generation++ // As a real API server counts.
	b.must(b.mgmt.Update(context.Background(), c))
}

// passAll passes over machines in turns until something is the case, or for long.
func (b *bench) passAll(names []string, is func() bool) {
	for range maxPasses {
		if is() {
			return
		}
		for _, name := range names {
			b.pass(name)
		}
	}
}

// has names the machines that run a configuration with this in it.
func (b *bench) has(value string) []string {
	var names []string
	for _, x := range b.Machines {
		if bytes.Contains(x.Active, []byte(`vm.swappiness: "`+value+`"`)) { // Its keys are random, and may hold any number.
			names = append(names, x.Name)
		}
	}
	return names
}

// TestChangesWithoutRebootAreSequential: each next machine is changed when the one before it has been seen to work.
func TestChangesWithoutRebootAreSequential(t *testing.T) {
	all := append(slices.Clone(four[:3]), "w-1", "w-2")
	b := newConfigured(t, four[:3], all[3:])
	changed := map[string]time.Time{}
	b.OnConfig = func(x *fakecluster.Machine) { changed[x.Name] = b.clock.Now() }
	b.patchAll("17")
	b.passAll(all, func() bool { return len(b.has("17")) == len(all) && b.lockHolder() == nil })
	if got := b.has("17"); !slices.Equal(got, all) || b.lockHolder() != nil {
		t.Fatalf("changed: %q, lock: %v; sent: %q", got, b.lockHolder(), b.sent())
	}
	var times []time.Time
	for _, at := range changed {
		times = append(times, at)
	}
	slices.SortFunc(times, time.Time.Compare)
	for i := range times[1:] {
		if gap := times[i+1].Sub(times[i]); gap < 2*pass {
			t.Errorf("two machines were changed within %s: %v", gap, changed)
		}
	}
}

// TestWorkersAreChangedConcurrently: as many as the percentage allows, and never more.
func TestWorkersAreChangedConcurrently(t *testing.T) {
	all := []string{"cp-1", "w-1", "w-2", "w-3", "w-4", "w-5", "w-6"}
	b := newConfigured(t, all[:1], all[1:])
	c := b.cluster()
	c.Spec.ForProvider.Rollout.MaxUnavailable = new(intstr.FromString("50%"))
	b.must(b.mgmt.Update(t.Context(), c))
	b.patchAll("17")
	most := 0
	for range maxPasses {
		for _, name := range all {
			b.pass(name)
			if h := b.lockHolder(); h != nil {
				most = max(most, 1+len(h.Others))
			}
		}
		if len(b.has("17")) == len(all) {
			break
		}
	}
	if got := b.has("17"); len(got) != len(all) || most != 3 {
		t.Errorf("changed: %q, at most %d at the same time, want all, and 3 of the 6 workers", got, most)
	}
}

// TestLowerMaxUnavailableAppliesImmediately: a lower maxUnavailable counts at once, also for a pass that has seen the higher one.
func TestLowerMaxUnavailableAppliesImmediately(t *testing.T) {
	b := newConfigured(t, four[:1], []string{"w-1", "w-2", "w-3"})
	limit := func(n int32) {
		b.editCluster(func(c *v1alpha1.TalosCluster) {
			c.Spec.ForProvider.Rollout.MaxUnavailable = new(intstr.FromInt32(n))
		})
	}
	limit(3)
	b.patchAll("17")
	b.inSync("cp-1")
	b.inSync("w-1")
	b.passUntil("w-2", func() bool { return b.lockHolder() != nil })
	m := b.get("w-3")
	e, err := b.conn.open(t.Context(), m)
	b.must(err)
	_, err = e.Observe(t.Context(), m)
	b.must(err)
	limit(1)
	b.pass("cp-1") // Nobody waits for it.
	_, err = e.Update(t.Context(), m)
	if has := b.has("17"); err != nil || e.observed.maxConcurrent != 3 || slices.Contains(has, "w-3") {
		t.Errorf("%v; it saw a limit of %d, and changed are %q", err, e.observed.maxConcurrent, has)
	}
}

// TestSurveysAreShared: a change of many workers asks the control planes before each of them is changed and before it keeps that, and all who
// wait or watch share what they see. Otherwise hundreds would keep them busy.
func TestSurveysAreShared(t *testing.T) {
	const workers = 12
	all := []string{"cp-1"}
	for i := range workers {
		all = append(all, fmt.Sprintf("w-%d", i+1))
	}
	b := newConfigured(t, all[:1], all[1:])
	b.editCluster(func(c *v1alpha1.TalosCluster) {
		c.Spec.ForProvider.Rollout.MaxUnavailable = new(intstr.FromInt32(workers / 2))
	})
	b.patchAll("17")
	b.passUntil("cp-1", func() bool {
		return b.condition("cp-1", v1alpha1.TypeConfigApplied).Status == corev1.ConditionTrue && b.lockHolder() == nil
	})
	looks := 0
	b.Kube.PrependReactor("list", "nodes", func(clienttesting.Action) (bool, runtime.Object, error) {
		looks++
		return false, nil, nil
	})
	rounds := 0
	for ; rounds < maxPasses && (!slices.Equal(b.has("17"), all) || b.lockHolder() != nil); rounds++ {
		for _, name := range all { // In the same moment, as many workers of one provider do.
			req := reconcile.Request{Namespace: namespace, Name: name}
			if _, err := b.reconciler.Reconcile(t.Context(), req); err != nil {
				t.Fatal(err)
			}
		}
		b.Settle()
		b.clock.Step(pass)
	}
	t.Logf("%d workers took %d rounds and %d looks", workers, rounds, looks)
	if !slices.Equal(b.has("17"), all) || looks > 2*workers+2*rounds {
		t.Errorf("changed: %q, in %d rounds with %d looks", b.has("17"), rounds, looks)
	}
}

// TestABrokenChangeReachesOneMachine: what breaks the first machine reaches no second one, however long that takes and after it went back,
// and the correction reaches that machine first.
func TestABrokenChangeReachesOneMachine(t *testing.T) {
	cases := map[string]struct {
		reason string
		breaks func(b *bench, x *fakecluster.Machine)
		// retries is true if a person has the same tried again, else the declaration is corrected.
		retries bool
	}{
		"Unready": {
			reason: "Talos says that a service does not come up.",
			breaks: func(_ *bench, x *fakecluster.Machine) { x.Unready = true },
		},
		"NodeNotReady": {
			reason: "Kubernetes has not heard of the kubelet since.",
			breaks: func(b *bench, x *fakecluster.Machine) { b.SetNodeReady(x.Name, corev1.ConditionFalse) },
		},
		"CutOff": {
			reason: "It does not answer any more, and its lock does not expire.",
			breaks: func(_ *bench, x *fakecluster.Machine) { x.Unreachable = true }, retries: true,
		},
	}
	all := append(slices.Clone(four[:3]), "w-1", "w-2")
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			b := newConfigured(t, four[:3], all[3:])
			broken := ""
			for _, name := range all {
				b.change(name, func(m *v1alpha1.TalosMachine) { m.Generation = 3 })
			}
			b.editCluster(func(c *v1alpha1.TalosCluster) { c.Generation = 6 })
			b.OnConfig = func(x *fakecluster.Machine) {
				broken = x.Name
				tc.breaks(b, x)
			}
			b.patchAll("17")
			for range 10 { // more than ten minutes, in which a lock that nobody renews would have expired
				for _, name := range all {
					b.pass(name)
				}
			}
			if got := b.has("17"); len(got) != 1 {
				t.Fatalf("\n%s\nthe change reached %q; sent: %q", tc.reason, got, b.sent())
			}
			for _, name := range all {
				if c := b.condition(
					name,
					v1alpha1.TypeConfigApplied,
				); c.Status == corev1.ConditionTrue ||
					(name != broken && !strings.Contains(c.Message, broken)) {
					t.Errorf("%s does not say for which machine it waits: %+v", name, c)
				}
			}
			b.Machine(broken).GoBack()
			b.SetNodeReady(broken, corev1.ConditionTrue)
			b.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Rollout.AcceptDowntime = true }) // Corrects nothing.
			for range 3 {
				for _, name := range all {
					b.pass(name)
				}
			}
			if got, n := b.has("17"), count(b.sent(), "TryConfig"); len(got) > 0 || n != 1 {
				t.Errorf("\n%s\nafter it went back the change reached %q; sent: %q", tc.reason, got, b.sent())
			}
			b.wantReason(broken, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.Reverted)
			for _, name := range all {
				want := broken + " was unhealthy with the desired configuration (TalosCluster generation 8, TalosMachine generation 3)"
				if c := b.condition(name, v1alpha1.TypeConfigApplied); !strings.HasPrefix(c.Message, want) {
					t.Errorf("%s does not say which revision failed: %s", name, c.Message)
				}
			}
			if h := b.lockHolder(); h != nil {
				t.Errorf("the lock is still held: %v", h)
			}

			var order []string
			b.OnConfig = func(x *fakecluster.Machine) { order = append(order, x.Name) }
			want := "18"
			if tc.retries {
				want = "17"
				b.change(broken, func(m *v1alpha1.TalosMachine) {
					meta.AddAnnotations(m, map[string]string{v1alpha1.AnnotationRetry: "today"})
				})
			} else {
				b.patchAll(want)
			}
			b.passAll(all, func() bool { return len(b.has(want)) == len(all) })
			if got := b.has(want); !slices.Equal(got, all) || order[0] != broken {
				t.Errorf("corrected: %q, first %q, want %q first", got, order, broken)
			}
		})
	}
}

// TestChangesWithoutACNI checks that a Node which was NotReady before a change does not fail the change.
func TestChangesWithoutACNI(t *testing.T) {
	all := append(slices.Clone(four[:3]), "w-1")
	for name, change := range map[string]func(b *bench){
		"WithoutReboot": func(b *bench) { b.patchAll("17") },
		"WithReboot":    func(b *bench) { b.needReboot("cp-2"); b.needReboot("w-1") },
		"NodeLabel":     func(b *bench) { b.setWorkerRole("w-1") },
		"TalosUpgrade":  func(b *bench) { b.declareVersions("v1.13.10", "v1.35.4") },
	} {
		t.Run(name, func(t *testing.T) {
			b := newConfigured(t, four[:3], all[3:])
			for _, name := range all {
				b.SetNodeReady(name, corev1.ConditionFalse)
			}
			change(b)
			b.passAll(all, func() bool { return len(b.sent()) > 0 && b.allApplied(all) })
			if !b.allApplied(all) || len(b.sent()) == 0 {
				t.Errorf("the change does not finish; sent: %q", b.sent())
			}
		})
	}
}

// setWorkerRole adds a label that the provider sets on the Node, because the kubelet may not.
func (b *bench) setWorkerRole(name string) {
	b.change(name, func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.Node.Labels = map[string]string{"node-role.kubernetes.io/worker": ""}
	})
}

func (b *bench) allApplied(names []string) bool {
	return b.lockHolder() == nil && !slices.ContainsFunc(names, func(name string) bool {
		return b.condition(name, v1alpha1.TypeConfigApplied).Status != corev1.ConditionTrue
	})
}

// TestHealthMustNotGetWorse checks the changes that must fail although the Node was NotReady when they were sent.
func TestHealthMustNotGetWorse(t *testing.T) {
	noCNI := func(b *bench) { b.SetNodeReady("w-1", corev1.ConditionFalse) }
	for name, tc := range map[string]struct {
		before func(b *bench)
		breaks func(b *bench, x *fakecluster.Machine)
	}{
		"KubeletFails":       {noCNI, func(_ *bench, x *fakecluster.Machine) { x.Unready = true }},
		"KubeletUnreachable": {noCNI, func(b *bench, x *fakecluster.Machine) { b.SetNodeReady(x.Name, corev1.ConditionUnknown) }},
		"CorrectionDoesNotHelp": {func(b *bench) {
			b.OnConfig = func(*fakecluster.Machine) { noCNI(b) }
			b.patchMachine("w-1", "machine: {sysctls: {vm.swappiness: \"1\"}}")
			b.passUntil("w-1", func() bool { return len(b.has("1")) > 0 })
		}, func(*bench, *fakecluster.Machine) {}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newConfigured(t, four[:1], []string{"w-1"})
			b.pass("cp-1")
			tc.before(b)
			b.OnConfig = func(x *fakecluster.Machine) { tc.breaks(b, x) }
			b.patchMachine("w-1", "machine: {sysctls: {vm.swappiness: \"2\"}}")
			for range 10 {
				b.pass("w-1")
			}
			if r, err := b.get("w-1").ChangeRecord(); err != nil || len(b.has("2")) != 1 || r.Outcome != "" {
				t.Errorf("the change must be tried and not confirmed: %+v, %v; sent: %q", r, err, b.sent())
			}
		})
	}
}

// TestAChangedMachineIsWatched: what it tells right after a change may still be from before, so the lock is kept a while longer.
func TestAChangedMachineIsWatched(t *testing.T) {
	b := newConfigured(t, four[:1], []string{"w-1"})
	b.change("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Node.Labels = map[string]string{"rack": "r1"} })
	b.passUntil("w-1", func() bool { return len(b.sent()) > 0 })
	b.pass("w-1")
	if b.lockHolder() == nil {
		t.Error("the lock was given back as soon as the machine had its configuration")
	}
	b.pass("w-1") // It is kept.
	b.pass("w-1")
	if h := b.lockHolder(); h != nil {
		t.Errorf("the machine works, and the lock is still held: %v", h)
	}
}

// TestWatchPeriodStartsAtTryApply: a machine that had the lock long before it was changed is watched for as long as any other.
func TestWatchPeriodStartsAtTryApply(t *testing.T) {
	b := newConfigured(t, four[:1], []string{"w-1"})
	b.inSync("w-1")
	b.patchAll("17")
	b.inSync("cp-1") // Or the worker would give the lock back.
	b.forget()
	m := b.get("w-1")
	_, err := b.conn.locks.AcquireDisruptiveLock(t.Context(), m.ClusterKey(), holderOf(m, purposeConfig), disruption.NotExempt, 0)
	b.must(err)
	b.clock.Step(b.conn.drift.Settle)
	b.passUntil("w-1", func() bool { return len(b.sent()) > 0 })
	b.pass("w-1")
	if r, err := b.get("w-1").ChangeRecord(); err != nil || r.Outcome != "" {
		t.Errorf("the change was kept at the first look: %+v (%v)", r, err)
	}
	b.inSync("w-1")
}

// TestChangeSurvivesCrashes kills the provider after each write of a change that needs no reboot, and of one that breaks the machine.
func TestChangeSurvivesCrashes(t *testing.T) {
	begin := func(t *testing.T) *bench {
		b := newConfigured(t, four[:3], nil)
		b.change("cp-2", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Node.Labels = map[string]string{"rack": "r1"} })
		return b
	}
	t.Run("Works", func(t *testing.T) {
		sweep{
			victim: "cp-2", begin: begin, finish: func(b *bench) { b.inSync("cp-2") },
			check: func(b *bench) {
				if r, err := b.get("cp-2").ChangeRecord(); err != nil || r.Outcome != v1alpha1.ChangeKept {
					b.Violatedf("the machine works with its change, and the record says %+v (%v)", r, err)
				}
			},
		}.run(t)
	})
	t.Run("Breaks", func(t *testing.T) {
		sweep{
			victim: "cp-2",
			begin: func(t *testing.T) *bench {
				b := begin(t)
				b.OnConfig = func(x *fakecluster.Machine) { x.Unready = true }
				return b
			},
			finish: func(b *bench) {
				broken := 0
				for range maxPasses {
					b.pass("cp-2")
					b.startAgain()
					if b.condition("cp-2", v1alpha1.TypeConfigApplied).Reason == reasons.Reverted && b.lockHolder() == nil {
						return
					}
					if b.Machine("cp-2").Unready {
						broken++
					}
					if broken > tryIntervals {
						broken = 0
						b.Machine("cp-2").GoBack()
					}
				}
				b.t.Fatalf("the machine is not given up: %+v; sent: %q", b.get("cp-2").Status.Conditions, b.sent())
			},
			check: func(b *bench) {
				if n := count(b.sent(), "TryConfig"); n > 2 { // The answer to the first one may have been lost.
					b.Violatedf("a change that breaks the machine was sent %d times", n)
				}
			},
		}.run(t)
	})
}
