package advice

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// onVMs returns a database on a pool of VMs with repairs.
func (w *world) onVMs(vms, replicas int) *database {
	withClass(func(w *world, _ string) {
		w.classPool().Replicas, w.classPool().Repair = &vms, &topologyv1.Repair{After: metav1.Duration{Duration: time.Minute}}
	})(w)
	w.await("the VMs have joined", func(w *world) bool { return hasRunningVMs(w) && len(w.vms) == vms })
	w.db = w.runStatefulSet("more", replicas)
	return w.db
}

func (w *world) resizeClass(size string) {
	w.editClass(func(c *classSpec) { c.VM.Template = vmTemplate(size) })
}

func (w *world) expend(volumes ...string) {
	w.classPool().Reset = &v1alpha1.MachineReset{ExpendableVolumes: volumes}
}

func deleteClaims(w *world, _ string) {
	for _, k := range w.db.disks {
		w.db.deleteClaim(k.claim)
	}
}

func giveUpOn(machine string) func(*world, string) {
	return func(w *world, _ string) {
		w.editMachine(machine, func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Reset.ExpendableVolumes = []string{"pv-0"} })
	}
}

// isIntact reports whether the goal is reached, the database is ready, and no volume was destroyed without consent.
func isIntact(goal func(*world) bool) func(*world) bool {
	return func(w *world) bool { return goal(w) && w.db.ready() == w.db.replicas && len(w.db.violations) == 0 }
}

func withData(then func(w *world)) func(w *world) {
	return func(w *world) {
		w.grown(1, "cp-1", "w-1")
		w.db = w.runStatefulSet("w-1", 1)
		then(w)
	}
}

func (w *world) failVolumeLists() (repair func()) {
	err := errors.New("request timed out")
	w.Kube.PrependReactor("list", volumes.Resource, func(clienttesting.Action) (bool, runtime.Object, error) { return err != nil, nil, err })
	return func() { err = nil }
}

func repairAPI(w *world, _ string) { w.repair() }

const (
	deleteOrConsent = "Copy the data that you need. Then delete the claims, or add the volumes to "
	whenListed      = "Resumes automatically when the Kubernetes API of the workload cluster lists them"
)

var localVolumeStories = []story{
	{
		name: "ClassEditUnderDatabase", begin: func(w *world) { w.onVMs(1, 1); w.resizeClass("large") },
		told: saysOf(topologyv1.TypeRemoval), ends: isIntact(isRepaired),
		ways: []follow{
			{words: "pv-0 (claim default/data-db-0). Copy the data that you need. Then delete the claims", do: deleteClaims},
			{words: deleteOrConsent + "reset.expendableVolumes of the machine or its pool", do: func(w *world, _ string) { w.expend("pv-0") }},
		},
	},
	{
		name: "RemovalUnderDatabase", begin: withData(func(w *world) { w.remove("w-1") }), told: removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{{words: deleteOrConsent + "spec.forProvider.reset.expendableVolumes of this TalosMachine", do: giveUpOn("w-1")}},
	},
	{
		name: "ResetUnderDatabase", begin: withData(func(w *world) { operationOn(v1alpha1.OperationReset)(w, "w-1") }),
		told: saidBy("workflow"), ends: succeeded("workflow"), ways: []follow{{words: deleteOrConsent, do: giveUpOn("w-1")}},
	},
	{
		name: "ReinstallUnderDatabase",
		begin: withData(func(w *world) {
			w.wipe("w-1")
			w.wait(2)
			operationOn(v1alpha1.OperationReinstall)(w, "w-1")
		}),
		told: saidBy("workflow"), ends: succeeded("workflow"), ways: []follow{{words: deleteOrConsent, do: giveUpOn("w-1")}},
	},
	{
		name: "RejoinUnderDatabase",
		begin: withData(func(w *world) {
			w.wipe("w-1")
			w.rejoinAsAsked("w-1")
		}),
		told: readyOf("w-1"), ends: ready("w-1"), ways: []follow{{words: deleteOrConsent, do: giveUpOn("w-1")}},
	},
	{
		name: "RejoinWithUnknownVolumes",
		begin: withData(func(w *world) {
			w.failVolumeLists()
			w.wipe("w-1")
			w.rejoinAsAsked("w-1")
		}),
		told: readyOf("w-1"), ends: ready("w-1"),
		ways: []follow{{words: `If the API needs this machine, add "*" to`, do: func(w *world, _ string) {
			w.editMachine("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Reset.ExpendableVolumes = []string{"*"} })
		}}},
	},
	{
		name: "RepairUnderDatabase",
		begin: func(w *world) {
			w.onVMs(1, 1)
			w.powerOff(firstVM)
			w.await("the replacement has joined", ready(cluster+"-more-2"))
		},
		told: saysOf(topologyv1.TypeRemoval), ends: isIntact(isRepaired), ways: []follow{{words: "delete the claims", do: deleteClaims}},
	},
	{
		name: "ReplicaIsMissing",
		begin: func(w *world) {
			w.onVMs(2, 2).isStalled = true
			w.expend("*")
			w.resizeClass("large")
		},
		told: saysOf(topologyv1.TypeRemoval), ends: func(w *world) bool { return isRepaired(w) && w.vm("more-2") == nil },
		ways: []follow{
			{words: "Resumes automatically when that pod is ready", do: func(w *world, _ string) { w.db.isStalled = false }},
			{words: "If it cannot recover, scale the workload down", do: func(w *world, _ string) {
				w.db.replicas = 0
				w.deletePod("db-0")
			}},
		},
	},
	{
		name: "LocalVolumesUnknown", begin: withData(func(w *world) { giveUpOn("w-1")(w, ""); w.remove("w-1"); w.repair = w.failVolumeLists() }),
		told: removalOf("w-1"), ends: gone("w-1"), ways: []follow{{words: whenListed, do: repairAPI}},
	},
	{
		name: "ExpendableVolumesUnknown",
		begin: withData(func(w *world) {
			giveUpOn("w-1")(w, "")
			w.remove("w-1")
			w.await("w-1 is reset", func(w *world) bool { return w.box("w-1").Stage != running })
			w.repair = w.failVolumeLists()
		}),
		told: removalOf("w-1"), ends: func(w *world) bool { return gone("w-1")(w) && w.db.claim("data-db-0") == nil },
		ways: []follow{{words: whenListed, do: repairAPI}},
	},
}

// TestScaleDownPrefersMachineWithoutData has the only volume on the newest VM, which would otherwise be removed.
func TestScaleDownPrefersMachineWithoutData(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.onVMs(2, 0)
	w.db = w.runStatefulSet("more-2", 1)
	w.classPool().Replicas = new(1)
	w.await("the VM without data is removed", isIntact(isRepaired))
}

// TestScaleDownNoticesFreedMachine deletes the claim on the machine that the blocked scale-down has not selected.
func TestScaleDownNoticesFreedMachine(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	d := w.onVMs(2, 2)
	w.classPool().Replicas = new(1)
	w.wait(10)
	d.replicas = 0
	i := slices.IndexFunc(d.disks, func(k *disk) bool { return k.node == cluster+"-"+firstVM })
	d.deleteClaim(d.disks[i].claim)
	w.await("the VM without data is removed", func(w *world) bool { return w.vm(firstVM) == nil })
}

// TestShortOutageStartsNoRemoval restarts a machine whose removal waits for consent.
func TestShortOutageStartsNoRemoval(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.onVMs(1, 1)
	w.resizeClass("large")
	w.wait(20)
	w.powerOff(firstVM)
	if w.wait(12); w.machine(cluster + "-" + firstVM).IsLeaving() {
		t.Errorf("the removal has started\n%s", w.state())
	}
}

// TestExpendableVolumesAreReplacedInTurn checks that a database keeps all replicas but one while a class edit replaces its machines.
func TestExpendableVolumesAreReplacedInTurn(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	d := w.onVMs(2, 2)
	w.expend("*")
	w.resizeClass("large")
	for _, old := range []string{"more-1", "more-2"} {
		w.await(old+" is replaced", isIntact(func(w *world) bool {
			if d.ready() == 0 {
				t.Fatalf("no replica is ready\n%s", w.state())
			}
			return w.vm(old) == nil
		}))
	}
}

// disruptDatabase applies random edits and failures to a pool with local volumes. It returns the violations of I22.
func disruptDatabase(t *testing.T, seed uint64, breakRule func(*world)) (violations, log []string) {
	t.Helper()
	w, random := newWorld(t), rand.New(rand.NewPCG(seed, 22))
	d := w.onVMs(2, 2)
	breakRule(w)
	for i := range 3 {
		k := d.disks[random.IntN(len(d.disks))]
		name, exists := strings.TrimPrefix(k.node, cluster+"-"), w.machine(k.node) != nil && w.Node(k.node) != nil
		events := []struct {
			name string
			do   func()
		}{
			{"class edit", func() { w.resizeClass(fmt.Sprint("size-", i)) }},
			{"scale-down", func() { w.classPool().Replicas = new(random.IntN(2)) }},
			{"removal", func() { w.removals(name) }},
			{"power loss", func() { w.powerOff(name) }},
			{"kubelet failure", func() { w.nodeReady(k.node, corev1.ConditionUnknown); w.removals(name) }},
			{"reset", func() {
				w.operate(
					fmt.Sprint("reset-", i),
					v1alpha1.OperationReset,
					func(s *v1alpha1.TalosOperationSpec) { s.Targets.Machines = []string{k.node} },
				)
			}},
			{"consent", func() { w.expend(k.volume) }},
			{"claim deletion", func() { d.deleteClaim(k.claim) }},
		}
		if e := events[(seed+uint64(i*random.IntN(len(events))))%uint64(len(events))]; exists {
			log = append(log, e.name+" on "+name)
			e.do()
		}
		w.wait(8 + random.IntN(12))
	}
	return d.violations, log
}

// TestLocalVolumesNeedConsent checks I22, and that the check detects a provider that overlooks volumes.
func TestLocalVolumesNeedConsent(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("Seed", seed), func(t *testing.T) {
			t.Parallel()
			if violations, log := disruptDatabase(t, seed, func(*world) {}); len(violations) > 0 {
				t.Errorf("destroyed without consent: %q, after %q", violations, log)
			}
		})
	}
	for name, overlooks := range map[string]func(w *world, node string) bool{
		"IgnoresVolumes":         func(*world, string) bool { return true },
		"ForgetsVolumesWithNode": func(w *world, node string) bool { return w.Node(node) == nil },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const powerLoss = 3
			violations, log := disruptDatabase(t, powerLoss, func(w *world) {
				w.Kube.PrependReactor("list", volumes.Resource, func(clienttesting.Action) (bool, runtime.Object, error) {
					l := &corev1.PersistentVolumeList{}
					for _, k := range slices.DeleteFunc(slices.Clone(w.db.disks), func(k *disk) bool { return overlooks(w, k.node) }) {
						l.Items = append(l.Items, *stored[*corev1.PersistentVolume](w, volumes, "", k.volume))
					}
					return true, l, nil
				})
			})
			if len(violations) == 0 {
				t.Errorf("the broken rule was not detected after %q", log)
			}
		})
	}
}
