package topology

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/crossplane/crossplane-runtime/v2/pkg/logging"
	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// TestNoMachineIsDroppedWithoutRequest lets people, the provider and accidents do anything in any order. Whatever happens, no machine leaves
// the desired state unless its removal was asked for by name and its permission was seen, and one at a time.
func TestNoMachineIsDroppedWithoutRequest(t *testing.T) {
	if testing.Short() {
		t.Skip("is random, so it must not count toward the coverage of the planner")
	}
	moved := map[string]int{}
	rapid.Check(t, func(t *rapid.T) {
		c := newCore(t)
		declareAny(t, c)
		steps := rapid.IntRange(5, 25).Draw(t, "steps")
		for range steps {
			switch rapid.SampledFrom([]string{"declare", "settle", "tell", "pass", "remove", "work", "work"}).Draw(t, "step") {
			case "declare":
				declareAny(t, c)
			case "settle":
				c.settle()
			case "tell":
				tellAny(t, c)
			case "work":
				c.settle()
				checkPass(t, c, moved)
			case "remove":
				// As people do it: ask, and let the provider work.
				c.ask(rapid.SampledFrom(names).Draw(t, "who"))
				for range 3 {
					checkPass(t, c, moved)
					c.settle()
				}
			case "pass":
				c.blind = rapid.IntRange(0, 9).Draw(t, "blind") == 0
				checkPass(t, c, moved)
			}
		}
	})
	// A property that never saw a removal, or a refusal, would prove nothing.
	t.Logf("seen: %v", moved)
	for _, what := range []string{"dropped", "kept", "invalid", "going"} {
		if moved[what] == 0 {
			t.Errorf("no machine was ever %s: %v", what, moved)
		}
	}
}

// checkPass makes one pass and holds it against what must always be true.
func checkPass(t *rapid.T, c *core, moved map[string]int) {
	going, alive, isPreparing := 0, map[string]bool{}, map[string]bool{}
	for _, m := range c.machines() {
		name := m.GetAnnotations()[annotationResourceName]
		if m.GetOwnerReferences()[0].UID != c.xr.GetUID() {
			continue // It belongs to somebody else. The provider's own lock keeps the removals of one cluster apart.
		}
		if m.GetDeletionTimestamp() != nil {
			going++
			continue
		}
		isPreparing[name] = m.GetAnnotations()[v1alpha1.AnnotationPrepareRemoval] != ""
		if slices.Contains(c.refs, name) {
			alive[name] = m.GetAnnotations()[v1alpha1.AnnotationAllowDelete] == "true"
		}
	}
	_, hadSecret := c.objects[nameConnection]
	hadSecret = hadSecret && slices.Contains(c.refs, nameConnection) // Crossplane deletes nothing that it has lost the reference to.
	_, hadCluster := c.objects[nameCluster]
	hadCluster = hadCluster && (!c.blind || slices.Contains(c.refs, nameCluster)) // Otherwise the request does not contain it.
	changes := c.pass()
	again := deterministic(t, c)
	if fatal(c.rsp) != "" {
		t.Fatalf("it is fatal: %s", fatal(c.rsp))
	}
	if c.rsp.GetConditions()[0].GetStatus() != fnv1.Status_STATUS_CONDITION_TRUE {
		moved["invalid"]++
		for _, change := range changes { // But for what protects the topology, what a person allowed, and what the cluster published.
			if strings.Contains(change, "spec") ||
				(strings.HasPrefix(change, "+") && !strings.Contains(change, "Usage") && !strings.Contains(change, "Secret")) {
				t.Fatalf("the topology is not valid, and this was done: %q", changes)
			}
		}
	}
	desired := again.GetDesired().GetResources()
	dropped := 0
	asked := askedOf(c)
	for name, allowed := range alive {
		switch {
		case desired[name] != nil:
			if !strings.Contains(fmt.Sprint(c.xr.Object["spec"]), "name:"+strings.TrimPrefix(name, prefixMachine)) {
				moved["kept"]++
			}
			continue
		case !allowed || !asked[strings.TrimPrefix(name, prefixMachine)]:
			t.Fatalf("%s fell out (allowed: %t, asked: %v)", name, allowed, asked)
		case c.blind:
			t.Fatalf("%s was dropped although it was not known who else is going", name)
		}
		if dropped++; dropped > 1 || (going > 0 && !isPreparing[name]) { // A prepared machine has the lock, so the others wait for it.
			t.Fatalf("%d machines were dropped while %d were going", dropped, going)
		}
		moved["dropped"]++
	}
	if going > 0 {
		moved["going"]++
	}
	if (hadCluster && desired[nameCluster] == nil) || (hadSecret && desired[nameConnection] == nil) {
		t.Fatal("the cluster or its Secret fell out")
	}
}

// deterministic runs the function on the last request again. The same request gets the same bytes.
func deterministic(t *rapid.T, c *core) *fnv1.RunFunctionResponse {
	rsp, err := NewFunction(logging.NewNopLogger(), c.clock).RunFunction(context.Background(), proto.Clone(c.req).(*fnv1.RunFunctionRequest))
	if err != nil {
		t.Fatal(err)
	}
	m := proto.MarshalOptions{Deterministic: true}
	one, _ := m.Marshal(c.rsp)
	two, _ := m.Marshal(rsp)
	if !bytes.Equal(one, two) {
		t.Fatalf("the same request got two answers:\n%v\n%v", c.rsp, rsp)
	}
	return rsp
}

func askedOf(c *core) map[string]bool {
	asked := map[string]bool{}
	removals, _ := c.xr.Object["spec"].(map[string]any)["removals"].([]any)
	for _, name := range removals {
		asked[name.(string)] = true
	}
	pools, _ := c.xr.Object["spec"].(map[string]any)["pools"].([]any)
	for _, p := range pools {
		if _, byNumber := p.(map[string]any)["replicas"]; !byNumber {
			continue
		}
		machines, _ := p.(map[string]any)["machines"].([]any)
		for _, m := range machines {
			asked[m.(map[string]any)["name"].(string)] = true
		}
	}
	return asked
}

// names that machines may have. The last one is never listed.
var names = []string{"cp-1", "cp-2", "cp-3", "cp-4", "cp-5", "w-1", "w-2", "w-3", "w-9"}

// ask for one removal, and for no other.
func (c *core) ask(name string) {
	c.xr.Object["spec"].(map[string]any)["removals"] = []any{name}
}

// declareAny lists any machines, asks for any removals and makes any mistake.
func declareAny(t *rapid.T, c *core) {
	cps := rapid.SliceOfNDistinct(
		rapid.SampledFrom([]string{"cp-1", "cp-2", "cp-3", "cp-4", "cp-5"}),
		rapid.SampledFrom([]int{1, 2, 3, 1, 2, 3, 0}).Draw(t, "atLeast"),
		5,
		rapid.ID[string],
	).Draw(
		t,
		"controlplanes",
	)
	workers := rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"w-1", "w-2", "w-3"}), 0, 3, rapid.ID[string]).Draw(t, "workers")
	removals := rapid.SliceOfNDistinct(rapid.SampledFrom(names), 0, 4, rapid.ID[string]).Draw(t, "removals")
	text := fmt.Sprintf("controlplanes %d: %s\npool a: %s\nremovals: %s", rapid.SampledFrom([]int{1, 1, 1, 1, 1, 1, 3, 3, 2}).Draw(t, "count"),
		strings.Join(cps, " "), strings.Join(workers, " "), strings.Join(removals, " "))
	if len(workers) > 0 && rapid.Bool().Draw(t, "by number") {
		text = strings.Replace(text, "pool a:", fmt.Sprintf("pool a %d:", rapid.IntRange(0, len(workers)).Draw(t, "replicas")), 1)
	}
	listed := append(append([]string{}, cps...), workers...)
	if len(listed) > 0 && rapid.Bool().Draw(t, "unapproved") {
		text += "\nunapproved: " + rapid.SampledFrom(listed).Draw(t, "who")
	}
	if rapid.IntRange(0, 9).Draw(t, "allow-delete") == 0 {
		text += "\nallow-delete"
	}
	if err := c.declare(text, false); err != nil {
		t.Fatal(err)
	}
}

// tellAny lets anything happen to any object.
func tellAny(t *rapid.T, c *core) {
	if len(c.objects) == 0 {
		return
	}
	name := rapid.SampledFrom(c.names()).Draw(t, "object")
	what := rapid.SampledFrom([]string{
		"gone",
		"deleted",
		"allowed",
		"stale",
		"dark",
		"lost",
		"uid",
		"Ready=False/Booting",
		"Ready=True/Available",
		"Reachable=False/Unreachable",
		"Removable=True/Removable",
		"Removable=False/NotAllowed",
		"Removable=False/QuorumWouldBreak",
		"Transitioning=False/Stable",
	}).Draw(t, "what")
	if c.objects[name].GetKind() != v1alpha1.TalosMachineKind && (what == "allowed" || what == "uid") {
		return
	}
	if err := c.tell(name, what); err != nil {
		t.Fatal(err)
	}
}
