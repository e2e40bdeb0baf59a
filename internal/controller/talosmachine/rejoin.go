package talosmachine

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/errors"
	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/install"
	"github.com/maesh/provider-ichor/internal/decide/rejoin"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/survey"
)

const purposeRejoin = "return to the cluster"

// observeBlank is for a machine in maintenance mode. One that is new gets its configuration, and one that was a member of its cluster waits
// for the word of a person.
func (e *external) observeBlank(ctx context.Context, mg *v1alpha1.TalosMachine, f facts.Cluster) (managed.ExternalObservation, error) {
	markBlank(mg)
	f, err := e.surely(ctx, mg, f)
	if err != nil {
		return managed.ExternalObservation{}, err
	}
	if err := namesake(mg, f); err != nil {
		return managed.ExternalObservation{}, err
	}
	if e.cluster.GetDeletionTimestamp() != nil {
		mark(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.AwaitingCluster, "The TalosCluster is being deleted: nothing is sent to a "+
			"blank machine")
		return upToDate, nil
	}
	f = withNotes(f, mg)
	exists, lost := true, rejoin.Lost(f, idOf(mg))
	e.seen.lost = e.seen.ours // What waits holds nothing.
	d := rejoin.Next(f, idOf(mg))
	send, ok := d.(step.Act)
	switch {
	case ok && !lost:
		mark(mg, xpv2.TypeReady, corev1.ConditionFalse, xpv2.ReasonCreating, "The machine waits for its configuration")
		// Crossplane writes the object twice more around Create, to find again what it has made. A machine is found by its UUID.
		e.seen.install = changes(mg.GetManagementPolicies())
		return managed.ExternalObservation{ResourceExists: e.seen.install}, nil
	case ok:
		markLost(mg, send.Message)
		exists, e.seen.lost = !send.Free, !send.Free
	default:
		if e.showWait(mg, f, d); !lost {
			return managed.ExternalObservation{ResourceExists: true, ResourceUpToDate: !e.seen.lost}, nil
		}
	}
	if noteLost(mg, f) {
		// First of all: Bootstrap, above all, is never sent again once this is written down.
		return managed.ExternalObservation{ResourceExists: true, ResourceUpToDate: true, ResourceLateInitialized: true}, nil
	}
	return managed.ExternalObservation{ResourceExists: exists, ResourceUpToDate: exists && !e.seen.lost}, nil
}

// surely reads everything afresh if a blank machine seems to have been a member, and nobody has written that down yet: it would be for
// good. A machine that is declared anew right after its removal may still have a Node as far as a watch knows.
// It does the same if the overview refuses the machine and is older than the TalosMachine or its first observation.
func (e *external) surely(ctx context.Context, mg *v1alpha1.TalosMachine, f facts.Cluster) (facts.Cluster, error) {
	noted, _, _ := strings.Cut(mg.GetAnnotations()[v1alpha1.AnnotationJoined], "/")
	seemsLost := !strings.EqualFold(noted, mg.ClaimedUUID()) && mayNote(mg) && rejoin.Lost(withNotes(f, mg), idOf(mg))
	if !seemsLost && !isRefusedByStaleFacts(mg, f) {
		return f, nil
	}
	f, err := e.survey.Cluster(ctx, clusterOf(mg), idOf(mg))
	return f, errors.Wrap(err, "cannot survey the cluster")
}

func isRefusedByStaleFacts(mg *v1alpha1.TalosMachine, f facts.Cluster) bool {
	if m, known := f.Machine(idOf(mg)); known && m.ClaimedUUID == mg.ClaimedUUID() {
		return false
	}
	_, refused := rejoin.Next(f, idOf(mg)).(step.Refuse)
	return refused
}

// changes reports whether the policies let Update do what Create would.
func changes(p xpv2.ManagementPolicies) bool {
	return slices.Contains(p, xpv2.ManagementActionAll) ||
		(slices.Contains(p, xpv2.ManagementActionCreate) && slices.Contains(p, xpv2.ManagementActionUpdate))
}

// showWait shows why a blank machine gets nothing now.
func (e *external) showWait(mg *v1alpha1.TalosMachine, f facts.Cluster, d step.Decision) {
	e.wait(mg)
	message := ""
	switch d := d.(type) {
	case step.Wait:
		message = d.Message
	case step.Refuse:
		message = d.Refusal.Error()
	case step.Act, step.Done:
		return
	}
	switch {
	case rejoin.Lost(f, idOf(mg)):
		markLost(mg, message)
	case waitsForClusterStart(mg, f, d):
		mark(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.AwaitingCluster,
			"The machine receives its configuration when the cluster has started")
	default:
		mark(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.MembershipUnknown, message)
	}
}

// errClusterStarting means that a machine was not configured because etcd or the Kubernetes API of a new cluster is still starting.
var errClusterStarting = errors.New("cannot configure the machine: the cluster is still starting")

// waitsForClusterStart reports whether a new machine is refused only because etcd or the Kubernetes API is still starting.
func waitsForClusterStart(mg *v1alpha1.TalosMachine, f facts.Cluster, d step.Decision) bool {
	r, refused := d.(step.Refuse)
	return refused && slices.Contains(etcdStartReasons, r.Refusal.Reason) && !rejoin.Lost(f, idOf(mg)) && install.IsClusterStarting(f)
}

// markLost says of a machine that was a member that it is blank now, and how it goes on.
func markLost(mg *v1alpha1.TalosMachine, message string) {
	const see = "The machine was a member of its cluster and is blank now; the condition Ready says how it goes on"
	mark(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.DiskLost, message)
	mark(mg, v1alpha1.TypeReachable, corev1.ConditionFalse, reasons.DiskLost, see)
	mark(mg, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.DiskLost, see)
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

// mayInstall returns an error unless a blank machine may be given its configuration without anybody's leave. What Observe found
// may be some seconds old.
func (e *external) mayInstall(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	f, err := e.survey.Cluster(ctx, clusterOf(mg), idOf(mg))
	if err != nil {
		return errors.Wrap(err, "cannot survey the cluster")
	}
	d := rejoin.Next(f, idOf(mg))
	if send, ok := d.(step.Act); ok && send.Free {
		return nil
	}
	if e.showWait(mg, f, d); waitsForClusterStart(mg, f, d) {
		return errClusterStarting
	}
	return fmt.Errorf("TalosMachine %q is not what it was a moment ago: nothing is sent to it, and it is looked at again", mg.GetName())
}

// rejoin takes a control plane that has lost its disk one step closer to its cluster, under the lock. Once it has its
// configuration it is looked after like any other one that was given one: the lock is given back when it works and votes.
func (e *external) rejoin(ctx context.Context, mg *v1alpha1.TalosMachine) error {
	w := e.work(mg, purposeRejoin)
	w.Install = func(ctx context.Context) error { return e.configure(ctx, mg) }
	return e.run(ctx, mg, w, rejoining{e, mg})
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

func (v rejoining) report(o step.Outcome) {
	if o.Result == step.Finished || o.Message == "" {
		return
	}
	if o.Result == step.Refused && !rejoin.Lost(o.Seen, idOf(v.mg)) {
		mark(v.mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.MembershipUnknown, o.Message)
		return
	}
	markLost(v.mg, o.Message)
	if o.Result == step.Acted {
		v.marker.record.Event(v.mg, event.Normal(eventRejoin, o.Message))
	}
}
