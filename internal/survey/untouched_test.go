package survey

import (
	"strings"
	"testing"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	kruntime "k8s.io/apimachinery/pkg/runtime"
	kubefake "k8s.io/client-go/kubernetes/fake"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// TestUntouched is about a worker that does not answer: whether it is certain that it never got a configuration.
func TestUntouched(t *testing.T) {
	unpinned := func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.UUID = "" }
	cases := map[string]struct {
		reason string
		change func(m *v1alpha1.TalosMachine)
		nodes  []kruntime.Object
		want   bool
		left   string // what the Node's being unknown has to say
	}{
		"Never":    {reason: "Nothing says that anything was ever sent to it.", change: unpinned, want: true},
		"Declared": {reason: "A UUID that is declared says nothing of what was sent.", want: true},
		"SeenBlank": {
			reason: "It was seen, and was blank.",
			change: func(m *v1alpha1.TalosMachine) { m.Status.AtProvider.UUID = "uuid-w-1" },
			want:   true,
		},
		"Pending": {reason: "Crossplane wrote down that it was about to have a configuration sent, and then the process ended.",
			change: func(m *v1alpha1.TalosMachine) { unpinned(m); meta.SetExternalCreatePending(m, time.Now()) }},
		"Named": {
			reason: "It got its configuration, or was imported.",
			change: func(m *v1alpha1.TalosMachine) { meta.SetExternalName(m, "uuid-w-1") },
		},
		"Recorded": {reason: "Its removal had begun.", change: recorded},
		"Booted":   {reason: "It was seen with a configuration.", change: func(m *v1alpha1.TalosMachine) { m.Status.AtProvider.BootID = "boot" }},
		"Node": {
			reason: "Kubernetes has its Node: it was configured for an object of before.",
			nodes:  []kruntime.Object{node("x", "uuid-w-1")},
		},
		"NameOfOther": {reason: "A Node of its hostname is that of another machine.", change: unpinned,
			nodes: []kruntime.Object{node("w-1", "uuid-cp-1")}, want: true},
		"Leftover": {reason: "A Node of its hostname is of nobody: it may be its own.", change: unpinned,
			nodes: []kruntime.Object{node("w-1", "uuid-of-before")}, want: true, left: "Node w-1 has the hostname"},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			w := machineObject("w-1", worker)
			if tc.change != nil {
				tc.change(w)
			}
			s, _ := surveyor(
				t,
				&fakeAccess{configured: threeMembers(), kube: kubefake.NewClientset(tc.nodes...)},
				cluster(),
				machineObject("cp-1"),
				w,
			)
			f, err := s.Cluster(t.Context(), home, "uid-w-1")
			if err != nil {
				t.Fatal(err)
			}
			m, _ := f.Machine("uid-w-1")
			if m.Untouched != tc.want {
				t.Errorf("\n%s\nuntouched: %t, want %t", tc.reason, m.Untouched, tc.want)
			}
			if got := strings.Join(m.LeftoverNodes, ","); (got != "") != (tc.left != "") || !strings.Contains(m.Node.Why(), tc.left) {
				t.Errorf("\n%s\nleft over: %q (%s), want it to say %q", tc.reason, got, m.Node.Why(), tc.left)
			}
		})
	}
}

// TestUntouchedMachineRespondsWithForeignConfig has a machine answer with a configuration that nobody sent for its object.
func TestUntouchedMachineRespondsWithForeignConfig(t *testing.T) {
	s, _ := surveyor(t, &fakeAccess{configured: threeMembers(), kube: kubefake.NewClientset()}, cluster(), machineObject("cp-1"))
	f, err := s.Cluster(t.Context(), home, "")
	if err != nil {
		t.Fatal(err)
	}
	if f.Machines[0].Untouched {
		t.Error("a machine that runs a configuration is said to have none")
	}
}
