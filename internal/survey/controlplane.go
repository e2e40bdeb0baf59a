package survey

import (
	"context"
	"fmt"
	"net"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/kubernetes"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

// matchControlPlane records why the target is not serving Kubernetes, if it is a running control plane node that is not being deleted.
// Before the removal of a control plane node starts, it does so for all of them.
func (o *objects) matchControlPlane(ctx context.Context, a Access, r nodeReader, target facts.MachineID) {
	precedesRemoval := slices.ContainsFunc(o.machines, func(m facts.Machine) bool {
		return m.ID == target && m.Role == facts.ControlPlane && m.Deleting && m.Record == nil
	})
	for i := range o.machines {
		m := &o.machines[i]
		live, _ := m.Live.Get()
		node, isKnown := m.Node.Get()
		isRunningTarget := m.ID == target && !m.Deleting && live.Stage == stageRunning && node.Exists
		switch {
		case m.Role != facts.ControlPlane || !isKnown || live.Mode != facts.Configured:
		case precedesRemoval && !node.Exists:
			m.ServingProblem = "its Node is not registered"
		case precedesRemoval, isRunningTarget:
			m.ServingProblem = whyNotServing(ctx, a, r.kube, *m, node.Name)
		}
	}
}

// whyNotServing returns why a control plane node is not serving Kubernetes, or an empty string. Talos readiness is not sufficient,
// because the static pods have no readiness of their own. Talos reports ready while the API server is still starting, or while the
// kubelet still runs outdated pods.
func whyNotServing(ctx context.Context, a Access, kube kubernetes.Interface, m facts.Machine, node string) string {
	ctx, cancel := context.WithTimeout(ctx, nodeBudget)
	defer cancel()
	wanted, err := a.Machine(m.Address).StaticPods(ctx)
	if err != nil {
		return err.Error()
	}
	if len(wanted) == 0 {
		return ""
	}
	shown, err := kube.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{
		FieldSelector: fields.OneTermEqualSelector("spec.nodeName", node).String(),
	})
	if err != nil {
		return fmt.Sprintf("cannot list its static pods: %v", err)
	}
	for _, w := range wanted {
		if why := staticPodProblem(w, shown.Items, node); why != "" {
			return why
		}
		if w.Port == "" {
			continue
		}
		at := net.JoinHostPort(address.Host(m.Address), w.Port)
		if ready, answered := a.Ready(ctx, at); answered && !ready {
			return fmt.Sprintf("its API server is not ready at https://%s/readyz", at)
		}
	}
	return ""
}

// staticPodProblem returns why a static pod is missing, outdated or not ready, or an empty string.
func staticPodProblem(wanted talos.StaticPod, pods []corev1.Pod, node string) string {
	i := slices.IndexFunc(pods, func(p corev1.Pod) bool { return p.GetName() == wanted.Name+"-"+node })
	switch {
	case i < 0:
		return wanted.Name + " is not running"
	case talos.PodVersion(pods[i].GetAnnotations()) != wanted.Version:
		return wanted.Name + " is still running with a previous configuration"
	case !slices.ContainsFunc(pods[i].Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	}):
		return wanted.Name + " is not ready"
	}
	return ""
}
