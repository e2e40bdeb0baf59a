package taloscluster

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
)

// TestRolloutObservation follows one rollout through its passes, as people see it in status and in the columns of kubectl.
func TestRolloutObservation(t *testing.T) {
	c := newCluster()
	declare := func(generation int64, talos string) func(*facts.Cluster) {
		return func(*facts.Cluster) { c.Generation, c.Spec.ForProvider.Versions.Talos = generation, talos }
	}
	runs := func(i int, talos string) func(*facts.Cluster) {
		return func(f *facts.Cluster) {
			f.Machines[i].Live = facts.Of(facts.Live{Mode: facts.Configured, TalosVersion: facts.Of(talos)})
			f.Machines[i].Config = facts.Config{Compared: c.Generation, Pending: talos != c.Spec.ForProvider.Versions.Talos}
		}
	}
	took := func(i int, minutes int) func(*facts.Cluster) {
		return func(f *facts.Cluster) {
			f.Machines[i].Config.Changed = testNow.Add(time.Duration(i) * time.Minute)
			f.Machines[i].Config.Took = time.Duration(minutes) * time.Minute
		}
	}
	const older, newer = "v1.13.9", "v1.14.1"
	since := metav1.NewTime(testNow.Add(time.Minute)).Rfc3339Copy()
	again := metav1.NewTime(testNow.Add(5 * time.Minute)).Rfc3339Copy()
	for minute, pass := range []struct {
		reason string
		is     []func(*facts.Cluster)
		lock   *clusterlock.Info
		want   v1alpha1.RolloutObservation
	}{
		{
			reason: "All run what is declared.",
			is:     []func(*facts.Cluster){declare(1, older), runs(0, older), runs(1, older), runs(2, older)},
			want:   v1alpha1.RolloutObservation{Machines: 3, Updated: 3, Progress: "3/3", Talos: older},
		},
		{
			reason: "Another version is declared. That is when the rollout begins.",
			is:     []func(*facts.Cluster){declare(2, newer), runs(0, older), runs(1, older), runs(2, older)},
			lock:   &clusterlock.Info{Holder: clusterlock.Holder{Kind: v1alpha1.TalosMachineKind, UID: "a"}},
			want: v1alpha1.RolloutObservation{
				Machines: 3, Progress: "0/3", Changing: []string{"cp-1"}, Talos: older + " -> " + newer, Since: &since,
			},
		},
		{
			reason: "One machine has it, and the next one did not work with it. The rollout is as old as it was.",
			is: []func(*facts.Cluster){runs(0, newer), took(0, 4), runs(1, older), runs(2, older), func(f *facts.Cluster) {
				f.Machines[1].Config.Reverted = true
			}},
			want: v1alpha1.RolloutObservation{
				Machines: 3, Updated: 1, Progress: "1/3", Failed: []string{"cp-2"}, Talos: older + " -> " + newer,
				Took: []string{"cp-1: 4m0s"}, Since: &since,
			},
		},
		{
			reason: "All have it. Nothing is left that could have an age.",
			is:     []func(*facts.Cluster){runs(0, newer), took(0, 4), runs(1, newer), took(1, 5), runs(2, newer), took(2, 6)},
			want: v1alpha1.RolloutObservation{
				Machines: 3, Updated: 3, Progress: "3/3", Talos: newer, Took: []string{"cp-3: 6m0s", "cp-2: 5m0s", "cp-1: 4m0s"},
			},
		},
		{
			reason: "A machine that is left as it is does not count.",
			is: []func(*facts.Cluster){runs(0, newer), runs(1, newer), runs(2, older), func(f *facts.Cluster) {
				f.Machines[2].Config.Frozen = true
			}},
			want: v1alpha1.RolloutObservation{Machines: 2, Updated: 2, Progress: "2/2", Talos: older + " -> " + newer},
		},
		{
			reason: "The next rollout has an age of its own.",
			is:     []func(*facts.Cluster){declare(3, older), runs(0, newer), runs(1, older), runs(2, older)},
			want:   v1alpha1.RolloutObservation{Machines: 3, Updated: 2, Progress: "2/3", Talos: newer + " -> " + older, Since: &again},
		},
	} {
		f := controlPlanes(3, pass.is...)
		setObservation(c, f, healthOf(f), 3, pass.lock)
		r := rolloutOf(f, c, pass.lock)
		c.Status.AtProvider.Rollout = r.observation(c, testNow.Add(time.Duration(minute)*time.Minute))
		r.recordMetrics(c)
		pass.want.Kubernetes = "v1.35.4"
		if diff := cmp.Diff(&pass.want, c.Status.AtProvider.Rollout); diff != "" {
			t.Errorf("minute %d: %s\n-want, +got:\n%s", minute, pass.reason, diff)
		}
		if got, want := measured(t, "ichor_rollout_since_timestamp_seconds"), pass.want.Since != nil; got != want {
			t.Errorf("minute %d: %s\nthe metric has an age: %t, want %t", minute, pass.reason, got, want)
		}
	}
}

// TestFailedRollout: the condition is where people look first, and most of them go no further.
func TestFailedRollout(t *testing.T) {
	breaks := func(i int, with string) func(*facts.Cluster) {
		return func(f *facts.Cluster) {
			f.Machines[i].Config = facts.Config{Compared: 1, Pending: true, Reverted: true, Description: with}
		}
	}
	const told = "1 of 3 machines are up to date. cp-2 was unhealthy with Talos v1.14.1 (no space is left), so the change is not " +
		"applied to other machines. See the ConfigApplied condition of that TalosMachine"
	run := func(f *facts.Cluster) { f.Machines[0].Config.Compared = 1 }
	first := breaks(1, "Talos v1.14.1 (no space is left)")
	for name, tc := range map[string]struct {
		facts facts.Cluster
		want  string
	}{
		"Two": {controlPlanes(3, run, first, breaks(2, "Talos v1.14.1")), told + ". These machines were also reverted: cp-3"},
		"One": {controlPlanes(3, run, first), told},
	} {
		t.Run(name, func(t *testing.T) {
			if got := rolloutOf(tc.facts, newCluster(), nil).condition(); got.Reason != reasons.Reverted || got.Message != tc.want {
				t.Errorf("%s: %s\nwant: %s", got.Reason, got.Message, tc.want)
			}
		})
	}
}

// TestBlockedRollout: what keeps the first machine from its turn is told where people look for the rollout.
func TestBlockedRollout(t *testing.T) {
	const why = "The upgrade of TalosCluster prod is blocked by a preflight check: tuppr also upgrades the machines"
	f := controlPlanes(3, func(f *facts.Cluster) {
		for i := range f.Machines {
			f.Machines[i].Config = facts.Config{Compared: 1, Pending: true}
		}
		f.Machines[1].Config.UnmetCheck = why
	})
	if got := rolloutOf(f, newCluster(), nil).condition(); got.Reason != reasons.RollingOut || !strings.Contains(got.Message, why) {
		t.Errorf("%s: %s", got.Reason, got.Message)
	}
}

// TestRolloutOfOlderVersions: machines that were upgraded by hand do not run what is declared.
func TestRolloutOfOlderVersions(t *testing.T) {
	c := newCluster()
	c.Spec.ForProvider.Versions = v1alpha1.ClusterVersions{Talos: "v1.0.0", Kubernetes: "v1.35.4"}
	f := controlPlanes(3, func(f *facts.Cluster) {
		for i := range f.Machines {
			f.Machines[i].Config.Compared = c.Generation
		}
		f.Machines[1].Config.APIServer = "v1.35.6"
	})
	got := rolloutOf(f, c, nil).condition()
	if want := "Set talos: " + testTalos + " and kubernetes: v1.35.6 under versions"; got.Reason != reasons.VersionDiffers ||
		!strings.Contains(got.Message, want) {
		t.Errorf("%s: %s", got.Reason, got.Message)
	}
}

// TestRolloutWithoutPath: a paused machine that was upgraded by hand leaves no path, so the others stay behind the spec.
func TestRolloutWithoutPath(t *testing.T) {
	c := newCluster()
	c.Spec.ForProvider.Versions = v1alpha1.ClusterVersions{Talos: "v1.14.1", Kubernetes: "v1.34.4"}
	c.Status.AtProvider.Versions = v1alpha1.ObservedVersions{Talos: []string{"v1.12.7"}, Kubernetes: []string{"v1.34.4", "v1.35.6"}}
	f := controlPlanes(3, func(f *facts.Cluster) {
		for i := range f.Machines {
			f.Machines[i].Live = facts.Of(facts.Live{Mode: facts.Configured, TalosVersion: facts.Of("v1.12.7")})
			f.Machines[i].Node = facts.Of(facts.Node{Exists: true, KubeletVersion: "v1.34.4"})
			f.Machines[i].Config = facts.Config{Compared: c.Generation}
		}
		f.Machines[1].Config.APIServer, f.Machines[1].Config.Frozen = "v1.35.6", true
	})
	got := rolloutOf(f, c, nil).condition()
	if got.Reason != reasons.PathBlocked || !strings.Contains(got.Message, "Set the version to v1.35.6") {
		t.Errorf("%s: %s", got.Reason, got.Message)
	}
}
