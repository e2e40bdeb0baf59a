package advice

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/promotion"
	"github.com/maesh/provider-ichor/internal/spec"
)

// staging is the predecessor. No controller reconciles it, so a scenario sets its status.
const staging = "staging"

func sysctl(value string) string {
	return "machine: {sysctls: {fs.inotify.max_user_watches: '" + value + "'}}"
}

// following composes a cluster with a shared patch that follows staging, and then changes something.
func following(change func(w *world)) func(w *world) {
	return func(w *world) {
		composing(1, func(s *topologyv1.TalosTopologySpec) {
			w.sharePatch("1001")
			s.Rollout.AcceptDowntime, s.Rollout.After = true, &v1alpha1.Predecessor{Cluster: staging, Soak: "3m"}
			s.ConfigPatches = []v1alpha1.ClusterConfigPatch{{ConfigMapKeyRef: &v1alpha1.ConfigMapKeySelector{Name: "fleet", Key: "patch"}}}
		}, "cp-1")(w)
		w.await("the first release is rolled out", runs("1001"))
		change(w)
	}
}

func (w *world) sharePatch(value string) {
	patch := &corev1.ConfigMap{Namespace: namespace, Name: "fleet", Data: map[string]string{"patch": sysctl(value)}}
	w.must(client.IgnoreNotFound(w.Delete(w.t.Context(), patch.DeepCopy())))
	w.must(w.Create(w.t.Context(), patch))
}

// stagingRuns makes staging healthy, from now on, with the versions of the topology and a content of the shared patch.
func (w *world) stagingRuns(value string, changes ...func(*v1alpha1.TalosCluster)) {
	c := &v1alpha1.TalosCluster{Namespace: namespace, Name: staging}
	c.Spec.ForProvider.Versions, c.Spec.ForProvider.ConfigPatches = w.topology.Spec.Versions, w.topology.Spec.ConfigPatches
	r := spec.RequestedRelease(c)
	r.Contents["fleet/patch"] = promotion.Digest([]byte(sysctl(value)))
	record, err := json.Marshal(r)
	w.must(err)
	meta.AddAnnotations(c, map[string]string{v1alpha1.AnnotationRelease: string(record)})
	c.Status.State = v1alpha1.StateHealthy
	c.Status.AtProvider.Promotion = v1alpha1.PromotionObservation{Release: r.Revision(), HealthySince: new(metav1.NewTime(w.clock.Now()))}
	c.SetConditions(xpv2.ReconcileSuccess())
	for _, change := range changes {
		change(c)
	}
	status := c.Status
	w.must(client.IgnoreNotFound(w.Delete(w.t.Context(), c.DeepCopy())))
	w.must(w.Create(w.t.Context(), c))
	c.Status = status
	w.must(w.Status().Update(w.t.Context(), c))
}

func followsProd(c *v1alpha1.TalosCluster) {
	c.Spec.ForProvider.Rollout.After = &v1alpha1.Predecessor{Cluster: cluster}
}

func runs(value string) func(w *world) bool {
	return func(w *world) bool {
		return w.has(value, "cp-1", "w-1") && w.cluster().Status.State == v1alpha1.StateHealthy
	}
}

func (w *world) has(value string, names ...string) bool {
	for _, name := range names {
		if !bytes.Contains(w.box(name).Active, []byte(`"`+value+`"`)) {
			return false
		}
	}
	return true
}

func promote(w *world, _ string) {
	w.editCluster(func(c *v1alpha1.TalosCluster) {
		meta.AddAnnotations(c, map[string]string{v1alpha1.AnnotationPromote: c.Status.AtProvider.Promotion.Pending})
	})
}

func (w *world) copies() *corev1.Secret {
	return &corev1.Secret{Namespace: namespace, Name: spec.CopiesName(cluster)}
}

var promotionStories = []story{
	{
		name: "PredecessorIsMissing", begin: following(func(w *world) { w.sharePatch("1002") }),
		told: ofCluster(v1alpha1.TypeRolledOut), ends: runs("1002"),
		ways: []follow{
			{words: "Resumes automatically when that cluster has been healthy", do: func(w *world, _ string) { w.stagingRuns("1002") }},
			{words: "run ichorctl promote prod", do: promote},
		},
	},
	{
		name: "PredecessorDiffers", begin: following(func(w *world) { w.stagingRuns("1001"); w.sharePatch("1002") }),
		told: ofCluster(v1alpha1.TypeRolledOut), ends: runs("1002"),
		ways: []follow{
			{words: "Give that cluster the same change", do: func(w *world, _ string) { w.stagingRuns("1002") }},
			{words: "list it in rollout.after.ownConfigMaps", do: func(w *world, _ string) {
				w.topology.Spec.Rollout.After.OwnConfigMaps = []string{"fleet"}
			}},
			{words: "run ichorctl promote prod", do: promote},
		},
	},
	{
		name: "Cycle", begin: following(func(w *world) { w.stagingRuns("1001", followsProd); w.sharePatch("1002") }),
		told: ofCluster(v1alpha1.TypeRolledOut), ends: runs("1002"),
		ways: []follow{{words: "Remove rollout.after", do: func(w *world, _ string) { w.topology.Spec.Rollout.After = nil }}},
	},
	{
		name: "NewCycle",
		begin: func(w *world) {
			composing(1, func(*topologyv1.TalosTopologySpec) { w.stagingRuns("1001", followsProd) }, "cp-1")(w)
			w.follow(staging)
		},
		told: refusal, ends: func(w *world) bool { return w.refused == "" },
		ways: []follow{{words: "Choose another predecessor", do: func(w *world, _ string) { w.follow("test") }}},
	},
	{
		name: "SharedPatchIsMissing",
		begin: following(func(w *world) {
			w.must(w.Delete(w.t.Context(), &corev1.ConfigMap{Namespace: namespace, Name: "fleet"}))
		}),
		told: ofCluster(v1alpha1.TypeRolledOut), ends: runs("1001"),
		ways: []follow{{words: "Create it", do: func(w *world, _ string) { w.sharePatch("1001") }}},
	},
	{
		name: "CopiesAreLost", begin: following(func(w *world) { w.must(w.Delete(w.t.Context(), w.copies())); w.sharePatch("1002") }),
		told: condition(cluster+"-cp-1", v1alpha1.TypeConfigApplied), ends: runs("1002"),
		ways: []follow{
			{words: "Undo that change", do: func(w *world, _ string) { w.sharePatch("1001") }, ends: runs("1001")},
			{words: "run ichorctl promote prod", do: promote},
		},
	},
	{
		name: "NameOfCopiesIsTaken",
		begin: following(func(w *world) {
			w.must(w.Delete(w.t.Context(), w.copies()))
			w.must(w.Create(w.t.Context(), w.copies()))
		}),
		told: ofCluster(xpv2.TypeSynced), ends: clusterHas(xpv2.TypeSynced),
		ways: []follow{{words: "Rename it", do: func(w *world, _ string) { w.must(w.Delete(w.t.Context(), w.copies())) }}},
	},
}

// follow asks admission whether the topology may follow a cluster.
func (w *world) follow(predecessor string) {
	s := w.topology.Spec
	s.Rollout.After = &v1alpha1.Predecessor{Cluster: predecessor}
	w.submitSpec(s)
}

func TestOtherWorkDoesNotWaitForPromotion(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	following(func(w *world) {
		w.sharePatch("1002")
		s := &w.topology.Spec
		s.Versions.Talos, s.Pools[0].Machines = nextTalos, append(s.Pools[0].Machines, w.listed("w-2"))
		s.ConfigPatches = append(s.ConfigPatches, v1alpha1.ClusterConfigPatch{Inline: "machine: {sysctls: {vm.max_map_count: '2001'}}"})
		w.stagingRuns("1002", func(c *v1alpha1.TalosCluster) { c.Status.State = v1alpha1.StateDegraded })
	})(w)
	waits := func(w *world) bool {
		return w.cluster().GetCondition(v1alpha1.TypeRolledOut).Reason == reasons.AwaitingPredecessor && w.cluster().Status.State == "Waiting"
	}
	w.await("the new worker and the own patch are rolled out", func(w *world) bool {
		return ready(cluster+"-w-2")(w) && w.has("2001", "cp-1", "w-1", "w-2") && waits(w)
	})
	w.topology.Spec.ConfigPatches, w.topology.Spec.Removals = w.topology.Spec.ConfigPatches[1:], []string{"w-1"}
	w.await("the worker is removed", func(w *world) bool { return gone(cluster+"-w-1")(w) && waits(w) })
	if !w.has("1001", "cp-1", "w-2") || w.box("cp-1").Talos != talosVersion || w.box("w-2").Talos != talosVersion {
		t.Fatalf("a machine has received a change that waits:\n%s", w.state())
	}

	w.stagingRuns("1002")
	healthyAt := w.clock.Now()
	w.await("the change starts", func(w *world) bool { return !waits(w) })
	if waited := w.clock.Since(healthyAt); waited < 3*time.Minute {
		t.Errorf("the change has started after %s of the soak time", waited)
	}
	w.await("the change is rolled out", func(w *world) bool {
		return w.box("w-2").Talos == nextTalos && !w.has("1001", "w-2") && w.cluster().Status.AtProvider.Promotion.HealthySince != nil
	})
}

func TestRequestForAnotherChangeExpires(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	following(func(w *world) { w.sharePatch("1002") })(w)
	w.await("the change waits", func(w *world) bool { return w.cluster().Status.AtProvider.Promotion.Pending != "" })
	w.turn()
	w.annotateCluster(v1alpha1.AnnotationPromote, "earlier")
	w.await("the request has expired", func(w *world) bool { return w.cluster().GetAnnotations()[v1alpha1.AnnotationPromote] == "" })
	if !w.has("1001", "cp-1", "w-1") {
		t.Error("the request has promoted another change")
	}
}

func TestEmptyPoolKeepsPromotedContent(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	following(func(w *world) {
		s := &w.topology.Spec
		s.Pools[0].ConfigPatches, s.ConfigPatches = []v1alpha1.ConfigPatch{s.ConfigPatches[0].ConfigPatch}, nil
		w.await("the move waits", func(w *world) bool { return w.cluster().Status.AtProvider.Promotion.Pending != "" })
		promote(w, "")
		s.Removals = []string{"w-1"}
		w.await("the pool is empty", gone(cluster+"-w-1"))
		w.turn()
		w.sharePatch("1002")
		s.Pools[0].Machines = append(s.Pools[0].Machines, w.listed("w-2"))
	})(w)
	if w.await("w-2 has joined", ready(cluster+"-w-2")); !w.has("1001", "w-2") {
		t.Error("the next machine of the pool has received the content that waits")
	}
}

func TestPredecessorsThatDoNotCount(t *testing.T) {
	elsewhere := func(allowed string) func(*v1alpha1.TalosCluster) {
		return func(c *v1alpha1.TalosCluster) {
			c.Namespace, c.Spec.ForProvider.Rollout.FollowerNamespaces = "other", []string{allowed}
		}
	}
	for want, change := range map[string]func(*v1alpha1.TalosCluster){
		"does not exist, or lacks metal in":            elsewhere("third"),
		"other/staging, which completes the soak time": elsewhere(namespace),
		"was not observed recently":                    func(c *v1alpha1.TalosCluster) { c.Status.Heartbeat = "system/stopped" },
		"has not published its release":                func(c *v1alpha1.TalosCluster) { c.Status.AtProvider.Promotion.Release = "a" },
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			following(func(w *world) {
				w.sharePatch("1002")
				w.stagingRuns("1002", change, func(c *v1alpha1.TalosCluster) { w.topology.Spec.Rollout.After.Namespace = c.Namespace })
			})(w)
			w.await(want, func(w *world) bool { return strings.Contains(ofCluster(v1alpha1.TypeRolledOut)(w), want) })
		})
	}
}
