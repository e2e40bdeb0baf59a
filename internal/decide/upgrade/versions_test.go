package upgrade

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/apis/phase"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/rollout"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

const oldKube, newKube = "v1.35.4", "v1.36.1"

// withAPIServers returns a cluster with one control plane for each version, and a worker. All kubelets have the old version.
func withAPIServers(t *testing.T, versions ...string) facts.Cluster {
	t.Helper()
	f, err := fixture.Parse(fmt.Sprintf("prod\ncp-1..%d\nw-1 worker", len(versions)))
	if err != nil {
		t.Fatal(err)
	}
	for i := range f.Machines {
		m := &f.Machines[i]
		m.LastVersion, m.Config.Images, m.Node = current, newKube, facts.Of(facts.Node{Exists: true, Ready: true, KubeletVersion: oldKube})
		if i < len(versions) {
			m.Config.APIServer = versions[i]
		}
	}
	return f
}

// TestVersionRules checks that each result contains the wanted text, or is empty if no text is wanted.
func TestVersionRules(t *testing.T) {
	mixed, upgraded, unknown := withAPIServers(t, newKube, oldKube), withAPIServers(t, newKube, newKube), withAPIServers(t, newKube, "")
	frozen := withAPIServers(t, oldKube, newKube)
	frozen.Machines[1].Config.Frozen = true
	running := func(version string) Talos { return Talos{Running: facts.Of(version), Desired: current} }
	unreachable := []facts.Machine{
		{Approved: true, LastVersion: older},
		{LastVersion: newer},
		{Approved: true, LastVersion: newer, Install: facts.Install{Phase: facts.Rebooting}}, // It has reported its boot medium.
	}
	out := []facts.Machine{{Approved: true, OutOfService: true, LastVersion: older}}
	for name, tc := range map[string]struct{ got, want string }{
		"KubeletsStart":           {NextKubelets(mixed, ""), oldKube},
		"KubeletsWaitForAll":      {NextKubelets(mixed, oldKube), ""},
		"KubeletsWaitForUnknown":  {NextKubelets(unknown, oldKube), ""},
		"KubeletsFollow":          {NextKubelets(upgraded, oldKube), newKube},
		"KubeletIsHeld":           {KubeletNotice(mixed, oldKube, newKube), "cp-2 runs " + oldKube},
		"KubeletIsCurrent":        {KubeletNotice(mixed, newKube, newKube), ""},
		"JoinAfterManualUpgrade":  {ForJoin(older, []string{newer, current}), current},
		"MemberBeforeUpgrade":     {ForNewMember(newer, current, []string{"", older, current}), current},
		"MemberDuringUpgrade":     {ForNewMember(newer, current, []string{current, newer}), newer},
		"MemberFromNewerMedium":   {ForNewMember(newer, newer, []string{current}), newer},
		"MemberWithoutPeers":      {ForNewMember(newer, current, []string{""}), newer},
		"JoinDuringUpgrade":       {KubeletForJoin("", []string{newKube, oldKube}), oldKube},
		"MediumTooOld":            {fmt.Sprint(CheckMedium(older, []string{newKube})), "cannot use Kubernetes " + newKube},
		"MediumFits":              {fmt.Sprint(CheckMedium(current, []string{oldKube})), "<nil>"},
		"LastVersionOfMembers":    {fmt.Sprint(Observed(unreachable, []string{oldKube})), "[" + older + "] [] []"},
		"OutOfServiceWithoutNode": {fmt.Sprint(Observed(out, []string{oldKube, newKube})), "[" + older + "] [] [" + oldKube + "]"},
		"ClusterIsAhead":          {ClusterNotice(mixed, compat.Versions{Talos: older, Kubernetes: oldKube}), "talos: " + current + " and kubernetes: " + newKube},
		"ExcludedMachineIsAhead":  {ClusterNotice(frozen, compat.Versions{Talos: current, Kubernetes: oldKube}), ""},
		"TalosIsAhead":            {running(newer).Notice(), "Set talos: " + newer},
		"TalosIsUnsupported":      {running("v1.99.0").Notice(), "This provider version does not support that version"},
		"TalosIsPinned":           {Talos{Running: facts.Of(newer), Desired: older, IsPinned: true}.Notice(), "Raise or remove versions.talos"},
		"KubernetesIsUnsupported": {KubernetesNotice("prod", oldKube, []string{"v1.99.0"}), "does not support that version"},
		"ClusterIsSupported":      {UnsupportedNotice(Observed(mixed.Machines, nil)), ""},
		"ClusterIsUnsupported": {
			UnsupportedNotice(compat.Running{Talos: []string{"v1.15.0"}, Kubernetes: []string{"v1.38.1"}}), "Talos v1.15.0 and Kubernetes v1.38.1",
		},
		"TalosIsCurrent":       {running(current).Notice(), ""},
		"KubernetesIsAhead":    {KubernetesNotice("prod", oldKube, []string{oldKube, newKube}), "Set kubernetes: " + newKube},
		"KubernetesIsNotAhead": {KubernetesNotice("prod", newKube, []string{oldKube}), ""},
		"ImagesArePulledOnce": {fmt.Sprint(NeedsImages(configure.Config{}, facts.Node{}, oldKube, "", newKube),
			NeedsImages(configure.Config{}, facts.Node{}, oldKube, newKube, newKube)), "true false"},
	} {
		if !strings.Contains(tc.got, tc.want) || (tc.got == "") != (tc.want == "") {
			t.Errorf("%s: got %q, want %q", name, tc.got, tc.want)
		}
	}
}

func TestNextManifests(t *testing.T) {
	f, settled, rolling := withAPIServers(t, newKube), rollout.Progress{}, rollout.Progress{Total: 1}
	got := []ManifestAction{
		NextManifests(f, "", rolling), NextManifests(f, "earlier", rolling), NextManifests(f, "earlier", settled),
		NextManifests(f, newKube+" "+current, settled), NextManifests(withAPIServers(t, ""), "earlier", settled),
	}
	if want := []ManifestAction{RecordManifests, KeepManifests, ApplyManifests, KeepManifests, KeepManifests}; !slices.Equal(got, want) {
		t.Errorf("no record, rolling out, settled, current, unknown: got %v, want %v", got, want)
	}
	if _, waits := SyncManifests(f, rolling).(step.Wait); !waits {
		t.Error("the manifests are applied during a rollout")
	}
}

func TestPreflight(t *testing.T) {
	type input struct {
		facts   facts.Cluster
		target  int
		desired compat.Versions
		found   Findings
	}
	unknownManager := func(in *input) { in.found.OtherManager = facts.Unknown[string]("cannot tell") }
	for name, tc := range map[string]struct {
		change        func(*input)
		want          string
		needsFeatures bool
	}{
		"Passes":        {func(*input) {}, "", true},
		"NoUpgrade":     {func(in *input) { unknownManager(in); in.desired.Kubernetes = oldKube }, "", false},
		"TalosOnly":     {func(in *input) { unknownManager(in); in.desired = compat.Versions{Talos: newer, Kubernetes: oldKube} }, "cannot tell", false},
		"OldEtcd":       {func(in *input) { in.desired.Talos, in.facts.Machines[0].LastVersion = newer, "v1.13.0" }, "too old", true},
		"Image":         {func(in *input) { in.found.ImageErr = errors.New("an overlay") }, "an overlay", true},
		"OtherManager":  {func(in *input) { in.found.OtherManager = facts.Of("Omni") }, "Omni", false},
		"DowntimeIsOK":  {func(in *input) { unknownManager(in); in.facts.Rollout.AcceptDowntime = true }, "", true},
		"MissingImages": {func(in *input) { in.facts.Machines[1].Config.Images = "" }, "w-1 has not pulled", false},
		"WorkerIsDown": {func(in *input) {
			in.facts.Machines[1].Config.Images, in.facts.Machines[1].Node = "", facts.Of(facts.Node{})
		}, "", true},
		"Worker":          {func(in *input) { in.target, in.facts.Machines[1].Node = 1, facts.Known[facts.Node]{} }, "", false},
		"Patch":           {func(in *input) { in.facts.Machines[0].Config.APIServer = "v1.36.0" }, "", false},
		"TwoMinors":       {func(in *input) { in.facts.Machines[0].Config.APIServer = "v1.34.4" }, "one minor version at a time", false},
		"RemovedFeature":  {func(in *input) { in.found.RemovedFeatures = facts.Of([]string{"a flag"}) }, "a flag", true},
		"UnknownFeatures": {func(in *input) { in.found.RemovedFeatures = facts.Unknown[[]string]("timeout") }, "timeout", true},
	} {
		in := input{
			withAPIServers(t, oldKube),
			0,
			compat.Versions{Talos: current, Kubernetes: newKube},
			Findings{facts.Of(""), nil, facts.Of[[]string](nil)},
		}
		tc.change(&in)
		got, needsFeatures := "", false
		if p, required := PreflightFor(in.facts, in.facts.Machines[in.target], in.desired, false, []string{oldKube}); required {
			got, needsFeatures = p.Blocked(in.found)+p.TalosBlocked(in.found), p.NeedsFeatures(in.found)
		}
		if !strings.Contains(got, tc.want) || (got == "") != (tc.want == "") || needsFeatures != tc.needsFeatures {
			t.Errorf("%s: blocked by %q, want %q; needs the features: %t", name, got, tc.want, needsFeatures)
		}
	}
}

func TestFollowers(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(all []facts.Machine)
		want   []facts.MachineID
	}{
		"FirstControlPlane": {func([]facts.Machine) {}, []facts.MachineID{"id-cp-2", "id-w-1"}},
		"PausedWorker":      {func(all []facts.Machine) { all[2].Config.Frozen = true }, []facts.MachineID{"id-cp-2"}},
		"RolloutHasStarted": {func(all []facts.Machine) { all[1].LastVersion = newer }, nil},
	} {
		f := withAPIServers(t, oldKube, oldKube)
		tc.change(f.Machines)
		p, _ := PreflightFor(f, f.Machines[0], compat.Versions{Talos: newer, Kubernetes: oldKube}, false, nil)
		if !slices.Equal(p.Followers, tc.want) {
			t.Errorf("%s: got %q, want %q", name, p.Followers, tc.want)
		}
	}
}

func TestWaitsForChange(t *testing.T) {
	for name, tc := range map[string]struct {
		last configure.Last
		sent string
		want bool
	}{
		"InProgress":       {configure.Last{Phase: phase.Tried, Change: "a"}, "v1.35.4", true},
		"Finished":         {configure.Last{Phase: phase.Kept, Change: "a"}, "v1.35.4", false},
		"Postponed":        {configure.Last{Phase: phase.Postponed, Change: "a"}, "v1.35.4", false},
		"PatchCorrection":  {configure.Last{Phase: phase.Tried, Change: "a"}, "v1.36.0", false},
		"RecordHasNoField": {configure.Last{Phase: phase.Tried, Change: "a"}, "", false},
	} {
		if got := WaitsForChange(tc.last, tc.sent, "v1.36.1"); got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}

func TestSentVersion(t *testing.T) {
	for rendered, want := range map[string]string{"v1.34.2": "v1.34.2", "v1.35.4": "v1.35.4", "v1.35.9": "v1.35.4"} {
		if got := SentVersion("v1.35.4", rendered); got != want {
			t.Errorf("SentVersion(v1.35.4, %s) = %s, want %s", rendered, got, want)
		}
	}
}

func TestFailedPullNotice(t *testing.T) {
	const desired = "v1.36.1"
	for name, tc := range map[string]struct {
		// failed describes w-1, which has failed to pull the version.
		failed, version, kubelets string
		asks                      facts.MachineID
		want                      bool
	}{
		"Own":              {"", desired, desired, "id-w-1", true},
		"Other":            {"", desired, "", "id-cp-1", true},
		"OtherVersion":     {"", "v1.36.0", "", "id-w-1", false},
		"OtherIsPaused":    {"frozen", desired, "", "id-cp-1", false},
		"OtherIsDown":      {"node=down", desired, "", "id-cp-1", false},
		"KubeletsUpgraded": {"", desired, desired, "id-cp-1", false},
	} {
		f, err := fixture.Parse("prod\ncp-1 voter leader\nw-1 worker " + tc.failed)
		if err != nil {
			t.Fatal(err)
		}
		f.Machines[1].Config.PullFailed = tc.version
		if got := FailedPullNotice(f, tc.asks, desired, tc.kubelets); strings.Contains(got, "w-1 has failed") != tc.want {
			t.Errorf("%s: got %q, want a notice: %t", name, got, tc.want)
		}
	}
}

func TestNewMember(t *testing.T) {
	for name, tc := range map[string]struct {
		member                   NewMember
		etcd                     string
		needsSnapshot, isRefused bool
	}{
		"SameEtcd":         {member: NewMember{Talos: "v1.13.10", Members: []string{"v1.13.9"}}, etcd: "voter"},
		"NewerEtcd":        {member: NewMember{Talos: "v1.14.1", Members: []string{"v1.13.9", "v1.14.1"}}, etcd: "voter", needsSnapshot: true},
		"EtcdIsDown":       {member: NewMember{Talos: "v1.14.1", Members: []string{"v1.13.9"}}, etcd: "silent"},
		"MembersAreTooOld": {NewMember{Talos: "v1.14.1", Members: []string{"v1.13.0"}}, "voter", true, true},
		"RemovedFlag":      {NewMember{"v1.14.1", []string{"v1.13.9"}, []string{"experimental-x"}}, "voter", true, true},
	} {
		f, err := fixture.Parse("prod\ncp-1 " + tc.etcd)
		if err != nil {
			t.Fatal(err)
		}
		if needsSnapshot, err := tc.member.Check(f); needsSnapshot != tc.needsSnapshot || (err != nil) != tc.isRefused {
			t.Errorf("%s: got %t, %v", name, needsSnapshot, err)
		}
	}
}

func TestIsVersion(t *testing.T) {
	if !IsVersion("v1.14.1") || IsVersion("latest") || IsVersion("") {
		t.Error("only v1.14.1 is a version")
	}
}
