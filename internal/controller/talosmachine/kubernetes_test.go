package talosmachine

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
)

// releaseKubelets does what the controller of clusters does once all API servers run another version.
func (b *bench) releaseKubelets() {
	b.t.Helper()
	var all []string
	for _, x := range b.Machines {
		if x.ControlPlane {
			all = append(all, b.get(x.Name).Status.AtProvider.Config.APIServer)
		}
	}
	c := &v1alpha1.TalosCluster{}
	b.must(b.mgmt.Get(context.Background(), types.NamespacedName{Namespace: namespace, Name: clusterName}, c))
	if slices.Contains(all, "") || c.GetAnnotations()[v1alpha1.AnnotationKubelets] == compat.Oldest(all) {
		return
	}
	meta.AddAnnotations(c, map[string]string{v1alpha1.AnnotationKubelets: compat.Oldest(all)})
	b.must(b.mgmt.Update(context.Background(), c))
}

// TestKubernetesUpgrade: the control plane goes first, one machine at a time, then kubelets, on drained machines. A kubelet reaches any API
// server, so none is ever newer than the oldest of them.
func TestKubernetesUpgrade(t *testing.T) {
	all := append(slices.Clone(four[:3]), "w-1")
	b := newConfigured(t, four[:3], all[3:])
	for _, name := range all {
		b.pass(name)
	}
	b.releaseKubelets()
	const before, after = "v1.35.4", "v1.36.0"
	var order []string
	b.OnConfig = func(x *fakecluster.Machine) {
		part := " API server"
		if x.Parsed().KubeletVersion() == after {
			part = " kubelet"
		}
		if !slices.Contains(order, x.Name+part) {
			order = append(order, x.Name+part)
		}
		for _, o := range b.Machines {
			for _, client := range []string{"kubelet", "kube-controller-manager", "kube-scheduler"} {
				if o.Parsed().APIServerVersion() == before && strings.Contains(string(x.Active), client+":"+after) {
					b.Violatedf("the %s of %s is newer than the API server of %s", client, x.Name, o.Name)
				}
			}
		}
	}
	b.declareVersions("v1.13.9", after)
	done := func() bool {
		return !slices.ContainsFunc(b.Machines, func(x *fakecluster.Machine) bool {
			return x.Parsed().KubeletVersion() != after || b.node(x.Name).Spec.Unschedulable
		})
	}
	for range 3 * maxPasses {
		if done() {
			break
		}
		for _, name := range all {
			b.pass(name)
		}
		b.releaseKubelets()
	}
	want := []string{
		"cp-2 API server", "cp-3 API server", "cp-1 API server", "cp-2 kubelet", "cp-3 kubelet", "cp-1 kubelet", "w-1 kubelet",
	}
	if !slices.Equal(order, want) {
		t.Errorf("changed in this order: %q, want %q; %s", order, want, strings.Join(b.sent(), "\n"))
	}
	if cordons := count(b.sent(), "patch nodes"); cordons != 2*len(all) {
		t.Errorf("%d cordons and uncordons, want one of each for every kubelet: %q", cordons, b.sent())
	}
}

// TestUpgradeWithOtherChanges checks that a Kubernetes upgrade completes together with each other kind of change to a worker.
func TestUpgradeWithOtherChanges(t *testing.T) {
	all := []string{"cp-1", "w-1"}
	for name, change := range map[string]func(b *bench){
		"NodeLabel":     func(b *bench) { b.setWorkerRole("w-1") },
		"WithoutReboot": func(b *bench) { b.patchAll("17") },
		"WithReboot":    func(b *bench) { b.needReboot("w-1") },
		"TalosAndLabel": func(b *bench) { b.declareVersions("v1.13.10", "v1.35.5"); b.setWorkerRole("w-1") },
	} {
		t.Run(name, func(t *testing.T) {
			b := newConfigured(t, all[:1], all[1:])
			b.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Rollout.AcceptDowntime = true })
			b.passAll(all, func() bool { return b.allApplied(all) })
			b.releaseKubelets()
			b.declareVersions("v1.13.9", "v1.35.5")
			change(b)
			done := func() bool {
				b.releaseKubelets()
				return b.Machine("w-1").Parsed().KubeletVersion() == "v1.35.5" && b.allApplied(all)
			}
			if b.passAll(all, done); !done() {
				t.Errorf(
					"cp-1: %s\nw-1: %s",
					b.condition("cp-1", v1alpha1.TypeConfigApplied).Message,
					b.condition("w-1", v1alpha1.TypeConfigApplied).Message,
				)
			}
		})
	}
}

// TestImagesArePulledBeforeUpgrade: a registry that one worker cannot reach stops an upgrade before anything has changed, and not half way.
func TestImagesArePulledBeforeUpgrade(t *testing.T) {
	all := append(slices.Clone(four[:3]), "w-1")
	b := newConfigured(t, four[:3], all[3:])
	for _, name := range all {
		b.pass(name)
	}
	b.releaseKubelets()
	b.forget()
	b.Machine("w-1").Fault = func(op string) (bool, error) {
		if op == "PullImage" {
			return false, &talos.Error{Class: talos.Rejected, Err: errors.New("not found")}
		}
		return true, nil
	}
	b.declareVersions("v1.13.9", "v1.36.0")
	for range 6 {
		for _, name := range all {
			b.pass(name)
		}
	}
	b.wantReason("w-1", v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.ImageUnavailable)
	waits := b.condition("cp-2", v1alpha1.TypeConfigApplied).Message
	if !strings.Contains(waits, "Kubernetes v1.36.0 is deferred, because w-1 has failed to pull") || count(b.sent(), "Config") > 0 {
		t.Fatalf("sent %q, and cp-2 says %q", b.sent(), waits)
	}

	b.Machine("w-1").Fault = nil
	for range maxPasses {
		for _, name := range all {
			b.pass(name)
		}
		if b.Machine("cp-2").Parsed().APIServerVersion() == "v1.36.0" {
			return
		}
	}
	t.Errorf("cp-2 was not upgraded: %q; sent %q", b.condition("cp-2", v1alpha1.TypeConfigApplied).Message, b.sent())
}

// TestUpgradeDuringChange checks that a Kubernetes upgrade cannot skip its preflight checks by joining a change in progress.
func TestUpgradeDuringChange(t *testing.T) {
	all := append(slices.Clone(four[:3]), "w-1")
	b := newConfigured(t, four[:3], all[3:])
	b.passAll(all, func() bool { return b.allApplied(all) })
	b.releaseKubelets()
	relax := b.tightenBudget("cp-2")
	b.needReboot("cp-2")
	b.cordonBy("cp-2")
	b.declareVersions("v1.13.9", "v1.36.0")
	relax()
	isUpgraded := func() bool { return b.Machine("cp-2").Parsed().APIServerVersion() == "v1.36.0" }
	for range maxPasses { // The other machines have not pulled the images.
		b.pass("cp-2")
	}
	if isUpgraded() || count(b.sent(), "Reboot") != 1 {
		t.Fatalf("cp-2 must finish its change with the running Kubernetes version; sent %q", b.sent())
	}
	if b.passAll(all, isUpgraded); !isUpgraded() {
		t.Errorf("cp-2 was not upgraded: %s", b.condition("cp-2", v1alpha1.TypeConfigApplied).Message)
	}
}

// TestInitialKubeletVersion: a machine that joins while another Kubernetes is on its way gets no newer kubelet than the oldest API server.
func TestInitialKubeletVersion(t *testing.T) {
	const before, after = "v1.35.4", "v1.36.0"
	cases := map[string]struct {
		reason, released string
		runs             []string
		want             string
	}{
		"NothingReleased": {
			reason: "API servers may be as old as the oldest kubelet.", runs: []string{before, after}, want: before,
		},
		"Underway": {reason: "One API server is older yet.", released: before, runs: []string{after}, want: before},
		"Released": {reason: "All API servers run it, whatever other kubelets do.", released: after, runs: []string{before, after}, want: after},
		"New":      {reason: "Nothing runs yet that would be older.", want: after},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			b, x := newBlank(t)
			b.declareVersions("v1.13.9", after)
			c := b.cluster()
			meta.AddAnnotations(c, map[string]string{v1alpha1.AnnotationKubelets: tc.released})
			b.must(b.mgmt.Update(t.Context(), c))
			c.Status.AtProvider.Versions.Kubernetes = tc.runs
			b.must(b.mgmt.Status().Update(t.Context(), c))
			b.passUntil("w-1", func() bool { return x.Active != nil })
			if got := x.Parsed().KubeletVersion(); got != tc.want {
				t.Errorf("\n%s\nits kubelet is %s, want %s", tc.reason, got, tc.want)
			}
		})
	}
}
