package talosoperation

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// An ordeal is an operation on a cluster of its own, in which the process is killed.
type ordeal struct {
	*world

	// besides, if set, is what others do between two passes: people, and the controllers of machines and clusters.
	besides func()
	// holds checks what the operation has left. The Nodes that it leaves cordoned are for rests.
	holds    func()
	cordoned []string
}

// ordeals has one for each kind of operation.
var ordeals = map[v1alpha1.OperationKind]func(*testing.T) ordeal{
	v1alpha1.OperationReboot:           rebooting,
	v1alpha1.OperationShutdown:         shuttingDown,
	v1alpha1.OperationRollback:         rollingBack,
	v1alpha1.OperationDefragment:       defragmenting,
	v1alpha1.OperationSnapshot:         keepingSnapshot,
	v1alpha1.OperationRestore:          restoringEtcd,
	v1alpha1.OperationReset:            resetting,
	v1alpha1.OperationReinstall:        reinstalling,
	v1alpha1.OperationRenewCredentials: renewing,
	v1alpha1.OperationRotateCA:         rotating,
}

// TestOperationsSurviveCrashes ends the process after each write of an operation of each kind, and has the next one bring it to its end.
func TestOperationsSurviveCrashes(t *testing.T) {
	for _, kind := range kit.OperationKinds(t) {
		t.Run(string(kind), func(t *testing.T) {
			begin, ok := ordeals[kind]
			if !ok {
				t.Fatal("nobody is killed in an operation of this kind")
			}
			survives(t, begin)
		})
	}
}

// survives ends the process after each write of one operation.
func survives(t *testing.T, begin func(*testing.T) ordeal) {
	t.Helper()
	whole := begin(t)
	whole.ends()
	for k := 0; k < len(whole.Writes); k += kit.Stride {
		t.Run(fmt.Sprint(k+1), func(t *testing.T) {
			o := begin(t)
			o.DieAt = k + 1
			if o.ends(); t.Failed() {
				t.Logf("killed after write %d (%s); sent: %q", k+1, whole.Writes[k], o.sent())
			}
		})
	}
}

// ends has the operation come to its end, and looks at what it has left.
func (o ordeal) ends() {
	o.t.Helper()
	o.until("it is over", func(op *v1alpha1.TalosOperation) bool {
		if o.besides != nil {
			o.besides()
		}
		// After a crash right behind the call, a shutdown cannot be told from an outage.
		return op.Status.Phase == v1alpha1.OperationSucceeded || strings.Contains(op.Status.Message, "before it confirmed the shutdown")
	})
	o.rests(o.cordoned...)
	o.holds()
}

// elsewhere does what another process does: it is not counted.
func (w *world) elsewhere(do func()) {
	dies, writes := w.DieAt, w.Writes
	w.DieAt = 0
	do()
	w.DieAt, w.Writes = dies, writes
}

// wantSent fails the test unless these calls were sent to machines.
func (w *world) wantSent(want ...string) {
	w.t.Helper()
	calls := slices.DeleteFunc(w.sent(), func(what string) bool { return strings.HasPrefix(what, "kubernetes:") })
	if !slices.Equal(calls, want) {
		w.t.Errorf("sent: %q, want %q", calls, want)
	}
}

func (w *world) talosMachine(name string) *v1alpha1.TalosMachine {
	w.t.Helper()
	m := &v1alpha1.TalosMachine{}
	w.must(w.mgmt.Get(context.Background(), types.NamespacedName{Namespace: namespace, Name: name}, m))
	return m
}

func on(kind v1alpha1.OperationKind, machines ...string) v1alpha1.TalosOperationSpec {
	return v1alpha1.TalosOperationSpec{Kind: kind, Targets: v1alpha1.OperationTargets{Machines: machines}}
}

// Nobody is rebooted twice.
func rebooting(t *testing.T) ordeal {
	w := newWorld(t, 3, on(v1alpha1.OperationReboot, "cp-1", "cp-2", "cp-3"))
	return ordeal{world: w, holds: func() { w.wantBoots("cp-1 1, cp-2 1, cp-3 1, w-1 0") }}
}

// A machine that is turned off is told so once, and stays cordoned.
func shuttingDown(t *testing.T) ordeal {
	w := newWorld(t, 3, on(v1alpha1.OperationShutdown, "cp-2"))
	return ordeal{
		world: w, cordoned: []string{"cp-2"},
		besides: func() {
			if w.Machine("cp-2").Unreachable {
				w.notReady("cp-2")
			}
		},
		holds: func() { w.wantSent("cp-2: Shutdown") },
	}
}

// Each machine boots the Talos that it ran before, once.
func rollingBack(t *testing.T) ordeal {
	w := newWorld(t, 3, on(v1alpha1.OperationRollback, "cp-1", "w-1"))
	c := w.cluster()
	c.Spec.ForProvider.Rollout.Paused = "the new one is slow"
	w.must(w.mgmt.Update(context.Background(), c))
	for _, m := range w.Machines {
		m.Talos, m.Earlier = "v1.13.10", "v1.13.9"
		mg := w.talosMachine(m.Name)
		mg.Status.AtProvider.TalosVersion, mg.Status.AtProvider.EarlierTalosVersion = m.Talos, m.Earlier
		w.must(w.mgmt.Status().Update(context.Background(), mg))
	}
	w.Writes = nil
	return ordeal{world: w, holds: func() {
		w.wantBoots("cp-1 1, cp-2 0, cp-3 0, w-1 1")
		for _, m := range w.Machines {
			if (m.Talos == "v1.13.9") != (m.Boots == 1) {
				t.Errorf("%s runs %s", m.Name, m.Talos)
			}
		}
	}}
}

// Members of etcd give back what they do not use, the leader last, and none is kept from serving twice.
func defragmenting(t *testing.T) ordeal {
	w := newWorld(t, 3, on(v1alpha1.OperationDefragment, "cp-1", "cp-2", "cp-3"))
	w.Machine("cp-1").Unused, w.Machine("cp-3").Unused = 500, 500
	return ordeal{world: w, holds: func() { w.wantSent("cp-3: Defragment", "cp-1: Defragment") }}
}

// One snapshot is kept.
func keepingSnapshot(t *testing.T) ordeal {
	w := newWorld(t, 3, snapshots(2))
	return ordeal{world: w, holds: func() {
		if all, err := w.kept.List(t.Context()); err != nil || len(all.Snapshots) != 1 {
			t.Errorf("there are %d snapshots, %v", len(all.Snapshots), err)
		}
		w.wantSent()
	}}
}

// Etcd begins once, and never beside a machine that has data of the old one. The survivor with the most recent data does not respond.
func restoringEtcd(t *testing.T) ordeal {
	lost := []string{"cp-3", "cp-4", "cp-5"}
	w := newWorld(t, 5, toRestore(lost...))
	w.Teardown = true
	for _, name := range lost {
		w.Machine(name).Unreachable = true
	}
	w.Machine("cp-1").Database.Revision, w.Machine("cp-2").Database.Revision = 20, 30
	w.Machine("cp-2").PowerCycle()
	w.requireCopiesBeforeWipes()
	return ordeal{world: w, holds: func() {
		w.wantRecoveredFrom("the database of cp-2")
		told := slices.DeleteFunc(w.sent(), func(call string) bool { return !strings.HasSuffix(call, ": Recover") })
		if len(told) != 1 || len(w.Members) != 2 {
			t.Errorf("etcd began %d times, and has %d members", len(told), len(w.Members))
		}
	}}
}

// A worker is wiped once, and stays blank.
func resetting(t *testing.T) ordeal {
	w := newWorld(t, 3, on(v1alpha1.OperationReset, "w-1"))
	return ordeal{world: w, cordoned: []string{"w-1"}, holds: func() {
		if w.wantSent("w-1: Reset"); w.Machine("w-1").Stage != "maintenance" {
			t.Errorf("w-1 is in stage %s", w.Machine("w-1").Stage)
		}
	}}
}

// The word that a machine may be installed again is given once: whoever gave it anew would have it installed once more.
func reinstalling(t *testing.T) ordeal {
	w, given := newWorld(t, 3, on(v1alpha1.OperationReinstall, "cp-3")), 0
	mg, m := w.talosMachine("cp-3"), w.Machine("cp-3")
	mg.SetAnnotations(map[string]string{v1alpha1.AnnotationJoined: m.UUID})
	w.must(w.mgmt.Update(context.Background(), mg))
	m.LoseDisk()
	w.Writes = nil
	installs := func() { // As the controller of machines does.
		mg := w.talosMachine("cp-3")
		if m.Stage != "maintenance" || mg.GetAnnotations()[v1alpha1.AnnotationRejoin] == "" {
			return
		}
		given++
		m.Active, m.Persistent, m.Stage = []byte("config"), []byte("config"), "running"
		mg.SetConditions(xpv2.Available())
		w.elsewhere(func() { w.must(w.mgmt.Status().Update(context.Background(), mg)) })
	}
	return ordeal{world: w, besides: installs, holds: func() {
		if w.wantSent(); given != 1 {
			t.Errorf("it was installed %d times", given)
		}
	}}
}

// Credentials are issued before the operation is over, whoever asked for them.
func renewing(t *testing.T) ordeal {
	w, issued := newWorld(t, 3, v1alpha1.TalosOperationSpec{Kind: v1alpha1.OperationRenewCredentials}), 0
	c := w.cluster()
	c.SetWriteConnectionSecretToReference(&xpv2.LocalSecretReference{Name: "prod-connection"})
	w.must(w.mgmt.Update(context.Background(), c))
	w.Writes = nil
	issues := func() { // As the controller of clusters does.
		c := w.cluster()
		if c.GetAnnotations()[v1alpha1.AnnotationRenewCredentials] == "" {
			return
		}
		issued++
		delete(c.Annotations, v1alpha1.AnnotationRenewCredentials)
		w.elsewhere(func() { w.must(w.mgmt.Update(context.Background(), c)) })
	}
	return ordeal{world: w, besides: issues, holds: func() {
		if w.wantSent(); issued == 0 {
			t.Error("it is over, and nothing was issued")
		}
	}}
}

// Each phase begins when all machines have taken the one before on, and the new authority is the only one in the end.
func rotating(t *testing.T) ordeal {
	w := newWorld(t, 3, rotatesCA("Kubernetes"))
	talos, kubernetes := withPKI(t, w)
	var phases []pki.RotationPhase
	takesOn := func() {
		if r := (clients{w: w}).Bundle().Rotation(); r != nil && !slices.Contains(phases, r.Phase) {
			phases = append(phases, r.Phase)
		}
		w.takeOn()
	}
	return ordeal{world: w, besides: takesOn, holds: func() {
		want := []pki.RotationPhase{pki.RotationAccept, pki.RotationSwap, pki.RotationDrop}
		b := (clients{w: w}).Bundle()
		if !slices.Equal(phases, want) || b.Rotation() != nil || bytes.Equal(b.K8sCA(), kubernetes) || !bytes.Equal(b.OSCA(), talos) {
			t.Errorf("phases %q, then %v, another authority: %t", phases, b.Rotation(), !bytes.Equal(b.K8sCA(), kubernetes))
		}
	}}
}
