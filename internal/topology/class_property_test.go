package topology

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
)

// classLimit is maxMachines of the test class.
const classLimit = 12

var classRuns = flag.Uint64("class-runs", 40, "number of random runs in TestVMsOutliveTheirMachines")

// A run is one subtest with its own seeded random numbers.
type run struct {
	*testing.T

	random *rand.Rand
}

func forEachSeed(t *testing.T, check func(run)) {
	t.Helper()

	for seed := range *classRuns {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { check(run{t, rand.New(rand.NewPCG(seed, 0))}) })
	}
}

func (r run) between(low, high int) int { return low + r.random.IntN(high-low+1) }

func oneOf[T any](r run, values ...T) T { return values[r.random.IntN(len(values))] }

// TestVMsOutliveTheirMachines interleaves edits, faults and controllers in any order, and stops Crossplane between any two writes. The
// core checks each write against invariant I19 and the approval rules. Once the faults end, the topology must reach its spec.
func TestVMsOutliveTheirMachines(t *testing.T) {
	if testing.Short() {
		t.Skip("takes several seconds")
	}
	seen := map[string]int{}

	forEachSeed(t, func(t run) {
		c := newCore(t)
		c.setClass()
		spec := declareAnyCounts(t, c)

		if t.between(0, 3) > 0 {
			c.converge()
		}

		for range t.between(3, 8) {
			switch change := oneOf(t, "scale", "scale", "class", "class", "fault", "remove"); change {
			case "scale":
				spec = declareAnyCounts(t, c)
			case "class":
				changeClass(t, c)
			case "fault":
				injectFault(t, c)
			case "remove":
				c.ask(oneOf(t, "cp-1", "w-1", "w-2"))
			}

			for range t.between(1, 7) {
				runAnyControllers(t, c, seen)
			}
		}

		c.setClass()
		c.converge()
		checkConverged(t, c, spec)
	})

	for _, event := range []string{"- VM", "- Usage", "- TalosMachine", "+ VM", "crash"} {
		if seen[event] == 0 {
			t.Errorf("the event %q never occurred: %v", event, seen)
		}
	}
}

// declareAnyCounts sets random counts, and returns their sum.
func declareAnyCounts(t run, c *core) int {
	controlPlanes, workers := oneOf(t, 1, 1, 3), t.between(0, 2)
	if err := c.declare(fmt.Sprintf("classes %d %d repair=1m", controlPlanes, workers), false); err != nil {
		t.Fatal(err)
	}

	return controlPlanes + workers
}

func changeClass(t run, c *core) {
	key, value, _ := strings.Cut(oneOf(t, "image=one", "image=two", "image=two", "deleted", "max=3"), "=")
	c.setClass(datadriven.CmdArg{Key: key, Vals: []string{value}})
}

func injectFault(t run, c *core) {
	name := oneOf(t, "cp-1", "w-1", "w-2")
	fault := oneOf(t, [][2]string{
		{prefixMachine, "gone"}, {prefixMachine, "lost"}, {prefixMachine, "dead"}, {prefixMachine, "edited-address=203.0.113.1"},
		{prefixVM, "lost"}, {prefixVM, "address=10.9.9." + name[len(name)-1:] + strconv.Itoa(len(name))}, {prefixVMUsage, "lost"},
	}...)

	o := c.objects[fault[0]+name]

	switch {
	case o == nil:
		return
	case strings.HasPrefix(fault[1], "edited") && isApprovedObject(o):
		return // Admission refuses this edit.
	case fault[1] == "dead" && (name == "cp-1" || !isApprovedObject(o)):
		return
	case fault[1] == "gone" || fault[1] == "lost":
		// Losing an object or its reference during a requested removal is the same as removing its finalizer.
		vm := c.objects[prefixVM+name]
		if vm == nil || strings.Contains(vm.GetAnnotations()[topology.AnnotationRecord], string(planner.Retiring)) || askedOf(c)[name] ||
			o.GetAnnotations()[v1alpha1.AnnotationAllowDelete] != "" {
			return
		}
	}

	if err := c.tell(fault[0]+name, fault[1]); err != nil {
		t.Fatal(err)
	}

	c.clock.SetTime(c.clock.Now().Add(2 * time.Minute))
	c.converge("infrastructure", "provider") // The function notices the fault before the next edit.
}

// runAnyControllers runs one reconcile, which may be interrupted, and any of the other controllers.
func runAnyControllers(t run, c *core, seen map[string]int) {
	c.crashAfter = nil
	if t.between(0, 3) == 0 {
		c.crashAfter = new(t.between(0, 14))
		seen["crash"]++
	}

	for _, change := range c.pass() {
		seen[strings.Join(strings.Fields(change)[:2], " ")]++
	}

	c.crashAfter = nil

	if message := fatal(c.rsp); message != "" {
		t.Fatalf("fatal result: %s", message)
	}

	if n := len(c.ofKind(kindVM)); n > classLimit {
		t.Fatalf("%d VMs exist", n)
	}

	for _, controller := range []func(){c.runUsages, c.runInfrastructure, c.finishRemovals, c.settle} {
		if t.between(0, 4) > 0 {
			controller()
		}
	}
}

func checkConverged(t run, c *core, want int) {
	if vms, machines := len(c.ofKind(kindVM)), len(c.machines()); vms != want || machines != want {
		t.Fatalf("got %d VMs and %d TalosMachines, want %d of each: %v", vms, machines, want, c.rsp.GetConditions())
	}

	for _, vm := range c.ofKind(kindVM) {
		if image, _, _ := unstructured.NestedString(vm.Object, "spec", "image"); image != "one" {
			t.Fatalf("%s still has the image %s: %v", vm.GetName(), image, c.rsp.GetConditions())
		}
	}
}
