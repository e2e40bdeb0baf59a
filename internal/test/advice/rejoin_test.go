package advice

import (
	"regexp"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

var toldRejoin = regexp.MustCompile(`ichor\.maesh\.dev/rejoin: "([^"]+)"`)

// rejoinAsAsked waits until Ready asks for the annotation, and sets it.
func (w *world) rejoinAsAsked(name string) {
	w.t.Helper()
	w.await(name+" asks for the annotation", func(w *world) bool { return toldRejoin.MatchString(readyOf(name)(w)) })
	w.rejoinAsTold(name, readyOf(name)(w))
}

func (w *world) rejoinAsTold(name, told string) {
	w.t.Helper()
	w.annotate(name, v1alpha1.AnnotationRejoin, toldRejoin.FindStringSubmatch(told)[1])
}

// rejoinStories follow what is said of a machine that was a member of its cluster and is blank now.
var rejoinStories = []story{
	{
		name: "AnotherMedium",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			b := w.box("w-1")
			b.Stage, b.Active = maintenance, nil
		},
		told: readyOf("w-1"), ends: ready("w-1"),
		ways: []follow{{words: "boot it from that disk", do: func(w *world, _ string) { w.reboot("w-1") }}},
	},
	{
		name:  "BlankWorker",
		begin: func(w *world) { w.grown(1, "cp-1", "w-1"); w.wipe("w-1") },
		told:  readyOf("w-1"), ends: ready("w-1"),
		ways: []follow{
			{words: `annotate this TalosMachine with ichor.maesh.dev/allow-delete: "true" and delete it`, do: func(w *world, told string) {
				w.annotateAsTold(w.machine("w-1"), told)
				w.kubectlDelete(w.machine("w-1"))
			}, ends: gone("w-1")},
			{words: "annotate this TalosMachine with ichor.maesh.dev/rejoin", do: func(w *world, told string) { w.rejoinAsTold("w-1", told) }},
		},
	},
	{
		name:  "BlankControlPlane",
		begin: func(w *world) { w.grown(3, three...); w.wipe("cp-3") },
		told:  readyOf("cp-3"), ends: ready("cp-3"),
		ways: []follow{
			{words: "approve the replacement first, and then delete this TalosMachine", do: func(w *world, _ string) {
				w.add("cp-4")
				w.remove("cp-3")
			}, ends: func(w *world) bool { return gone("cp-3")(w) && ready("cp-4")(w) }},
			{
				words: "reinstall it on disk /dev/sda, annotate this TalosMachine with ichor.maesh.dev/rejoin",
				do:    func(w *world, told string) { w.rejoinAsTold("cp-3", told) },
			},
		},
	},
	{
		name:  "DataGone",
		begin: func(w *world) { w.grown(1, "cp-1"); w.wipe("cp-1") },
		told:  readyOf("cp-1"), ends: ready("cp-1"),
		ways: []follow{
			{words: "delete the TalosCluster and re-create it", do: func(w *world, _ string) {
				w.takeDown()
				w.await("the cluster is gone", clusterGone)
				w.lost(w.machine("cp-1")) // It goes with that, by the garbage collector.
				w.declareCluster(1)
				w.declare(w.box("cp-1"))
			}},
			{words: "reinstall the machine on disk /dev/sda: annotate this TalosMachine with ichor.maesh.dev/rejoin: " +
				`"00000000-0000-4000-8000-000000000001". When its etcd service is in state Preparing, run talosctl bootstrap ` +
				"--recover-from=<snapshot>",
				do: func(w *world, told string) {
					w.rejoinAsTold("cp-1", told)
					w.await("its etcd service prepares", func(w *world) bool { return w.box("cp-1").Stage == booting })
					w.restoreEtcd("cp-1")
				}},
		},
	},
	{
		name:  "AwaitsRestore",
		begin: func(w *world) { w.grown(1, "cp-1"); w.wipe("cp-1"); w.rejoinAsAsked("cp-1") },
		told:  readyOf("cp-1"), ends: ready("cp-1"),
		ways: []follow{{words: "restore etcd from your own snapshot on one control plane: talosctl bootstrap --recover-from=<snapshot>",
			do: func(w *world, _ string) { w.restoreEtcd("cp-1") }}},
	},
	{
		name:  "AwaitsRestoreOfWhatWasKept",
		begin: func(w *world) { w.snapshotted(1, "cp-1"); w.wipe("cp-1"); w.rejoinAsAsked("cp-1") },
		told:  readyOf("cp-1"), ends: ready("cp-1"),
		ways: []follow{{words: "Create a TalosOperation of kind EtcdRestore", do: func(w *world, _ string) { w.restore("restore", nil) }}},
	},
	{
		name: "QuorumLost",
		begin: func(w *world) {
			w.snapshotted(3, three...)
			w.box("cp-2").Down, w.box("cp-3").Down = "no route to host", "no route to host"
		},
		told: ofCluster(v1alpha1.TypeEtcdHealthy),
		ways: []follow{
			{
				words: "Bring the failed control planes back online",
				ends:  ready(three...),
				do:    func(w *world, _ string) { w.box("cp-2").Down, w.box("cp-3").Down = "", "" },
			},
			{words: "create a TalosOperation of kind EtcdRestore", ends: succeeded("restore"), do: func(w *world, _ string) {
				w.restore("restore", func(r *v1alpha1.RestoreParameters) { r.Lost = []string{"cp-2", "cp-3"} })
			}},
		},
	},
	{
		name: "MayHaveBeenWorker",
		begin: func(w *world) {
			w.grown(1, "cp-1")
			w.KubeErr = errRefused
			w.add("w-1")
		},
		told: readyOf("w-1"), ends: ready("w-1"),
		ways: []follow{{words: "Bring the Kubernetes API of the workload cluster back online. Resumes automatically when the API is " +
			"reachable",
			do: func(w *world, _ string) { w.KubeErr = nil }}},
	},
}
