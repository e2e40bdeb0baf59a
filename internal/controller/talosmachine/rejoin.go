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
	o := &e.seen
	o.phase = phaseMaintenance
	f, err := e.confirmDiskLost(ctx, mg, f)
	if err = cmp.Or(err, checkUniqueHostname(mg, f)); err != nil {
		return err
	}
	if meta.WasDeleted(e.cluster) {
		o.phase = phaseClusterDeleting
		return nil
	}
	f = withNotes(f, mg)
	lost, d := rejoin.Lost(f, idOf(mg)), rejoin.Next(f, idOf(mg))
	if o.locked {
		o.action = actionRejoin // It releases a lock that is no longer needed.
	}
	switch send, ok := d.(step.Act); {
	case !ok:
		o.phase, o.detail = waitingPhase(mg, f, d)
		e.wait(mg)
	case !lost && canUpdateInstall(mg.GetManagementPolicies()): // Crossplane would write the object twice more around Create.
		o.phase, o.action = phaseUnconfigured, actionInstall
	case !lost:
		o.phase, o.absent = phaseUnconfigured, true
	case send.Free:
		o.phase, o.detail, o.absent = phaseDiskLost, send.Message, true
	default:
		o.phase, o.detail, o.action = phaseDiskLost, send.Message, actionRejoin
	}
	if lost && noteLost(mg, f) { // The annotation is saved before any step, because it prevents a second Bootstrap.
		o.action, o.absent, o.annotated = noAction, false, true
	}
	return nil
}

// confirmDiskLost repeats the survey without a cache before a lost disk is recorded, because that record is permanent. The Node informer
// may still list a machine that was recreated right after its removal. It also repeats the survey if the cached state refuses the machine
// and is older than the TalosMachine or its first observation.
func (e *external) confirmDiskLost(ctx context.Context, mg *v1alpha1.TalosMachine, f facts.Cluster) (facts.Cluster, error) {
	noted, _, _ := strings.Cut(mg.GetAnnotations()[v1alpha1.AnnotationJoined], "/")
	seemsLost := !strings.EqualFold(noted, mg.ClaimedUUID()) && mayNote(mg) && rejoin.Lost(withNotes(f, mg), idOf(mg))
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

// canUpdateInstall reports whether the policies let Update do what Create would.
func canUpdateInstall(p xpv2.ManagementPolicies) bool {
	return slices.Contains(p, xpv2.ManagementActionAll) ||
		(slices.Contains(p, xpv2.ManagementActionCreate) && slices.Contains(p, xpv2.ManagementActionUpdate))
}

// withNotes returns the facts with what the object itself says now: an overview may be some seconds older than the word of a
// person, or than what was written down last.
func withNotes(f facts.Cluster, mg *v1alpha1.TalosMachine) facts.Cluster {
	return with(f, idOf(mg), func(m *facts.Machine) {
		m.Joined = cmp.Or(strings.ToLower(mg.GetAnnotations()[v1alpha1.AnnotationJoined]), m.Joined)
		m.Rejoin = strings.ToLower(mg.GetAnnotations()[v1alpha1.AnnotationRejoin])
	})
}

// noteJoined has Crossplane's late initialization write down that a machine runs as a member of its cluster. It tells whether
// that is news.
func noteJoined(mg *v1alpha1.TalosMachine, f facts.Cluster, live facts.Live) bool {
	if _, known := f.Machine(idOf(mg)); !known { // It was declared a moment ago. If it were wiped now, it would count as new.
		f.Machines = []facts.Machine{{Live: facts.Of(live)}}
		survey.Declare(&f.Machines[0], mg)
	}
	m, _ := withNotes(f, mg).Machine(idOf(mg))
	return note(mg, rejoin.Note(m))
}

// noteLost writes down of a blank machine that it was a member, where only its status or what is left of it in the cluster said
// so. A person whose policies forbid that goes on without it.
func noteLost(mg *v1alpha1.TalosMachine, f facts.Cluster) bool {
	m, _ := f.Machine(idOf(mg))
	return mayNote(mg) && note(mg, rejoin.Life(m))
}

// mayNote reports whether the policies let anything be written down.
func mayNote(mg *v1alpha1.TalosMachine) bool {
	allowed := []xpv2.ManagementAction{xpv2.ManagementActionAll, xpv2.ManagementActionLateInitialize}
	return slices.ContainsFunc(mg.GetManagementPolicies(), func(a xpv2.ManagementAction) bool { return slices.Contains(allowed, a) })
}

func note(mg *v1alpha1.TalosMachine, life string) bool {
	if life == "" || strings.EqualFold(life, mg.GetAnnotations()[v1alpha1.AnnotationJoined]) {
		return false
	}
	meta.AddAnnotations(mg, map[string]string{v1alpha1.AnnotationJoined: life})
	return true
}

// rejoining is the verb of a machine that has lost its disk and comes back.
type rejoining struct {
	*external
	mg *v1alpha1.TalosMachine
}

// Exempt is always: a dead member keeps every other cure of an even number from passing the guards.
func (v rejoining) Exempt(bool) disruption.Exemption { return disruption.Restore }

// Next step of the return.
func (v rejoining) Next(f facts.Cluster) step.Decision {
	switch d := rejoin.Next(f, idOf(v.mg)).(type) {
	case step.Act:
		if d.Free {
			return step.Done{} // It is for Create.
		}
		return d
	case step.Done:
		return step.Wait{
			Reason:  reasons.DiskLost,
			Message: "The machine is not known to be blank any more; it is looked at again",
			Lock:    step.Keep,
		}
	default:
		return d
	}
}

// Prepare implements disruption.Preparer.
func (v rejoining) Prepare(ctx context.Context, d step.Act, in *act.Inputs) (err error) {
	if d.Step == step.Install {
		in.Install, err = v.firstConfig(ctx, v.mg)
	}
	return err
}
