package topology

import (
	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/internal/state"
)

// requiredClaim names the requirement for the claim of the topology.
const requiredClaim = "claim"

func requireClaim(in *Input, all map[string]*fnv1.ResourceSelector) {
	if o := &in.Owner; o.Claim != "" {
		all[requiredClaim] = selectByName(o.ClaimAPIVersion, o.ClaimKind, &o.Namespace, o.Claim)
	}
}

// claimObserved returns the ClaimObserved condition, or nil if the request has no readable claim.
//
// Crossplane marks a claim as synced as soon as it has copied the spec, and then copies the older conditions of the composite. The
// generation is in a condition, because Crossplane writes the other status fields before the conditions.
func claimObserved(req *fnv1.RunFunctionRequest) *fnv1.Condition {
	var claim, composite struct { // Input.Spec cannot be compared, because it has the defaults of the classes.
		Metadata metav1.ObjectMeta          `json:"metadata"`
		Spec     topology.TalosTopologySpec `json:"spec"`
	}
	found := req.GetRequiredResources()[requiredClaim].GetItems()
	switch {
	case len(found) != 1 || decode(found[0].GetResource(), &claim) != nil,
		decode(req.GetObserved().GetComposite().GetResource(), &composite) != nil:
		return nil
	case !equality.Semantic.DeepEqual(claim.Spec, composite.Spec):
		return falseCondition(topology.TypeClaimObserved, topology.ReasonSpecDiffers,
			"The composite does not have the spec of the claim yet. If this lasts, undo any direct edit of the composite")
	}
	return trueCondition(topology.TypeClaimObserved, topology.ReasonSpecMatches, state.Composed(claim.Metadata.Generation))
}

// specObserved returns the SpecObserved condition. It is not copied to a claim, which has another generation.
func specObserved(o Owner) *fnv1.Condition {
	c := trueCondition(topology.TypeSpecObserved, topology.ReasonSpecMatches, state.Composed(o.Generation))
	c.Target = fnv1.Target_TARGET_COMPOSITE.Enum()
	return c
}
