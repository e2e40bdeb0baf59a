package misuse

import (
	"fmt"
	"slices"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

// fromThreeToOne: somebody wants one control plane where there were three. After the first removal the number is even, and everything
// else is parked. What that says is the way out: remove one more. Whatever waited goes on by itself, and the last one stays.
func (w *world) fromThreeToOne(s *transcript) {
	c, m := &v1alpha1.TalosCluster{}, &v1alpha1.TalosMachine{}
	w.change(c, ns, cluster, func() { c.Spec.ForProvider.ControlPlane.Count = 1 })
	w.allowAndDelete("cp-3")
	w.awaitGone(m, ns, "cp-3")

	o, voters := w.watch(), w.members("m1")
	w.change(m, ns, worker, func() {
		m.Spec.ForProvider.ConfigPatches = []v1alpha1.ConfigPatch{{Inline: "machine:\n  env:\n    PAIR: \"1\"\n"}}
	})
	w.awaitMessage(m, ns, worker, v1alpha1.TypeConfigApplied, "even number")
	s.condition("TalosMachine worker-1, which needs a reboot", m, v1alpha1.TypeConfigApplied)
	w.awaitReason(c, ns, cluster, v1alpha1.TypeTransitioning, reasons.EvenControlPlaneCount)
	s.condition("TalosCluster prod", c, v1alpha1.TypeTransitioning)
	w.unharmed(o, voters)

	w.allowAndDelete("cp-2")
	w.awaitGone(m, ns, "cp-2")
	if left := w.members("m1"); len(left) != 1 {
		w.t.Errorf("etcd has the voters %q, want one", left)
	}
	w.awaitConfigured(worker)
	w.await("the cluster is well", func() error {
		w.find(c, ns, cluster)
		if is := c.GetCondition(
			v1alpha1.TypeEtcdHealthy,
		); is.Status != corev1.ConditionTrue ||
			c.Status.AtProvider.ControlPlanes.Voters.IntValue() != 1 {
			return fmt.Errorf("etcd of the cluster: %s: %s", is.Reason, is.Message)
		}
		return nil
	})
	s.condition("TalosCluster prod, with one control plane", c, v1alpha1.TypeTransitioning)
	led := func(call string) bool { return call == "m2 EtcdForfeitLeadership" } // Who leads is chance.
	if diff := cmp.Diff(
		[]string{"m2 EtcdLeaveCluster", "m2 Reset", "m4 ApplyConfiguration", "m4 Reboot"},
		slices.DeleteFunc(o.sent(), led),
	); diff != "" {
		w.t.Errorf("what was sent to machines: -want, +got:\n%s", diff)
	}

	w.change(m, ns, "cp-1", func() { meta.AddAnnotations(m, map[string]string{v1alpha1.AnnotationAllowDelete: "true"}) })
	out, err := w.kubectl("", "delete", "talosmachine", "cp-1", "-n", ns)
	if err == nil {
		w.t.Error("the removal of the last control plane was admitted")
	}
	s.says("kubectl delete, of the last control plane", out)
	w.change(m, ns, "cp-1", func() { meta.RemoveAnnotations(m, v1alpha1.AnnotationAllowDelete) })

	w.apply(append(controlPlaneManifests(), prodManifest())...)
	w.awaitReady(controlPlanes...)
	if n := len(w.members("m1")); n != len(controlPlanes) {
		w.t.Errorf("etcd has %d voters again", n)
	}
}

// neverJoins: five are declared, and the first of the new ones never gets a vote. As long as it is there nobody else can join, and the
// number of control planes is even: to remove it is the cure, and needs no other machine first.
func (w *world) neverJoins(s *transcript) {
	c, m, voters := &v1alpha1.TalosCluster{}, &v1alpha1.TalosMachine{}, w.members("m1")
	w.change(c, ns, cluster, func() { c.Spec.ForProvider.ControlPlane.Count = 5 })
	w.must(w.fleet.Machine("m5").SetFault(simulator.FaultEtcdNoPromote, true))
	w.apply(machineManifest(ns, cluster, fourth, "controlplane", 5))
	w.await(fourth+" is a learner", func() error {
		if !w.find(m, ns, fourth) || m.Status.AtProvider.Etcd == nil || m.Status.AtProvider.Etcd.State != v1alpha1.EtcdLearner {
			return fmt.Errorf("etcd of it is %+v", m.Status.AtProvider.Etcd)
		}
		return nil
	})
	w.awaitReason(m, ns, m.GetName(), v1alpha1.TypeRemovable, reasons.NotAllowed) // The member lists differ briefly while it joins.
	s.condition("TalosMachine cp-4, which never gets a vote", m, v1alpha1.TypeRemovable)
	o := w.watch()
	w.allowAndDelete(fourth)
	w.awaitGone(m, ns, fourth)
	o.expect("m1 EtcdRemoveMemberByID", "m5 Reset")
	if diff := cmp.Diff(voters, w.members("m1")); diff != "" {
		w.t.Errorf("the voters of etcd changed: -before, +after:\n%s", diff)
	}
	w.must(w.fleet.Machine("m5").SetFault(simulator.FaultEtcdNoPromote, false))
	w.change(c, ns, cluster, func() { c.Spec.ForProvider.ControlPlane.Count = len(controlPlanes) })
}

// neverWiped: the disk of a control plane fails while it is removed. It comes back from each reset and joins etcd again. After the second
// time it is only kept out of etcd, and others go on. A person does what that says.
func (w *world) neverWiped(s *transcript) {
	m, old := w.fourthControlPlane(), w.members("m1")
	w.must(w.fleet.Machine("m5").SetFault(simulator.FaultWipeFails, true))
	o := w.watch()
	w.allowAndDelete(fourth)
	w.awaitReason(m, ns, fourth, v1alpha1.TypeRemoval, reasons.KeptOut)
	s.condition("TalosMachine cp-4, whose disk cannot be wiped", m, v1alpha1.TypeRemoval)
	if n := len(w.members("m1")); n != len(old)-1 {
		w.t.Errorf("etcd had %d voters and has %d", len(old), n)
	}

	w.change(m, ns, worker, func() {
		m.Spec.ForProvider.ConfigPatches = []v1alpha1.ConfigPatch{{Inline: "machine:\n  env:\n    KEPT: \"out\"\n"}}
	})
	w.await("the worker gets its configuration", func() error {
		if sent := o.sent(); !slices.Contains(sent, "m4 Reboot") {
			return fmt.Errorf("sent was %q", sent)
		}
		return nil
	})
	w.awaitConfigured(worker)
	resets := slices.DeleteFunc(o.sent(), func(call string) bool { return call != "m5 Reset" })
	if len(resets) != 2 {
		w.t.Errorf("it was reset %d times, want 2: %q", len(resets), o.sent())
	}

	w.must(w.fleet.Machine("m5").SetFault(simulator.FaultWipeFails, false)) // Another disk.
	w.resetByHand(fourthAddress)
	w.awaitGone(m, ns, fourth)
}

// allowAndDelete is how a person removes a machine.
func (w *world) allowAndDelete(name string) {
	w.t.Helper()
	m := &v1alpha1.TalosMachine{}
	w.change(m, ns, name, func() { meta.AddAnnotations(m, map[string]string{v1alpha1.AnnotationAllowDelete: "true"}) })
	w.must(w.Delete(w.ctx, m))
}

// awaitConfigured waits until a machine runs what is declared.
func (w *world) awaitConfigured(name string) {
	w.t.Helper()
	m := &v1alpha1.TalosMachine{}
	w.await(name+" runs what is declared", func() error {
		w.find(m, ns, name)
		if is := m.GetCondition(v1alpha1.TypeConfigApplied); is.Status != corev1.ConditionTrue {
			return fmt.Errorf("its configuration: %s: %s", is.Reason, is.Message)
		}
		return nil
	})
}

// resetByHand is talosctl reset --graceful=false --reboot, and waits until the machine is blank.
func (w *world) resetByHand(address string) {
	w.t.Helper()
	c := w.talosClient(ns, cluster, address)
	defer func() { w.clean(c.Close()) }()
	w.must(c.Reset(w.ctx, false, true))
	w.await(address+" is blank", func() error {
		for _, b := range w.fleet.Machines() {
			if b.Address().String() == address && b.Stage() != "maintenance" {
				return fmt.Errorf("it is in stage %q", b.Stage())
			}
		}
		return nil
	})
}
