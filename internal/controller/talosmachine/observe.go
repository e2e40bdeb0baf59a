package talosmachine

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/errors"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/rollout"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// roleInit is what old clusters call their first control plane.
const roleInit = "init"

// sight is what Observe found in a pass.
type sight struct {
	survey.Observation
	// desired is the configuration that is declared.
	desired []byte
	// before is the configuration that the machine would boot with, if it tries another one.
	before []byte
	// config is how what the machine runs compares to it.
	config configure.Config
	// talos is the version that the machine is to run, if that is another one.
	talos act.Upgrade
	// ours is true if a disruption of this machine holds the lock, since when; cordoned is true if one has cordoned its Node.
	ours, cordoned bool
	since          time.Time
	// together is how many workers may be changed at the same time as this machine; zero if it is changed alone.
	together int
	// images that the machine has to fetch before the cluster is upgraded.
	images act.Images
	// held says why the machine has an older kubelet than the declared one, or is empty.
	held string
	// install is true of a blank machine that is to get its first configuration from Update.
	install bool
	// idle is true of a machine that is in line for the lock, and needs it no more.
	idle bool
	// lost is true of a blank machine that was a member before and is to be worked on under the lock.
	lost bool
}

// observeUnapproved looks at a machine that nobody approved yet, so that a person can see what would be approved. It
// exists and is up to date as far as Crossplane is concerned, or Create would be called, which must send nothing.
func (e *external) observeUnapproved(ctx context.Context, mg *v1alpha1.TalosMachine) (managed.ExternalObservation, error) {
	mark(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.AwaitingApproval,
		"Nothing is sent to the machine before spec.forProvider.approved is true")
	mark(mg, v1alpha1.TypeRemovable, corev1.ConditionTrue, reasons.NothingToUndo, "The machine was never approved")
	if e.clients == nil {
		return upToDate, nil
	}
	o, err := e.clients.Look(ctx, mg)
	if err != nil {
		markUnreachable(mg, err)
		return upToDate, nil // A machine that is not up yet is no failure before it is approved.
	}
	showLive(mg, o)
	twins, err := e.survey.Twins(ctx, mg)
	if err != nil {
		return managed.ExternalObservation{}, errors.Wrap(err, "cannot tell whether the machine is declared twice")
	}
	_ = singular(mg, twins) // Shown. It is no failure yet: nothing would be sent in any case.
	return upToDate, nil
}

// observeRemoved is for a machine that went with its cluster and whose object is still there. If the process ended between
// the last two steps the lock is still held, and no other machine of the cluster could go.
func (e *external) observeRemoved(ctx context.Context, mg *v1alpha1.TalosMachine) (managed.ExternalObservation, error) {
	e.marker.removed(mg)
	mark(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.Removed, "The machine was removed from its cluster. "+
		"If this object stays, delete it")
	held, err := e.locks.HeldBy(ctx, clusterOf(mg), holderOf(mg, purposeRemoval))
	return managed.ExternalObservation{ResourceExists: true, ResourceUpToDate: held == nil}, err
}

// observeWithoutCluster is for a machine whose cluster has no PKI. A machine that was never configured waits for it.
func (e *external) observeWithoutCluster(mg *v1alpha1.TalosMachine) (managed.ExternalObservation, error) {
	if meta.GetExternalName(mg) != "" {
		return managed.ExternalObservation{}, errors.Wrap(e.shut, "cannot open the machine")
	}
	mark(mg, xpv2.TypeReady, corev1.ConditionFalse, reasons.AwaitingCluster, sentence(e.shut))
	return upToDate, nil
}

// observe looks at an approved machine.
func (e *external) observe(ctx context.Context, mg *v1alpha1.TalosMachine) (managed.ExternalObservation, error) {
	now, err := e.locks.Peek(ctx, clusterOf(mg))
	if err != nil {
		return managed.ExternalObservation{}, errors.Wrap(err, "cannot read the lock of the cluster")
	}
	lock := now.Of(holderOf(mg, purposeConfig))
	ours := lock != nil
	if ours {
		e.wait(mg) // A disruption of our own is looked after at its own pace, above all while the machine reboots.
	}
	o, err := e.clients.Look(ctx, mg)
	e.recoverInstallRecord(mg, o)
	if err != nil {
		return e.observeUnreachable(ctx, mg, ours, err)
	}
	first := mg.ClaimedUUID() != strings.ToLower(o.Live.UUID)
	showLive(mg, o)
	if err := identify(mg, o.Live.UUID); err != nil {
		mark(mg, xpv2.TypeReady, corev1.ConditionFalse, xpv2.ReasonUnavailable, err.Error())
		return managed.ExternalObservation{}, err
	}
	f, err := e.overview(ctx, mg, o.Live.Mode, first)
	if err != nil {
		return managed.ExternalObservation{}, err
	}
	f = e.trackInstall(mg, e.now(f, mg, o.Live))
	e.showFacts(mg, f)
	twins, err := e.twins(ctx, mg, f)
	if err != nil {
		return managed.ExternalObservation{}, err
	}
	if err := singular(mg, twins); err != nil {
		return managed.ExternalObservation{}, err
	}
	e.seen = sight{Observation: o, ours: ours}
	if ours {
		e.seen.since = lock.Since
	}
	switch {
	case o.Live.Mode == facts.Maintenance && first:
		return e.firstSight(mg), nil
	case o.Live.Mode == facts.Maintenance:
		return e.observeBlank(ctx, mg, f)
	}
	e.watch(mg, o) //nolint:contextcheck // The watch outlives the pass.
	seen, err := e.observeConfigured(ctx, mg, f)
	if seen.ResourceUpToDate && now.Waits(holderOf(mg, purposeConfig)) {
		e.seen.idle, seen.ResourceUpToDate = true, false
	}
	return seen, err
}

// observeUnreachable reports a machine that does not respond. locked is true if the machine holds the cluster lock for a change.
func (e *external) observeUnreachable(
	ctx context.Context, mg *v1alpha1.TalosMachine, locked bool, cause error,
) (managed.ExternalObservation, error) {
	f, _ := e.survey.Overview(ctx, clusterOf(mg), 0) // The machine's own error matters more.
	expected := e.showUnreachable(mg, f, cause)
	switch {
	case locked:
		// The change may be the cause. Update keeps the lock, so that no other machine is changed meanwhile.
		config, err := e.lastChange(mg)
		config.Underway = true
		e.seen = sight{ours: true, cordoned: mg.Status.AtProvider.Cordoned, config: config}
		return managed.ExternalObservation{ResourceExists: true}, err
	case expected:
		return upToDate, nil
	}
	return managed.ExternalObservation{}, errors.Wrap(cause, "cannot look at the machine")
}

// overview of what concerns the machine. That of one which runs is little. A new machine may have been declared a moment ago, and one
// that was made at rest would not know it.
func (e *external) overview(ctx context.Context, mg *v1alpha1.TalosMachine, mode facts.Mode, first bool) (f facts.Cluster, err error) {
	rest := e.rest
	if first || mode != facts.Configured {
		rest = 0
	}
	if mode == facts.Configured {
		f, err = e.survey.About(ctx, clusterOf(mg), idOf(mg), rest)
	} else {
		f, err = e.survey.Overview(ctx, clusterOf(mg), rest)
	}
	if m, known := f.Machine(idOf(mg)); err == nil && (!known || m.UUID != mg.PinnedUUID() || f.Generation < e.cluster.GetGeneration()) {
		e.wait(mg) // The overview is older than the declaration. The status would stay behind until the next poll, which is rare.
	}
	return f, errors.Wrap(err, "cannot survey the cluster")
}

// together is how many workers may be changed at the same time as this machine. It depends on all others.
func (e *external) together(ctx context.Context, mg *v1alpha1.TalosMachine, m facts.Machine) (int, error) {
	if e.seen.config.Change == "" {
		return 0, nil
	}
	all, err := e.survey.Overview(ctx, clusterOf(mg), e.rest)
	return rollout.Together(all, m, e.seen.config.Change), errors.Wrap(err, "cannot survey the cluster")
}

// watch the machine from now on: it wakes its next pass itself. Who may not read its configuration may not watch it either.
func (e *external) watch(mg *v1alpha1.TalosMachine, o survey.Observation) {
	config, told := o.Config.Get()
	if !told {
		return
	}
	is := talos.GlimpseOf(config, talos.Status{Stage: o.Live.Stage, Ready: o.Live.Ready, Unmet: o.Unmet})
	e.watches.Ensure(mg, is, watcherOf(mg, e.clients, e.survey))
}

// firstSight ends the first pass that saw a blank machine: its UUID goes into the status, where every other TalosMachine that sees
// the same one finds it, before anything is sent to either.
func (e *external) firstSight(mg *v1alpha1.TalosMachine) managed.ExternalObservation {
	markBlank(mg)
	mark(mg, xpv2.TypeReady, corev1.ConditionFalse, xpv2.ReasonCreating, "The machine waits for its configuration")
	e.soon(mg)
	return upToDate
}

// observeConfigured compares what a machine of the cluster runs to what is declared.
func (e *external) observeConfigured(ctx context.Context, mg *v1alpha1.TalosMachine, f facts.Cluster) (managed.ExternalObservation, error) {
	late, err := e.adopt(mg)
	if err != nil {
		return managed.ExternalObservation{}, err
	}
	late = noteJoined(mg, f, e.seen.Live) || late
	if err := e.compareAll(ctx, mg, f); err != nil {
		mark(mg, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.ConfigRejected, sentence(err))
		markReady(mg, e.seen.Observation, f)
		return managed.ExternalObservation{}, err
	}
	markReady(mg, e.seen.Observation, f)
	// A Node that we cordoned or that lacks something, or a lock that we hold, is a change that is not finished.
	m, _ := f.Machine(idOf(mg))
	node, known := m.Node.Get()
	e.watches.SawNode(mg.GetUID(), known)
	if known { // Otherwise the status keeps the last observation, which the finalizer needs to uncordon the Node.
		mg.Status.AtProvider.Cordoned = node.Ours
	}
	e.seen.cordoned = mg.Status.AtProvider.Cordoned
	unfinished := e.seen.cordoned || node.Outdated || e.seen.ours || e.seen.config.Last.Open()
	if e.seen.together, err = e.together(ctx, mg, m); err != nil {
		return managed.ExternalObservation{}, err
	}
	e.seen.held = e.heldKubelet(f)
	state := e.markConfig(mg, unfinished)
	if configure.CanPrefetch(e.seen.config, node) {
		if e.seen.images, err = e.imagesDue(mg); err != nil {
			return managed.ExternalObservation{}, err
		}
	}
	return managed.ExternalObservation{
		ResourceExists:          true,
		ResourceUpToDate:        (state == configure.InSync || state == configure.Unknown) && !unfinished && e.seen.images.For == "",
		ResourceLateInitialized: late,
		Diff:                    mg.Status.AtProvider.Config.Diff,
	}, nil
}

// adopt takes a machine with our configuration as the one that this object declares. With a pinned UUID it has proved
// to be it. Without one, as when the object was restored without its annotations, its configuration must name this
// cluster, role and hostname. The UUID is pinned from then on, by Crossplane's late initialization.
func (e *external) adopt(mg *v1alpha1.TalosMachine) (late bool, err error) {
	uuid := strings.ToLower(e.seen.Live.UUID)
	if meta.GetExternalName(mg) != "" {
		return false, nil
	}
	if mg.PinnedUUID() == "" {
		if err := e.sameConfig(mg); err != nil {
			message := fmt.Sprintf("A configured machine answers at %s, and it is not the one that is declared: %s. Nothing is sent to it. "+
				"Correct the declaration, pin the machine with spec.forProvider.uuid, or reset it. "+
				"If Ready asks for the annotation ichor.maesh.dev/rejoin then, set that", mg.Spec.ForProvider.Address, err)
			notItself(mg, reasons.ForeignCluster, message)
			mark(mg, xpv2.TypeReady, corev1.ConditionFalse, xpv2.ReasonUnavailable, message)
			return false, errors.New(message)
		}
	}
	if uuid == "" {
		return false, errors.New("the machine does not tell its SMBIOS UUID")
	}
	meta.SetExternalName(mg, uuid)
	return true, nil
}

// sameConfig returns an error unless the configuration that the machine runs names this very machine of this cluster.
func (e *external) sameConfig(mg *v1alpha1.TalosMachine) error {
	config, ok := e.seen.Config.Get()
	if !ok {
		return fmt.Errorf("its configuration cannot be read: %s", e.seen.Config.Why())
	}
	is, err := machineconfig.Identify(config.Active)
	if err != nil {
		return err
	}
	switch bundle := e.clients.Bundle(); {
	case bundle == nil:
		return errors.New("the PKI of its cluster is not known, so it must be pinned by its UUID")
	case is.ClusterID != bundle.ClusterID():
		return fmt.Errorf("it belongs to the cluster with ID %q", is.ClusterID)
	case roleOf(is) != mg.Spec.ForProvider.Role:
		return fmt.Errorf("its role is %q", is.Role)
	case is.Hostname != mg.Hostname():
		return fmt.Errorf("its hostname is %q", is.Hostname)
	}
	return nil
}

// roleOf is the role that a configuration gives its machine.
func roleOf(is machineconfig.Identity) v1alpha1.MachineRole {
	if is.Role == roleInit {
		return v1alpha1.RoleControlPlane
	}
	return v1alpha1.MachineRole(is.Role)
}

// sentence makes a sentence of an error, for a condition.
func sentence(err error) string {
	if err == nil {
		return ""
	}
	text := err.Error()
	return strings.ToUpper(text[:1]) + text[1:]
}
