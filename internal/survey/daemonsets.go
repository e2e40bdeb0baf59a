package survey

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-logr/logr"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/kubectl/pkg/util/podutils"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/eviction"
)

// A DaemonSetReader reads the state of the DaemonSets on Nodes.
type DaemonSetReader struct {
	Kube kubernetes.Interface
	// Ignored is rollout.ignoreDaemonSets.
	Ignored []string
	// Settle is how long the containers of a pod must have run at the time Now. A container without a probe is ready until it crashes.
	Settle time.Duration
	Now    time.Time
}

// matchDaemonSets adds the DaemonSets to the Node of a running target. If they cannot be read, the whole Node is unknown.
func (o *objects) matchDaemonSets(ctx context.Context, a Access, r nodeReader, m *facts.Machine, settle time.Duration) {
	node, _ := m.Node.Get()
	if live, _ := m.Live.Get(); isBeingRemoved(*m) || !node.Exists || live.Mode != facts.Configured {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, nodeBudget)
	defer cancel()
	reader := DaemonSetReader{Kube: r.kube, Ignored: o.cluster.Spec.ForProvider.Rollout.IgnoreDaemonSets, Settle: settle, Now: o.takenAt}
	var err error
	node.DaemonSets, node.BootedAt, err = reader.read(ctx, r.byName(node.Name), a.Machine(m.Address).BootTime)
	if m.Node = facts.Of(node); err != nil {
		m.Node = facts.Unknown[facts.Node](stableErrorText(err))
	}
}

// Compare returns the first DaemonSet that is ready or starting on the Node named old, and that is not ready on the other Node.
func (r DaemonSetReader) Compare(ctx context.Context, old, other string) (d facts.DaemonSet, isUnready bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, nodeBudget)
	defer cancel()
	var nodes [2]facts.Node
	for i, name := range []string{old, other} {
		n, err := r.Kube.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return d, false, fmt.Errorf("cannot get Node %q: %w", name, err)
		}
		if nodes[i].DaemonSets, _, err = r.read(ctx, n, func(context.Context) (time.Time, error) { return time.Time{}, nil }); err != nil {
			return d, false, err
		}
	}
	var required []string
	for _, d := range nodes[0].DaemonSets {
		if d.Problem == "" || d.IsStarting {
			required = append(required, d.Name)
		}
	}
	d, isUnready = nodes[1].UnrecoveredDaemonSet(facts.NamesOf(required...))
	return d, isUnready, nil
}

// read returns the DaemonSets that should run on a Node, sorted by name. It reads the boot time only if there are any.
func (r DaemonSetReader) read(
	ctx context.Context, n *corev1.Node, bootTime func(context.Context) (time.Time, error),
) (states []facts.DaemonSet, booted time.Time, err error) {
	all, err := listPages(ctx, r.Kube.AppsV1().DaemonSets("").List, metav1.ListOptions{}, func(d *appsv1.DaemonSet) (*appsv1.DaemonSet, bool) {
		selects, _ := nodeaffinity.GetRequiredNodeAffinity(&corev1.Pod{Spec: d.Spec.Template.Spec}).Match(n)
		isIgnored := slices.Contains(r.Ignored, d.Namespace+"/"+d.Name) || slices.Contains(r.Ignored, d.Namespace+"/*")
		return d, selects && !isIgnored && d.DeletionTimestamp == nil
	})
	if err != nil {
		return nil, booted, fmt.Errorf("cannot list the DaemonSets: %w", err)
	}
	if len(all) == 0 {
		return nil, booted, nil
	}
	pods, err := eviction.PodsOn(ctx, r.Kube, n.Name)
	if err == nil {
		booted, err = bootTime(ctx)
	}
	if err != nil {
		return nil, booted, err
	}
	for _, d := range all {
		if state, shouldRun := r.stateOf(d, n, pods, booted); shouldRun {
			states = append(states, state)
		}
	}
	slices.SortFunc(states, func(a, b facts.DaemonSet) int { return cmp.Compare(a.Name, b.Name) })
	return states, booted, nil
}

// stateOf returns the state of a DaemonSet on a Node. A new taint may mean that it should have no pod there.
func (r DaemonSetReader) stateOf(
	d *appsv1.DaemonSet, n *corev1.Node, pods []corev1.Pod, booted time.Time,
) (state facts.DaemonSet, shouldRun bool) {
	state = facts.DaemonSet{Name: d.Namespace + "/" + d.Name, Problem: "has no pod"}
	shouldRun = !slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return keepsAway(t, d) })
	for i := range pods {
		p := &pods[i]
		if !metav1.IsControlledBy(p, d) || state.Problem == "" {
			continue
		}
		if p.DeletionTimestamp == nil {
			state.Problem, shouldRun = r.podProblem(p, booted), true
			state.Pod = p.Namespace + "/" + p.Name
			state.IsBackedOff = hasContainer(p, isBackedOff) && d.Spec.UpdateStrategy.Type != appsv1.OnDeleteDaemonSetStrategyType
		}
		state.IsStarting = state.Problem != "" && (state.IsStarting || r.isStarting(p, n, booted))
	}
	return state, shouldRun
}

// startTime is how long a pod may take to become ready or to be replaced, before it counts as broken.
const startTime = 5 * time.Minute

// isStarting reports whether a pod has only just started, or is likely to start or to be replaced soon. Until a Node is Ready, only
// pods in the host network can start.
func (r DaemonSetReader) isStarting(p *corev1.Pod, n *corev1.Node, booted time.Time) bool {
	isRecent := func(t time.Time) bool { return r.Now.Sub(t).Abs() < startTime }
	isReady := func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	}
	switch {
	case r.Now.Sub(lastStart(p)).Abs() < r.Settle:
		return true
	case p.Status.Phase == corev1.PodFailed, !p.Spec.HostNetwork && !slices.ContainsFunc(n.Status.Conditions, isReady):
		return false
	case p.DeletionTimestamp != nil:
		return isRecent(p.DeletionTimestamp.Time)
	}
	return (isRecent(p.CreationTimestamp.Time) || isRecent(booted)) &&
		!hasContainer(p, func(s corev1.ContainerState) bool { return isBackedOff(s) || hasCrashed(s, booted) })
}

func hasContainer(p *corev1.Pod, matches func(corev1.ContainerState) bool) bool {
	all := slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses)
	return slices.ContainsFunc(all, func(c corev1.ContainerStatus) bool { return matches(c.State) })
}

// isBackedOff ignores other errors, which also appear briefly after the start of a kubelet.
func isBackedOff(s corev1.ContainerState) bool {
	return s.Waiting != nil && (s.Waiting.Reason == "CrashLoopBackOff" || s.Waiting.Reason == "ImagePullBackOff")
}

// hasCrashed ignores a container that a reboot has ended.
func hasCrashed(s corev1.ContainerState, booted time.Time) bool {
	return s.Terminated != nil && s.Terminated.ExitCode != 0 && !s.Terminated.StartedAt.Time.Before(booted)
}

// lastStart returns when the newest running container of a pod has started.
func lastStart(p *corev1.Pod) (started time.Time) {
	for _, c := range p.Status.ContainerStatuses {
		if running := c.State.Running; running != nil && running.StartedAt.After(started) {
			started = running.StartedAt.Time
		}
	}
	return started
}

// keepsAway ignores the taints with which Kubernetes reports the conditions of a Node.
func keepsAway(t corev1.Taint, d *appsv1.DaemonSet) bool {
	return t.Effect != corev1.TaintEffectPreferNoSchedule && !strings.HasPrefix(t.Key, "node.kubernetes.io/") &&
		!slices.ContainsFunc(
			d.Spec.Template.Spec.Tolerations,
			func(o corev1.Toleration) bool { return o.ToleratesTaint(logr.Discard(), &t, true) },
		)
}

// podProblem returns why a pod does not count as ready. Its status describes the previous boot until the kubelet has updated it.
func (r DaemonSetReader) podProblem(p *corev1.Pod, booted time.Time) string {
	switch started := lastStart(p); {
	case !podutils.IsPodReady(p):
		return "has the unready pod " + p.Name
	case started.Before(booted):
		return "has not started pod " + p.Name + " since the boot"
	case r.Now.Sub(started).Abs() < r.Settle: // The clock of the machine may be ahead.
		return "has only just started pod " + p.Name
	}
	return ""
}
