package survey

import (
	stdcmp "cmp"
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	kubefake "k8s.io/client-go/kubernetes/fake"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

func TestKubernetesUpgrade(t *testing.T) {
	apiServer := func(args ...string) []talos.StaticPod {
		return []talos.StaticPod{{Name: "kube-apiserver", Command: append([]string{"/usr/local/bin/kube-apiserver"}, args...)}}
	}
	cases := map[string]struct {
		reason   string
		from, to string
		pods     []talos.StaticPod
		worker   talos.Kubelet
		objects  []runtime.Object
		want     []string
		asked    bool
	}{
		"Nothing": {
			reason: "What is in no way is not told.", from: "v1.35.4", to: "v1.36.1", pods: apiServer("--feature-gates=New=true"), asked: true,
		},
		"Flags": {
			reason: "A program does not start with a flag that it does not know.", from: "v1.34.4", to: "v1.35.4", pods: apiServer(), asked: true,
			worker: talos.Kubelet{Args: []string{"--pod-infra-container-image=pause"}},
			want: []string{"kubelet on w-1, w-2 uses the flag --pod-infra-container-image, which Kubernetes 1.35 no longer supports; set the " +
				"Kubernetes version back to v1.34.4, remove the setting from the patches, and retry the upgrade when all machines run " +
				"that configuration"},
		},
		"FeatureGates": {
			reason: "Nor with a feature gate, which the kubelet has in two places.", from: "v1.35.4", to: "v1.36.1", asked: true,
			pods:   apiServer("--feature-gates=HonorPVReclaimPolicy=true"),
			worker: talos.Kubelet{Args: []string{"--feature-gates=CSIMigrationPortworx=false"}, FeatureGates: []string{"HonorPVReclaimPolicy"}},
			want: []string{
				"kube-apiserver on cp-1 uses the feature gate HonorPVReclaimPolicy, which Kubernetes 1.36 no longer supports; set the Kubernetes " +
					"version back to v1.35.4, remove the setting from the patches, and retry the upgrade when all machines run that " +
					"configuration",
				"kubelet on w-1, w-2 uses the feature gate CSIMigrationPortworx, which Kubernetes 1.36 no longer supports; set the Kubernetes " +
					"version back to v1.35.4, remove the setting from the patches, and retry the upgrade when all " +
					"machines run that configuration",
				"kubelet on w-1, w-2 uses the feature gate HonorPVReclaimPolicy, which Kubernetes 1.36 no longer supports; set the Kubernetes " +
					"version back to v1.35.4, remove the setting from the patches, and retry the upgrade when all " +
					"machines run that configuration",
			},
		},
		"Objects": {
			reason: "Objects that are served no more are lost.", from: "v1.31.4", to: "v1.32.1", pods: apiServer(), asked: true,
			objects: []runtime.Object{&unstructured.Unstructured{Object: map[string]any{
				"apiVersion": "resource.k8s.io/v1alpha3", "kind": "PodSchedulingContext", "metadata": map[string]any{"name": "a"},
			}}},
			want: []string{"objects of resource.k8s.io/v1alpha3 podschedulingcontexts still exist, but Kubernetes 1.32 no longer serves that " +
				"API; migrate them to the replacement API, and delete them: kubectl get podschedulingcontexts.v1alpha3.resource.k8s.io -A"},
		},
	}
	machines := []facts.Machine{
		{
			Name:    "cp-1",
			Role:    facts.ControlPlane,
			Address: "192.0.2.1",
		},
		{Name: "w-1", Role: facts.Worker, Address: "192.0.2.2"},
		{Name: "w-2", Role: facts.Worker, Address: "192.0.2.3"},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			a := &fakeAccess{
				configured: map[string]*fakeMachine{
					"192.0.2.1": {State: kit.State{Pods: tc.pods}},
					"192.0.2.2": {State: kit.State{Kubelet: tc.worker}},
					"192.0.2.3": {State: kit.State{Kubelet: tc.worker}},
				},
				objects: kit.Objects(runtime.NewScheme(), tc.objects...),
			}
			got, err := removedFeatures(t.Context(), a, machines, tc.from, tc.to)
			if err != nil {
				t.Fatalf("\n%s\n%v", tc.reason, err)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("\n%s\n-want, +got:\n%s", tc.reason, diff)
			}
			if asked := len(a.configured["192.0.2.3"].questions()) > 0; asked != tc.asked {
				t.Errorf("\n%s\nmachines were asked: %t", tc.reason, asked)
			}
		})
	}
}

// TestUnknownUpgrade: what cannot be found out is never taken for nothing.
func TestUnknownUpgrade(t *testing.T) {
	errBoom := errors.New("boom")
	whole := []talos.StaticPod{{Name: "kube-apiserver", Command: []string{"/usr/local/bin/kube-apiserver"}}}
	for name, tc := range map[string]struct {
		cp, worker *fakeMachine
		kube       error
		want       string
	}{
		"Silent": {&fakeMachine{Pods: whole}, &fakeMachine{fail: map[string]error{"Kubelet": errBoom}}, nil, "cannot check w-1"},
		"NoPods": {&fakeMachine{fail: map[string]error{"StaticPods": errBoom}}, &fakeMachine{}, nil, "cannot check cp-1"},
		"Down":   {&fakeMachine{}, &fakeMachine{}, nil, "it is not running an API server"},
		"Closed": {&fakeMachine{Pods: whole}, &fakeMachine{}, errBoom, "cannot check for objects"},
	} {
		a := &fakeAccess{configured: map[string]*fakeMachine{"192.0.2.1": tc.cp, "192.0.2.2": tc.worker}, kubeErr: tc.kube}
		got, err := removedFeatures(t.Context(), a, []facts.Machine{
			{
				Name:    "cp-1",
				Role:    facts.ControlPlane,
				Address: "192.0.2.1",
			},
			{Name: "w-1", Role: facts.Worker, Address: "192.0.2.2"},
		}, "v1.35.4", "v1.36.1")
		if err == nil || got != nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: got %q and %v, want an error that says %q", name, got, err, tc.want)
		}
	}
}

// TestKubernetesUpgradePreflight: the way to another minor version is looked at from the control plane that would begin it, and only then.
func TestKubernetesUpgradePreflight(t *testing.T) {
	const known, removedGate = "no longer supports", "HonorPVReclaimPolicy"
	tuppr := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "tuppr.home-operations.com/v1alpha1", "kind": "TalosUpgrade", "metadata": map[string]any{"name": "cluster"},
	}}
	plan := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "upgrade.cattle.io/v1", "kind": "Plan", "metadata": map[string]any{"name": "talos"},
	}}
	for name, tc := range map[string]struct {
		target, declares string
		talos            string
		gate             string
		silent           bool
		unknownNode      string
		omni, clusterAPI string
		others           []runtime.Object
		images           string
		want             string
	}{
		"Free":       {target: "cp-1", declares: "v1.36.1"},
		"Gate":       {target: "cp-1", declares: "v1.36.1", gate: removedGate, want: known},
		"Patch":      {target: "cp-1", declares: "v1.35.6", gate: removedGate},
		"Worker":     {target: "w-1", declares: "v1.36.1", gate: removedGate},
		"Silent":     {target: "cp-1", declares: "v1.36.1", silent: true, want: "cannot check w-1"},
		"NoTarget":   {declares: "v1.36.1", gate: removedGate},
		"NoImages":   {target: "cp-1", declares: "v1.36.1", images: "v1.35.6", want: "has not pulled the images for Kubernetes v1.36.1"},
		"Omni":       {target: "w-1", declares: "v1.36.1", omni: "omni.example.org", want: "Omni manages the machine"},
		"ClusterAPI": {target: "cp-1", declares: "v1.35.4", talos: "v1.14.1", clusterAPI: "x", want: "Cluster API manages Node w-1"},
		"Tuppr": {target: "w-1", declares: "v1.35.4", talos: "v1.14.1", others: []runtime.Object{tuppr}, want: "tuppr also " +
			"upgrades the machines"},
		"Plan":              {target: "w-1", declares: "v1.35.4", talos: "v1.14.1", others: []runtime.Object{plan}, want: "system-upgrade-controller"},
		"UnknownOwnNode":    {target: "cp-1", declares: "v1.36.1", gate: removedGate, unknownNode: "cp-1", want: known},
		"UnknownWorkerNode": {target: "cp-1", declares: "v1.36.1", gate: removedGate, unknownNode: "w-1", want: known},
		"NoUpgrade":         {target: "w-1", declares: "v1.35.4", others: []runtime.Object{tuppr}, omni: "omni.example.org"},
	} {
		t.Run(name, func(t *testing.T) {
			machines := threeMembers()
			for _, m := range machines {
				m.Pods = []talos.StaticPod{{Name: "kube-apiserver", Command: []string{"/usr/local/bin/kube-apiserver"}}}
			}
			machines["addr-w-1"] = &fakeMachine{
				UUID: "uuid-w-1", Status: inStage("running"), Kubelet: talos.Kubelet{FeatureGates: []string{tc.gate}},
			}
			if tc.silent {
				machines["addr-w-1"].fail = map[string]error{"Kubelet": failed(talos.Unreachable)}
			}
			a := &fakeAccess{
				configured: machines, objects: kit.Objects(runtime.NewScheme(), tc.others...),
				kube: kubefake.NewClientset(node("cp-1", "uuid-cp-1"), node("w-1", "uuid-w-1", func(n *corev1.Node) {
					n.SetAnnotations(map[string]string{annotationClusterAPI: tc.clusterAPI})
				}), node("leftover", "uuid-"+tc.unknownNode)),
			}
			for _, m := range machines {
				m.Omni = tc.omni
			}
			c := cluster()
			c.Spec.ForProvider.Versions = v1alpha1.ClusterVersions{Talos: stdcmp.Or(tc.talos, "v1.13.9"), Kubernetes: tc.declares}
			c.Status.AtProvider.Versions.Kubernetes = []string{"v1.35.4"}
			runs := func(m *v1alpha1.TalosMachine) {
				m.Status.AtProvider.TalosVersion, m.Status.AtProvider.BootID = "v1.13.9", "boot-1"
				m.Status.AtProvider.Config.Images = stdcmp.Or(tc.images, tc.declares)
			}
			s, _ := surveyor(t, a, c, machineObject("cp-1", runs), machineObject("cp-2", runs), machineObject("cp-3", runs),
				machineObject("w-1", worker, runs))
			f, err := s.Cluster(t.Context(), home, facts.MachineID("uid-"+tc.target))
			if err != nil {
				t.Fatal(err)
			}
			m, _ := f.Machine(facts.MachineID("uid-" + tc.target))
			target, _ := m.Target.Get()
			if got := target.Blocked; !strings.Contains(got, tc.want) || (tc.want == "") != (got == "") {
				t.Errorf("Blocked: %q, want one with %q", got, tc.want)
			}
		})
	}
}
