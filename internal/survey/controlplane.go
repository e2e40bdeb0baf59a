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

// matchControlPlane finds out what the target lacks, if it is a control plane that runs and stays.
func (o *objects) matchControlPlane(ctx context.Context, a Access, r nodeReader, target facts.MachineID) {
	for i := range o.machines {
		m := &o.machines[i]
		live, _ := m.Live.Get()
		node, _ := m.Node.Get()
		if m.ID == target && m.Role == facts.ControlPlane && !m.Deleting && live.Stage == stageRunning && node.Exists {
			m.Lacks = lacks(ctx, a, r.kube, *m, node.Name)
		}
	}
}

// lacks says what a control plane lacks to serve Kubernetes, or is empty. Talos calls a machine ready whose API server runs and does not
// serve yet, and whose kubelet still runs what was there before: its pods have no readiness of their own.
func lacks(ctx context.Context, a Access, kube kubernetes.Interface, m facts.Machine, node string) string {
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
		return fmt.Sprintf("its static pods cannot be listed: %v", err)
	}
	for _, w := range wanted {
		if why := behind(w, shown.Items, node); why != "" {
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

// behind says how what a kubelet runs differs from what it is to run, or is empty.
func behind(wanted talos.StaticPod, pods []corev1.Pod, node string) string {
	i := slices.IndexFunc(pods, func(p corev1.Pod) bool { return p.GetName() == wanted.Name+"-"+node })
	switch {
	case i < 0:
		return wanted.Name + " does not run"
	case talos.PodVersion(pods[i].GetAnnotations()) != wanted.Version:
		return wanted.Name + " runs with an earlier configuration"
	case !slices.ContainsFunc(pods[i].Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	}):
		return wanted.Name + " does not get ready"
	}
	return ""
}
