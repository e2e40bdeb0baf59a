package advice

import (
	"bytes"
	"cmp"
	"slices"

	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

const correctSetting = "Correct or remove that setting in configPatches"

const unusablePatch = "machine: {kubelet: {extraConfig: {maxPodz: 200}}}"

// withUnusableSetting gives a worker a setting that stops its kubelet in the next boot, as after an import.
func withUnusableSetting(w *world) {
	patch := withPatch(v1alpha1.PatchScopeWorker, "machine: {kubelet: {extraConfig: {maxPods: 200}}}")
	composing(1, patch, "cp-1")(w)
	w.await("w-1 has the setting", allRun("maxPods", "w-1"))
	b := w.box("w-1")
	b.Active = bytes.ReplaceAll(b.Active, []byte("maxPods"), []byte("maxPodz"))
	b.Persistent, w.unguarded = b.Active, true
	withPatch(v1alpha1.PatchScopeWorker, unusablePatch)(&w.topology.Spec)
	w.wait(4)
	boots := b.Boots
	w.controllers = append(w.controllers, func() {
		if b.Boots != boots && w.runs("w-1", "maxPodz") {
			w.t.Fatal("w-1 has booted with the unknown field")
		}
	})
}

func removeUnusableSetting(w *world, _ string) { w.topology.Spec.ConfigPatches = nil }

// settingStories follow the messages about a setting that Talos accepts, but cannot use at the next boot.
var settingStories = []story{
	{
		name: "UnknownKubeletField", told: configOf(cluster + "-w-1"), ends: allRun("maxPods", "cp-1", "w-1"),
		begin: composing(1, withPatch(v1alpha1.PatchScopeAll, unusablePatch), "cp-1"),
		ways: []follow{{words: correctSetting, do: func(w *world, _ string) {
			if w.runs("cp-1", "maxPodz") || w.runs("w-1", "maxPodz") {
				w.t.Error("a machine has received the unknown field")
			}
			withPatch(v1alpha1.PatchScopeAll, "machine: {kubelet: {extraConfig: {maxPods: 200}}}")(&w.topology.Spec)
		}}},
	},
	{
		name: "NewMachineWithUnknownKubeletField", told: configOf(cluster + "-w-2"), ends: ready(cluster + "-w-2"),
		begin: func(w *world) {
			composing(1, unchanged, "cp-1")(w)
			m := w.listed("w-2")
			m.ConfigPatches, w.unguarded = []v1alpha1.ConfigPatch{{Inline: unusablePatch}}, true // Admission does not see every patch.
			w.topology.Spec.Pools[0].Machines = append(w.topology.Spec.Pools[0].Machines, m)
		},
		ways: []follow{{words: correctSetting, do: func(w *world, _ string) {
			if w.runs("w-2", "maxPodz") {
				w.t.Error("the machine has received the unknown field")
			}
			w.topology.Spec.Pools[0].Machines[1].ConfigPatches = nil
		}}},
	},
	{
		name: "RebootWithUnknownKubeletField", told: saidBy("workflow"), ends: succeeded("workflow"),
		begin: func(w *world) { withUnusableSetting(w); operationOn(v1alpha1.OperationReboot)(w, poolWorker) },
		ways:  []follow{{words: correctSetting, do: removeUnusableSetting}},
	},
	{
		name: "UpgradeWithUnknownKubeletField",
		told: configOf(poolWorker),
		ends: func(w *world) bool { return w.box("w-1").Talos != talosVersion },
		begin: func(w *world) {
			withUnusableSetting(w)
			w.topology.Spec.Versions.Talos, w.topology.Spec.Rollout.AcceptDowntime = "v1.13.10", true
		},
		ways: []follow{{words: correctSetting, do: removeUnusableSetting}},
	},
	reservedAfterUpgrade("apiServer", kubernetesVersion, correctSetting),
	reservedAfterUpgrade("apiServer", "v1.35.5", correctSetting),
	reservedAfterUpgrade("etcd", kubernetesVersion, `it must not set "tls-min-version"`),
}

// reservedAfterUpgrade returns an upgrade to a Talos version that reserves an argument of a running component. The user removes the
// argument and keeps the new versions.
func reservedAfterUpgrade(component, kubernetes, words string) story {
	const arg, next = "tls-min-version", "v1.14.1"
	patch := withPatch(v1alpha1.PatchScopeControlPlane, "cluster: {"+component+": {extraArgs: {"+arg+": x}}}")
	areUpgraded := func(w *world) bool {
		for _, name := range three {
			if b := w.box(name); (b.Talos == next || b.Next != "") && bytes.Contains(b.Persistent, []byte(arg)) {
				w.t.Fatalf("%s boots Talos %s with %s", name, next, arg)
			}
		}
		return !slices.ContainsFunc(three, func(name string) bool { return w.box(name).Talos != next })
	}
	return story{
		name: "ReservedAfterUpgrade-" + component + "-" + kubernetes,
		begin: func(w *world) {
			composing(3, patch, three...)(w)
			w.await("the control planes have the argument", allRun(arg, three...))
			w.topology.Spec.Versions = v1alpha1.ClusterVersions{Talos: next, Kubernetes: kubernetes}
		},
		told: func(w *world) string { return cmp.Or(w.refused, configOf(cluster+"-cp-1")(w)) },
		ways: []follow{{words: words, do: func(w *world, _ string) {
			w.topology.Spec.ConfigPatches = nil
			w.await("the control planes run the new Talos version", areUpgraded)
		}}},
		ends: allRun("kubelet:"+kubernetes, "cp-1", "cp-2", "cp-3", "w-1"),
	}
}

func withPatch(scope v1alpha1.PatchScope, text string) func(*topologyv1.TalosTopologySpec) {
	return func(s *topologyv1.TalosTopologySpec) {
		s.ConfigPatches = []v1alpha1.ClusterConfigPatch{{Scope: scope, Inline: text}}
	}
}

// runs reports whether the running configuration of a machine contains a text.
func (w *world) runs(name, text string) bool { return bytes.Contains(w.box(name).Active, []byte(text)) }

// allRun reports whether machines of the topology have completed a change that contains a text.
func allRun(text string, names ...string) func(*world) bool {
	return func(w *world) bool {
		return !slices.ContainsFunc(names, func(name string) bool { return !w.runs(name, text) || !applied(cluster+"-"+name)(w) })
	}
}
