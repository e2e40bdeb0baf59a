package topology

import (
	"context"
	"maps"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/logging"
	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"
	"github.com/crossplane/function-sdk-go/response"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"k8s.io/utils/clock"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
)

// reasonRemoving is the reason of the event that is emitted when a machine is dropped from the desired state.
const reasonRemoving = "RemovingMachine"

// A Function is the composition function for topologies. It keeps no state between requests.
type Function struct {
	fnv1.UnimplementedFunctionRunnerServiceServer

	log   logging.Logger
	clock clock.PassiveClock
}

// NewFunction returns a Function that logs its results at debug level.
func NewFunction(log logging.Logger, clk clock.PassiveClock) *Function {
	return &Function{log: log, clock: clk}
}

// activeTTL is the response TTL, and thus the requeue interval, while a change is in progress. Crossplane normally reacts to events
// immediately. After a burst of events its circuit breaker drops them for minutes, and activeTTL then bounds the delay of each step.
const activeTTL = 6 * time.Second

// stepTTL replaces activeTTL while VMs are added or removed, because each of these changes takes several reconciles. It also applies
// while the circuit breaker is open, to a topology with VMs or with at most smallTopology machines. A larger topology applies slowly.
const stepTTL, smallTopology = 2 * time.Second, 50

// RunFunction composes one topology. It reports unreadable input as a fatal result, which makes Crossplane change nothing. It never
// returns an error, because Crossplane would retry without showing the error to the owner of the claim.
func (fn *Function) RunFunction(_ context.Context, req *fnv1.RunFunctionRequest) (*fnv1.RunFunctionResponse, error) {
	rsp := response.To(req, response.DefaultTTL)
	if err := compose(req, rsp, fn.clock.Now()); err != nil {
		fn.log.Debug("Cannot compose topology", "tag", req.GetMeta().GetTag(), "error", err)
		rsp.Conditions = append(rsp.GetConditions(), invalidCondition(err))
		response.Fatal(rsp, err)
		return rsp, nil
	}
	fn.log.Debug("Composed topology", "tag", req.GetMeta().GetTag(), "resources", len(rsp.GetDesired().GetResources()))
	return rsp, nil
}

// compose fills in the response. If it returns an error, the desired state in the response is unchanged.
func compose(req *fnv1.RunFunctionRequest, rsp *fnv1.RunFunctionResponse, now time.Time) error {
	in, err := Parse(req, now)
	if err != nil {
		return err
	}
	plan, err := in.plan()
	if err != nil {
		return err
	}
	claim, conditions := claimObserved(req), Conditions(in, plan)
	summary := summarize(in, plan, conditions)
	switch isBreakerOpen := !in.LookedAt.IsZero(); {
	case plan.isBetweenSteps(in), isBreakerOpen && (len(plan.VMs) > 0 || len(plan.Planned) <= smallTopology):
		rsp.Meta.Ttl = durationpb.New(stepTTL)
	case isBreakerOpen, !in.isSettled(plan), needsPoll(summary), claim.GetReason() == topology.ReasonSpecDiffers:
		rsp.Meta.Ttl = durationpb.New(activeTTL)
	}
	objects, err := Render(in, plan)
	if err != nil {
		return err
	}
	status, err := Status(in, plan, summary)
	if err != nil {
		return err
	}
	rsp.Desired = mergeDesired(in, req.GetDesired(), objects, status)
	rsp.Requirements = requirements(in, plan)
	rsp.Conditions = append(append(rsp.GetConditions(), conditions...), specObserved(in.Owner))
	if claim != nil {
		rsp.Conditions = append(rsp.Conditions, claim)
	}
	if plan.SpecErr != nil {
		response.Warning(rsp, plan.SpecErr).TargetCompositeAndClaim()
	}
	if plan.Removal.Step == planner.Drop {
		response.Normal(rsp, plan.Removal.Message).WithReason(reasonRemoving).TargetCompositeAndClaim()
	}
	return nil
}

// mergeDesired adds the objects and the status to the desired state from earlier functions in the pipeline.
func mergeDesired(in *Input, before *fnv1.State, objects map[string]*fnv1.Resource, status *structpb.Struct) *fnv1.State {
	composite := &fnv1.Resource{Resource: status, Ready: toReady(in.isUsable() && before.GetComposite().GetReady() != fnv1.Ready_READY_FALSE)}
	for key, value := range before.GetComposite().GetResource().GetFields()["status"].GetStructValue().GetFields() {
		if s := status.GetFields()["status"].GetStructValue(); s.GetFields()[key] == nil {
			s.Fields[key] = value
		}
	}
	composite.ConnectionDetails = maps.Clone(before.GetComposite().GetConnectionDetails())
	if in.Owner.Claim != "" && len(in.Cluster.Connection) > 0 {
		composite.ConnectionDetails = in.Cluster.Connection
	}
	resources := map[string]*fnv1.Resource{}
	maps.Copy(resources, before.GetResources())
	maps.Copy(resources, objects)
	return &fnv1.State{Composite: composite, Resources: resources}
}

// requirements requests every TalosMachine with the label of the topology, which includes dropped machines until they are deleted. It
// also requests the claim, the remaining objects of an earlier topology with the same name, and the inventories and classes in the spec.
func requirements(in *Input, p Plan) *fnv1.Requirements {
	version, own := v1alpha1.SchemeGroupVersion.String(), map[string]string{topology.LabelTopology: in.Owner.Base()}
	all := map[string]*fnv1.ResourceSelector{
		requiredCluster:  selectByName(version, v1alpha1.TalosClusterKind, &in.Owner.Namespace, in.Owner.Base()),
		requiredMachines: selectByLabels(version, v1alpha1.TalosMachineKind, &in.Owner.Namespace, own),
	}
	requireClaim(in, all)
	requireInventories(in, all)
	requireClasses(in, all)
	requireReservations(in, p, all)
	return &fnv1.Requirements{Resources: all}
}

// selectByName selects one object. A nil namespace selects a cluster-scoped object.
func selectByName(apiVersion, kind string, namespace *string, name string) *fnv1.ResourceSelector {
	match := &fnv1.ResourceSelector_MatchName{MatchName: name}
	return &fnv1.ResourceSelector{ApiVersion: apiVersion, Kind: kind, Namespace: namespace, Match: match}
}

// selectByLabels selects the objects with the labels. A nil namespace selects all namespaces.
func selectByLabels(apiVersion, kind string, namespace *string, labels map[string]string) *fnv1.ResourceSelector {
	match := &fnv1.ResourceSelector_MatchLabels{MatchLabels: &fnv1.MatchLabels{Labels: labels}}
	return &fnv1.ResourceSelector{ApiVersion: apiVersion, Kind: kind, Namespace: namespace, Match: match}
}
