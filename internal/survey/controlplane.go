package survey

import (
	"cmp"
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

// An apiServer is the observed state of the static pods of one control plane.
type apiServer struct {
	// problem is why its pod does not work, and err is why that is unknown. otherProblem is that of another static pod.
	problem, otherProblem string
	err                   error
	// probe is the result of a request to the address at.
	at    string
	probe connect.Readiness
}

// matchControlPlane records the state of every API server if the target is a control plane, unless its removal has started. Before the
// removal of one that may hold a virtual IP, it also records which control planes announce the endpoint.
func (o *objects) matchControlPlane(ctx context.Context, a Access, r nodeReader, t int, found *facts.TargetFacts) {
	if o.machines[t].Role != facts.ControlPlane || o.machines[t].Record != nil {
		return
	}
	movesVirtualIP := o.machines[t].Deleting && found.MayHoldVirtualIP
	servers := map[*facts.Machine]*apiServer{}
	var queries sync.WaitGroup
	for i := range o.machines {
		m, s := &o.machines[i], &apiServer{}
		if m.Role != facts.ControlPlane {
			continue
		}
		servers[m] = s
		queries.Go(func() {
			s.read(ctx, a, r.kube, *m)
			if live, _ := m.Live.Get(); movesVirtualIP && live.Mode == facts.Configured {
				m.Endpoint = readAnnouncement(ctx, a.Machine(m.Address), o.cluster.Spec.ForProvider.Endpoint)
			}
		})
	}
	queries.Wait()
	isBehindFirewall := isFirewalled(servers)
	for m, s := range servers {
		m.Serving = s.verdict(isBehindFirewall || m == &o.machines[t])
	}
	m := &o.machines[t]
	found.APIPort = servers[m].port(isBehindFirewall)
	live, _ := m.Live.Get()
	if node, _ := m.Node.Get(); !m.Deleting && live.Stage == stageRunning && node.Exists {
		found.StaticPodProblem = cmp.Or(m.ServingProblem(), servers[m].otherProblem)
	}
}

// isFirewalled reports whether no control plane accepts a direct connection. The endpoint has listed the pods after those attempts, so one
// of them does serve, and a firewall has refused the connections.
func isFirewalled(servers map[*facts.Machine]*apiServer) bool {
	for m, s := range servers {
		isConnected := s.probe != connect.Unreachable && s.probe != connect.Refused
		if isConnected || (m.IsApprovedControlPlane() && !m.IsKeptOut() && m.Joined != "" && !m.Live.IsKnown()) {
			return false
		}
	}
	return true
}

// read queries the static pods of a machine. Talos readiness is not sufficient, because the pods have no readiness of their own. Talos
// reports ready without any static pod, while the API server is still starting, and while the kubelet still runs outdated pods.
func (s *apiServer) read(ctx context.Context, a Access, kube kubernetes.Interface, m facts.Machine) {
	if live, _ := m.Live.Get(); live.Mode != facts.Configured {
		s.problem = "it is unreachable or has no configuration"
		return
	}
	node, known := m.Node.Get()
	if kube == nil {
		s.err = errors.New("its Node is unknown")
		return
	}
	ctx, cancel := context.WithTimeout(ctx, nodeBudget)
	defer cancel()
	wanted, err := a.Machine(m.Address).StaticPods(ctx)
	i := slices.IndexFunc(wanted, isAPIServer)
	if i >= 0 && wanted[i].Port != "" {
		s.at = net.JoinHostPort(address.Host(m.Address), wanted[i].Port)
		s.probe = a.Ready(ctx, s.at)
	}
	switch {
	case !known:
		s.err = errors.New("its Node is unknown")
	case !node.Exists:
		s.problem = "its Node is missing"
	case err != nil:
		s.err = err
	case i < 0:
		s.problem = undefinedAPIServerProblem
	default:
		s.err = s.readPods(ctx, kube, node.Name, wanted)
	}
}

func (s *apiServer) readPods(ctx context.Context, kube kubernetes.Interface, node string, wanted []talos.StaticPod) error {
	shown, err := kube.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{
		FieldSelector: fields.OneTermEqualSelector("spec.nodeName", node).String(),
	})
	if err != nil {
		return fmt.Errorf("cannot list its static pods: %w", err)
	}
	for _, w := range wanted {
		if problem := staticPodProblem(w, shown.Items, node); isAPIServer(w) {
			s.problem = problem
		} else {
			s.otherProblem = cmp.Or(s.otherProblem, problem)
		}
	}
	return nil
}

func (s *apiServer) port(isFirewalled bool) facts.PortState {
	switch {
	case s.probe == connect.Ready, s.probe == connect.NotReady:
		return facts.PortOpen
	case s.probe == connect.Refused && !isFirewalled:
		return facts.PortRefused
	}
	return facts.PortUnknown
}

// verdict returns why the API server does not serve, or an empty string.
func (s *apiServer) verdict(ignoresRefusal bool) facts.Known[string] {
	switch {
	case s.err != nil:
		return facts.Unknown[string](s.err.Error())
	case s.problem != "":
		return facts.Of(s.problem)
	case s.probe == connect.NotReady, s.probe == connect.Refused && !ignoresRefusal:
		return facts.Of(fmt.Sprintf("its API server is not ready at https://%s/readyz", s.at))
	case s.probe == connect.Unresponsive:
		return facts.Unknown[string](fmt.Sprintf("its API server did not respond at https://%s/readyz", s.at))
	}
	return facts.Of("")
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
