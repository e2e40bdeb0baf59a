package topology

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
)

func TestClaimObservedNamesOnlyTheComposedGeneration(t *testing.T) {
	c := newCore(t)
	c.setClass()
	if err := c.declare("classes 1 1", true); err != nil {
		t.Fatal(err)
	}
	unstructured.RemoveNestedField(c.xr.Object, "spec", "versions") // The cluster or the class then provides them.
	c.converge()
	claim := c.xr.DeepCopy()
	claim.SetKind(topology.KindClaim)
	claim.SetNamespace("default")
	claim.SetName("prod")
	unstructured.RemoveNestedField(claim.Object, "spec", "claimRef")
	c.objects["claim"] = claim
	upgrade := func(u *unstructured.Unstructured) {
		if err := unstructured.SetNestedField(u.Object, "v1.13.10", "spec", "versions", "talos"); err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []struct {
		change          func()
		reason, message string
	}{
		{func() { claim.SetGeneration(3) }, topology.ReasonSpecMatches, "Generation 3"},
		{func() { claim.SetGeneration(4); upgrade(claim) }, topology.ReasonSpecDiffers, ""},
		{func() { upgrade(c.xr) }, topology.ReasonSpecMatches, "Generation 4"},
		{func() { delete(c.objects, "claim") }, "", ""},
	} {
		step.change()
		reason, message := "", ""
		for _, condition := range c.run(c.request()).GetConditions() {
			if condition.GetType() == topology.TypeClaimObserved {
				reason, message = condition.GetReason(), condition.GetMessage()
			}
		}
		if reason != step.reason || (step.message != "" && message != step.message) {
			t.Errorf("got %s %q, want %s %q", reason, message, step.reason, step.message)
		}
	}
}

// TestEditDuringAPass follows Crossplane, which gives its conditions the generation of an edit that arrives while the function runs.
func TestEditDuringAPass(t *testing.T) {
	c := newCore(t)
	c.setClass()
	if err := c.declare("classes 1 1", false); err != nil {
		t.Fatal(err)
	}
	c.converge()
	isUpToDate := func() bool {
		var is bool
		for _, condition := range c.run(c.request()).GetConditions() {
			switch condition.GetType() {
			case topology.TypeMachinesUpToDate:
				is = condition.GetReason() == topology.ReasonAllUpToDate
			case topology.TypeSpecObserved:
				c.xr.Object["status"] = map[string]any{"conditions": []any{
					map[string]any{"type": "Synced", "status": "True", "observedGeneration": c.xr.GetGeneration()},
					map[string]any{"type": condition.GetType(), "status": "True", "message": condition.GetMessage()},
				}}
			}
		}
		return is
	}
	if !isUpToDate() {
		t.Fatal("the topology is not up to date before the edit")
	}
	c.xr.SetGeneration(c.xr.GetGeneration() + 1)
	set(c.xr, "Synced", "True", "ReconcileSuccess", "")
	if isUpToDate() {
		t.Error("the machines count as up to date before the edit was composed")
	}
	if !isUpToDate() {
		t.Error("the machines do not count as up to date after the edit was composed")
	}
}
