package talosmachine

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
)

const newer = "v1.13.10"

// upgraded passes over a machine until it runs another Talos and nothing of the upgrade is left.
func (b *bench) upgraded(name string) {
	b.t.Helper()
	for range maxPasses {
		b.pass(name)
		b.startAgain()
		if c := b.cordoned(); len(c) > 1 {
			b.Violatedf("I3: more than one control plane is cordoned: %q", c)
		}
		if b.Machine(name).Talos == newer && b.lockHolder() == nil && !b.node(name).Spec.Unschedulable &&
			b.get(name).Status.AtProvider.Config.State == v1alpha1.ConfigInSync {
			return
		}
	}
	b.t.Fatalf("%s is not done after %d passes: %+v; sent: %q", name, maxPasses, b.get(name).Status, b.sent())
}

func TestUpgrade(t *testing.T) {
	b := newConfigured(t, four[:3], nil)
	b.declareVersions(newer, "v1.35.4")
	b.upgraded("cp-1")
	want := []string{
		"cp-1: PullImage", "cp-1: InstallTalos",
		"kubernetes: patch nodes", // cordon
		"cp-1: Reboot",
		"kubernetes: patch nodes", // uncordon
	}
	if got := b.sent(); !cmp.Equal(want, slices.DeleteFunc(got, func(s string) bool { return strings.Contains(s, "ForfeitLeadership") })) {
		t.Errorf("the steps of an upgrade: -want, +got:\n%s", cmp.Diff(want, got))
	}
	b.wantReason("cp-1", v1alpha1.TypeConfigApplied, corev1.ConditionTrue, reasons.InSync)
}

func TestUpgradeSurvivesCrashes(t *testing.T) {
	sweep{
		victim: "cp-2",
		begin: func(t *testing.T) *bench {
			b := newConfigured(t, four[:3], nil)
			b.Machine("cp-1").Talos, b.Machine("cp-3").Talos = newer, newer
			b.declareVersions(newer, "v1.35.4")
			return b
		},
		finish: func(b *bench) { b.upgraded("cp-2") },
		check: func(b *bench) {
			// An installation that was begun and never ran takes a boot to show that.
			if n, installs := count(b.sent(), "Reboot"), count(b.sent(), "InstallTalos"); n > 2 || installs != 1 {
				b.Violatedf("%d reboots, %d installations: %q", n, installs, b.sent())
			}
		},
	}.run(t)
}

// TestWithdrawnUpgradeSurvivesCrashes removes a Talos version from the spec after its installation. The machine must never boot it.
func TestWithdrawnUpgradeSurvivesCrashes(t *testing.T) {
	const current = "v1.13.9"
	sweep{
		victim: "cp-1",
		begin: func(t *testing.T) *bench {
			b := newConfigured(t, four[:3], nil)
			b.declareVersions(newer, "v1.35.4")
			b.passUntil("cp-1", func() bool { return len(b.cordoned()) > 0 })
			b.declareVersions(current, "v1.35.4")
			b.forget()
			return b
		},
		finish: func(b *bench) {
			for range maxPasses {
				b.pass("cp-1")
				b.startAgain()
				x := b.Machine("cp-1")
				if x.Talos != current {
					b.t.Fatalf("cp-1 booted the withdrawn version; sent: %q", b.sent())
				}
				if x.Next == "" && b.lockHolder() == nil && len(b.cordoned()) == 0 &&
					b.get("cp-1").Status.AtProvider.Config.State == v1alpha1.ConfigInSync {
					return
				}
			}
			b.t.Fatalf("cp-1 is not done: %+v; sent: %q", b.get("cp-1").Status, b.sent())
		},
	}.run(t)
}

// TestUpgradesAreSequential: the order is that of any other change, and no two machines are down at the same time.
func TestUpgradesAreSequential(t *testing.T) {
	all := append(slices.Clone(four[:3]), "w-1")
	b := newConfigured(t, four[:3], all[3:])
	b.declareVersions(newer, "v1.35.4")
	var order []string
	for range 4 * maxPasses {
		down := 0
		for _, x := range b.Machines {
			if x.Stage == "rebooting" {
				down++
			}
			if x.Talos == newer && !slices.Contains(order, x.Name) {
				order = append(order, x.Name)
			}
		}
		if down > 1 {
			b.Violatedf("%d machines reboot at the same time", down)
		}
		for _, name := range all {
			b.pass(name)
		}
	}
	if len(order) != len(all) || order[3] != "w-1" {
		t.Errorf("upgraded in this order: %q; sent: %q", order, b.sent())
	}
}

// TestSilentRollback: a machine that comes back with the version that it ran before is named, gets the new one no second time, and no
// other machine gets it.
func TestSilentRollback(t *testing.T) {
	b := newConfigured(t, four[:3], nil)
	b.declareVersions(newer, "v1.35.4")
	for _, x := range b.Machines {
		x.FallsBack = true
	}
	for range 2 * maxPasses {
		for _, name := range four[:3] {
			b.pass(name)
		}
	}
	if n := count(b.sent(), "Reboot"); n != 1 || count(b.sent(), "InstallTalos") != 1 || b.lockHolder() != nil || len(b.cordoned()) > 0 {
		t.Errorf("%d reboots; lock: %v; cordoned: %q; sent: %q", n, b.lockHolder(), b.cordoned(), b.sent())
	}
	named := 0
	for _, name := range four[:3] {
		switch c := b.condition(name, v1alpha1.TypeConfigApplied); c.Reason {
		case reasons.RolledBack:
			named++
		case reasons.WaitingForTurn:
		default:
			t.Errorf("%s says %+v", name, c)
		}
	}
	if named != 1 {
		t.Errorf("%d machines say that they went back", named)
	}
}

// TestOldTalosUpgradesWithItsReboot: it has no other way, and is drained before.
func TestOldTalosUpgradesWithItsReboot(t *testing.T) {
	b := newConfigured(t, four[:3], nil)
	for _, x := range b.Machines {
		x.Talos = "v1.12.11"
	}
	b.declareVersions(newer, "v1.35.4")
	b.upgraded("cp-1")
	sent := b.sent()
	cordon, upgrade := slices.Index(sent, "kubernetes: patch nodes"), slices.Index(sent, "cp-1: UpgradeTalos")
	if cordon < 0 || upgrade < cordon || count(sent, "Reboot") > 0 {
		t.Errorf("sent: %q", sent)
	}
}

// TestUpgradeThenConfig: what is declared together with another Talos follows when the machine works with that, and before the next machine
// has its turn.
func TestUpgradeThenConfig(t *testing.T) {
	b := newConfigured(t, four[:3], nil)
	b.declareVersions(newer, "v1.35.4")
	b.patchAll("17")
	b.passAll(four[:3], func() bool { return len(b.has("17")) == 3 && b.lockHolder() == nil })
	var order []string
	for _, s := range b.sent() {
		if name, call, _ := strings.Cut(s, ": "); slices.Contains([]string{"InstallTalos", "Reboot", "TryConfig"}, call) {
			order = append(order, name+" "+call)
		}
	}
	var want []string
	for _, name := range []string{"cp-2", "cp-3", "cp-1"} { // The leader of etcd comes last.
		want = append(want, name+" InstallTalos", name+" Reboot", name+" TryConfig")
	}
	if diff := cmp.Diff(want, order); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
}

// TestTalosUpgradesOneMinorAtATime also where admission was not asked.
func TestTalosUpgradesOneMinorAtATime(t *testing.T) {
	b := newConfigured(t, four[:1], nil)
	b.Machine("cp-1").Talos = "v1.12.11"
	b.declareVersions("v1.14.1", "v1.35.4")
	b.pass("cp-1")
	b.wantReason("cp-1", v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.ConfigRejected)
	if c := b.condition("cp-1", v1alpha1.TypeConfigApplied); !strings.Contains(c.Message, "Set a 1.13 version next") || len(b.sent()) > 0 {
		t.Errorf("sent %q, and the condition says %q", b.sent(), c.Message)
	}
}

// TestInstallerOfAnotherVersion: an image that is declared by its tag, and left behind when the version is raised, would install the wrong
// Talos, and then again and again. What to do is followed in package advice.
func TestInstallerOfAnotherVersion(t *testing.T) {
	b := newConfigured(t, four[:3], nil)
	b.declareVersions(newer, "v1.35.4")
	c := b.cluster()
	c.Spec.ForProvider.Installer = &v1alpha1.Installer{Image: "registry.example.org/installer:v1.13.9"}
	b.must(b.mgmt.Update(t.Context(), c))
	b.forget()
	for range 4 {
		b.pass("cp-1")
	}
	b.wantReason("cp-1", v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.ConfigRejected)
	if sent := b.sent(); len(sent) > 0 {
		t.Errorf("sent: %q", sent)
	}
}

// TestUpgradeKeepsExtensions: a machine that runs Talos from a schematic gets the new version from the same one, unless another is declared.
func TestUpgradeKeepsExtensions(t *testing.T) {
	b := newConfigured(t, four[:3], nil)
	x := b.Machine("cp-1")
	x.Schematic = strings.Repeat("ab", 32)
	b.declareVersions(newer, "v1.35.4")
	b.passUntil("cp-1", func() bool { return x.Image != "" })
	if want := "factory.example.org/metal-installer/" + x.Schematic + ":" + newer; x.Image != want {
		t.Errorf("installed %s, want %s", x.Image, want)
	}
}

// TestAnotherSchematic of the same version is installed as well, whichever way it is declared. An image that does not tell what is in it comes
// with the next version.
func TestAnotherSchematic(t *testing.T) {
	id := strings.Repeat("cd", 32)
	for name, tc := range map[string]struct {
		declared v1alpha1.Installer
		want     string
	}{
		"Schematic":  {v1alpha1.Installer{Schematic: id}, "factory.example.org/metal-installer/" + id + ":v1.13.9"},
		"Image":      {v1alpha1.Installer{Image: "mirror.example.org/metal-installer/" + id + ":v1.13.9"}, "mirror.example.org/metal-installer/" + id + ":v1.13.9"},
		"SomeImage":  {v1alpha1.Installer{Image: "registry.example.org/installer:v1.13.9"}, ""},
		"SameAsRuns": {v1alpha1.Installer{Image: "mirror.example.org/metal-installer/" + strings.Repeat("ab", 32) + ":v1.13.9"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			b := newConfigured(t, four[:3], nil)
			b.Machine("cp-1").Schematic = strings.Repeat("ab", 32)
			c := b.cluster()
			c.Spec.ForProvider.Installer = &tc.declared
			b.must(b.mgmt.Update(t.Context(), c))
			b.forget()
			for range maxPasses / 4 {
				b.pass("cp-1")
			}
			if got := b.Machine("cp-1").Image; got != tc.want {
				t.Errorf("installed %q, want %q; sent: %q", got, tc.want, b.sent())
			}
		})
	}
}

func TestFirstInstallKeepsTheBootSchematic(t *testing.T) {
	b, x := newBlank(t)
	x.Schematic = strings.Repeat("ab", 32)
	b.passUntil("w-1", func() bool { return x.Persistent != nil })
	if want := "factory.example.org/metal-installer/" + x.Schematic + ":"; !strings.Contains(string(x.Persistent), want) {
		t.Errorf("the first configuration does not have the installer %s", want)
	}
}

func TestInstallerOfAMachine(t *testing.T) {
	running, own := strings.Repeat("ab", 32), strings.Repeat("cd", 32)
	for schematic, want := range map[string]string{running: "", own: "factory.example.org/metal-installer/" + own + ":v1.13.9"} {
		b := newConfigured(t, four[:3], nil)
		b.Machine("cp-1").Schematic = running
		c, m := b.cluster(), b.get("cp-1")
		c.Spec.ForProvider.Installer = &v1alpha1.Installer{Schematic: strings.Repeat("ef", 32)}
		m.Spec.ForProvider.Installer = &v1alpha1.Installer{Schematic: schematic}
		b.must(b.mgmt.Update(t.Context(), c))
		b.must(b.mgmt.Update(t.Context(), m))
		b.forget()
		for range maxPasses / 4 {
			b.pass("cp-1")
		}
		if got := b.Machine("cp-1").Image; got != want {
			t.Errorf("installed %q, want %q; sent: %q", got, want, b.sent())
		}
	}
}

// TestEditBetweenInstallationAndReboot checks that an installed version is booted first, unless the spec has an older version again.
func TestEditBetweenInstallationAndReboot(t *testing.T) {
	for declared, want := range map[string]string{"v1.13.11": newer, "v1.13.9": "v1.13.9"} {
		t.Run(declared, func(t *testing.T) {
			b := newConfigured(t, four[:3], nil)
			b.declareVersions(newer, "v1.35.4")
			b.passUntil("cp-1", func() bool { return b.Machine("cp-1").Next != "" })
			b.declareVersions(declared, "v1.35.4")
			m, boots := b.Machine("cp-1"), b.Machine("cp-1").Boots
			b.passUntil("cp-1", func() bool { return m.Boots > boots })
			if m.Talos != want {
				t.Errorf("cp-1 booted %s, want %s", m.Talos, want)
			}
		})
	}
}

// TestCorrectionOfARefusedUpgrade: an installer refuses a configuration that the new version does not take. The corrected one reaches the
// machine, and the upgrade goes on.
func TestCorrectionOfARefusedUpgrade(t *testing.T) {
	b := newConfigured(t, four[:3], nil)
	for _, x := range b.Machines {
		x.Fault = func(op string) (bool, error) {
			if op == "InstallTalos" && !strings.Contains(string(x.Active), "swappiness") {
				return false, &talos.Error{Op: op, Class: talos.Rejected, Err: errors.New("the installer exited with code 2")}
			}
			return true, nil
		}
	}
	b.declareVersions(newer, "v1.35.4")
	refused := func() bool {
		return slices.ContainsFunc(four[:3], func(name string) bool {
			return b.condition(name, v1alpha1.TypeConfigApplied).Reason == reasons.RolledBack
		})
	}
	b.passAll(four[:3], refused)
	if !refused() || count(b.sent(), "InstallTalos") != 1 {
		t.Fatalf("refused: %t; sent: %q", refused(), b.sent())
	}
	b.patchAll("17")
	done := func() bool {
		return !slices.ContainsFunc(b.Machines, func(x *fakecluster.Machine) bool { return x.Talos != newer })
	}
	for range 4 {
		b.passAll(four[:3], done)
	}
	if !done() || len(b.has("17")) != 3 {
		t.Errorf("the correction has reached %q; sent: %q", b.has("17"), b.sent())
	}
}

// TestRetryOfARefusedUpgrade: a person has the same tried again, in the boot in which the installer refused it.
func TestRetryOfARefusedUpgrade(t *testing.T) {
	b := newConfigured(t, four[:3], nil)
	x, refuses := b.Machine("cp-1"), true
	x.Fault = func(op string) (bool, error) {
		if op == "InstallTalos" && refuses {
			return false, &talos.Error{Op: op, Class: talos.Rejected, Err: errors.New("the installer exited with code 4")}
		}
		return true, nil
	}
	b.declareVersions(newer, "v1.35.4")
	b.passUntil("cp-1", func() bool { return b.condition("cp-1", v1alpha1.TypeConfigApplied).Reason == reasons.RolledBack })
	refuses = false
	b.annotate("cp-1", v1alpha1.AnnotationRetry, "today")
	b.upgraded("cp-1")
}

// TestUpgradeKeepsKernelArgs: an installation beside the version that runs would lose them.
func TestUpgradeKeepsKernelArgs(t *testing.T) {
	b := newConfigured(t, four[:1], []string{"w-1"})
	b.Machine("cp-1").Talos = newer
	b.change("w-1", func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.ConfigPatches = []v1alpha1.ConfigPatch{
			{Inline: "machine: {install: {extraKernelArgs: [console=ttyS1], grubUseUKICmdline: false}}"},
		}
	})
	b.passUntil("w-1", func() bool { return b.get("w-1").Status.AtProvider.Config.State == v1alpha1.ConfigInSync })
	b.declareVersions(newer, "v1.35.4")
	b.upgraded("w-1")
	if sent := b.sent(); count(sent, "UpgradeTalos") != 1 || count(sent, "InstallTalos") > 0 {
		t.Errorf("sent: %q", sent)
	}
}

// TestExperimentalEtcdArgsBlockUpgrade: the next etcd does not start with them, and the first control plane would find that out.
func TestExperimentalEtcdArgsBlockUpgrade(t *testing.T) {
	b := newConfigured(t, four[:3], nil)
	patch := v1alpha1.ClusterConfigPatch{
		Inline: "cluster: {etcd: {extraArgs: {experimental-compaction-batch-limit: 'true'}}}",
	}
	c := b.cluster()
	c.Spec.ForProvider.ConfigPatches = []v1alpha1.ClusterConfigPatch{patch}
	b.must(b.mgmt.Update(t.Context(), c))
	for _, name := range four[:3] {
		b.passUntil(name, func() bool {
			return strings.Contains(string(b.Machine(name).Active), "experimental-") && b.lockHolder() == nil && len(b.cordoned()) == 0
		})
	}
	b.forget()
	b.declareVersions("v1.14.1", "v1.35.4")
	for range maxPasses {
		b.pass("cp-1")
	}
	if sent := b.sent(); count(sent, "Install")+count(sent, "Reboot") > 0 {
		t.Errorf("sent: %q", sent)
	}
	if is := b.condition("cp-1", xpv2.TypeSynced); !strings.Contains(is.Message, "remove the listed flags from cluster.etcd.extraArgs") {
		t.Errorf("it says %q", is.Message)
	}
}

// beginInstallation passes over a machine until it installs another Talos, which does not end by itself.
func (b *bench) beginInstallation(name string) {
	b.t.Helper()
	blocked := make(chan struct{}, 1)
	b.Machine(name).Installing, b.Machine(name).InstallBlocked = make(chan struct{}), blocked
	for range maxPasses {
		call := b.background.Current(disruption.Work{By: holderOf(b.get(name), purposeConfig)}.Disruption().String())
		if strings.HasPrefix(call.With, "install ") { // It does not only fetch it.
			b.soon("the call has reached the machine", func() bool { return len(blocked) > 0 })
			return
		}
		_, _ = b.reconciler.Reconcile(b.t.Context(), reconcile.Request{Namespace: namespace, Name: name})
		b.clock.Step(pass)
	}
	b.t.Fatalf("%s installs nothing: %+v", name, b.get(name).Status)
}

// TestInstallerOutlivesProviderProcess: it goes on when the process that began it is gone. A reboot would end it half way.
func TestInstallerOutlivesProviderProcess(t *testing.T) {
	b := newConfigured(t, four[:1], []string{"w-1"})
	b.Machine("cp-1").Talos = newer
	b.declareVersions(newer, "v1.35.4")
	b.pass("cp-1")
	b.beginInstallation("w-1")
	b.start()
	for begun := b.clock.Now(); b.clock.Since(begun) < 15*time.Minute; { // After 30 minutes, an installer counts as hanging.
		b.pass("w-1")
	}
	if x := b.Machine("w-1"); x.Orphan == "" || x.Boots > 1 || count(b.sent(), "Reboot") > 0 {
		t.Errorf("it was rebooted while it installs %q: %q", x.Orphan, b.sent())
	}
	x := b.Machine("w-1")
	x.Next, x.Orphan = newer, ""
	b.upgraded("w-1")
	if n := count(b.sent(), "InstallTalos"); n > 1 {
		t.Errorf("installed %d times", n)
	}
}

// TestNoResetDuringInstall: the installer would write on a disk that is being wiped.
func TestNoResetDuringInstall(t *testing.T) {
	b := newConfigured(t, four[:1], []string{"w-1"})
	b.Machine("cp-1").Talos = newer
	b.declareVersions(newer, "v1.35.4")
	x := b.Machine("w-1")
	b.pass("cp-1")
	b.beginInstallation("w-1")
	b.remove("w-1")
	for range 6 {
		_, _ = b.reconciler.Reconcile(t.Context(), reconcile.Request{Namespace: namespace, Name: "w-1"})
		b.clock.Step(pass)
	}
	if x.Stage != "running" || b.removalReason("w-1") != reasons.MachineBusy {
		t.Errorf("in stage %s, and the removal says %s", x.Stage, b.removalReason("w-1"))
	}
	close(x.Installing)
	b.passUntil("w-1", func() bool { return b.get("w-1") == nil })
}

// TestUnknownImage: another image than the one that runs may lack its extensions, or not boot at all. So nothing is installed, and nothing
// else is changed, as long as a machine does not say what it runs.
func TestUnknownImage(t *testing.T) {
	for name, begin := range map[string]func(*testing.T) (*bench, *fakecluster.Machine){
		"Running": func(t *testing.T) (*bench, *fakecluster.Machine) {
			b := newConfigured(t, four[:1], []string{"w-1"})
			return b, b.Machine("w-1")
		},
		"Blank": newBlank,
	} {
		t.Run(name, func(t *testing.T) {
			b, x := begin(t)
			x.Imageless = true
			b.Machine("cp-1").Talos = newer
			b.declareVersions(newer, "v1.35.4")
			b.forget()
			for range 4 {
				b.pass("w-1")
			}
			if sent := b.sent(); len(sent) > 0 {
				t.Errorf("sent: %q", sent)
			}
			told := b.condition("w-1", v1alpha1.TypeConfigApplied).Message + b.condition("w-1", xpv2.TypeSynced).Message
			if !strings.Contains(told, "its Talos image is unknown") {
				t.Errorf("told: %s", told)
			}
			x.Imageless = false
			b.passUntil("w-1", func() bool { return len(b.sent()) > 0 })
		})
	}
}
