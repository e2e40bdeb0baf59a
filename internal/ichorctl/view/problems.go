package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/state"
)

// A source holds the objects of one cluster. topology is nil if there is none, or if it cannot be read.
type source struct {
	state.Cluster
	topology *Topology
	// exists is false while the topology has not created the TalosCluster.
	exists bool
	now    time.Time
}

// summary returns the published state. The topology lags behind its cluster, so their states are combined again.
func (s source) summary() v1alpha1.Summary {
	cluster := v1alpha1.Summary{State: v1alpha1.StateChanging}
	if s.exists {
		cluster = state.Published(s.TalosCluster)
	}
	if cluster.State == v1alpha1.StateHealthy { // An edit of a machine or a new operation may not have reached the cluster yet.
		cluster = s.Summarize(s.now)
	}
	if !s.isComposed() {
		return cluster
	}
	own := v1alpha1.Summary{State: v1alpha1.StateHealthy}
	if t := s.topology; t != nil {
		if unsynced := state.OfUnsynced(t.Kind, t.GetName(), t.GetGeneration(), &t.Status.ConditionedStatus, s.now); len(unsynced) > 0 {
			own = state.Summarize(unsynced, t.Status.Summary, s.now)
		} else if t.Status.State != "" {
			own = t.Status.Summary
		}
	}
	return state.Combine(cluster, own)
}

// setState copies the published state, unless the provider is not known to be running.
func (c *Cluster) setState(s source, beats Heartbeats) {
	published := s.summary()
	c.State, c.Activity = published.State, published.Activity
	if silent, ok := beats.check(s); ok {
		c.State, c.Activity, c.Problems = v1alpha1.StateUnknown, "", []Problem{silent}
	}
	for _, p := range published.Problems {
		v := Problem{State: p.State, Object: p.Object, Others: p.Others, Reason: p.Reason, Message: c.withCommand(p), Since: utcTime(&p.Since)}
		if p.State == v1alpha1.StateWaiting {
			c.Waits = append(c.Waits, v)
		} else {
			c.Problems = append(c.Problems, v)
		}
	}
}

// withCommand returns the message of a problem, followed by the command for its next step.
func (c *Cluster) withCommand(p v1alpha1.Problem) string {
	kind, name, _ := strings.Cut(p.Object, "/")
	switch {
	case p.Reason == reasons.RolloutPaused && c.Resume != "":
		return strings.TrimSuffix(p.Message, ".") + ". To resume, run: " + c.Resume
	case kind != v1alpha1.TalosOperationKind:
		return p.Message
	case p.Reason == reasons.PausedByUser:
		return p.Message + ". To resume, run: " + resumeOperation(name)
	}
	return withCancelCommand(p.Message, name)
}

func resumeOperation(name string) string { return "ichorctl operation resume " + name }

// resumeCommand returns the command that ends the pause of a cluster, or an empty string. A topology would restore its own pause.
func (s source) resumeCommand() string {
	switch t := s.topology; {
	case t != nil && t.Spec.Rollout.Paused != "":
		return fmt.Sprintf(`kubectl patch %s %s -n %s --type=merge -p '{"spec":{"rollout":{"paused":null}}}'`,
			strings.ToLower(t.Kind), t.GetName(), t.GetNamespace())
	case s.Spec.ForProvider.Rollout.Paused != "":
		return "ichorctl resume " + s.GetName()
	}
	return ""
}

// isStuck reports whether a problem covers a finding. A problem can stand for other objects with its reason.
func (c *Cluster) isStuck(f state.Finding) bool {
	return slices.ContainsFunc(c.Problems, func(p Problem) bool {
		return p.Reason == f.Reason && p.Others > 0 && f.Class > reasons.Advancing || p.Object == cmp.Or(f.Object, "none")
	})
}
