package ichorctl

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/ichorctl/view"
	"github.com/maesh/provider-ichor/internal/state"
)

const (
	// minBlockedPolls gives the provider time to observe a correction that was applied just before the wait.
	minBlockedPolls = 4
	// degradedLimit is how long a failed machine may take to return, as after a crash.
	degradedLimit = 10 * time.Minute
)

// checkState reports whether the goal is reached, and returns an error if the published state shows that it needs the user.
func (f *waiter) checkState(ctx context.Context) (bool, error) {
	key := client.ObjectKey{Namespace: f.object.GetNamespace(), Name: clusterNameOf(f.object)}
	objects, err := view.ReadSummary(ctx, f.kube, key)
	if f.until == done {
		err = cmp.Or(err, objects.Heartbeats.Forbidden())
	} else if kerrors.IsForbidden(err) {
		err = nil // rolled-out needs only the object itself.
	}
	if err != nil {
		return false, f.handleReadError(ctx, err)
	}
	c := view.NewFleet(objects, f.Clock.Now()).Find(key.Namespace, key.Name)
	if f.mayBeReached(c) && f.pending == "" {
		if f.pending, err = f.unobservedWork(ctx, key); err != nil {
			return false, f.handleReadError(ctx, err)
		}
	}
	if isDone, err := f.checkGoal(f.object); isDone || err != nil {
		return isDone, err
	}
	return false, f.checkBlocked(c)
}

func clusterNameOf(o client.Object) string {
	switch o := o.(type) {
	case *v1alpha1.TalosMachine:
		return o.ClusterName()
	case *v1alpha1.TalosOperation:
		return o.Spec.ClusterRef.Name
	}
	return o.GetName()
}

// mayBeReached sets the fields that checkGoal needs, and reports whether the status of a cluster or a machine meets the goal.
func (f *waiter) mayBeReached(c view.Cluster) bool {
	switch o := f.object.(type) {
	case *v1alpha1.TalosCluster:
		f.progress, f.isSettled = describeState(c), f.until == done && c.State == v1alpha1.StateHealthy
		return f.isSettled || (f.until == rolledOut && o.GetCondition(v1alpha1.TypeRolledOut).Status == corev1.ConditionTrue)
	case *v1alpha1.TalosMachine:
		f.isSettled = f.until == done && c.State != v1alpha1.StateUnknown && state.OfMachine(o, false, f.Clock.Now()).IsSettled()
		return f.isSettled || (f.until == rolledOut && o.GetCondition(v1alpha1.TypeConfigApplied).Status == corev1.ConditionTrue)
	}
	return false
}

// describeState returns the state of a cluster with its activity or its first cause.
func describeState(c view.Cluster) view.Link {
	l := view.Link{Reason: string(c.State), Message: c.Activity}
	if causes := slices.Concat(c.Problems, c.Waits); len(causes) > 0 && c.State != v1alpha1.StateChanging {
		l.Message = fmt.Sprintf("%s: %s: %s", problemSubject(c, causes[0]), causes[0].Reason, causes[0].Message)
	}
	return l
}

// checkBlocked returns an error if the cluster has needed the user for several checks.
func (f *waiter) checkBlocked(c view.Cluster) error {
	i := slices.IndexFunc(c.Problems, func(p view.Problem) bool {
		isLasting := p.State == v1alpha1.StateDegraded && f.Clock.Since(*p.Since) > degradedLimit
		needsUser := isLasting || (p.State == v1alpha1.StateBlocked && p.Reason != reasons.WaitingForCNI)
		return needsUser && (len(c.Waits) == 0 || f.dependsOn(p))
	})
	if f.blockedPolls++; i < 0 || c.Activity != "" || c.State == v1alpha1.StateUnknown {
		f.blockedPolls = 0
	}
	if f.blockedPolls < minBlockedPolls {
		return nil
	}
	p := c.Problems[i]
	return fmt.Errorf("%s is not %s, and needs your action. %s: %s: %s", f.name, f.until, problemSubject(c, p), p.Reason, p.Message)
}

// dependsOn reports whether a problem keeps the goal from being reached, even after all waits of the cluster have ended.
func (f *waiter) dependsOn(p view.Problem) bool {
	if _, isCluster := f.object.(*v1alpha1.TalosCluster); isCluster {
		isOfMember := strings.HasPrefix(p.Object, v1alpha1.TalosMachineKind+"/") && p.Reason != reasons.AwaitingApproval
		return f.until == done || (f.until == rolledOut && isOfMember)
	}
	return p.Object == view.Summarize(f.object, f.Clock.Now()).Object
}

// unobservedWork describes work that the status of the object does not show yet, or returns an empty string.
func (f *waiter) unobservedWork(ctx context.Context, cluster client.ObjectKey) (string, error) {
	if m, ok := f.object.(*v1alpha1.TalosMachine); ok {
		return f.changedSource(ctx, nil, []v1alpha1.TalosMachine{*m})
	}
	objects, err := view.Read(ctx, f.kube, cluster.Namespace)
	if err != nil {
		return "", err
	}
	if c := view.NewFleet(objects, f.Clock.Now()).Find(cluster.Namespace, cluster.Name); f.until == done && c.Name != "" &&
		c.State != v1alpha1.StateHealthy {
		l := describeState(c)
		return l.Reason + ": " + l.Message, nil
	}
	machines := slices.DeleteFunc(objects.Machines, func(m v1alpha1.TalosMachine) bool { return m.ClusterName() != cluster.Name })
	for i := range machines {
		if m := state.OfMachine(&machines[i], false, f.Clock.Now()); m.IsChange && !m.IsSettled() && m.Reason != reasons.MachineReadOnly {
			return fmt.Sprintf("%s: %s", shortName(m.Object), m.Reason), nil
		}
	}
	var versions []string
	for i := range objects.Clusters {
		if c := &objects.Clusters[i]; c.GetName() == cluster.Name {
			versions = facts.Names(c.Status.AtProvider.Promotion.PatchVersions).List()
		}
	}
	return f.changedSource(ctx, versions, machines)
}

// changedSource names a Secret or ConfigMap that no longer has one of the versions, or the one that a machine was compared with.
func (f *waiter) changedSource(ctx context.Context, versions []string, machines []v1alpha1.TalosMachine) (string, error) {
	for i := range machines {
		if m := &machines[i]; !meta.IsPaused(m) && !m.Spec.ForProvider.OutOfService {
			versions = append(versions, facts.Names(m.Status.AtProvider.Config.PatchVersions).List()...)
		}
	}
	for _, entry := range facts.NamesOf(versions...).List() {
		source, version, _ := strings.Cut(entry, "=")
		kind, name, _ := strings.Cut(source, "/")
		o := &metav1.PartialObjectMetadata{APIVersion: "v1", Kind: kind}
		switch err := f.kube.Get(ctx, client.ObjectKey{Namespace: f.object.GetNamespace(), Name: name}, o); {
		case kerrors.IsForbidden(err): // The user cannot have edited this object.
		case client.IgnoreNotFound(err) != nil:
			return "", err
		case o.GetResourceVersion() != version:
			return fmt.Sprintf("The provider has not observed the latest %s %s yet", kind, name), nil
		}
	}
	return "", nil
}
