package advice

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/nextstep"
)

const installing = "installing"

// A bootPhase is one state that a machine shows during its first install.
type bootPhase struct {
	lasts time.Duration
	stage string
	// isUnconfigured keeps the maintenance API, and isDown refuses all connections.
	isUnconfigured, isDown bool
	// etcd is the state of the etcd service. It is empty while Talos has not loaded that service.
	etcd string
}

// firstInstall lists the states of Talos v1.13 from the first apply until etcd waits, with durations from a slow machine.
var firstInstall = []bootPhase{
	{lasts: 15 * time.Second, stage: booting, isUnconfigured: true},
	{lasts: 15 * time.Second, stage: booting, isDown: true},
	{lasts: 15 * time.Second, stage: booting},
	{lasts: 6 * time.Minute, stage: installing},
	{lasts: 15 * time.Second, stage: rebooting},
	{lasts: 2 * time.Minute, stage: rebooting, isDown: true},
	{lasts: 15 * time.Second, stage: booting, isUnconfigured: true},
	{lasts: 30 * time.Second, stage: booting},
	{lasts: 30 * time.Second, stage: booting, etcd: "Waiting"},
}

const (
	// etcdStart is the time from Bootstrap until etcd serves. It includes the image pull.
	etcdStart = 90 * time.Second
	// apiStart is the time from then until the Kubernetes API responds.
	apiStart = 2 * time.Minute
)

// A bringUp moves machines through the phases of a first install at the speed of real Talos.
type bringUp struct {
	*world
	applied                 map[*box]time.Time
	bootstrapped, etcdSince time.Time
}

// advance sets each machine to the state that it has at the current time.
func (u *bringUp) advance() {
	for b, applied := range u.applied {
		if b.StuckIn == "" {
			continue
		}
		b.Active, b.Down, b.Denies = b.Persistent, "", ""
		isWorker := !b.IsControlPlane()
		if p, ok := phaseAfter(u.clock.Since(applied)); ok {
			show(b, p)
		} else {
			u.finishBoot(b)
		}
		if isWorker && b.Active != nil && u.KubeErr != nil {
			b.Down = "connection refused" // A worker serves its API only after a control plane has issued its certificate.
		}
	}
	if !u.etcdSince.IsZero() && u.clock.Since(u.etcdSince) >= apiStart {
		u.KubeErr = nil
	}
}

func phaseAfter(elapsed time.Duration) (bootPhase, bool) {
	for _, p := range firstInstall {
		if elapsed -= p.lasts; elapsed <= 0 {
			return p, true
		}
	}
	return bootPhase{}, false
}

func show(b *box, p bootPhase) {
	b.Stage, b.StuckIn, b.Etcd = p.stage, p.stage, talos.Service{State: p.etcd}
	if p.etcd == "" {
		b.Denies = "EtcdService"
	}
	if p.isUnconfigured {
		b.Active = nil
	}
	if p.isDown {
		b.Down = "connection refused"
	}
}

// finishBoot starts or joins etcd on a control plane, and releases the machine when it needs no more steps.
func (u *bringUp) finishBoot(b *box) {
	learner, hasLearner := u.Learner()
	if b.Etcd.State == "Waiting" {
		b.Etcd = talos.Service{}
	}
	switch {
	case !b.IsControlPlane():
		if u.KubeErr == nil {
			b.StuckIn = ""
		}
	case b.Etcd.State == "Preparing" && u.bootstrapped.IsZero():
		u.bootstrapped = u.clock.Now()
	case b.Etcd.State == "Preparing" && u.clock.Since(u.bootstrapped) >= etcdStart:
		b.Etcd, b.StuckIn, b.Stage, u.etcdSince = talos.Service{}, "", running, u.clock.Now()
		u.restoreEtcd(b.Name)
	case hasLearner && learner.PeerHosts[0] == b.Address:
		u.Members[learner.ID], b.Member, b.StuckIn, b.Stage = b.Name, learner.ID, "", running
	case !hasLearner && u.HasQuorum():
		u.AddLearner("", b.Address)
	}
}

// approve adds machines. It reconciles them before the cached cluster state includes them, as the controller does after an event.
func (u *bringUp) approve(names ...string) {
	for _, name := range names {
		u.pass("taloscluster", u.cluster())
		u.add(name)
		b := u.box(name)
		b.EtcdStartState = "Preparing"
		b.AfterCall = func(op string) bool {
			if op == "ApplyConfig" {
				u.applied[b] = u.clock.Now()
				show(b, firstInstall[0])
			}
			return op == "ApplyConfig"
		}
		for range 3 {
			u.pass("talosmachine", u.machine(name))
			u.checkConditions()
		}
	}
}

var alarming = regexp.MustCompile(`(?i)\blost\b|may have|not known|unknown|cannot recogni|\bdeleted\b`)

// removalPolicy lists the reasons of Removable that describe a policy. A healthy cluster reports them too.
var removalPolicy = []xpv2.ConditionReason{
	reasons.NotAllowed,
	reasons.LastControlPlane,
	reasons.BelowDeclaredCount,
	reasons.QuorumWouldBreak,
}

// checkConditions fails the test if a condition reports a failure or gives recovery advice.
func (u *bringUp) checkConditions() {
	u.t.Helper()
	all := slices.Clone(u.cluster().Status.Conditions)
	for _, b := range u.Machines {
		all = append(all, u.machine(b.Name).Status.Conditions...)
	}
	for _, c := range all {
		isPolicy := c.Type == v1alpha1.TypeTransitioning || c.Reason == reasons.NoSnapshotStore ||
			(c.Type == v1alpha1.TypeRemovable && slices.Contains(removalPolicy, c.Reason))
		hasAdvice := slices.ContainsFunc(nextstep.Begins.FindAllStringSubmatch(c.Message, -1), func(m []string) bool {
			return m[1] != "" && !strings.EqualFold(m[1], "approve")
		})
		isFailure := c.Type == xpv2.TypeSynced && c.Status == corev1.ConditionFalse
		if isFailure || (!isPolicy && (hasAdvice || alarming.MatchString(c.Message))) {
			u.t.Fatalf("a normal bring-up reports %s=%s %s: %s\n%s", c.Type, c.Status, c.Reason, c.Message, u.state())
		}
	}
}

// TestBringUpReadsAsNormal walks machines through all phases of a first install, and checks every condition after each reconcile.
func TestBringUpReadsAsNormal(t *testing.T) {
	const (
		starting   = "The machine has received its configuration and is starting"
		installs   = "The machine is installing Talos"
		reboots    = "The machine is rebooting"
		boots      = "The machine is booting"
		awaitsBoot = "The machine is waiting for the cluster to be bootstrapped"
		awaitsEtcd = "The machine is waiting for etcd to start"
	)
	cases := map[string]struct {
		existing, approved []string
		// late is approved after etcd has started and before the Kubernetes API responds.
		late       string
		wantPhases map[string][]string
	}{
		"OneControlPlane": {
			approved:   []string{"cp-1"},
			wantPhases: map[string][]string{"cp-1": {starting, installs, reboots, boots, awaitsEtcd}},
		},
		"ThreeControlPlanesAndWorkers": {
			approved: []string{"cp-1", "cp-2", "cp-3", "w-1"}, late: "w-2",
			wantPhases: map[string][]string{
				"cp-3": {starting, installs, reboots, boots, awaitsEtcd}, "w-1": {awaitsBoot, starting}, "w-2": {starting, installs, reboots, boots},
			},
		},
		"RunningCluster": {
			existing: []string{"cp-1"}, approved: []string{"cp-2", "cp-3", "w-1"},
			wantPhases: map[string][]string{"cp-2": {starting, installs, reboots, boots}, "w-1": {starting, installs, reboots, boots}},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := &bringUp{world: newWorld(t), applied: map[*box]time.Time{}}
			if tc.existing != nil {
				u.grown(1, tc.existing...)
				u.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.ControlPlane.Count = 3 })
			} else {
				u.declareCluster(min(len(tc.approved), 3))
				u.KubeErr = errRefused
				u.await("the cluster has a status", synced)
				u.turn()
			}
			phases, rolledOut := u.run(tc.approved, tc.late, tc.existing == nil)
			for machine, want := range tc.wantPhases {
				got := slices.DeleteFunc(phases[machine], func(message string) bool { return !slices.Contains(want, message) })
				if diff := cmp.Diff(want, got); diff != "" {
					t.Errorf("Ready messages of %s: -want, +got:\n%s", machine, diff)
				}
			}
			if diff := cmp.Diff([]corev1.ConditionStatus{corev1.ConditionFalse, corev1.ConditionTrue}, rolledOut); diff != "" {
				t.Errorf("values of RolledOut: -want, +got:\n%s", diff)
			}
		})
	}
}

// run brings machines up and continues for two more minutes. It returns the changes of each Ready message and of RolledOut.
func (u *bringUp) run(names []string, late string, isNew bool) (phases map[string][]string, rolledOut []corev1.ConditionStatus) {
	phases = map[string][]string{}
	if isNew {
		rolledOut = append(rolledOut, u.cluster().GetCondition(v1alpha1.TypeRolledOut).Status)
	}
	u.approve(names...)
	u.clock.Step(15 * time.Second)
	for turn, idle := 0, 0; idle < 8; turn++ {
		if turn == 3*patience {
			u.t.Fatalf("the bring-up did not finish:\n%s", u.state())
		}
		u.advance()
		if late != "" && !u.etcdSince.IsZero() {
			u.approve(late)
			names, late = append(slices.Clone(names), late), ""
		}
		u.turn()
		u.checkConditions()
		for _, name := range names {
			phases[name] = slices.Compact(append(phases[name], readyOf(name)(u.world)))
		}
		rolledOut = slices.Compact(append(rolledOut, u.cluster().GetCondition(v1alpha1.TypeRolledOut).Status))
		if late == "" && well(u.world) && ready(names...)(u.world) {
			idle++
		}
	}
	return phases, rolledOut
}

// holdInInstaller sends a machine its first configuration and keeps the machine in the installer.
func (w *world) holdInInstaller(name string) {
	b := w.box(name)
	b.StuckIn = booting
	w.await(name+" has its configuration", func(*world) bool { return b.Persistent != nil })
	b.Stage, b.StuckIn, b.Denies = installing, installing, "EtcdService"
	w.turn()
}

// finishInstall lets the installer of a machine end with its reboot.
func (w *world) finishInstall(name string) {
	w.box(name).Denies = ""
	w.reboot(name)
}

// installStories follow the messages of a first install that is in progress or overdue.
var installStories = []story{
	{
		name:  "Installs",
		begin: young(1, func(w *world) { w.holdInInstaller("cp-1") }, "cp-1"),
		told:  ofCluster(xpv2.TypeReady),
		ends:  ready("cp-1"),
		ways: []follow{
			{words: "Waiting until etcd is running: cp-1 is installing Talos", do: func(w *world, _ string) { w.finishInstall("cp-1") }},
		},
	},
	{
		name:  "InstallOverdue",
		begin: young(1, func(w *world) { w.holdInInstaller("cp-1"); w.clock.Step(15 * time.Minute) }, "cp-1"),
		told:  ofCluster(xpv2.TypeReady), ends: ready("cp-1"),
		ways: []follow{{
			words: "Check its console for installer errors, and correct the cause",
			do:    func(w *world, _ string) { w.finishInstall("cp-1") },
		}},
	},
	{
		name: "InstallRepeats",
		begin: young(1, func(w *world) {
			for range 4 { // Talos returns to maintenance mode after the installer has failed.
				w.holdInInstaller("cp-1")
				b := w.box("cp-1")
				b.Stage, b.Active, b.Persistent = maintenance, nil, nil
			}
			w.holdInInstaller("cp-1")
		}, "cp-1"),
		told: readyOf("cp-1"), ends: ready("cp-1"),
		ways: []follow{{
			words: "restarted 4 times without finishing its install. Check its console for installer errors",
			do:    func(w *world, _ string) { w.finishInstall("cp-1") },
		}},
	},
	{
		name: "RebootOverdue",
		begin: young(1, func(w *world) {
			w.holdInInstaller("cp-1")
			w.box("cp-1").Down = "no route to host"
		}, "cp-1"),
		told: readyOf("cp-1"), ends: ready("cp-1"),
		ways: []follow{{
			words: "Check its console for boot or network errors, correct the cause, and power-cycle it",
			do:    func(w *world, _ string) { w.finishInstall("cp-1") },
		}},
	},
	{
		name: "JoinOverdue",
		begin: func(w *world) {
			w.grown(1, "cp-1")
			w.add("cp-2")
			w.box("cp-2").StuckIn = booting
		},
		told: readyOf("cp-2"), ends: ready("cp-2"),
		ways: []follow{{
			words: "Check talosctl services and talosctl dmesg for that machine, and correct the cause",
			do:    func(w *world, _ string) { w.box("cp-2").StuckIn = "" },
		}},
	},
}

// TestOlderMediumIsNoUpgrade checks that the version of a boot medium causes no upgrade while the installer runs.
func TestOlderMediumIsNoUpgrade(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.grown(1, "cp-1")
	w.add("w-1")
	w.box("w-1").Talos = "v1.13.8"
	w.holdInInstaller("w-1")
	if c := w.machine("w-1").GetCondition(v1alpha1.TypeConfigApplied); c.Reason != reasons.NotApplied {
		t.Errorf("ConfigApplied has the reason %s: %s", c.Reason, c.Message)
	}
}
