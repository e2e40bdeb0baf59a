package talosmachine

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// blank makes a machine one that nobody has seen yet: approved, without a configuration, and with the given UUID.
func (b *bench) blank(name, uuid string) {
	b.t.Helper()
	x := b.Machine(name)
	x.Active, x.Persistent, x.Stage, x.UUID = nil, nil, "maintenance", uuid
	b.must(b.Kube.CoreV1().Nodes().Delete(context.Background(), name, metav1.DeleteOptions{}))
	b.change(name, func(m *v1alpha1.TalosMachine) {
		meta.RemoveAnnotations(m, meta.AnnotationKeyExternalName, v1alpha1.AnnotationJoined)
	})
}

// configured are the machines that were sent a configuration.
func (b *bench) configured() []string {
	var names []string
	for _, s := range b.sent() {
		if name, ok := strings.CutSuffix(s, ": ApplyConfig(1)"); ok {
			names = append(names, name)
		}
	}
	return names
}

// overlook has a process make its overview while blank machines do not answer yet. For the next seconds it knows nothing of them,
// as it never does of the machines of other clusters, whose overviews are their own.
func (b *bench) overlook(p process, names ...string) {
	b.t.Helper()
	for _, name := range names {
		b.Machine(name).Unreachable = true
		defer func() { b.Machine(name).Unreachable = false }()
	}
	_, err := p.survey.Cache().Cluster(context.Background(), types.NamespacedName{Namespace: namespace, Name: clusterName}, 0)
	b.must(err)
}

// look has a process pass over a machine some times, while no time passes.
func (p process) look(name string, times int) {
	for range times {
		_, _ = p.reconciler.Reconcile(
			context.Background(),
			reconcile.Request{Namespace: namespace, Name: name},
		)
	}
}

// TestDuplicateUUID gives a new machine the UUID of a member. Without hardware addresses they are indistinguishable, so the new machine
// is blocked. The member is not.
func TestDuplicateUUID(t *testing.T) {
	for _, approved := range []bool{true, false} {
		t.Run(fmt.Sprintf("Approved=%t", approved), func(t *testing.T) {
			b := newConfigured(t, four[:1], []string{"w-1"})
			b.blank("w-1", b.Machine("cp-1").UUID)
			b.change("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Approved = approved })
			b.overlook(b.process, "w-1")
			b.look("w-1", 4)
			for range 3 {
				b.pass("w-1")
				b.pass("cp-1")
			}
			if sent := b.sent(); len(sent) > 0 {
				t.Errorf("sent: %q, want nothing", sent)
			}
			b.wantReason("cp-1", v1alpha1.TypeReachable, corev1.ConditionTrue, reasons.Answering)
			b.wantMessage("w-1", v1alpha1.TypeReachable, reasons.DuplicateUUID, "as cp-1,")
			if at := b.get("w-1").Status.AtProvider; at.NodeName != "" {
				t.Errorf("the new machine has recorded the Node %s", at.NodeName)
			}
			// The wrong one was the address: the next look is at another machine.
			b.Machine("w-1").UUID = "00000000-0000-4000-8000-00000000beef"
			for range 3 {
				b.pass("w-1")
				b.pass("cp-1")
			}
			b.wantReason("cp-1", v1alpha1.TypeReachable, corev1.ConditionTrue, reasons.Answering)
			if got := len(b.configured()) == 1; got != approved {
				t.Errorf("configured: %q, approved is %t", b.configured(), approved)
			}
		})
	}
}

// TestDuplicatesApprovedConcurrently has two blank machines with one UUID, approved in the same moment, and two processes that work on them at
// the same time: one does its whole work between any two calls of the other. Never do both get a configuration.
func TestDuplicatesApprovedConcurrently(t *testing.T) {
	const uuid = "00000000-0000-4000-8000-00000000feed"
	for k, more := 1, true; more; k++ {
		t.Run(fmt.Sprintf("BeforeCall%d", k), func(t *testing.T) {
			b := newConfigured(t, four[:1], []string{"w-1", "w-2"})
			b.blank("w-1", uuid)
			b.blank("w-2", uuid)
			b.forget()
			other := b.newProcess()
			defer other.background.Stop()
			b.overlook(b.process, "w-1", "w-2")
			b.overlook(other, "w-1", "w-2")
			calls := 0
			b.between = func() {
				if calls++; calls != k {
					return
				}
				b.between = nil
				other.look("w-2", 4)
			}
			b.look("w-1", 4)
			more = b.between == nil
			b.between = nil
			for range 3 {
				b.pass("w-2")
				b.pass("w-1")
			}
			if got := b.configured(); len(got) > 1 {
				t.Errorf("configured: %q, want one at most", got)
			}
			for _, name := range []string{"w-1", "w-2"} {
				b.wantReason(name, v1alpha1.TypeReachable, corev1.ConditionFalse, reasons.DuplicateUUID)
			}
		})
	}
}

// TestPinnedBeforeConfigured holds that a machine never has the keys of a cluster before its object says which machine it is.
func TestPinnedBeforeConfigured(t *testing.T) {
	b, x := newBlank(t)
	b.OnWrite = func(what string) {
		if what != "w-1: ApplyConfig(1)" {
			return
		}
		b.Kill() // The process ends in the very moment.
	}
	for range 3 {
		b.pass("w-1")
	}
	b.OnWrite = nil
	b.Revive()
	if got := b.get("w-1").PinnedUUID(); got != x.UUID || !slices.Contains(b.configured(), "w-1") {
		t.Errorf("the object says %q, want %q; sent: %q", got, x.UUID, b.sent())
	}
}

// TestMachineWithoutClusterKeepsItsIdentity declares one machine in two namespaces under two addresses. The first cluster does not exist.
func TestMachineWithoutClusterKeepsItsIdentity(t *testing.T) {
	const uuid = "00000000-0000-4000-8000-00000000feed"
	b := newConfigured(t, four[:1], []string{"w-1", "w-2"})
	b.blank("w-1", uuid)
	b.blank("w-2", uuid)
	first := b.get("w-1")
	b.change("w-1", func(m *v1alpha1.TalosMachine) { m.Finalizers = nil })
	b.must(b.mgmt.Delete(t.Context(), first))
	first.ObjectMeta = metav1.ObjectMeta{Namespace: "other", Name: "first", UID: "first"}
	b.must(b.mgmt.Create(t.Context(), first))
	for range 3 {
		_, _ = b.reconciler.Reconcile(t.Context(), reconcile.Request{Namespace: "other", Name: "first"})
	}
	for range 4 {
		b.pass("w-2")
	}
	if got := b.configured(); len(got) > 0 {
		t.Errorf("configured %q, which another namespace has approved", got)
	}
	b.wantMessage("w-2", v1alpha1.TypeReachable, reasons.DuplicateUUID, "other/first")
}
