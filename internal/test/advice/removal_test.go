package advice

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
)

var (
	pods        = corev1.SchemeGroupVersion.WithResource("pods")
	budgets     = policyv1.SchemeGroupVersion.WithResource("poddisruptionbudgets")
	attachments = storagev1.SchemeGroupVersion.WithResource("volumeattachments")
)

// run a pod on a Node. It belongs to a ReplicaSet unless it is changed.
func (w *world) run(node, name string, changes ...func(*corev1.Pod)) {
	p := &corev1.Pod{
		Namespace: "default",
		Name:      name,
		Labels:    map[string]string{"app": name},
		OwnerReferences: []metav1.OwnerReference{{
			APIVersion: "apps/v1", Kind: "ReplicaSet", Name: name, UID: "owner", Controller: new(true),
		}},
		Spec:   corev1.PodSpec{NodeName: node},
		Status: corev1.PodStatus{Phase: corev1.PodRunning},
	}
	for _, change := range changes {
		change(p)
	}
	w.must(w.Kube.Tracker().Add(p))
}

func (w *world) deletePod(name string) { w.must(w.Kube.Tracker().Delete(pods, "default", name)) }

func (w *world) attach(node, volume string) {
	w.must(w.Kube.Tracker().Add(&storagev1.VolumeAttachment{
		Name: volume,
		Spec: storagev1.VolumeAttachmentSpec{NodeName: node, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &volume}},
	}))
}

func (w *world) detach(volume string) { w.must(w.Kube.Tracker().Delete(attachments, "", volume)) }

// worker is a cluster with one, whose removal was asked for.
func worker(then func(w *world)) func(w *world) {
	return func(w *world) {
		w.grown(1, "cp-1", "w-1")
		if then != nil {
			then(w)
		}
		w.remove("w-1")
	}
}

// dies has a machine fall silent as soon as it is in a stage.
func (w *world) dies(name, stage string) {
	w.await(name+" is in stage "+stage, func(w *world) bool { return w.box(name).Stage == stage || w.box(name).Stage == maintenance })
	w.box(name).Stage, w.box(name).Down = resetting, "no route to host"
}

func (w *world) accept(told string) { w.annotateAsTold(w.machine("w-1"), told) }

// nodeStories follow what is said of the Node of a machine.
var nodeStories = []story{
	{
		name:  "KubernetesDown",
		begin: worker(func(w *world) { w.KubeErr = errRefused }),
		told:  removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{{words: "Bring the Kubernetes API of the workload cluster back online. Resumes automatically when the API is " +
			"reachable", do: func(w *world, _ string) {
			w.KubeErr = nil
		}}},
	},
	{
		name: "SameHostname",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1", "w-2")
			w.box("w-2").Nodename = "w-1"
			w.deleteNode("w-2")
			w.remove("w-1")
		},
		told: removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{{words: "Resumes automatically when only one machine uses the Node. Give w-2 a different " +
			"spec.forProvider.hostname",
			do: func(w *world, _ string) {
				w.hostname("w-2", "w-3")
			}}},
	},
	{
		name:  "SameLabel",
		begin: func(w *world) { w.addWithDomains("machine: {}") },
		told:  configOf("w-2"), ends: ready("w-2"),
		ways: []follow{{words: "Set a different spec.forProvider.hostname", do: func(w *world, _ string) { w.hostname("w-2", "w-2") }}},
	},
	{
		name:  "LeftoverNode",
		begin: worker(func(w *world) { w.RegisterNode("earlier", w.box("w-1").UUID) }),
		told:  removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{{words: "check which Node is stale (earlier, w-1). Resumes automatically when you delete the stale Node: " +
			"kubectl delete node",
			do: func(w *world, _ string) {
				w.deleteNode("earlier")
			}}},
	},
	{
		name:  "Volumes",
		begin: worker(func(w *world) { w.run("w-1", "db"); w.attach("w-1", "data-1") }),
		told:  removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{
			{words: "Waiting until the volumes of Node w-1 are detached", do: func(w *world, _ string) { w.detach("data-1") }},
			{words: "check which pod uses it", do: func(w *world, _ string) { w.detach("data-1") }},
			{words: "delete its VolumeAttachment", do: func(w *world, _ string) { w.detach("data-1") }},
		},
	},
}

func (w *world) hostname(machine, hostname string) {
	w.editMachine(machine, func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Hostname = hostname })
}

// removalStories follow what a removal says while it waits.
var removalStories = []story{
	{
		name:  "Held",
		begin: worker(func(w *world) { w.annotate("w-1", holding, "moving replicas") }),
		told:  removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{{words: "Resumes automatically when the annotation hold.ichor.maesh.dev/", do: func(w *world, _ string) {
			w.letGo("w-1")
		}}},
	},
	{
		name: "VirtualIP",
		begin: func(w *world) {
			w.grown(3, four...)
			w.remove("cp-4")
			holder := w.box("cp-4") // No other machine is configured for the address, so it does not move.
			const document = "{apiVersion: v1alpha1, kind: Layer2VIPConfig, name: 192.0.2.99, link: enp1s0}"
			holder.Active, holder.VirtualIP = fmt.Appendf(nil, "%s\n---\n%s", holder.Active, document), netip.MustParseAddr("192.0.2.99")
		},
		told: removalOf("cp-4"), ends: gone("cp-4"),
		ways: []follow{{words: "Resumes automatically within 30s"}},
	},
	{
		name:  "Absence",
		begin: func(w *world) { w.grown(3, four...); w.lag("cp-2", w.MemberList()); w.remove("cp-4") },
		told:  removalOf("cp-4"), ends: gone("cp-4"),
		ways: []follow{
			{words: "Waiting until it is no longer listed by cp-2", do: func(w *world, _ string) { w.box("cp-2").StaleMembers = nil }},
			{words: "check etcd on cp-2", do: func(w *world, _ string) { w.reboot("cp-2"); w.box("cp-2").StaleMembers = nil }},
		},
	},
	{
		name:  "NotWiped",
		begin: worker(func(w *world) { w.box("w-1").SurvivesReset = true }),
		told:  removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{
			{words: "check its console: its disk may be failing", do: func(w *world, _ string) {
				w.box("w-1").SurvivesReset = false
				w.wipe("w-1") // A new disk is empty.
			}},
			{words: "Wipe it manually", do: func(w *world, _ string) { w.wipe("w-1") }},
			{words: "shut it down. If its disk is lost or must not be wiped, set the annotation",
				do: func(w *world, told string) {
					w.box("w-1").Down = "it was shut down"
					w.accept(told)
				}},
		},
	},
	{
		name:  "Busy",
		begin: worker(func(w *world) { w.box("w-1").Stage = "upgrading" }),
		told:  removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{
			{words: `w-1 is in stage "upgrading". Waiting until that stage ends`,
				do: func(w *world, _ string) { w.box("w-1").Stage = rebooting }},
			{words: "check its console", do: func(w *world, _ string) { w.reboot("w-1") }},
		},
	},
	{
		name:  "UnknownTalosVersion",
		begin: worker(func(w *world) { w.box("w-1").Denies = "Version" }),
		told:  removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{
			{words: "Resumes automatically when the value can be read. If the error persists, reboot the machine",
				do: func(w *world, _ string) { w.reboot("w-1"); w.box("w-1").Denies = "" }},
		},
	},
	{
		name:  "NotBackFromReset",
		begin: func(w *world) { worker(nil)(w); w.dies("w-1", resetting) },
		told:  removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{
			{words: "Waiting until it responds in maintenance mode", do: func(w *world, _ string) { w.box("w-1").Down = "" }},
			{words: "check its console", do: func(w *world, _ string) { w.wipe("w-1") }},
			{words: "If its address has changed, correct spec.forProvider.address", do: func(w *world, _ string) {
				w.box("w-1").Down, w.box("w-1").Address = "", "192.0.2.99"
				w.correctAddress("w-1")
			}},
			{words: "set the annotation", do: func(w *world, told string) { w.accept(told) }},
		},
	},
	{
		name: "KeptOut",
		begin: func(w *world) {
			w.grown(3, four...)
			w.box("cp-4").SurvivesReset = true
			w.remove("cp-4")
		},
		told: removalOf("cp-4"), ends: gone("cp-4"),
		ways: []follow{
			{words: "Remove the configuration from its platform, and wipe or replace its disk manually. Resumes automatically when the " +
				"machine is in maintenance mode", do: func(w *world, _ string) { w.wipe("cp-4") }},
			{words: "when the machine is in maintenance mode. Alternatively, shut it down. If its disk is lost or must not be wiped, set " +
				"the annotation",
				do: func(w *world, told string) {
					w.box("cp-4").Down = "it was shut down"
					w.annotateAsTold(w.machine("cp-4"), told)
				}},
		},
	},
	{
		name: "WorkerKeptOut", begin: worker(func(w *world) { w.box("w-1").SurvivesReset = true }), told: removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{{words: "after 2 resets. Either its disk is failing", do: func(w *world, _ string) { w.wipe("w-1") }}},
	},
	{
		name: "SilentAndNameless",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			m := w.machine("w-1")
			meta.RemoveAnnotations(m, meta.AnnotationKeyExternalName, v1alpha1.AnnotationJoined)
			meta.SetExternalCreatePending(m, w.clock.Now()) // By an earlier version, which may have got as far as to configure it.
			w.restored(m)
			w.box("w-1").Down = "no route to host"
			w.remove("w-1")
		},
		told: removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{
			{words: "Pin it with spec.forProvider.uuid, and bring it back online", do: func(w *world, _ string) {
				w.pin("w-1")
				w.box("w-1").Down = ""
			}},
			{words: "Pin it with spec.forProvider.uuid, and bring it back online. If it has moved, correct spec.forProvider.address",
				do: func(w *world, _ string) {
					w.pin("w-1")
					w.box("w-1").Down, w.box("w-1").Address = "", "192.0.2.99"
					w.correctAddress("w-1")
				}},
			{words: "remove Delete from spec.managementPolicies", do: func(w *world, _ string) { w.orphan("w-1") }},
		},
	},
	{
		name: "BackInEtcdAndSilent",
		begin: func(w *world) {
			w.grown(3, four...)
			b := w.box("cp-4")
			b.PlatformConfig, b.NeverPromoted = true, true
			w.remove("cp-4")
			w.await("cp-4 was reset", func(*world) bool { return b.Boots > 0 })
			for range 4 { // It joins again while nobody looks.
				w.Settle()
			}
			silence(b)
			b.PlatformConfig, b.NeverPromoted = false, false
		},
		told: removalOf("cp-4"), ends: gone("cp-4"),
		ways: []follow{
			{words: "Waiting until it responds in maintenance mode", do: func(w *world, _ string) { w.box("cp-4").Down = "" }},
			{words: "If its address has changed, correct spec.forProvider.address", do: func(w *world, _ string) {
				w.wipe("cp-4")
				w.box("cp-4").Address = "192.0.2.99"
				w.correctAddress("cp-4")
			}},
			{words: "set spec.forProvider.unreachable.policy to RemoveMember", do: func(w *world, _ string) { w.giveUp("cp-4") },
				ends: func(w *world) bool { return w.Node("cp-4") == nil && len(w.Members) == 3 }},
		},
	},
	{
		name:  "ResetNotBegun",
		begin: worker(func(w *world) { w.box("w-1").IgnoresReset = true }),
		told:  removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{{words: "see the console of w-1 and power-cycle it",
			do: func(w *world, _ string) { w.reboot("w-1"); w.box("w-1").IgnoresReset = false }}},
	},
	{
		name:  "Unreachable",
		begin: worker(func(w *world) { w.box("w-1").Down = "no route to host" }),
		told:  removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{
			{words: "Bring it back online", do: func(w *world, _ string) { w.box("w-1").Down = "" }},
			{words: "If it has moved, correct spec.forProvider.address", do: func(w *world, _ string) {
				w.box("w-1").Down, w.box("w-1").Address = "", "192.0.2.99"
				w.correctAddress("w-1")
			}},
			{words: "To remove it from etcd and Kubernetes now, set spec.forProvider.unreachable.policy to RemoveMember",
				do: func(w *world, _ string) {
					w.giveUp("w-1")
				}, ends: func(w *world) bool { return w.Node("w-1") == nil }},
			{words: "set the annotation", do: func(w *world, told string) { w.accept(told) }},
			{words: "remove Delete from spec.managementPolicies", do: func(w *world, _ string) { w.orphan("w-1") }},
		},
	},
	{
		name:  "DiskNotWiped",
		begin: worker(func(w *world) { w.box("w-1").Down = "no route to host"; w.giveUp("w-1") }),
		told:  removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{
			{words: "It is reset when it becomes reachable", do: func(w *world, _ string) { w.box("w-1").Down = "" }},
			{words: "set the annotation", do: func(w *world, told string) { w.accept(told) }},
		},
	},
	{
		name: "LeaveFails",
		begin: func(w *world) {
			w.grown(3, four...)
			w.box("cp-4").LeaveFails = true
			w.remove("cp-4")
		},
		told: removalOf("cp-4"), ends: gone("cp-4"),
		ways: []follow{{words: "see the etcd service of cp-4 and of the other control planes", do: func(w *world, _ string) {
			w.box("cp-4").LeaveFails = false
		}}},
	},
}

// replace a control plane that does not answer, by what each step of its removal says.
func (w *world) replace(name, by string) {
	w.add(by)
	w.remove(name)
	w.giveUp(name)
	w.await(name+" is out of etcd", func(w *world) bool { return toldAnnotation.MatchString(removalOf(name)(w)) })
	w.annotateAsTold(w.machine(name), removalOf(name)(w))
}

func (w *world) giveUp(name string) {
	w.editMachine(name, func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.Unreachable.Policy = v1alpha1.UnreachableRemoveMember
	})
}

// drainStories follow what keeps pods on a Node.
var drainStories = []story{
	{
		name: "Budget",
		begin: worker(func(w *world) {
			w.run("w-1", "web")
			w.budget = 1
			w.must(w.Kube.Tracker().Create(budgets, &policyv1.PodDisruptionBudget{
				Namespace: "default", Name: "web",
				Spec:   policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}}},
				Status: policyv1.PodDisruptionBudgetStatus{CurrentHealthy: 1, DesiredHealthy: 1},
			}, "default"))
		}),
		told: removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{
			{words: "run more replicas on other Nodes", do: func(w *world, _ string) { w.budget = 0 }},
			{words: "change the budget", do: func(w *world, _ string) { w.budget = 0 }},
			{words: "set its spec.unhealthyPodEvictionPolicy to AlwaysAllow", do: func(w *world, _ string) { w.budget = 0 }},
		},
	},
	{
		name:  "BarePod",
		begin: worker(func(w *world) { w.run("w-1", "bare", func(p *corev1.Pod) { p.OwnerReferences = nil }) }),
		told:  removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{{words: "spec.forProvider.drain.force evicts them", do: func(w *world, _ string) {
			w.editMachine("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Drain.Force = true })
		}}},
	},
	{
		name: "EmptyDir",
		begin: worker(func(w *world) {
			w.run("w-1", "scratch", func(p *corev1.Pod) {
				p.Spec.Volumes = []corev1.Volume{{Name: "scratch", EmptyDir: &corev1.EmptyDirVolumeSource{}}}
			})
		}),
		told: removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{{words: "spec.forProvider.drain.deleteEmptyDirData evicts them", do: func(w *world, _ string) {
			w.editMachine("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Drain.DeleteEmptyDirData = true })
		}}},
	},
	{
		name: "PodStays",
		begin: func(w *world) {
			worker(func(w *world) { w.run("w-1", "stuck"); w.lingers = true })(w)
			w.editMachine("w-1", func(m *v1alpha1.TalosMachine) {
				m.Spec.ForProvider.Drain.Timeout = &metav1.Duration{Duration: time.Minute}
			})
		},
		told: removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{
			{words: "See why these pods are not terminating", do: func(w *world, _ string) { w.lingers = false }},
			{words: "If the containers of a pod are permanently gone, delete the pod: kubectl delete pod --force",
				do: func(w *world, _ string) { w.deletePod("stuck") }},
		},
	},
}

// lease of the cluster's lock.
func (w *world) lease() *coordinationv1.Lease {
	l := &coordinationv1.Lease{}
	if !w.get(l, clusterlock.LeaseName(cluster)) {
		return nil
	}
	return l
}

// lock the cluster for somebody else.
func (w *world) lock(kind, name string, irreversible bool) {
	w.t.Helper()
	h := clusterlock.Holder{Kind: kind, Name: name, UID: "other", Purpose: "repair"}
	if m := w.machine(name); m != nil {
		h.UID, h.Purpose = m.GetUID(), "removal"
	}
	key := types.NamespacedName{Namespace: namespace, Name: clusterlock.LeaseName(cluster)}
	held, err := clusterlock.New(w.Client, w.Client, w.clock).Acquire(w.t.Context(), key, h)
	w.must(err)
	if irreversible {
		w.must(held.MarkIrreversible(w.t.Context()))
	}
}

// lockStories follow what is said of the lock.
var lockStories = []story{
	{
		name: "Waits",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1", "w-2")
			w.run("w-1", "bare", func(p *corev1.Pod) { p.OwnerReferences = nil })
			w.remove("w-1")
			w.await("w-1 is cordoned", func(w *world) bool { return w.Node("w-1").Spec.Unschedulable })
			w.remove("w-2")
		},
		told: removalOf("w-2"), ends: gone("w-2"),
		ways: []follow{{words: "Resumes automatically when the lock is released", do: func(w *world, _ string) { w.deletePod("bare") }}},
	},
	{
		name:  "Foreign",
		begin: func(w *world) { worker(nil)(w); w.lock("Job", "repair", false) },
		told:  removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{{words: "If no work is in progress on the cluster, delete Lease \"" + clusterlock.LeaseName(cluster) + "\". " +
			"Resumes automatically when the Lease is deleted",
			do: func(w *world, _ string) {
				w.must(w.Delete(w.t.Context(), w.lease()))
			}}},
	},
	{
		name:  "HolderGone",
		begin: func(w *world) { worker(nil)(w); w.lock(v1alpha1.TalosMachineKind, "w-0", true) },
		told:  removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{{words: "If its object no longer exists, the lock can be taken five minutes after its last renewal"}},
	},
	{
		name: "Lost",
		begin: func(w *world) {
			worker(nil)(w)
			w.await("w-1 is cordoned", func(w *world) bool { return w.Node("w-1").Spec.Unschedulable })
			once(w.box("w-1"), "System", func(*box) { w.must(w.Delete(w.t.Context(), w.lease())) })
		},
		told: removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{{words: "Resumes automatically when the cluster lock is available"}},
	},
}

func syncedOf(name string) func(w *world) string { return condition(name, xpv2.TypeSynced) }

// resumed is a removal that was past its point of no return when the object of the machine was restored from a backup.
func resumed(w *world) {
	worker(nil)(w)
	w.dies("w-1", resetting)
	w.restored(w.machine("w-1"))
}

// lateStories follow what is said to whoever calls a removal off, or finds one that had begun.
var lateStories = []story{
	{
		name: "Resumed", begin: resumed, told: readyOf("w-1"),
		ends: func(w *world) bool { return w.box("w-1").Stage == maintenance && w.Node("w-1") == nil },
		ways: []follow{{words: "see the Removal condition for its progress", do: func(w *world, _ string) {
			w.await("Removal says what it waits for", func(w *world) bool { return strings.Contains(removalOf("w-1")(w), "unreachable") })
			w.wipe("w-1")
		}}},
	},
	{
		name:  "ObjectStays",
		begin: func(w *world) { resumed(w); w.wipe("w-1") },
		told:  readyOf("w-1"), ends: gone("w-1"),
		ways: []follow{{words: "If this object remains, delete it",
			do: func(w *world, _ string) { w.kubectlDelete(w.machine("w-1")) }}},
	},
	{
		name: "TooLate",
		begin: func(w *world) {
			worker(func(w *world) { w.box("w-1").SurvivesReset = true })(w)
			w.await("w-1 is being reset", func(w *world) bool { return strings.HasPrefix(removalOf("w-1")(w), "Resetting") })
			w.editMachine("w-1", func(m *v1alpha1.TalosMachine) { leaveAlone(m) })
			w.box("w-1").SurvivesReset = false
		},
		told: syncedOf("w-1"), ends: gone("w-1"),
		ways: []follow{
			{words: "Add Delete to spec.managementPolicies again to complete the removal", do: func(w *world, _ string) {
				w.editMachine("w-1", func(m *v1alpha1.TalosMachine) {
					m.SetManagementPolicies(xpv2.ManagementPolicies{xpv2.ManagementActionAll})
				})
			}},
			{words: "accept that the disk is not wiped: set the annotation", do: func(w *world, told string) { w.accept(told) }},
		},
	},
	{
		name: "CannotUndo",
		begin: func(w *world) {
			worker(func(w *world) { w.attach("w-1", "data-1") })(w)
			w.await("w-1 is cordoned", func(w *world) bool { return w.Node("w-1").Spec.Unschedulable })
			w.KubeErr = errRefused
			w.editMachine("w-1", func(m *v1alpha1.TalosMachine) { leaveAlone(m) })
		},
		told: syncedOf("w-1"), ends: gone("w-1"),
		ways: []follow{
			{words: "restore access to the Kubernetes API of its cluster", do: func(w *world, _ string) { w.KubeErr = nil }},
			{words: "to leave the machine in its current state, set the annotation", do: func(w *world, told string) { w.accept(told) }},
		},
	},
}

// addWithDomains adds a worker whose hostname differs from that of w-1 only in its domain. It bypasses admission.
func (w *world) addWithDomains(patch string) {
	w.grown(1, "cp-1", "w-1")
	b := w.AddUnconfigured("w-2")
	w.declare(b)
	m := w.machine("w-2")
	m.Spec.ForProvider.Hostname, m.Spec.ForProvider.ConfigPatches = "w-1.example.org", []v1alpha1.ConfigPatch{{Inline: patch}}
	w.must(w.Update(w.t.Context(), m))
}

func TestWorkersThatDifferInTheirDomain(t *testing.T) {
	w := newWorld(t)
	w.addWithDomains("machine: {kubelet: {registerWithFQDN: true}}")
	w.await("w-2 is configured", func(w *world) bool { return w.runs("w-2", "w-1.example.org") })
}
