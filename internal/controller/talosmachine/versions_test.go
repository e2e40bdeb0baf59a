package talosmachine

import (
	"context"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// declareVersions changes what the cluster declares.
func (b *bench) declareVersions(talos, kubernetes string) {
	b.t.Helper()
	c := &v1alpha1.TalosCluster{}
	b.must(b.mgmt.Get(context.Background(), types.NamespacedName{Namespace: namespace, Name: clusterName}, c))
	c.Spec.ForProvider.Versions = v1alpha1.ClusterVersions{Talos: talos, Kubernetes: kubernetes}
	b.must(b.mgmt.Update(context.Background(), c))
}

// TestVersionDrift: what a machine runs besides the declared configuration is never shown as if it were declared, and Kubernetes
// is never turned back.
func TestVersionDrift(t *testing.T) {
	cases := map[string]struct {
		reason            string
		talos, kubernetes string
		byHand            string // what somebody has upgraded Kubernetes to
		want              string // none: in sync
	}{
		"Same": {reason: "nothing differs", talos: "v1.13.9", kubernetes: "v1.35.4"},
		"OlderTalosDeclared": {
			reason: "somebody has upgraded Talos by hand", talos: "v1.13.8", kubernetes: "v1.35.4",
			want: "The machine runs Talos v1.13.9, which is newer than the desired version v1.13.8. The provider does not downgrade it. " +
				"Set talos: v1.13.9 under versions in TalosCluster prod, or in the topology that composes it",
		},
		"NewerKubernetesRuns": {
			reason: "somebody has upgraded Kubernetes by hand", talos: "v1.13.9", kubernetes: "v1.35.4", byHand: "v1.36.1",
			want: "The machine runs Kubernetes v1.36.1, which is newer than the desired version v1.35.4. The provider does not downgrade it. " +
				"Set kubernetes: v1.36.1 under versions in TalosCluster prod, or in the topology that composes it",
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			b := newConfigured(t, []string{"cp-1"}, nil)
			x := b.Machine("cp-1")
			if tc.byHand != "" {
				x.Active = []byte(strings.ReplaceAll(string(x.Active), ":v1.35.4", ":"+tc.byHand))
				x.Persistent = x.Active
			}
			b.declareVersions(tc.talos, tc.kubernetes)
			for range 4 {
				b.pass("cp-1")
			}
			c := b.condition("cp-1", v1alpha1.TypeConfigApplied)
			if tc.want == "" {
				b.wantReason("cp-1", v1alpha1.TypeConfigApplied, corev1.ConditionTrue, reasons.InSync)
				return
			}
			b.wantReason("cp-1", v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.VersionDiffers)
			if diff := cmp.Diff(tc.want, c.Message); diff != "" {
				t.Errorf("%s: -want +got:\n%s", tc.reason, diff)
			}
			if at := b.get("cp-1").Status.AtProvider.Config.State; at != v1alpha1.ConfigVersionDiffers {
				t.Errorf("%s: the column says %s", tc.reason, at)
			}
			if tc.byHand != "" && (strings.Contains(string(x.Active), ":v1.35.4") || len(b.sent()) > 0) {
				t.Errorf("Kubernetes was turned back: %q", b.sent())
			}
		})
	}
}

// TestKubernetesUpgradesOneMinorAtATime also where admission was not asked.
func TestKubernetesUpgradesOneMinorAtATime(t *testing.T) {
	b := newConfigured(t, []string{"cp-1"}, nil)
	x := b.Machine("cp-1")
	x.Active = []byte(strings.ReplaceAll(string(x.Active), ":v1.35.4", ":v1.33.4"))
	x.Persistent = x.Active
	b.pass("cp-1")
	b.wantReason("cp-1", v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.ConfigRejected)
	if c := b.condition("cp-1", v1alpha1.TypeConfigApplied); !strings.Contains(c.Message, "Set a 1.34 version next") || len(b.sent()) > 0 {
		t.Errorf("sent %q, and the condition says %q", b.sent(), c.Message)
	}
}

// TestJoiningMachineUsesNewerRunningVersions: who joins machines that were upgraded by hand gets what they run. An older member of etcd would not be let in, and an
// older API server may not read what theirs have written.
func TestJoiningMachineUsesNewerRunningVersions(t *testing.T) {
	b, x := newBlank(t)
	c := b.cluster()
	c.Status.AtProvider.Versions = v1alpha1.ObservedVersions{Talos: []string{newer}, Kubernetes: []string{"v1.35.6"}}
	b.must(b.mgmt.Status().Update(t.Context(), c))
	b.passUntil("w-1", func() bool { return x.Active != nil })
	for _, image := range []string{"/installer:" + newer, "/kubelet:v1.35.6"} {
		if !strings.Contains(string(x.Active), image) {
			t.Errorf("it does not get %s", image)
		}
	}
}

// TestAbortedUpgrade: to declare the earlier patch version again ends an upgrade. What it has reached goes back; what a person has upgraded
// by hand does not.
func TestAbortedUpgrade(t *testing.T) {
	b := newConfigured(t, four[:3], nil)
	b.declareVersions("v1.13.9", "v1.35.5")
	runs := func(version string) func() bool {
		return func() bool {
			return strings.Contains(string(b.Machine("cp-1").Active), "kube-apiserver:"+version) && b.lockHolder() == nil
		}
	}
	b.passUntil("cp-1", runs("v1.35.5"))
	b.declareVersions("v1.13.9", "v1.35.4")
	b.passUntil("cp-1", runs("v1.35.4"))
}
