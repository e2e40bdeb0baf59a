package survey

import (
	"context"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kubefake "k8s.io/client-go/kubernetes/fake"

	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

func TestWhyNotServing(t *testing.T) {
	const at = "addr-cp-1:6443"
	cases := map[string]struct {
		pod    func(p *corev1.Pod)
		access func(a *fakeAccess)
		want   string
		// isUnknown is true if the API server may be serving.
		isUnknown, isRefused bool
	}{
		"Nothing": {},
		"OtherVersion": {
			pod:  func(p *corev1.Pod) { p.Annotations["talos.dev/config-version"] = "6" },
			want: "kube-apiserver is still running with a previous",
		},
		"NotReady":          {pod: func(p *corev1.Pod) { p.Status.Conditions = nil }, want: "kube-apiserver is not ready"},
		"NoPod":             {pod: func(p *corev1.Pod) { p.Name = "kube-apiserver-cp-2" }, want: "kube-apiserver is not running"},
		"NotServing":        {access: func(a *fakeAccess) { a.ready[at] = connect.NotReady }, want: "not ready at https://" + at + "/readyz"},
		"Firewall":          {access: func(a *fakeAccess) { delete(a.ready, at) }}, // The endpoint may be all that the provider can reach.
		"RejectingFirewall": {access: func(a *fakeAccess) { a.ready[at] = connect.Refused }},
		"Stopped": {
			access: func(a *fakeAccess) {
				a.configured["addr-cp-2"].Pods = a.configured["addr-cp-1"].Pods
				a.ready[at], a.ready["addr-cp-2:6443"] = connect.Refused, connect.Ready
			},
			isRefused: true,
		},
		"Timeout": {access: func(a *fakeAccess) { a.ready[at] = connect.Unresponsive }, want: "did not respond", isUnknown: true},
		"NoStaticPods": {
			access: func(a *fakeAccess) { a.configured["addr-cp-1"].Pods = nil },
			want:   "kube-apiserver is not defined yet",
		},
		"OnlyScheduler": {
			pod:    func(p *corev1.Pod) { p.Name = "kube-scheduler-cp-1" },
			access: func(a *fakeAccess) { a.configured["addr-cp-1"].Pods[0].Name = "kube-scheduler" },
			want:   "kube-apiserver is not defined yet",
		},
		"Secretive": {
			access: func(a *fakeAccess) {
				a.configured["addr-cp-1"].fail = map[string]error{"StaticPods": failed(talos.Denied)}
			},
			want: "because of", isUnknown: true,
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			pod := &corev1.Pod{
				Namespace: metav1.NamespaceSystem, Name: "kube-apiserver-cp-1", Annotations: map[string]string{"talos.dev/config-version": "7"},
				Spec:   corev1.PodSpec{NodeName: "cp-1"},
				Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}},
			}
			if tc.pod != nil {
				tc.pod(pod)
			}
			a := &fakeAccess{
				configured: threeMembers(), ready: map[string]connect.Readiness{at: connect.Ready},
				kube: kubefake.NewClientset(node("cp-1", "uuid-cp-1"), node("cp-2", "uuid-cp-2"), pod),
			}
			a.configured["addr-cp-1"].Pods = []talos.StaticPod{{
				Name: "kube-apiserver", Version: talos.PodVersion(map[string]string{"talos.dev/config-version": "7"}), Port: "6443",
			}}
			if tc.access != nil {
				tc.access(a)
			}
			s, _ := surveyor(t, a, cluster(), machineObject("cp-1"), machineObject("cp-2"))
			f, err := s.Cluster(context.Background(), home, "uid-cp-1")
			if err != nil {
				t.Fatal(err)
			}
			if got := f.Machines[0].AsTarget().StaticPodProblem; (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) {
				t.Errorf("lacks %q, want %q", got, tc.want)
			}
			if got := f.Machines[0].AsTarget().APIPort == facts.PortRefused; got != tc.isRefused {
				t.Errorf("the port counts as refused: %t, want %t", got, tc.isRefused)
			}
			if got := !f.Machines[0].Serving.IsKnown(); got != tc.isUnknown {
				t.Errorf("the state is unknown: %t, want %t", got, tc.isUnknown)
			}
			if f.Machines[1].ServingProblem() == "" {
				t.Error("cp-2 has no API server pod, and counts as serving")
			}
		})
	}
}

func TestAPIServersBeforeRemoval(t *testing.T) {
	apiServer, scheduler := kit.APIServer(), talos.StaticPod{Name: "kube-scheduler"}
	for name, tc := range map[string]struct {
		pods []talos.StaticPod
		want string
	}{
		"BrokenScheduler": {pods: []talos.StaticPod{scheduler, apiServer}},
		"NotDefined":      {want: "kube-apiserver is not defined yet"},
		"Outdated":        {pods: []talos.StaticPod{{Name: apiServer.Name, Version: "2"}}, want: "previous configuration"},
	} {
		t.Run(name, func(t *testing.T) {
			mirror, leaving := kit.MirrorOf("cp-2"), machineObject("cp-1")
			leaving.Finalizers, leaving.DeletionTimestamp = []string{"test"}, new(metav1.Now())
			a := &fakeAccess{configured: threeMembers(), kube: kubefake.NewClientset(node("cp-1", "uuid-cp-1"), node("cp-2", "uuid-cp-2"), &mirror)}
			a.configured["addr-cp-2"].Pods = tc.pods
			s, _ := surveyor(t, a, cluster(), leaving, machineObject("cp-2"), machineObject("cp-3"))
			f, err := s.Cluster(context.Background(), home, "uid-cp-1")
			if err != nil {
				t.Fatal(err)
			}
			if got := f.Machines[1].ServingProblem(); (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) {
				t.Errorf("cp-2 has the problem %q, want %q", got, tc.want)
			}
			if f.Machines[2].ServingProblem() == "" {
				t.Error("cp-3 has no Node, and counts as serving")
			}
		})
	}
}
