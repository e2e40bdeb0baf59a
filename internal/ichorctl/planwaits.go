package ichorctl

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/ichorctl/view"
	"github.com/maesh/provider-ichor/internal/state"
	"github.com/maesh/provider-ichor/internal/survey"
)

// addWaits blocks a plan that the guards allow, but that would wait for a pause, a hold or a rollout check.
func (c *Call) addWaits(
	ctx context.Context, p *Plan, key types.NamespacedName, f facts.Cluster, targets []facts.MachineID, ignoresPause bool,
) {
	if p.Verdict != v1alpha1.PlanReady {
		return
	}
	var err error
	if f.Rollout.UnmetCheck, err = c.firstFailedCheck(ctx, key); err != nil {
		p.Unchecked = strings.TrimPrefix(p.Unchecked+". The rollout checks were not evaluated: "+formatError(err), ". ")
	}
	if ignoresPause {
		f.Rollout.Paused = ""
	}
	for _, id := range targets {
		m, _ := f.Machine(id)
		t := step.NewTarget(f, m)
		for _, d := range []step.Decision{t.WaitIfPaused(), t.WaitIfHeld(m.Name, "The action would wait for it"), t.WaitForChecks()} {
			wait, ok := d.(step.Wait)
			if !ok {
				continue
			}
			p.Verdict, p.Reason, p.Message = v1alpha1.PlanBlocked, string(wait.Reason), wait.Message
			if wait.Reason == reasons.RolloutPaused && f.Rollout.Paused != "" {
				p.Message, p.WayOut = "The cluster is paused: "+f.Rollout.Paused, fmt.Sprintf("Resume the cluster: %s resume %s", c.Name, key.Name)
			}
			return
		}
	}
}

// firstFailedCheck evaluates the rollout checks of a cluster, and describes the first check that fails.
func (c *Call) firstFailedCheck(ctx context.Context, key types.NamespacedName) (string, error) {
	cluster := &v1alpha1.TalosCluster{}
	if err := c.kube.Get(ctx, key, cluster); err != nil || len(cluster.Spec.ForProvider.Rollout.Checks) == 0 {
		return "", err
	}
	w, err := c.openWorkload(ctx, cluster)
	if err != nil {
		return "", err
	}
	return survey.FirstFailedCheck(ctx, w, w, cluster), nil
}

// addTopologyRefusal blocks the plan of a removal that the topology of the machine refuses, or would refuse.
func (c *Call) addTopologyRefusal(ctx context.Context, p *Plan, m *v1alpha1.TalosMachine) {
	name := view.ShortName(m)
	if name == "" {
		return
	}
	p.Message, p.WayOut = state.ForTopology(p.Message), state.ForTopology(p.WayOut)
	t := view.ReadTopologies(ctx, c.kube, m.GetNamespace()).Find(m.GetNamespace(), m.ClusterName())
	if t != nil && slices.Contains(t.Spec.Removals, name) && !m.IsLeaving() {
		if r := t.Status.GetCondition(topology.TypeRemoval); r.Status == corev1.ConditionFalse && reasons.ClassOf(r.Reason) != reasons.Settled {
			p.Verdict, p.Reason, p.Message, p.WayOut = v1alpha1.PlanBlocked, string(r.Reason), r.Message, ""
			return
		}
	}
	spec := m.Spec.ForProvider
	if p.Verdict == v1alpha1.PlanReady && spec.Role == v1alpha1.RoleControlPlane && !m.IsVoteless() && !spec.Reset.Disposable &&
		m.GetCondition(v1alpha1.TypeReachable).Reason == reasons.Unreachable && spec.Unreachable.Policy != v1alpha1.UnreachableRemoveMember {
		p.Verdict, p.Reason, p.Message = v1alpha1.PlanBlocked, reasons.MachineUnreachable, name+" is an unreachable etcd voter"
		p.WayOut = "Bring it back online. If it is permanently lost, set its unreachable.policy to RemoveMember"
	}
}
