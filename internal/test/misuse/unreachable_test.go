package misuse

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

const (
	// fourth is a control plane beyond those that are declared, which may go.
	fourth        = "cp-4"
	fourthAddress = "127.91.0.15"
)

// unreachableMachine: a control plane dies. Its object says so; it is deleted, and waits; its member is taken out of etcd
// once somebody decides so, and the object stays. Its machine comes back with the old data, and is reset before the object goes.
func (w *world) unreachableMachine(s *transcript) {
	m, voters := w.fourthControlPlane(), w.members("m1")
	w.await("it is known which Kubernetes it runs", func() error {
		if w.find(m, ns, fourth); m.Status.AtProvider.Config.APIServer == "" || m.Status.AtProvider.Config.Kubelets == "" {
			return fmt.Errorf("it is %+v", m.Status.AtProvider.Config)
		}
		return nil
	})
	// A reconcile may still write that its pods are pending, or that the member lists differ.
	s.says("Ready", w.awaitDescription(fourth, xpv2.ReasonAvailable, reasons.NotAllowed))
	w.fleet.Machine("m5").PowerOff()
	o := w.watch()
	w.awaitMessage(m, ns, fourth, v1alpha1.TypeReachable, "connection refused")
	w.await("its member is known to be down", func() error {
		if w.find(m, ns, fourth); m.Status.AtProvider.Etcd.Healthy != "unknown" {
			return fmt.Errorf("it is %+v", m.Status.AtProvider.Etcd)
		}
		return nil
	})
	s.says("Its machine is dead", w.awaitDescription(fourth, reasons.NotAllowed))

	w.removeDead(m)
	w.awaitReason(m, ns, fourth, v1alpha1.TypeRemoval, reasons.MachineUnreachable)
	w.unharmed(o, voters)
	s.says("Deleted, with the policy Wait", w.describe(fourth))

	w.outOfTheCluster(m, o)
	s.says("Deleted, with the policy RemoveMember", w.describe(fourth))

	w.fleet.Machine("m5").PowerOn() // With its configuration and the data of a member that is gone.
	w.awaitGone(m, ns, fourth)
	o.expect("m1 EtcdRemoveMemberByID", "m5 Reset")
	if b := w.fleet.Machine("m5"); b.Stage() != "maintenance" || b.HasPartition("STATE") || b.HasPartition("EPHEMERAL") {
		w.t.Errorf("the object is gone, and its machine is in stage %q with its disk not wiped", b.Stage())
	}
}

// diskThatIsNotWiped: the same, and the machine never comes back while its object is there. A person accepts in writing that
// its disk was not wiped: of another machine first, which changes nothing. What comes back then is nobody's machine: it is
// declared again, and not adopted.
func (w *world) diskThatIsNotWiped(s *transcript) {
	m := w.fourthControlPlane()
	w.fleet.Machine("m5").PowerOff()
	w.awaitMessage(m, ns, fourth, v1alpha1.TypeReachable, "connection refused")
	o := w.watch()
	w.removeDead(m)
	w.outOfTheCluster(m, o)
	w.accept(m, uuid(1))
	o.nothingBut("m1", "m1 EtcdRemoveMemberByID")
	w.find(m, ns, fourth)
	w.keepsFinalizer(m)
	s.says("Accepted for another machine", w.describe(fourth))
	w.accept(m, uuid(5))
	w.awaitGone(m, ns, fourth)
	left := w.members("m1")

	w.fleet.Machine("m5").PowerOn()
	w.apply(machineManifest(ns, cluster, fourth, "controlplane", 5))
	w.awaitReason(m, ns, fourth, xpv2.TypeReady, reasons.ReturnedUnwiped)
	w.unharmed(w.watch(), left)
	o.expect("m1 EtcdRemoveMemberByID")
	s.condition("TalosMachine cp-4, declared anew, with old data", m, xpv2.TypeReady)
	s.condition("TalosMachine cp-4, declared anew, with old data", m, v1alpha1.TypeRemovable)
	w.removeDead(m)
	w.awaitGone(m, ns, fourth)
	o.expect("m1 EtcdRemoveMemberByID", "m5 Reset")
}

// fourthControlPlane creates cp-4, and waits until cp-4 runs its static pods and is an etcd voter.
func (w *world) fourthControlPlane() *v1alpha1.TalosMachine {
	w.t.Helper()
	w.apply(machineManifest(ns, cluster, fourth, "controlplane", 5))
	m := &v1alpha1.TalosMachine{}
	w.awaitReason(m, ns, fourth, xpv2.TypeReady, xpv2.ReasonAvailable)
	w.awaitStaticPods(ns, cluster, fourthAddress)
	w.await(fourth+" votes", func() error {
		if !w.find(m, ns, fourth) || m.GetCondition(xpv2.TypeReady).Reason != xpv2.ReasonAvailable {
			return errors.New(conditionsOf(m))
		}
		if e := m.Status.AtProvider.Etcd; e == nil || e.State != "voter" || e.Healthy != "yes" {
			return fmt.Errorf("etcd of it is %+v", e)
		}
		return nil
	})
	return m
}

func (w *world) removeDead(m *v1alpha1.TalosMachine) {
	w.t.Helper()
	w.change(m, ns, fourth, func() { meta.AddAnnotations(m, map[string]string{v1alpha1.AnnotationAllowDelete: "true"}) })
	w.must(w.Delete(w.ctx, m))
}

// outOfTheCluster has the member removed through a peer, and waits until all is done that can be done without the machine.
func (w *world) outOfTheCluster(m *v1alpha1.TalosMachine, o observer) {
	w.t.Helper()
	before := len(w.members("m1"))
	w.change(m, ns, fourth, func() { m.Spec.ForProvider.Unreachable.Policy = v1alpha1.UnreachableRemoveMember })
	w.awaitReason(m, ns, fourth, v1alpha1.TypeRemoval, reasons.DiskNotWiped)
	if n := len(w.members("m1")); n != before-1 {
		w.t.Errorf("etcd had %d members and has %d", before, n)
	}
	if _, err := w.kubernetes().CoreV1().Nodes().Get(w.ctx, m.Status.AtProvider.NodeName, metav1.GetOptions{}); !kerrors.IsNotFound(err) {
		w.t.Errorf("the Node is not gone: %v", err)
	}
	w.keepsFinalizer(m)
	o.expect("m1 EtcdRemoveMemberByID")
}

func (w *world) accept(m *v1alpha1.TalosMachine, of string) {
	w.t.Helper()
	w.change(m, ns, fourth, func() { meta.AddAnnotations(m, map[string]string{v1alpha1.AnnotationAcceptUnwipedDisk: of}) })
}

// own are what kubectl describe shows that differs from run to run, or that only the machinery reads.
var own = []struct {
	re *regexp.Regexp
	by string
}{
	{
		regexp.MustCompile(
			`(?m)^ *(UID|Cluster Generation|Resource Version|Generation|Observed Generation|Last Transition Time|Creation Timestamp|Deletion Timestamp|Deletion Grace Period Seconds|Since|Boot ID|crossplane\.io/external-create-[a-z]+):.*\n`,
		),
		"",
	},
	{regexp.MustCompile(`\b[0-9a-f]{13,16}\b`), "<member>"},
	{regexp.MustCompile(`\b[0-9a-f]{64}\b`), "<hash>"},
	{regexp.MustCompile(`\b[0-9a-f]{2}(:[0-9a-f]{2}){5}\b`), "<mac>"},
	{regexp.MustCompile(`"bootID":"[^"]*"`), `"bootID":"<boot>"`},
	// The deletion of the Node may be observed one reconcile later. The field also changes the alignment of its neighbors.
	{regexp.MustCompile(`\n *Node Not Ready Since:.*`), ""},
	{regexp.MustCompile(`(Platform|Node Name|Stage|Talos Version|Uuid): +`), "$1: "},
	// A power cut may interrupt the provider's last read of the configuration.
	{regexp.MustCompile(`\n *Last In Sync:.*(\n *Origin:) +(\S+\n *State:) +`), "$1  $2   "},
	{regexp.MustCompile(`Last known: ConfigUnknown: .*`), "Last known: InSync: The machine runs the desired configuration"},
}

// describe returns what kubectl describe shows of a machine. It omits the Events, because their number depends on timing.
func (w *world) describe(name string) string {
	w.t.Helper()
	out, err := w.kubectl("", "describe", "talosmachine", name, "-n", ns)
	if err != nil {
		w.t.Fatal(out)
	}
	out, _, _ = strings.Cut(out, "\nEvents:")
	for _, o := range own {
		out = o.re.ReplaceAllString(out, o.by)
	}
	return sortConditions(out)
}

// awaitDescription returns the first description of a machine that shows all of the reasons.
func (w *world) awaitDescription(name string, want ...xpv2.ConditionReason) string {
	w.t.Helper()
	var described string
	w.await(fmt.Sprintf("the description of %s shows %s", name, want), func() error {
		described = w.describe(name)
		for _, reason := range want {
			if !strings.Contains(described, " "+string(reason)+"\n") {
				return errors.New(described)
			}
		}
		return nil
	})
	return described
}

// describedCondition matches one condition in the output of kubectl describe. Type is its last field.
var describedCondition = regexp.MustCompile(`(?s).*?\n    Type: +(\w+)`)

// sortConditions sorts the conditions by type. Their stored order depends on which reconcile first set each of them.
func sortConditions(described string) string {
	const heading = "\n  Conditions:"
	before, rest, found := strings.Cut(described, heading)
	if !found {
		return described
	}
	conditions := describedCondition.FindAllStringSubmatch(rest, -1)
	slices.SortFunc(conditions, func(a, b []string) int { return strings.Compare(a[1], b[1]) })
	var sorted strings.Builder
	for _, c := range conditions {
		sorted.WriteString(c[0])
	}
	return before + heading + sorted.String() + rest[sorted.Len():]
}
