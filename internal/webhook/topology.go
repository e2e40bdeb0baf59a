package webhook

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	admissionv1 "k8s.io/api/admission/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/topology/roster"
	"github.com/maesh/provider-ichor/internal/validation"
)

const topologyPath = "/validate-topology"

// A topologyValidator validates topologies and claims by the resources that they would compose. Crossplane serves both kinds, and they
// may not be installed. An XR that Crossplane creates from a claim is not validated, because the claim already was.
type topologyValidator struct {
	configs *validation.Validator
	reader  client.Reader
}

// Handle rejects a topology that cannot produce a valid cluster, unless the stored topology has the same problem.
func (v *topologyValidator) Handle(ctx context.Context, r admission.Request) admission.Response {
	now, before := &topology.TalosTopology{}, &topology.TalosTopology{}
	if err := json.Unmarshal(r.Object.Raw, now); err != nil {
		// The schema has validated all field types except durations.
		return admission.Denied(fmt.Sprintf("cannot decode the topology: %v. Every drain.timeout must be a positive duration, such as "+
			"10m or 1h30m", err))
	}
	if now.GetDeletionTimestamp() != nil {
		return admission.Allowed("")
	}
	switch {
	case r.Operation != admissionv1.Update:
		before = nil
	case json.Unmarshal(r.OldObject.Raw, before) != nil:
		before = nil // The old object predates this rule, and users must be able to fix it.
	case equality.Semantic.DeepEqual(before.Spec, now.Spec):
		return admission.Allowed("") // Crossplane also writes fields that users do not set.
	}
	c := &v1alpha1.TalosCluster{}
	switch err := v.reader.Get(ctx, client.ObjectKeyFromObject(now), c); {
	case kerrors.IsNotFound(err):
		c = nil
	case err != nil:
		return toResponse(fmt.Errorf("cannot get TalosCluster %q: %w", now.GetName(), err))
	}
	earlier := cmp.Or(before, &topology.TalosTopology{}).Spec.Rollout.After
	if err := checkOrder(ctx, v.reader, client.ObjectKeyFromObject(now), earlier, now.Spec.Rollout.After); err != nil {
		return toResponse(err)
	}
	classes, warnings := v.readClasses(ctx, now)
	if err := v.configs.Topology(ctx, c, before, now, classes...); err != nil {
		return toResponse(err).WithWarnings(warnings...)
	}
	warnings = append(warnings, topologyReplacements(before, now, classes)...)
	warnings = append(warnings, validation.FormWarnings(c, roster.Cluster(now.Spec))...)
	warnings = append(warnings, v.removalWarnings(ctx, before, now)...)
	warnings = append(
		warnings,
		validation.SecretWarnings(survey.Secrets(ctx, v.reader, now.GetNamespace()), validation.TopologyPatches(now.Spec))...)
	stored := before
	if stored == nil && c != nil { // The topology is created again for its cluster, whose machines may already have these settings.
		stored = now
	}
	report := v.configs.ReviewTopology(ctx, c, nil, stored, now, classes...)
	return toResponse(report.Err()).WithWarnings(append(warnings, report.Warnings()...)...)
}

// removalWarnings warns about the new names in spec.removals that match no machine.
func (v *topologyValidator) removalWarnings(ctx context.Context, before, now *topology.TalosTopology) []string {
	if before == nil {
		return nil
	}
	return roster.RemovalWarnings(now.GetName(), before.Spec.Removals, now.Spec.Removals, func(name string) bool {
		isVM := func(vm topology.VMStatus) bool { return now.GetName()+"-"+vm.Machine == name }
		return slices.ContainsFunc(before.Status.VMs, isVM) ||
			!kerrors.IsNotFound(v.reader.Get(ctx, client.ObjectKey{Namespace: now.GetNamespace(), Name: name}, &v1alpha1.TalosMachine{}))
	})
}

// readClasses returns the approved classes that a topology uses, and a warning for each other class. A GitOps controller can apply a
// topology before its class, and the composition function repeats the checks.
func (v *topologyValidator) readClasses(ctx context.Context, t *topology.TalosTopology) (
	classes []*v1alpha1.TalosMachineClass, warnings []string,
) {
	seen := map[string]bool{}
	for _, g := range roster.ClassGroups(t.Spec) {
		name, class := g.From.Class, &v1alpha1.TalosMachineClass{}
		if seen[name] {
			continue
		}
		seen[name] = true
		switch err := v.reader.Get(ctx, client.ObjectKey{Name: name}, class); {
		case apimeta.IsNoMatchError(err):
			return nil, []string{"The kind TalosMachineClass is not activated, so no VMs are created. An administrator must add " +
				"talosmachineclasses." + v1alpha1.Group + " to a ManagedResourceActivationPolicy"}
		case kerrors.IsNotFound(err):
			warnings = append(warnings, fmt.Sprintf("TalosMachineClass %q does not exist. No VMs are created from it until it exists and is "+
				"approved", name))
		case err != nil:
			warnings = append(warnings, fmt.Sprintf("The topology was not validated against TalosMachineClass %q: %v", name, err))
		case !class.Spec.Approved:
			warnings = append(warnings, fmt.Sprintf("TalosMachineClass %q is not approved. No VMs are created from it until an administrator "+
				"approves it", name))
		default:
			classes = append(classes, class)
		}
	}
	return classes, warnings
}

func toResponse(err error) admission.Response {
	if err != nil {
		return admission.Denied(err.Error())
	}
	return admission.Allowed("")
}
