package taloscluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/clock"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/addon"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/kube/conditions"
	"github.com/maesh/provider-ichor/internal/quota"
)

const (
	// addonPatience is how long an add-on may take to become ready after its last change, before it needs the user.
	addonPatience = 10 * time.Minute
	// addonPoll is the shortest interval between two attempts. It also limits a request to an API server that has not started yet, because
	// a virtual IP drops connections until a machine holds it.
	addonPoll = time.Second
	// startupPoll and startupWindow are how often and how long the job polls for the first response of the API server. Afterwards, it
	// waits for the condition Ready.
	startupPoll, startupWindow = 250 * time.Millisecond, 15 * time.Minute
	// pollPerMiB keeps a large source from using more than a small share of a core, because each attempt parses it.
	pollPerMiB = 2 * time.Second
)

// An addonsJob installs the add-ons of a cluster, and reports the condition AddonsReady. It takes no lock, and no other work reads its
// result.
type addonsJob struct {
	sources addon.Sources
	open    wiring.Opener
	clock   clock.PassiveClock
	record  event.Recorder
	wait    time.Duration
	// memory limits the manifests that are in use.
	memory *quota.Pool
}

func newAddonsJob(e external, open wiring.Opener) addonsJob {
	return addonsJob{
		open: open, clock: e.clock, record: e.record, wait: e.hints.Interval(), memory: quota.New(3*addon.MaxSize, addon.MaxSize),
		sources: addon.SourcesIn(e.uncached),
	}
}

func hasAddons(c *v1alpha1.TalosCluster) bool {
	return len(c.Spec.ForProvider.Addons) > 0 || len(c.Status.AtProvider.Addons) > 0
}

// run reads the record of the cluster after each event, even if the status reports all add-ons as finished. A restore can undo them.
func (j addonsJob) run(ctx context.Context, c *v1alpha1.TalosCluster) (time.Duration, error) {
	if !hasAddons(c) || meta.IsPaused(c) {
		return 0, nil
	}
	installer, finished, err := j.connect(ctx, c)
	if err != nil {
		return j.awaitAPI(c, err), nil
	}
	setAddonStates(c, func(o v1alpha1.AddonObservation) bool { return finished[o.Name] })
	for i, a := range c.Spec.ForProvider.Addons {
		if finished[a.Name] {
			continue
		}
		if !allowsUpdates(c) {
			j.report(c, reasons.AddonPending, fmt.Sprintf("Add-on %s is not applied, because spec.managementPolicies lacks Update", a.Name))
			return 0, nil
		}
		if after := j.advance(ctx, c, installer, a, &c.Status.AtProvider.Addons[i]); after > 0 {
			return after, nil
		}
		j.record.Event(c, event.Normal("FinishedAddon", "Add-on "+a.Name+" is ready. The provider no longer changes its objects"))
	}
	j.report(c, reasons.AddonsFinished, "")
	return 0, nil
}

func isReady(c *v1alpha1.TalosCluster) bool {
	return c.GetCondition(xpv2.TypeReady).Status == corev1.ConditionTrue
}

// connect returns the installer for a cluster, and its finished add-ons.
func (j addonsJob) connect(ctx context.Context, c *v1alpha1.TalosCluster) (*addon.Installer, map[string]bool, error) {
	if !isReady(c) && c.GetAnnotations()[v1alpha1.AnnotationBootstrapped] == "" {
		return nil, nil, errors.New("the cluster is not bootstrapped")
	}
	clients, err := j.open(ctx, c, false)
	if err != nil {
		return nil, nil, err
	}
	kube, err := clients.Kubernetes()
	if err != nil {
		return nil, nil, err
	}
	objects, err := clients.Objects()
	if err != nil {
		return nil, nil, err
	}
	if !isReady(c) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, addonPoll)
		defer cancel()
	}
	installer := addon.NewInstaller(kube, objects)
	finished, err := installer.Finished(ctx)
	return installer, finished, err
}

// awaitAPI keeps the last known states while the record cannot be read, and returns when to try again.
func (j addonsJob) awaitAPI(c *v1alpha1.TalosCluster, err error) time.Duration {
	setAddonStates(c, func(o v1alpha1.AddonObservation) bool { return o.State == v1alpha1.AddonFinished })
	switch next := c.UnfinishedAddon(); {
	case next == "":
		j.report(c, reasons.AddonsFinished, "")
	case isReady(c):
		j.report(c, reasons.WorkFailed, fmt.Sprintf("Add-on %s: cannot read the finished add-ons: %v", next, err))
	case c.GetAnnotations()[v1alpha1.AnnotationBootstrapped] == "":
		j.report(c, reasons.AddonPending, "Add-on "+next+" waits for the bootstrap of the cluster")
	default:
		j.report(c, reasons.AddonPending, "Add-on "+next+" waits for the Kubernetes API")
		if j.clock.Since(c.GetCondition(v1alpha1.TypeAddonsReady).LastTransitionTime.Time) < startupWindow {
			return startupPoll
		}
	}
	if isReady(c) {
		return j.wait
	}
	return 0
}

// setAddonStates lists the add-ons of the spec in the status.
func setAddonStates(c *v1alpha1.TalosCluster, isFinished func(v1alpha1.AddonObservation) bool) {
	var all []v1alpha1.AddonObservation
	for _, a := range c.Spec.ForProvider.Addons {
		o, last := v1alpha1.AddonObservation{Name: a.Name, State: v1alpha1.AddonPending}, c.Status.AtProvider.Addons
		if i := slices.IndexFunc(last, func(o v1alpha1.AddonObservation) bool { return o.Name == a.Name }); i >= 0 {
			o = last[i]
		}
		if isFinished(o) {
			o.State, o.Since = v1alpha1.AddonFinished, nil
		} else if o.State == v1alpha1.AddonFinished {
			o.State = v1alpha1.AddonPending
		}
		all = append(all, o)
	}
	c.Status.AtProvider.Addons = all
}

// advance makes one attempt at an add-on. It returns when to try again, or zero if the add-on has finished.
func (j addonsJob) advance(
	ctx context.Context, c *v1alpha1.TalosCluster, installer *addon.Installer, a v1alpha1.Addon, o *v1alpha1.AddonObservation,
) time.Duration {
	applied, cost := 0, time.Duration(0)
	m, err := j.sources.Load(ctx, c, a)
	if m != nil {
		cost = pollPerMiB * time.Duration(m.InputSize()>>20)
	}
	if err == nil {
		release, ok := j.memory.TryReserve(c.GetNamespace(), int64(m.Size))
		if !ok {
			return max(j.wait, cost)
		}
		defer release()
		applied, err = installer.Advance(ctx, a.Name, m)
	}
	if err == nil {
		o.State, o.Since = v1alpha1.AddonFinished, nil
		return 0
	}
	lackedSource := c.GetCondition(v1alpha1.TypeAddonsReady).Reason == reasons.AddonSourceMissing && m != nil
	if o.State = v1alpha1.AddonInstalling; applied > 0 || o.Since == nil || lackedSource {
		o.Since = new(metav1.NewTime(j.clock.Now()).Rfc3339Copy())
	}
	age := j.clock.Since(o.Since.Time)
	switch p, ok := errors.AsType[*addon.Problem](err); {
	case !ok:
		j.report(c, reasons.WorkFailed, fmt.Sprintf("Add-on %s: %v", a.Name, err))
	case p.Reason != reasons.AddonInstalling:
		j.report(c, xpv2.ConditionReason(p.Reason), fmt.Sprintf("Add-on %s: %v", a.Name, p))
	case age >= addonPatience:
		j.report(c, reasons.AddonNotReady, fmt.Sprintf("Add-on %s: %v", a.Name, p))
	default:
		j.report(c, reasons.AddonInstalling, fmt.Sprintf("Add-on %s: %s", a.Name, p.Cause))
	}
	const slowdown = 20 // The delay after the add-on is ready stays a small share of the wait.
	return max(min(age/slowdown, j.wait), addonPoll, cost)
}

func (j addonsJob) report(c *v1alpha1.TalosCluster, reason xpv2.ConditionReason, message string) {
	status := corev1.ConditionFalse
	if reason == reasons.AddonsFinished {
		status = corev1.ConditionTrue
	}
	c.SetConditions(conditions.Stamp(conditions.New(v1alpha1.TypeAddonsReady, status, reason, message), c, j.clock.Now()))
}
