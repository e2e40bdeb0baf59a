package talosmachine

import (
	"context"
	"strings"
	"testing"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/survey"
)

// newJoined returns a bench whose machines were seen as members of their cluster.
func newJoined(t *testing.T, controlPlanes ...string) *bench {
	t.Helper()
	b := newConfigured(t, controlPlanes, []string{"w-1"})
	for _, x := range b.Machines {
		b.change(x.Name, func(m *v1alpha1.TalosMachine) { meta.RemoveAnnotations(m, v1alpha1.AnnotationJoined) })
		b.passUntil(x.Name, func() bool { return b.condition(x.Name, xpv2.TypeReady).Status == corev1.ConditionTrue })
		if got := b.get(x.Name).GetAnnotations()[v1alpha1.AnnotationJoined]; got != x.UUID {
			t.Fatalf("it is not written down that %s is a member: %q", x.Name, got)
		}
	}
	b.forget()
	return b
}

// word is the annotation that the machine's own text asks for.
func (b *bench) word(name string) string {
	b.t.Helper()
	text := b.condition(name, xpv2.TypeReady).Message
	_, after, ok := strings.Cut(text, "annotate this TalosMachine with "+v1alpha1.AnnotationRejoin+": \"")
	if !ok {
		b.t.Fatalf("%s does not say how to go on: %q", name, text)
	}
	word, _, _ := strings.Cut(after, "\"")
	return word
}

// TestMachineWithLostDiskIsNotConfigured has a machine that was a member answer blank. Whoever restored the management cluster may have lost
// its status, or what was written down, or all of it.
func TestMachineWithLostDiskIsNotConfigured(t *testing.T) {
	forgets := map[string]func(m *v1alpha1.TalosMachine){
		"Nothing": func(*v1alpha1.TalosMachine) {},
		"Status":  func(m *v1alpha1.TalosMachine) { m.Status = v1alpha1.TalosMachineStatus{} },
		"Note":    func(m *v1alpha1.TalosMachine) { meta.RemoveAnnotations(m, v1alpha1.AnnotationJoined) },
		"All": func(m *v1alpha1.TalosMachine) {
			m.SetAnnotations(nil)
			m.Status = v1alpha1.TalosMachineStatus{}
		},
	}
	for _, name := range []string{"cp-3", "w-1"} {
		for what, forget := range forgets {
			t.Run(name+"Forgets"+what, func(t *testing.T) {
				b := newJoined(t, four[:3]...)
				b.Machine(name).LoseDisk()
				b.change(name, forget)
				m := b.get(name)
				forget(m)
				b.must(b.mgmt.Status().Update(context.Background(), m))
				b.forget()
				for range 4 {
					b.pass(name)
				}
				if sent := b.sent(); len(sent) > 0 || b.lockHolder() != nil {
					t.Errorf("nobody asked for it, and it was sent: %q; lock: %v", sent, b.lockHolder())
				}
				for _, c := range []xpv2.ConditionType{xpv2.TypeReady, v1alpha1.TypeReachable, v1alpha1.TypeConfigApplied} {
					b.wantReason(name, c, corev1.ConditionFalse, reasons.DiskLost)
				}
				if text := b.condition(name, xpv2.TypeReady).Message; !strings.Contains(text, "disk /dev/sda") || b.word(name) != b.Machine(name).UUID {
					t.Errorf("it does not say what would be written, or how to go on: %s", text)
				}
				if got := b.get(name).GetAnnotations()[v1alpha1.AnnotationJoined]; got != b.Machine(name).UUID {
					t.Errorf("it is not written down that it was a member: %q", got)
				}
			})
		}
	}
}

// rejoins passes over a machine until it works again and nothing is held for it.
func (b *bench) rejoins(name string) {
	b.t.Helper()
	x := b.Machine(name)
	for range maxPasses {
		b.pass(name)
		b.startAgain()
		_, votes := b.Members[x.Member]
		ready := b.condition(name, xpv2.TypeReady).Status == corev1.ConditionTrue
		if ready && (votes || !x.ControlPlane) && b.lockHolder() == nil &&
			b.get(name).GetAnnotations()[v1alpha1.AnnotationJoined] == x.UUID+"/2" {
			return
		}
	}
	b.t.Fatalf("%s is not back after %d passes: %+v; sent: %q", name, maxPasses, b.get(name).Status, b.sent())
}

// TestMachineRecreatedAfterRemoval has the watch of Nodes still show that of a machine that was removed a moment ago.
func TestMachineRecreatedAfterRemoval(t *testing.T) {
	b, x := newSeen(t)
	index := cache.NewIndexer(cache.MetaNamespaceKeyFunc, survey.NodeIndexers())
	old := &corev1.Node{Name: "w-0"}
	old.Status.NodeInfo.SystemUUID = x.UUID
	old.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: x.Address}}
	b.must(index.Add(old))
	b.survey.Cache().UseNodes(func(types.NamespacedName) cache.Indexer { return index })
	for _, isApproved := range []bool{false, true} { // The first reconcile writes the status, and sends nothing.
		b.change("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Approved = isApproved })
		b.pass("w-1")
	}
	b.passUntil("w-1", func() bool { return count(b.sent(), "ApplyConfig(1)") > 0 })
	if got := b.get("w-1").GetAnnotations()[v1alpha1.AnnotationJoined]; got != "" {
		t.Errorf("a new machine is said to have been a member: %q", got)
	}
}

func TestRejoin(t *testing.T) {
	cases := map[string]struct {
		reason        string
		controlPlanes int
		name          string
		want          []string
	}{
		"OfThree": {
			reason: "The dead member goes through a healthy peer, and the same machine joins again.", controlPlanes: 3, name: "cp-3",
			want: []string{"cp-1: RemoveMember(a3)", "cp-3: ApplyConfig(1)"},
		},
		"Leader": {
			reason:        "Another one leads by then.",
			controlPlanes: 3,
			name:          "cp-1",
			want:          []string{"cp-2: RemoveMember(a1)", "cp-1: ApplyConfig(1)"},
		},
		"OfFour": {
			reason: "An even number must not keep it out for ever.", controlPlanes: 4, name: "cp-4",
			want: []string{"cp-1: RemoveMember(a4)", "cp-4: ApplyConfig(1)"},
		},
		"Worker": {reason: "Nothing but its disk is lost.", controlPlanes: 3, name: "w-1", want: []string{"w-1: ApplyConfig(1)"}},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			b := newJoined(t, four[:tc.controlPlanes]...)
			b.Machine(tc.name).LoseDisk()
			b.pass(tc.name)
			b.annotate(tc.name, v1alpha1.AnnotationRejoin, b.word(tc.name))
			b.rejoins(tc.name)
			if diff := cmp.Diff(tc.want, b.sent()); diff != "" {
				t.Errorf("%s -want, +got:\n%s", tc.reason, diff)
			}

			b.forget()
			b.Machine(tc.name).LoseDisk()
			for range 3 {
				b.pass(tc.name)
			}
			if sent := b.sent(); len(sent) > 0 || b.word(tc.name) != b.Machine(tc.name).UUID+"/2" {
				t.Errorf(
					"the word was good for a second accident, or says nothing of another: sent %q, %s",
					sent,
					b.condition(tc.name, xpv2.TypeReady).Message,
				)
			}
		})
	}
}

func TestRejoinSurvivesCrashes(t *testing.T) {
	for _, name := range []string{"cp-3", "w-1"} {
		t.Run(name, func(t *testing.T) {
			sweep{
				victim: name,
				begin: func(t *testing.T) *bench {
					b := newJoined(t, four[:3]...)
					b.Machine(name).LoseDisk()
					b.pass(name)
					b.annotate(name, v1alpha1.AnnotationRejoin, b.word(name))
					return b
				},
				finish: func(b *bench) { b.rejoins(name) },
				check: func(b *bench) {
					if n := count(b.sent(), "ApplyConfig(1)"); n != 1 {
						b.Violatedf("it was configured %d times: %q", n, b.sent())
					}
				},
			}.run(t)
		})
	}
}

// TestUnknownMembershipBlocksRejoin has a control plane answer blank while the others are out of reach. With its configuration it would
// throw its own member out of etcd as soon as they are back.
func TestUnknownMembershipBlocksRejoin(t *testing.T) {
	for _, word := range []bool{false, true} {
		b := newJoined(t, four[:3]...)
		b.Machine("cp-3").LoseDisk()
		b.pass("cp-3")
		if word {
			b.annotate("cp-3", v1alpha1.AnnotationRejoin, b.word("cp-3"))
		}
		b.Machine("cp-1").Unreachable, b.Machine("cp-2").Unreachable = true, true
		for range 4 {
			b.pass("cp-3")
		}
		if sent := b.sent(); len(sent) > 0 || b.lockHolder() != nil {
			t.Errorf("with a word: %t; sent %q, lock %v", word, sent, b.lockHolder())
		}
		b.wantReason("cp-3", xpv2.TypeReady, corev1.ConditionFalse, reasons.DiskLost)
	}
}

// TestMachineBootsOldDiskDuringRejoin has the machine boot from its old disk again after its removal from etcd was decided.
func TestMachineBootsOldDiskDuringRejoin(t *testing.T) {
	b := newJoined(t, four[:3]...)
	x := b.Machine("cp-3")
	old := x.Active
	x.LoseDisk()
	b.pass("cp-3")
	b.annotate("cp-3", v1alpha1.AnnotationRejoin, b.word("cp-3"))
	b.OnWrite = func(what string) {
		if strings.Contains(what, "Lease") && x.Active == nil { // The lock is taken: from here on it is decided and done.
			x.RebootsAfter, x.Persistent = x.Questions+3, old
		}
	}
	for range 6 {
		b.pass("cp-3")
	}
	if n := len(b.Members); n != 3 || count(b.sent(), "RemoveMember(a3)") > 0 {
		t.Errorf("a member that lives was removed; %d are left: %q", n, b.sent())
	}
}

// TestOnlyControlPlaneLosesItsDisk: etcd is gone. Nothing is begun anew behind anybody's back.
func TestOnlyControlPlaneLosesItsDisk(t *testing.T) {
	b := newJoined(t, "cp-1")
	b.Machine("cp-1").LoseDisk()
	for range 3 {
		b.pass("cp-1")
	}
	text := b.condition("cp-1", xpv2.TypeReady).Message
	if sent := b.sent(); len(sent) > 0 || !strings.Contains(text, "the etcd data is lost") ||
		!strings.Contains(text, "talosctl bootstrap --recover-from") {
		t.Errorf("sent %q; %s", sent, text)
	}
	b.annotate("cp-1", v1alpha1.AnnotationRejoin, b.word("cp-1"))
	b.passUntil("cp-1", func() bool { return b.Machine("cp-1").Active != nil })
	if diff := cmp.Diff([]string{"cp-1: ApplyConfig(1)"}, b.sent()); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
}

// TestRejoinBlocksOtherDisruptions has another control plane want a reboot meanwhile.
func TestRejoinBlocksOtherDisruptions(t *testing.T) {
	b := newJoined(t, four[:3]...)
	b.Machine("cp-3").LoseDisk()
	b.pass("cp-3")
	b.annotate("cp-3", v1alpha1.AnnotationRejoin, b.word("cp-3"))
	b.passUntil("cp-3", func() bool { return len(b.Members) == 2 })
	b.needReboot("cp-2")
	for range 3 {
		b.pass("cp-2")
	}
	if sent := b.sent(); len(sent) > 0 || b.lockHolder() == nil || b.lockHolder().Holder.Name != "cp-3" {
		t.Errorf("sent %q, lock %v", sent, b.lockHolder())
	}
}
