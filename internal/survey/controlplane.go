package survey

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/kubernetes"

	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

const apiServerPod = "kube-apiserver"

// undefinedAPIServerProblem describes a control plane node without an API server pod. Talos defines its static pods only when etcd is
// healthy and it can parse settings such as the audit policy. A parse error appears only in the log of the Talos controllers.
const undefinedAPIServerProblem = apiServerPod + " is not defined yet (talosctl logs controller-runtime shows invalid settings)"

func isAPIServer(p talos.StaticPod) bool { return p.Name == apiServerPod }

// matchControlPlane records why the target is not serving Kubernetes, if it is a running control plane node that is not being deleted.
// Before the removal of a control plane node starts, it records that for the API server of every control plane node, and which
// nodes announce the endpoint if a virtual IP must move.
func (o *objects) matchControlPlane(ctx context.Context, a Access, r nodeReader, target facts.MachineID) {
	leaving := slices.IndexFunc(o.machines, func(m facts.Machine) bool {
		return m.ID == target && m.Role == facts.ControlPlane && m.Deleting && m.Record == nil
	})
	precedesRemoval := leaving >= 0
	movesVirtualIP := precedesRemoval && o.machines[leaving].MayHoldVirtualIP
	var queries sync.WaitGroup
	for i := range o.machines {
		m := &o.machines[i]
		live, _ := m.Live.Get()
		node, _ := m.Node.Get()
		switch {
		case m.Role != facts.ControlPlane:
		case precedesRemoval:
			queries.Go(func() {
				m.ServingProblem, m.ServingUnknown = problemOrError(whyNoAPIServer(ctx, a, r.kube, *m))
				if movesVirtualIP && live.Mode == facts.Configured {
					m.Endpoint = readAnnouncement(ctx, a.Machine(m.Address), o.cluster.Spec.ForProvider.Endpoint)
				}
			})
		case m.ID == target && !m.Deleting && live.Stage == stageRunning && node.Exists:
			m.ServingProblem, m.ServingUnknown = problemOrError(whyNotServing(ctx, a, r.kube, *m, node.Name))
		}
	}
	queries.Wait()
}

func problemOrError(problem string, err error) (message string, isError bool) {
	if err != nil {
		return err.Error(), true
	}
	return problem, false
}

// whyNoAPIServer returns why a control plane node does not run a ready API server, or an empty string.
func whyNoAPIServer(ctx context.Context, a Access, kube kubernetes.Interface, m facts.Machine) (string, error) {
	live, _ := m.Live.Get()
	node, known := m.Node.Get()
	switch {
	case live.Mode != facts.Configured:
		return "it is unreachable or has no configuration", nil
	case !known:
		return "", errors.New("its Node is unknown")
	case !node.Exists:
		return "its Node is missing", nil
	}
	ctx, cancel := context.WithTimeout(ctx, nodeBudget)
	defer cancel()
	wanted, err := a.Machine(m.Address).StaticPods(ctx)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(wanted, isAPIServer)
	if i < 0 {
		return undefinedAPIServerProblem, nil
	}
	return whyNotRunning(ctx, a, kube, m.Address, node.Name, wanted[i:i+1])
}

// whyNotServing returns why a control plane node is not serving Kubernetes, or an empty string. Talos readiness is not sufficient,
// because the static pods have no readiness of their own. Talos reports ready without any static pod, while the API server is still
// starting, and while the kubelet still runs outdated pods.
func whyNotServing(ctx context.Context, a Access, kube kubernetes.Interface, m facts.Machine, node string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, nodeBudget)
	defer cancel()
	wanted, err := a.Machine(m.Address).StaticPods(ctx)
	if err != nil {
		return "", err
	}
	if !slices.ContainsFunc(wanted, isAPIServer) {
		return undefinedAPIServerProblem, nil
	}
	return whyNotRunning(ctx, a, kube, m.Address, node, wanted)
}

// whyNotRunning returns the problem of the first static pod that has one, or an empty string.
func whyNotRunning(ctx context.Context, a Access, kube kubernetes.Interface, host, node string, wanted []talos.StaticPod) (string, error) {
	shown, err := kube.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{
		FieldSelector: fields.OneTermEqualSelector("spec.nodeName", node).String(),
	})
	if err != nil {
		return "", fmt.Errorf("cannot list its static pods: %w", err)
	}
	for _, w := range wanted {
		if why := staticPodProblem(w, shown.Items, node); why != "" {
			return why, nil
		}
		if w.Port == "" {
			continue
		}
		at := net.JoinHostPort(address.Host(host), w.Port)
		switch a.Ready(ctx, at) {
		case connect.NotReady:
			return fmt.Sprintf("its API server is not ready at https://%s/readyz", at), nil
		case connect.Unresponsive:
			return "", fmt.Errorf("its API server did not respond at https://%s/readyz", at)
		case connect.Ready, connect.Unreachable:
		}
	}
	return "", nil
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
