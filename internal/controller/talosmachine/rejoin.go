package talosmachine

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/rejoin"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/survey"
)

const purposeRejoin = "return to the cluster"

// observeMaintenance handles a machine in maintenance mode. A new machine is configured; a former member needs the user's confirmation.
func (e *external) observeMaintenance(ctx context.Context, mg *v1alpha1.TalosMachine, f facts.Cluster) error {
	o := &e.observed
	o.phase = phaseMaintenance
	f, err := e.confirmDiskLost(ctx, mg, f)
	if err = cmp.Or(err, checkUniqueHostname(mg, f), e.forgetUnwiped(ctx, mg)); err != nil {
		return err
	}
	if meta.WasDeleted(e.cluster) {
		o.phase = phaseClusterDeleting
		return nil
	}
	f = withAnnotations(f, mg)
	lost, d := rejoin.Lost(f, idOf(mg)), rejoin.Next(f, idOf(mg))
	if o.locked {
		o.action = actionRejoin // The rejoin workflow releases a lock that is no longer needed.
	}
	if send, ok := d.(step.Act); ok && lost && send.Step == step.Install {
		if refusal := e.checkOverwrite(ctx, mg, f); refusal != nil {
			d = step.Refuse{Refusal: refusal}
		}
	}
	switch send, ok := d.(step.Act); {
	case !ok:
		o.phase, o.detail = waitingPhase(mg, f, d)
		e.requeueAfterWait(mg)
	case !lost && canUpdateInstall(mg.GetManagementPolicies()): // Crossplane would write the object twice more around Create.
		o.phase, o.action = phaseUnconfigured, actionInstall
	case !lost:
		o.phase, o.absent = phaseUnconfigured, true
	case send.Free:
		o.phase, o.detail, o.absent = phaseDiskLost, send.Message, true
	default:
		o.phase, o.detail, o.action = phaseDiskLost, send.Message, actionRejoin
	}
	if lost && annotateLost(mg, f) { // The annotation is saved before any step, because it prevents a second Bootstrap.
		o.action, o.absent, o.annotated = noAction, false, true
	}
	return nil
}

// confirmDiskLost repeats the survey without a cache before a lost disk is recorded, because that record is permanent. The Node informer
// may still list a machine that was recreated right after its removal. It also repeats the survey if the cached state refuses the machine
// and is older than the TalosMachine or its first observation.
func (e *external) confirmDiskLost(ctx context.Context, mg *v1alpha1.TalosMachine, f facts.Cluster) (facts.Cluster, error) {
	noted, _, _ := strings.Cut(mg.GetAnnotations()[v1alpha1.AnnotationJoined], "/")
	seemsLost := !strings.EqualFold(noted, mg.ClaimedUUID()) && canLateInitialize(mg) && rejoin.Lost(withAnnotations(f, mg), idOf(mg))
	if !seemsLost && !isRefusedByStaleFacts(mg, f) {
		return f, nil
	}
	return e.surveyCluster(ctx, mg)
}

func isRefusedByStaleFacts(mg *v1alpha1.TalosMachine, f facts.Cluster) bool {
	if m, known := f.Machine(idOf(mg)); known && m.ClaimedUUID == mg.ClaimedUUID() {
		return false
	}
	_, refused := rejoin.Next(f, idOf(mg)).(step.Refuse)
	return refused
}

// canUpdateInstall reports whether the management policies allow Update to send the first configuration instead of Create.
func canUpdateInstall(p xpv2.ManagementPolicies) bool {
	return slices.Contains(p, xpv2.ManagementActionAll) ||
		(slices.Contains(p, xpv2.ManagementActionCreate) && slices.Contains(p, xpv2.ManagementActionUpdate))
}

// withAnnotations returns the facts with the current joined and rejoin annotations, which may be newer than the cached facts.
func withAnnotations(f facts.Cluster, mg *v1alpha1.TalosMachine) facts.Cluster {
	return f.WithMachine(idOf(mg), func(m *facts.Machine) {
		m.Joined = cmp.Or(strings.ToLower(mg.GetAnnotations()[v1alpha1.AnnotationJoined]), m.Joined)
		m.Rejoin = strings.ToLower(mg.GetAnnotations()[v1alpha1.AnnotationRejoin])
	})
}

// annotateJoined sets the annotation that records the machine's cluster membership, which Crossplane saves as a late initialization. It
// reports whether the annotation changed.
func annotateJoined(mg *v1alpha1.TalosMachine, f facts.Cluster, live facts.Live) bool {
	if _, known := f.Machine(idOf(mg)); !known { // The TalosMachine is not cached yet. If wiped now, it would count as new.
		f.Machines = []facts.Machine{{Live: facts.Of(live)}}
		survey.SetSpecFacts(&f.Machines[0], mg)
	}
	m, _ := withAnnotations(f, mg).Machine(idOf(mg))
	return setJoinedAnnotation(mg, rejoin.JoinedValue(m))
}

// annotateLost records the former membership of a machine in maintenance mode, if only its status or its leftovers in the cluster showed
// it. The annotation is skipped if the management policies forbid it.
func annotateLost(mg *v1alpha1.TalosMachine, f facts.Cluster) bool {
	m, _ := f.Machine(idOf(mg))
	return canLateInitialize(mg) && setJoinedAnnotation(mg, rejoin.MembershipID(m))
}

// canLateInitialize reports whether the management policies allow Crossplane to save annotations.
func canLateInitialize(mg *v1alpha1.TalosMachine) bool {
	allowed := []xpv2.ManagementAction{xpv2.ManagementActionAll, xpv2.ManagementActionLateInitialize}
	return slices.ContainsFunc(mg.GetManagementPolicies(), func(a xpv2.ManagementAction) bool { return slices.Contains(allowed, a) })
}

func setJoinedAnnotation(mg *v1alpha1.TalosMachine, value string) bool {
	if value == "" || strings.EqualFold(value, mg.GetAnnotations()[v1alpha1.AnnotationJoined]) {
		return false
	}
	meta.AddAnnotations(mg, map[string]string{v1alpha1.AnnotationJoined: value})
	return true
}

// rejoinWorkflow is the workflow that returns a machine to its cluster after it has lost its disk.
type rejoinWorkflow struct {
	*external
	mg *v1alpha1.TalosMachine
}

// Exempt always exempts a rejoin, because with a dead member the guards refuse every other way to correct an even control plane count.
func (v rejoinWorkflow) Exempt(bool) disruption.Exemption { return disruption.Restore }

func (v rejoinWorkflow) Next(f facts.Cluster) step.Decision {
	switch d := rejoin.Next(f, idOf(v.mg)).(type) {
	case step.Act:
		if d.Free {
			return step.Done{} // Create performs this step.
		}
		return d
	case step.Done:
		return step.Wait{
			Reason:  reasons.DiskLost,
			Message: "Cannot confirm that the machine is still in maintenance mode; retrying",
			Lock:    step.Keep,
		}
	default:
		return d
	}
}

// Prepare implements disruption.Preparer.
func (v rejoinWorkflow) Prepare(ctx context.Context, d step.Act, in *act.Inputs) error {
	if d.Step != step.Install {
		return nil
	}
	f, err := v.surveyCluster(ctx, v.mg)
	if err != nil {
		return err
	}
	if refusal := v.checkOverwrite(ctx, v.mg, f); refusal != nil { // Observe may have expected another step.
		return refusal
	}
	in.Install, err = v.firstConfig(ctx, v.mg, f)
	return err
}
