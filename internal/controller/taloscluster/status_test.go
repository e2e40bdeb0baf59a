package taloscluster

import (
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/metrics"
)

// controlPlanes returns facts of n approved control planes whose etcd is healthy, as changed by the given functions.
func controlPlanes(n int, changes ...func(*facts.Cluster)) facts.Cluster {
	f := facts.Cluster{
		Name: testCluster, Source: facts.Survey, TakenAt: testNow, DesiredCount: facts.Of(3), Bootstrapped: "uuid-1",
		Etcd: facts.Etcd{Alarms: facts.Of([]facts.Alarm(nil))},
	}
	members := make([]facts.Member, 0, n)
	for i := range n {
		members = append(members, facts.Member{ID: facts.MemberID(0xa1 + i), Name: string(rune('a' + i))})
	}
	for i := range n {
		id := facts.MachineID(rune('a' + i))
		f.Machines = append(f.Machines, facts.Machine{
			ID: id, Name: "cp-" + string(rune('1'+i)), Role: facts.ControlPlane,
			Live:     facts.Of(facts.Live{Mode: facts.Configured, TalosVersion: facts.Of(testTalos), Member: facts.Of(members[i].ID)}),
			Node:     facts.Of(facts.Node{Exists: true, KubeletVersion: "v1.35.4"}),
			Approved: true, Address: "192.0.2.1" + string(rune('1'+i)),
			Config: facts.Config{Contract: "v1.12"},
		})
		f.Etcd.Views = append(f.Etcd.Views, facts.View{
			Machine: id, Self: members[i].ID, Members: facts.Of(members), Leader: members[0].ID, Term: 2, Healthy: facts.Of(true),
		})
	}
	for _, change := range changes {
		change(&f)
	}
	return f
}

// silent makes the i-th control plane one that does not answer.
func silent(i int) func(*facts.Cluster) {
	return func(f *facts.Cluster) {
		m := &f.Machines[i]
		if live, ok := m.Live.Get(); ok {
			m.LastMember, _ = live.Member.Get()
		}
		m.Live = facts.Unknown[facts.Live]("connection refused")
		var left []facts.View
		for _, v := range f.Etcd.Views {
			if v.Machine != m.ID {
				left = append(left, v)
			}
		}
		f.Etcd.Views = left
	}
}

// leaderless makes every member lose its leader.
func leaderless(f *facts.Cluster) {
	for i := range f.Etcd.Views {
		f.Etcd.Views[i].Leader, f.Etcd.Views[i].Healthy = 0, facts.Of(false)
	}
}

// starting makes every control plane a new member that has waited for etcd for the given time, in a cluster without a Kubernetes API.
func starting(elapsed time.Duration) func(*facts.Cluster) {
	return func(f *facts.Cluster) {
		for i := range f.Machines {
			m := &f.Machines[i]
			live, _ := m.Live.Get()
			live.Stage, live.EtcdService = "booting", facts.Of("Running")
			m.Live, m.Node, m.Joined = facts.Of(live), facts.Unknown[facts.Node]("connection refused"), "joined"
			m.Install = facts.Install{Phase: facts.WaitingForEtcd, Since: testNow.Add(-elapsed)}
		}
	}
}

// lastMemberIsSlow makes the etcd queries of the last control plane time out before it has ever reported its member ID.
func lastMemberIsSlow(f *facts.Cluster) {
	last := len(f.Machines) - 1
	live, _ := f.Machines[last].Live.Get()
	live.Member = facts.Unknown[facts.MemberID]("no response")
	f.Machines[last].Live, f.Etcd.Views = facts.Of(live), f.Etcd.Views[:last]
}

// unclaimedVoter makes the third member a voter, and sets the etcd service state of the joining machine at its address.
func unclaimedVoter(service string) func(*facts.Cluster) {
	return func(f *facts.Cluster) {
		f.Machines[2].Live = facts.Of(facts.Live{Mode: facts.Configured, Stage: "booting", EtcdService: facts.Of(service)})
		for i := range f.Etcd.Views {
			members, _ := f.Etcd.Views[i].Members.Get()
			members[2].Name, members[2].Learner = "cp-3", false
		}
	}
}

func TestConditionsOfStartingCluster(t *testing.T) {
	onTime, overdue := starting(time.Minute), starting(time.Hour)
	slowAlarms := func(f *facts.Cluster) { f.Etcd.Alarms = facts.Unknown[[]facts.Alarm]("no response") }
	alarm := func(f *facts.Cluster) { f.Etcd.Alarms = facts.Of([]facts.Alarm{{Member: 0xa1, Name: "NOSPACE"}}) }
	for name, tc := range map[string]struct {
		facts       facts.Cluster
		ready, etcd xpv2.ConditionReason
	}{
		"SlowFirstMember":  {controlPlanes(1, onTime, lastMemberIsSlow), reasons.Bootstrapping, reasons.Bootstrapping},
		"SlowSecondMember": {controlPlanes(2, onTime, lastMemberIsSlow), reasons.Bootstrapping, reasons.MemberJoining},
		"SlowThirdMember":  {controlPlanes(3, onTime, lastMemberIsSlow), reasons.Bootstrapping, reasons.MemberJoining},
		"SlowAlarms":       {controlPlanes(1, onTime, slowAlarms), reasons.Bootstrapping, reasons.MemberJoining},
		"Alarm":            {controlPlanes(3, onTime, alarm), reasons.EtcdAlarm, reasons.EtcdDegraded},
		"Overdue":          {controlPlanes(2, overdue, lastMemberIsSlow), reasons.AwaitingMembers, reasons.EtcdDegraded},
		"Unreachable":      {controlPlanes(3, onTime, silent(2)), reasons.APIUnavailable, reasons.EtcdDegraded},
	} {
		t.Run(name, func(t *testing.T) {
			h := healthOf(tc.facts)
			if got := readyCondition(tc.facts, h); got.Status != corev1.ConditionFalse || got.Reason != tc.ready {
				t.Errorf("Ready is %s with the reason %s, want False with %s", got.Status, got.Reason, tc.ready)
			}
			if got := etcdHealthyCondition(h); got.Status != corev1.ConditionFalse || got.Reason != tc.etcd {
				t.Errorf("EtcdHealthy is %s with the reason %s, want False with %s", got.Status, got.Reason, tc.etcd)
			}
		})
	}
}

func TestConditions(t *testing.T) {
	const noSpare, repair = ". Quorum holds, but one more failure loses it", ". Bring the failed voter back online, or replace its machine"
	type want struct {
		Ready, EtcdHealthy, Transitioning xpv2.ConditionReason
		Message                           string // of EtcdHealthy
		Voters, Healthy                   int
		Leader                            string
	}
	cases := map[string]struct {
		reason string
		facts  facts.Cluster
		want   want
	}{
		"Healthy": {
			reason: "Three of three are ready.",
			facts:  controlPlanes(3),
			want: want{
				Ready: xpv2.ReasonAvailable, EtcdHealthy: reasons.EtcdAllHealthy, Transitioning: reasons.StableControlPlaneCount,
				Message: "3 of 3 voters are healthy", Voters: 3, Healthy: 3, Leader: "cp-1",
			},
		},
		"Fourth": {
			reason: "A fourth control plane is a change half done, and the cluster serves.",
			facts:  controlPlanes(4),
			want: want{
				Ready: xpv2.ReasonAvailable, EtcdHealthy: reasons.EtcdAllHealthy, Transitioning: reasons.EvenControlPlaneCount,
				Message: "4 of 4 voters are healthy", Voters: 4, Healthy: 4, Leader: "cp-1",
			},
		},
		"OneSilent": {
			reason: "One that does not answer is no failure of the cluster, and it is said that it does not answer.",
			facts:  controlPlanes(3, silent(2)),
			want: want{
				Ready: xpv2.ReasonAvailable, EtcdHealthy: reasons.EtcdDegraded, Transitioning: reasons.StableControlPlaneCount,
				Message: "2 of 3 voters are healthy; cp-3 does not respond" + noSpare + repair, Voters: 3, Healthy: 2, Leader: "cp-1",
			},
		},
		"TwoSilent": {
			reason: "One that follows a leader says that there is a quorum, whatever the others do not say; that is not enough to be ready.",
			facts:  controlPlanes(3, silent(1), silent(2)),
			want: want{
				Ready: reasons.AwaitingMembers, EtcdHealthy: reasons.EtcdDegraded, Transitioning: reasons.StableControlPlaneCount,
				Message: "1 of 3 voters are healthy; cp-2 does not respond, cp-3 does not respond" + repair, Voters: 3, Healthy: 1, Leader: "cp-1",
			},
		},
		"QuorumLost": {
			reason: "Members without a leader have lost their quorum.",
			facts:  controlPlanes(3, silent(1), silent(2), leaderless),
			want: want{
				Ready: reasons.QuorumLost, EtcdHealthy: reasons.QuorumLost, Transitioning: reasons.StableControlPlaneCount,
				Message: "etcd has no leader: 0 of 3 voters are healthy, and 2 are required. Bring the failed control planes back online. " +
					"If too many are permanently lost, create a TalosOperation of kind EtcdRestore", Voters: 3, Healthy: 0,
			},
		},
		"AllSilent": {
			reason: "When nobody answers, nothing is known: neither that all is well nor that quorum is lost.",
			facts:  controlPlanes(3, silent(0), silent(1), silent(2)),
			want: want{
				Ready: reasons.EtcdUnknown, EtcdHealthy: reasons.EtcdUnknown, Transitioning: reasons.StableControlPlaneCount,
				Message: "No control plane returns the etcd member list: cp-1: connection refused; cp-2: connection refused; cp-3: connection refused",
				Voters:  -1, Healthy: -1,
			},
		},
		"ImportedAndSilent": {
			reason: "A cluster without a record of a bootstrap may have been bootstrapped before it was imported.",
			facts:  controlPlanes(3, silent(0), silent(1), silent(2), func(f *facts.Cluster) { f.Bootstrapped = "" }),
			want: want{
				Ready: reasons.EtcdUnknown, EtcdHealthy: reasons.EtcdUnknown, Transitioning: reasons.StableControlPlaneCount,
				Message: "No control plane returns the etcd member list: cp-1: connection refused; cp-2: connection refused; cp-3: connection refused",
				Voters:  -1, Healthy: -1,
			},
		},
		"Learner": {
			reason: "A learner has no vote.",
			facts: controlPlanes(3, func(f *facts.Cluster) {
				for i := range f.Etcd.Views {
					members, _ := f.Etcd.Views[i].Members.Get()
					members[2].Learner = true
				}
			}),
			want: want{
				Ready: xpv2.ReasonAvailable, EtcdHealthy: reasons.EtcdDegraded, Transitioning: reasons.StableControlPlaneCount,
				Message: "2 of 2 voters are healthy; cp-3 is a learner", Voters: 2, Healthy: 2, Leader: "cp-1",
			},
		},
		"Joining": {
			reason: "Every control plane but the first is a learner during its install.",
			facts:  controlPlanes(3, joining(time.Minute)),
			want: want{
				Ready: xpv2.ReasonAvailable, EtcdHealthy: reasons.MemberJoining, Transitioning: reasons.StableControlPlaneCount,
				Message: "2 of 2 voters are healthy; cp-3 is joining as a learner", Voters: 2, Healthy: 2, Leader: "cp-1",
			},
		},
		"JoiningStarted": {
			reason: "A learner can start before its machine reports the member ID.",
			facts: controlPlanes(3, func(f *facts.Cluster) {
				joining(time.Minute)(f)
				for i := range f.Etcd.Views {
					members, _ := f.Etcd.Views[i].Members.Get()
					members[2].Name = "cp-3"
				}
			}),
			want: want{
				Ready: xpv2.ReasonAvailable, EtcdHealthy: reasons.MemberJoining, Transitioning: reasons.StableControlPlaneCount,
				Message: "2 of 2 voters are healthy; cp-3 is joining as a learner", Voters: 2, Healthy: 2, Leader: "cp-1",
			},
		},
		"JoiningPromoted": {
			reason: "A learner can be promoted before its machine reports the member ID.",
			facts:  controlPlanes(3, joining(time.Minute), unclaimedVoter("Running")),
			want: want{
				Ready: xpv2.ReasonAvailable, EtcdHealthy: reasons.MemberJoining, Transitioning: reasons.StableControlPlaneCount,
				Message: "2 of 3 voters are healthy; cp-3 is joining as a voter", Voters: 3, Healthy: 2, Leader: "cp-1",
			},
		},
		"FormerVoterAtSameAddress": {
			reason: "A machine that has not started etcd cannot be the voter at its address.",
			facts:  controlPlanes(3, joining(time.Minute), unclaimedVoter("Preparing")),
			want: want{
				Ready: xpv2.ReasonAvailable, EtcdHealthy: reasons.EtcdDegraded, Transitioning: reasons.StableControlPlaneCount,
				Message: "2 of 3 voters are healthy; member a3, which belongs to no TalosMachine, does not respond" + noSpare + repair,
				Voters:  3, Healthy: 2, Leader: "cp-1",
			},
		},
		"JoiningStalled": {
			reason: "A learner is a problem once its install is overdue.",
			facts:  controlPlanes(3, joining(time.Hour)),
			want: want{
				Ready: xpv2.ReasonAvailable, EtcdHealthy: reasons.EtcdDegraded, Transitioning: reasons.StableControlPlaneCount,
				Message: "2 of 2 voters are healthy; member a3 was added for cp-3 as a learner and has not started yet, which blocks other members " +
					"from joining. If this lasts longer than ten minutes, remove it with: talosctl -n 192.0.2.11 etcd remove-member a3",
				Voters: 2, Healthy: 2, Leader: "cp-1",
			},
		},
		"LearnerLeftBehind": {
			reason: "A member that was added and not started holds up all others, and only a person can say that nobody starts it.",
			facts: controlPlanes(3, silent(2), func(f *facts.Cluster) {
				f.Machines[2].LastMember = 0
				for i := range f.Etcd.Views {
					members, _ := f.Etcd.Views[i].Members.Get()
					members[2] = facts.Member{ID: 0xa3, Learner: true, PeerHosts: []string{"192.0.2.13"}}
				}
			}),
			want: want{
				Ready: xpv2.ReasonAvailable, EtcdHealthy: reasons.EtcdDegraded, Transitioning: reasons.StableControlPlaneCount,
				Message: "2 of 2 voters are healthy; member a3 was added for cp-3 as a learner and has not started yet, which blocks other members " +
					"from joining. If this lasts longer than ten minutes, remove it with: talosctl -n 192.0.2.11 etcd remove-member a3",
				Voters: 2, Healthy: 2, Leader: "cp-1",
			},
		},
		"Alarm": {
			reason: "An alarm is told with the member that it was raised for.",
			facts:  controlPlanes(3, func(f *facts.Cluster) { f.Etcd.Alarms = facts.Of([]facts.Alarm{{Member: 0xa2, Name: "NOSPACE"}}) }),
			want: want{
				Ready: reasons.EtcdAlarm, EtcdHealthy: reasons.EtcdDegraded, Transitioning: reasons.StableControlPlaneCount,
				Message: "3 of 3 voters are healthy; cp-2 has alarm NOSPACE", Voters: 3, Healthy: 3, Leader: "cp-1",
			},
		},
		"AlarmsUnknown": {
			reason: "Alarms that could not be asked for are not taken for none.",
			facts:  controlPlanes(3, func(f *facts.Cluster) { f.Etcd.Alarms = facts.Unknown[[]facts.Alarm]("timed out") }),
			want: want{
				Ready: xpv2.ReasonAvailable, EtcdHealthy: reasons.EtcdDegraded, Transitioning: reasons.StableControlPlaneCount,
				Message: "3 of 3 voters are healthy; cannot read the etcd alarms: timed out", Voters: 3, Healthy: 3, Leader: "cp-1",
			},
		},
		"Unmapped": {
			reason: "A member that no machine runs is told by its ID.",
			facts:  controlPlanes(3, func(f *facts.Cluster) { f.Machines, f.Etcd.Views = f.Machines[:2], f.Etcd.Views[:2] }),
			want: want{
				Ready:         xpv2.ReasonAvailable,
				EtcdHealthy:   reasons.EtcdDegraded,
				Transitioning: reasons.EvenControlPlaneCount,
				Message:       "2 of 3 voters are healthy; member a3, which belongs to no TalosMachine, does not respond" + noSpare + repair,
				Voters:        3,
				Healthy:       2,
				Leader:        "cp-1",
			},
		},
		"APIDown": {
			reason: "A cluster whose Kubernetes API does not answer is not ready.",
			facts: controlPlanes(3, func(f *facts.Cluster) {
				for i := range f.Machines {
					f.Machines[i].Node = facts.Unknown[facts.Node]("connection refused")
				}
			}),
			want: want{
				Ready: reasons.APIUnavailable, EtcdHealthy: reasons.EtcdAllHealthy, Transitioning: reasons.StableControlPlaneCount,
				Message: "3 of 3 voters are healthy", Voters: 3, Healthy: 3, Leader: "cp-1",
			},
		},
		"ComingUp": {
			reason: "After Bootstrap was sent, etcd is not said to be none.",
			facts: controlPlanes(1, func(f *facts.Cluster) {
				f.Etcd.Views = nil
				f.Machines[0].Live = facts.Of(facts.Live{Mode: facts.Configured, Member: facts.Unknown[facts.MemberID]("no response within 10s")})
			}),
			want: want{
				Ready: reasons.EtcdUnknown, EtcdHealthy: reasons.EtcdUnknown, Transitioning: reasons.StableControlPlaneCount,
				Message: "No control plane returns the etcd member list: cp-1: no response within 10s", Voters: -1, Healthy: -1,
			},
		},
		"SlowMemberList": {
			reason: "If a member responds and its member list times out, the message gives that cause.",
			facts: controlPlanes(1, func(f *facts.Cluster) {
				f.Etcd.Views[0].Members = facts.Unknown[[]facts.Member]("no response within 10s")
			}),
			want: want{
				Ready: reasons.EtcdUnknown, EtcdHealthy: reasons.EtcdUnknown, Transitioning: reasons.StableControlPlaneCount,
				Message: "No control plane returns the etcd member list: cp-1: no response within 10s", Voters: -1, Healthy: -1,
			},
		},
		"NothingApproved": {
			reason: "Nothing approved is no change half done, and no etcd.",
			facts:  controlPlanes(0, func(f *facts.Cluster) { f.Bootstrapped = "" }),
			want: want{
				Ready: reasons.EtcdUnknown, EtcdHealthy: reasons.EtcdNotBootstrapped, Transitioning: reasons.StableControlPlaneCount,
				Message: "etcd is not bootstrapped yet", Voters: -1, Healthy: -1,
			},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			h := healthOf(tc.facts)
			got := want{
				Ready: readyCondition(
					tc.facts,
					h,
				).Reason,
				EtcdHealthy:   etcdHealthyCondition(h).Reason,
				Transitioning: transitioningCondition(tc.facts.ApprovedControlPlanes()).Reason,
				Message:       h.message,
				Voters:        h.voters,
				Healthy:       h.healthy,
				Leader:        h.leader,
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("\n%s\nconditions: -want, +got:\n%s", tc.reason, diff)
			}
		})
	}
}

func TestSetObservation(t *testing.T) {
	f := controlPlanes(3, silent(2), func(f *facts.Cluster) {
		f.Machines = append(f.Machines, facts.Machine{ // A blank one runs nothing that was declared.
			Name: "w-1", Role: facts.Worker, Live: facts.Of(facts.Live{Mode: facts.Maintenance, TalosVersion: facts.Of("v1.12.0")}),
		})
		f.Etcd.Views[0].Size, f.Etcd.Views[0].Storage = 40<<20, "3.6.0"
	})
	since := testNow.Add(123 * time.Millisecond)
	lock := &clusterlock.Info{Holder: clusterlock.Holder{Kind: "TalosMachine", Name: "cp-3", Purpose: "removal"}, Since: since}
	c := newCluster(annotated(v1alpha1.AnnotationBootstrapped, "uuid-1"))
	c.Status.AtProvider.ClusterID = "id"
	setObservation(c, f, healthOf(f), 3, lock)
	want := v1alpha1.TalosClusterObservation{
		ClusterID:      "id",
		BootstrappedBy: "uuid-1",
		ControlPlanes:  v1alpha1.ControlPlaneCounts{Declared: 3, Approved: 3, Voters: intstr.FromInt(3), HealthyVoters: intstr.FromInt(2)},
		Etcd: v1alpha1.EtcdObservation{Leader: "cp-1", Term: 2, Members: []v1alpha1.EtcdMemberObservation{
			{ID: "a1", Machine: "cp-1", Healthy: "yes", DatabaseMiB: 40, StorageVersion: "3.6.0"},
			{ID: "a2", Machine: "cp-2", Healthy: "yes"},
			{ID: "a3", Machine: "cp-3", Healthy: "unknown"},
		}},
		// What an API server keeps of a time is compared with what it gave back, so it holds no more than that.
		Disruption: &v1alpha1.DisruptionObservation{Holder: "TalosMachine/cp-3", For: "removal", Since: &metav1.Time{Time: testNow}},
		Versions:   v1alpha1.ObservedVersions{Talos: []string{testTalos}, Kubernetes: []string{"v1.35.4"}},
	}
	if diff := cmp.Diff(want, c.Status.AtProvider); diff != "" {
		t.Errorf("fill(...): -want, +got:\n%s", diff)
	}
	setObservation(c, f, healthOf(f), 3, nil)
	want.Disruption = nil
	if diff := cmp.Diff(want, c.Status.AtProvider); diff != "" {
		t.Errorf("fill(...) with a free lock: -want, +got:\n%s", diff)
	}
}

// TestSetConditions holds that there is one Event for each transition, and none for what only lasts.
func TestSetConditions(t *testing.T) {
	record := &events{}
	e := &external{clock: newClock(), record: record}
	c := newCluster()
	f, lost := controlPlanes(3), controlPlanes(3, silent(1), silent(2), leaderless)
	for _, now := range []facts.Cluster{f, f, lost, lost, f} {
		h := healthOf(now)
		e.setConditions(c, etcdHealthyCondition(h), readyCondition(now, h))
	}
	want := []string{"AllMembersHealthy", "QuorumLost", "QuorumLost", "AllMembersHealthy"}
	if diff := cmp.Diff(want, record.reasons); diff != "" {
		t.Errorf("events: -want, +got:\n%s", diff)
	}
	got := c.GetCondition(v1alpha1.TypeEtcdHealthy)
	wantCondition := xpv2.Condition{
		Type: v1alpha1.TypeEtcdHealthy, Status: corev1.ConditionTrue, Reason: reasons.EtcdAllHealthy,
		Message: "3 of 3 voters are healthy", ObservedGeneration: 1, LastTransitionTime: metav1.NewTime(testNow),
	}
	if diff := cmp.Diff(wantCondition, got, cmpopts.EquateApproxTime(time.Second)); diff != "" {
		t.Errorf("condition: -want, +got:\n%s", diff)
	}
}

// TestClusterMetricsReportUnreachableEtcd checks that a cluster whose control planes are all down has a series to alert on.
func TestClusterMetricsReportUnreachableEtcd(t *testing.T) {
	allDown := func(f *facts.Cluster) {
		f.Etcd = facts.Etcd{}
		for i := range f.Machines {
			f.Machines[i].Live = facts.Known[facts.Live]{}
		}
	}
	for name, tc := range map[string]struct {
		cluster facts.Cluster
		want    float64
	}{
		"Healthy":        {cluster: controlPlanes(3)},
		"NoMachines":     {cluster: facts.Cluster{}},
		"AllDown":        {cluster: controlPlanes(3, allDown), want: 1},
		"OnlyOneAndDown": {cluster: controlPlanes(1, allDown), want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			c := &v1alpha1.TalosCluster{Name: name}
			defer metrics.Forget(c.GetNamespace(), c.GetName())
			recordClusterMetrics(c, healthOf(tc.cluster), nil, testNow)
			var got []float64
			for _, m := range gather(t, "ichor_etcd_unreachable").GetMetric() {
				if m.GetLabel()[0].GetValue() == name { // Labels are sorted, so the first is cluster.
					got = append(got, m.GetGauge().GetValue())
				}
			}
			if diff := cmp.Diff([]float64{tc.want}, got); diff != "" {
				t.Errorf("ichor_etcd_unreachable: -want, +got:\n%s", diff)
			}
		})
	}
}

// joining makes cp-3 a learner that has not started, in an install whose current phase has the given age.
func joining(age time.Duration) func(*facts.Cluster) {
	return func(f *facts.Cluster) {
		silent(2)(f)
		f.Machines[0].Joined, f.Machines[1].Joined = "joined", "joined"
		f.Machines[2].LastMember, f.Machines[2].Install = 0, facts.Install{Phase: facts.Rebooting, Since: f.TakenAt.Add(-age)}
		for i := range f.Etcd.Views {
			members, _ := f.Etcd.Views[i].Members.Get()
			members[2] = facts.Member{ID: 0xa3, Learner: true, PeerHosts: []string{"192.0.2.13"}}
		}
	}
}
