package advice

import (
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// powerOff stops a VM, and marks its Node as Kubernetes does.
func (w *world) powerOff(name string) {
	w.vm(name).box.Down = "no route to host"
	w.nodeReady(w.vm(name).box.Hostname(), corev1.ConditionUnknown)
}

func repairFirstVM(w *world, _ string) { w.vm(firstVM).report() }

func abandonFirstVM(w *world, _ string) {
	w.removals(firstVM)
	w.topology.SetAnnotations(map[string]string{topologyv1.AnnotationDeleteVMs: firstVM})
}

func restorePool(w *world, _ string) {
	w.topology.Spec.Pools = append(w.topology.Spec.Pools, newClassPool("more", 1))
}

func allowDeletePolicy(w *world, _ string) {
	w.editMachine(cluster+"-"+firstVM, func(m *v1alpha1.TalosMachine) { m.SetManagementPolicies(managed().ManagementPolicies) })
}

// withDeadVM returns a pool with repairs whose VM is powered off after the given action.
func withDeadVM(before func(*world)) func(*world) {
	return withVM(func(w *world, _ string) {
		w.classPool().Repair = &topologyv1.Repair{After: metav1.Duration{Duration: time.Minute}}
		before(w)
		w.powerOff(firstVM)
	})
}

// isRepaired reports whether only running VMs remain.
func isRepaired(w *world) bool { return hasRunningVMs(w) && w.vm(firstVM) == nil }

// vmStories follow the advice of a topology about one of its VMs.
var vmStories = []story{
	{
		name: "NoAddress", begin: withClass(func(w *world, _ string) { w.stallsVMs = true }), told: vmsMessage, ends: hasRunningVMs,
		ways: []follow{{words: "Check its console", do: repairFirstVM}, replaceFirstVM},
	},
	{
		name: "VMFailed",
		begin: func(w *world) {
			withClass(func(w *world, _ string) { w.stallsVMs = true })(w)
			w.vm(firstVM).failure = "quota exceeded"
		},
		told: vmsMessage, ends: hasRunningVMs,
		ways: []follow{{words: "Resumes automatically when the cause is fixed", do: repairFirstVM}, replaceFirstVM},
	},
	{
		name: "AddressLost", begin: withVM(func(w *world, _ string) { w.vm(firstVM).address = "" }), told: vmsMessage, ends: hasRunningVMs,
		ways: []follow{replaceFirstVM},
	},
	{
		name: "VMDeleted",
		begin: withVM(func(w *world, _ string) {
			w.powerOff(firstVM)
			delete(w.vms, "vm-"+firstVM)
		}),
		told: vmsMessage, ways: []follow{replaceFirstVM},
	},
	{
		name: "VMRecreated",
		begin: withVM(func(w *world, _ string) {
			v := w.vm(firstVM)
			w.powerOff(firstVM)
			v.box.LoseDisk()
			v.box.Down, v.box.UUID = "", "00000000-0000-4000-8000-00000000beef"
			v.report()
		}),
		told: vmsMessage, ways: []follow{replaceFirstVM},
	},
	{
		name: "AddressConflict",
		begin: withVM(func(w *world, _ string) {
			w.classPool().Replicas, w.stallsVMs = new(2), true
			w.turn()
			w.powerOff(firstVM)
			old, successor := w.vm(firstVM), w.vm("more-2")
			old.box.Address, successor.box.Address = successor.box.Address, old.box.Address
			successor.report()
		}),
		told: vmsMessage,
		ways: []follow{replaceFirstVM, {words: "Restore the previous addresses", ends: hasRunningVMs, do: func(w *world, _ string) {
			old, successor := w.vm(firstVM), w.vm("more-2")
			old.box.Address, successor.box.Address, old.box.Down = successor.box.Address, old.box.Address, ""
			w.nodeReady(old.box.Hostname(), corev1.ConditionTrue)
			successor.report()
		}}},
	},
	{
		name: "RepairStopped",
		begin: withVM(func(w *world, _ string) {
			w.classPool().Repair = &topologyv1.Repair{After: metav1.Duration{Duration: time.Minute}, MaxUnhealthy: new(0)}
			w.powerOff(firstVM)
		}),
		told: vmsMessage, ends: isRepaired,
		ways: []follow{replaceFirstVM, {
			words: "repair.maxUnhealthy is 0", do: editingPool(func(p *topologyv1.Pool) { p.Repair.MaxUnhealthy = new(1) }),
		}},
	},
	{
		name: "RepairOfOrphan",
		begin: withDeadVM(func(w *world) {
			w.editMachine(cluster+"-"+firstVM, func(m *v1alpha1.TalosMachine) { leaveAlone(m) })
		}),
		told: vmsMessage, ends: isRepaired,
		ways: []follow{{words: "Add Delete to its spec.managementPolicies", do: allowDeletePolicy}},
	},
	{
		name:  "RepairHeld",
		begin: withDeadVM(func(w *world) { w.annotate(cluster+"-"+firstVM, holding, "moving replicas") }),
		told:  vmsMessage, ends: isRepaired,
		ways: []follow{{words: "Remove that annotation", do: func(w *world, _ string) { w.letGo(cluster + "-" + firstVM) }}},
	},
	{
		name:  "RepairPaused",
		begin: withDeadVM(func(w *world) { w.topology.Spec.Rollout.Paused = "change freeze" }),
		told:  vmsMessage, ends: isRepaired,
		ways: []follow{{words: "Resume the cluster", do: func(w *world, _ string) { w.topology.Spec.Rollout.Paused = "" }}},
	},
	{
		name: "ReplacementInPausedCluster",
		begin: withVM(func(w *world, _ string) {
			w.editCluster(func(c *v1alpha1.TalosCluster) {
				metav1.SetMetaDataAnnotation(&c.ObjectMeta, "crossplane.io/paused", "true")
			})
			w.editClass(func(s *classSpec) { s.VM.Template = vmTemplate("large") })
		}),
		told: vmsMessage, ends: replaceFirstVM.ends,
		ways: []follow{{words: "Remove its annotation crossplane.io/paused", do: func(w *world, _ string) {
			w.editCluster(func(c *v1alpha1.TalosCluster) { delete(c.Annotations, "crossplane.io/paused") })
		}}},
	},
	{
		name: "ReplacementImpossible",
		begin: withVM(func(w *world, _ string) {
			w.editClass(func(s *classSpec) { s.MaxMachines = 1 })
			w.removals(firstVM)
		}),
		told: saysOf(topologyv1.TypeRemoval), ends: isVMDeleted(firstVM),
		ways: []follow{
			{words: "Fix the problem in the VMsReady condition", do: editingClass(func(s *classSpec) { s.MaxMachines = 2 })},
			{words: "lower the number of machines", do: editingPool(func(p *topologyv1.Pool) { p.Replicas = new(0) })},
		},
	},
	{
		name:  "VMWithoutPool",
		begin: withVM(func(w *world, _ string) { w.topology.Spec.Pools = w.topology.Spec.Pools[:1] }),
		told:  saysOf(topologyv1.TypeMachinesListed), ends: hasRunningVMs,
		ways: []follow{{words: "restore its pool and from.class", do: restorePool}},
	},
	{
		name: "UsageStalled",
		begin: func(w *world) {
			withClass(func(*world, string) {})(w)
			w.vm(firstVM).isUsageStalled = true
		},
		told: vmsMessage, ends: hasRunningVMs,
		ways: []follow{{words: "Check the events", do: func(w *world, _ string) { w.vm(firstVM).isUsageStalled = false }}, replaceFirstVM},
	},
	{
		name:  "VMUsedElsewhere",
		begin: withVM(func(w *world, _ string) { w.vm(firstVM).hasOtherUsage, w.classPool().Replicas = true, new(0) }),
		told:  vmsMessage, ends: isVMDeleted(firstVM),
		ways: []follow{{words: "delete that Usage", do: func(w *world, _ string) { w.vm(firstVM).hasOtherUsage = false }}},
	},
	{
		name: "ReplacementPaused",
		begin: withVM(func(w *world, _ string) {
			w.topology.Spec.Rollout.Paused = "change freeze"
			w.editClass(func(s *classSpec) { s.VM.Template = vmTemplate("large") })
		}),
		told: vmsMessage, ends: replaceFirstVM.ends,
		ways: []follow{{words: "Remove spec.rollout.paused", do: func(w *world, _ string) { w.topology.Spec.Rollout.Paused = "" }}},
	},
	{
		name: "VMOrphaned",
		begin: withVM(func(w *world, _ string) {
			w.editMachine(cluster+"-"+firstVM, func(m *v1alpha1.TalosMachine) { leaveAlone(m) })
			w.removals(firstVM)
		}),
		told: saysOf(topologyv1.TypeRemoval), ends: replaceFirstVM.ends,
		ways: []follow{{words: "Add Delete to spec.managementPolicies", do: allowDeletePolicy}},
	},
	{
		name: "VMUntracked",
		begin: withVM(func(w *world, _ string) {
			w.topology.Spec.Pools = w.topology.Spec.Pools[:1]
			w.lost(w.machine(cluster + "-" + firstVM))
		}),
		told: vmsMessage,
		ways: []follow{
			{words: "Restore its pool and its class", ends: hasRunningVMs, do: restorePool},
			{words: replaceFirstVM.words + " and annotate the topology", do: abandonFirstVM, ends: isVMDeleted(firstVM)},
		},
	},
	{
		name: "RemovalUnconfirmed",
		begin: withVM(func(w *world, _ string) {
			w.removals(firstVM)
			w.lost(w.machine(cluster + "-" + firstVM))
		}),
		told: vmsMessage,
		ways: []follow{
			{words: "remove " + firstVM + " from spec.removals", do: func(w *world, _ string) { w.removals() }, ends: func(w *world) bool {
				return hasRunningVMs(w) && len(w.vms) == 1 && w.vm(firstVM) != nil
			}},
			{words: "annotate the topology", do: abandonFirstVM, ends: isVMDeleted(firstVM)},
		},
	},
	{
		name: "TeardownWithOrphan",
		begin: withVM(func(w *world, _ string) {
			w.editMachine(cluster+"-"+firstVM, func(m *v1alpha1.TalosMachine) { leaveAlone(m) })
			w.topology.SetAnnotations(map[string]string{v1alpha1.AnnotationAllowDelete: "true"})
		}),
		told: saysOf(topologyv1.TypeDeletionProtected), ends: func(w *world) bool { return w.usages["deletion-guard"] == nil },
		ways: []follow{{words: "add Delete to spec.managementPolicies", do: allowDeletePolicy}},
	},
	{
		name: "QuotaExceeded", begin: withClass(func(w *world, _ string) { w.exceedsQuota = true }), ends: hasRunningVMs,
		told: func(w *world) string { // The condition alternates with the attempts.
			for !strings.Contains(vmsMessage(w), "quota") && w.exceedsQuota {
				w.compose()
			}
			return vmsMessage(w)
		},
		ways: []follow{{words: "Resumes automatically when the cause is fixed", do: func(w *world, _ string) { w.exceedsQuota = false }}},
	},
	{
		name:  "VMRefused",
		begin: withClass(func(w *world, _ string) { w.foreignVM = cluster + "-" + firstVM }),
		told:  vmsMessage,
		ends:  hasRunningVMs,
		ways: []follow{
			{words: "Resumes automatically when the cause is fixed", do: func(w *world, _ string) { w.foreignVM = "" }},
			replaceFirstVM,
		},
	},
	{
		name: "VMStillInEtcd",
		begin: withVM(func(w *world, _ string) {
			w.topology.Spec.ControlPlanes.From, w.topology.Spec.ControlPlanes.Count = &topologyv1.Source{Class: className}, 3
			w.await("the control planes have joined", ready(cluster+"-cp-2", cluster+"-cp-3"))
			w.removals("cp-3")
			w.await("the removal of cp-3 has started", isLeaving(cluster+"-cp-3"))
			w.lost(w.machine(cluster + "-cp-3"))
			w.topology.SetAnnotations(map[string]string{topologyv1.AnnotationDeleteVMs: "cp-3"})
		}),
		told: vmsMessage, ends: isVMDeleted("cp-3"),
		ways: []follow{{words: "remove it with talosctl etcd remove-member", do: func(w *world, _ string) {
			w.etcdRemoveMember(w.memberOf(w.vm("cp-3").box.Name))
		}}},
	},
	{
		name: "VMLabelChanged",
		begin: withVM(func(w *world, _ string) {
			labels := w.vm(firstVM).object.GetLabels()
			labels[topologyv1.LabelClass] = "other"
			w.vm(firstVM).object.SetLabels(labels)
		}),
		told: fatalMessage, ends: func(w *world) bool { return fatalMessage(w) == "" },
		ways: []follow{
			{words: "Restore them", do: func(w *world, _ string) {
				labels := w.vm(firstVM).object.GetLabels()
				labels[topologyv1.LabelClass] = className
				w.vm(firstVM).object.SetLabels(labels)
			}},
			{words: "Delete the object", do: func(w *world, _ string) { delete(w.vms, "vm-"+firstVM) }},
		},
	},
}
