package taloscluster

import (
	"context"
	"fmt"

	"github.com/crossplane/crossplane-runtime/v2/pkg/errors"
	"github.com/crossplane/crossplane-runtime/v2/pkg/event"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/decide/upgrade"
	"github.com/maesh/provider-ichor/internal/disruption"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
)

// carriedBy are the versions of which control planes carry CoreDNS, kube-proxy and the like: those of the oldest. It is empty as long as
// one is not known.
func carriedBy(f facts.Cluster) string {
	var all []string
	for _, m := range f.Machines {
		if m.IsApprovedControlPlane() && !m.IsKeptOut() && !m.Untouched {
			all = append(all, m.LastVersion)
		}
	}
	kubernetes, talos := kubelets(f), compat.Oldest(all)
	if kubernetes == "" || talos == "" {
		return ""
	}
	return kubernetes + " " + talos
}

// manifestsTask brings them up to date after all machines got other versions. In a cluster that was never looked at for that, it only
// writes down what there is: what people have changed there is not taken back for nothing.
func (e *external) manifestsTask(c *v1alpha1.TalosCluster, f facts.Cluster) task {
	switch is := c.GetAnnotations()[v1alpha1.AnnotationManifests]; {
	case carriedBy(f) == "" || carriedBy(f) == is:
		return nil
	case is == "":
		return func(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
			return managed.ExternalUpdate{}, e.noteManifests(ctx, c, f)
		}
	case !rolledOut(c, f):
		return nil
	}
	return e.syncManifests
}

// rolledOut reports whether all machines run what is declared, and something more may begin. Nobody waits for workers that are not there.
func rolledOut(c *v1alpha1.TalosCluster, f facts.Cluster) bool {
	r := rolloutOf(f, c, nil)
	return r.updated+r.away == r.total && r.waits == ""
}

func (e *external) noteManifests(ctx context.Context, c *v1alpha1.TalosCluster, f facts.Cluster) error {
	err := e.annotate(ctx, c, func(c *v1alpha1.TalosCluster) {
		meta.AddAnnotations(c, map[string]string{v1alpha1.AnnotationManifests: carriedBy(f)})
	})
	return errors.Wrap(err, "cannot write down of which versions CoreDNS and kube-proxy are")
}

// syncManifests takes the lock: nobody else may change what pods of CoreDNS and of the network are made from. If somebody else has it, the
// next pass tries again.
func (e *external) syncManifests(ctx context.Context, c *v1alpha1.TalosCluster) (managed.ExternalUpdate, error) {
	holder := holderOf(c)
	holder.Purpose = "update of CoreDNS and kube-proxy"
	lock, err := e.locks.Acquire(ctx, name(c), holder)
	if errors.As(err, new(*clusterlock.HeldError)) || errors.As(err, new(*disruption.TransitioningError)) {
		e.hints.Give(name(c))
		return managed.ExternalUpdate{}, nil
	}
	if err != nil {
		return managed.ExternalUpdate{}, errors.Wrap(err, "cannot take the lock of the cluster")
	}
	err = e.syncStep(ctx, c, lock)
	if pods := (*act.RollingOutError)(nil); errors.As(err, &pods) {
		c.SetConditions(condition(v1alpha1.TypeRolledOut, corev1.ConditionFalse, reasons.RollingOut, fmt.Sprintf(
			"All machines run what is declared, but %s. This goes on by itself. If it does not, see kubectl describe for those pods", pods)))
		e.hints.Give(name(c))
		err = nil
	}
	return managed.ExternalUpdate{}, errors.Join(err, errors.Wrap(lock.Release(ctx), "cannot give back the lock of the cluster"))
}

// syncStep looks again under the lock, and brings them up to date.
func (e *external) syncStep(ctx context.Context, c *v1alpha1.TalosCluster, lock Lock) error {
	f, err := e.survey.Cluster(ctx, name(c), "")
	if err != nil {
		return errors.Wrap(err, "cannot survey the cluster")
	}
	d, due := upgrade.SyncManifests(f).(step.Act)
	if !due || !rolledOut(c, f) || e.access == nil {
		e.hints.Give(name(c))
		return nil
	}
	kube, err := e.access.Kubernetes()
	if err != nil {
		return err
	}
	objects, err := e.access.Objects()
	if err != nil {
		return err
	}
	m, _ := f.Machine(d.Machine)
	target := act.Target{ID: m.ID, Name: m.Name, UUID: m.UUID}
	if err := e.actor.SyncManifests(ctx, lock, d, target, e.access.Machine(m.Address), kube, objects); err != nil {
		return err
	}
	e.record.Event(c, event.Normal("UpdatedManifests", fmt.Sprintf("Brought CoreDNS, kube-proxy and what else %s carries up to date", m.Name)))
	return e.noteManifests(ctx, c, f)
}
