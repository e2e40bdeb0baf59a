package act

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/eviction"
	"github.com/maesh/provider-ichor/internal/talos"
)

// steps are all steps that are guarded, each done to a fresh machine.
var steps = map[string]struct {
	do func(a *Actor, l Lock, p step.Act, m, peer testMachine) error
	// call is what the ledger shows once the step was carried out.
	call string
	// needsProof is true if the machine itself must prove which one it is.
	needsProof bool
	// irreversible is true if the step cannot be taken back.
	irreversible bool
}{
	"MoveLeadership": {
		do: func(a *Actor, l Lock, p step.Act, m, _ testMachine) error {
			return a.moveLeadership(context.Background(), l, p, target, m)
		},
		call: "ForfeitLeadership", needsProof: true,
	},
	"LeaveEtcd": {
		do: func(a *Actor, l Lock, p step.Act, m, _ testMachine) error {
			err := a.leaveEtcd(context.Background(), l, p, target, m)
			a.background.calls.Wait()
			return err
		},
		call: "LeaveEtcd", needsProof: true, irreversible: true,
	},
	"RemoveMember": {
		do: func(a *Actor, l Lock, p step.Act, _, peer testMachine) error {
			return a.removeMember(context.Background(), l, p, target, 0xa1, peersOf(peer))
		},
		call: "RemoveMember(a1)", irreversible: true,
	},
	"RemoveLostMember": {
		do: func(a *Actor, l Lock, p step.Act, m, peer testMachine) error {
			return a.removeLostMember(context.Background(), l, p, target, m, 0xa1, peersOf(peer))
		},
		call: "RemoveMember(a1)", needsProof: true,
	},
	"Reset": {
		do: func(a *Actor, l Lock, p step.Act, m, _ testMachine) error {
			return a.reset(context.Background(), l, p, target, m, talos.ResetOptions{Wipe: []string{"STATE", "EPHEMERAL"}})
		},
		call: "Reset STATE EPHEMERAL", needsProof: true, irreversible: true,
	},
	"Reboot": {
		do: func(a *Actor, l Lock, p step.Act, m, _ testMachine) error {
			return a.reboot(context.Background(), l, p, target, m)
		},
		call: "Reboot", needsProof: true,
	},
	"InstallTalos": {
		do: func(a *Actor, l Lock, p step.Act, m, _ testMachine) error {
			j := Job{Lock: l, Object: &v1alpha1.TalosMachine{}}
			err := a.installTalos(context.Background(), j, p, target, m)
			a.background.calls.Wait()
			return err
		},
		call: "PullImage ", needsProof: true,
	},
	"Bootstrap": {
		do: func(a *Actor, l Lock, p step.Act, m, _ testMachine) error {
			return a.bootstrap(context.Background(), l, p, target, m)
		},
		call: "Bootstrap", needsProof: true, irreversible: true,
	},
	"TryConfig": {
		do: func(a *Actor, l Lock, p step.Act, m, _ testMachine) error {
			return a.tryConfig(context.Background(), l, p, target, m, Change{Config: []byte("config"), TryFor: time.Minute})
		},
		call: "TryConfig config 1m0s", needsProof: true,
	},
	"ConfirmConfig": {
		do: func(a *Actor, l Lock, p step.Act, m, _ testMachine) error {
			return a.confirmConfig(context.Background(), l, p, target, m, Change{Config: []byte("config")})
		},
		call: "ApplyConfig(2) config", needsProof: true,
	},
	"StageConfig": {
		do: func(a *Actor, l Lock, p step.Act, m, _ testMachine) error {
			return a.stageConfig(context.Background(), l, p, target, m, Change{Config: []byte("config")})
		},
		call: "ApplyConfig(3) config", needsProof: true,
	},
}

func TestStepsAreGuarded(t *testing.T) {
	for name, s := range steps {
		cases := map[string]struct {
			reason  string
			permit  step.Act
			lock    fakeLock
			uuid    string
			denies  string
			refused bool
		}{
			"Allowed":       {reason: "With everything in order the step is carried out.", permit: grant("step"), uuid: uuid},
			"UpperCaseUUID": {reason: "Firmware writes UUIDs as it likes.", permit: grant("step"), uuid: strings.ToUpper(uuid)},
			"NoPermit":      {reason: "The zero permit permits nothing.", uuid: uuid, refused: true},
			"OtherStep": {
				reason:  "A permit for another step permits nothing.",
				permit:  step.Act{Step: "step", Permit: grant("other").Permit},
				uuid:    uuid,
				refused: true,
			},
			"OtherMachine": {
				reason:  "A permit for another machine permits nothing.",
				permit:  permitted("uid-2", "step", now),
				uuid:    uuid,
				refused: true,
			},
			"OldSurvey": {
				reason:  "A permit from a stale survey permits nothing.",
				permit:  permitted(target.ID, "step", now.Add(-step.MaxAge-time.Second)),
				uuid:    uuid,
				refused: true,
			},
			"LostLock": {
				reason:  "No call is made after the lock was lost.",
				permit:  grant("step"),
				lock:    fakeLock{lost: errBoom},
				uuid:    uuid,
				refused: true,
			},
			"ForeignMachine": {
				reason:  "Another machine at the address is left alone.",
				permit:  grant("step"),
				uuid:    "00000000-0000-4000-8000-000000000002",
				refused: s.needsProof,
			},
			"Silent": {
				reason:  "A machine that does not say which one it is may be another one.",
				permit:  grant("step"),
				uuid:    uuid,
				denies:  "System",
				refused: s.needsProof,
			},
			"CannotMark": {
				reason: "What cannot be taken back is not begun unless that was written down.",
				permit: grant("step"), lock: fakeLock{cannotMark: errBoom}, uuid: uuid, refused: s.irreversible,
			},
		}
		for caseName, tc := range cases {
			t.Run(name+caseName, func(t *testing.T) {
				l := &ledger{}
				tc.lock.ledger = l
				m := newMachine(t, l, nil).withUUID(tc.uuid)
				m.state.Denies = tc.denies
				err := s.do(newTestActor(t), &tc.lock, tc.permit, m, newMachine(t, l, nil))
				if (err != nil) != tc.refused {
					t.Errorf("\n%s\nerror: %v, want refused: %t", tc.reason, err, tc.refused)
				}
				done := l.calls[max(0, len(l.calls)-1):]
				if tc.refused {
					for _, c := range l.calls {
						if c == s.call {
							t.Errorf("\n%s\nthe step was carried out: %q", tc.reason, l.calls)
						}
					}
					return
				}
				if diff := cmp.Diff([]string{s.call}, done); diff != "" {
					t.Errorf("\n%s\nlast call: -want, +got:\n%s", tc.reason, diff)
				}
			})
		}
	}
}

// TestRebootRequiresSameBootID sends no reboot to a machine that has had one since that was decided, or may have.
func TestRebootRequiresSameBootID(t *testing.T) {
	unknown := target
	unknown.BootID = ""
	for name, tc := range map[string]struct {
		target Target
		boots  int
	}{"Booted": {target, 1}, "Unknown": {unknown, 0}} {
		l := &ledger{}
		m := newMachine(t, l, nil)
		m.state.Boots = tc.boots
		if err := newTestActor(t).reboot(t.Context(), &fakeLock{ledger: l}, grant("step"), tc.target, m); err == nil ||
			slices.Contains(l.calls, "Reboot") {
			t.Errorf("%s: error %v, calls %q", name, err, l.calls)
		}
	}
}

func TestLockIsReadLast(t *testing.T) {
	for name, s := range steps {
		l := &ledger{}
		if err := s.do(newTestActor(t), &fakeLock{ledger: l}, grant("step"), newMachine(t, l, nil), newMachine(t, l, nil)); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var want []string
		switch {
		case s.irreversible && s.needsProof:
			want = []string{"prove", "mark irreversible", "check lock"}
		case s.irreversible:
			want = []string{"mark irreversible", "check lock", "prove", "check lock"} // The peer proves its identity.
		case name == "Reboot":
			want = []string{"prove", "check lock"}
		default:
			continue
		}
		if name == "LeaveEtcd" || name == "Bootstrap" {
			want = append(want, "renew while")
		}
		if diff := cmp.Diff(append(want, s.call), slices.Compact(l.calls)); diff != "" {
			t.Errorf("%s: what cannot be taken back is marked, then the lock is read, then the call is made: -want, +got:\n%s", name, diff)
		}
	}
}

func TestUnknownIdentityIsRefused(t *testing.T) {
	l := &ledger{}
	nameless, m := target, newMachine(t, l, nil).withUUID("")
	nameless.UUID = ""
	err := newTestActor(t).reset(t.Context(), &fakeLock{ledger: l}, grant("step"), nameless, m, talos.ResetOptions{})
	if identity := (*IdentityError)(nil); !errors.As(err, &identity) {
		t.Errorf("a machine without a pinned UUID was reset: %v, %q", err, l.calls)
	}
}

func TestNodeStepsAreGuarded(t *testing.T) {
	k := fake.NewClientset()
	a := newTestActor(t)
	for name, do := range map[string]func(l Lock, p step.Act) error{
		"Cordon": func(l Lock, p step.Act) error { return a.cordon(context.Background(), l, p, target, k) },
		"Drain": func(l Lock, p step.Act) error {
			return a.drain(context.Background(), l, p, target, k, eviction.Options{})
		},
		"DeleteNode": func(l Lock, p step.Act) error {
			return a.deleteNode(context.Background(), l, p, target, k)
		},
		"SyncManifests": func(l Lock, p step.Act) error {
			m := newMachine(t, &ledger{}, nil)
			m.cluster.Manifests = carried("10-kube-proxy", proxy)
			return a.syncManifests(context.Background(), l, p, target, m, newManifestApplier(k, nil, nil))
		},
	} {
		if err := do(&fakeLock{ledger: &ledger{}}, step.Act{Step: "step", Permit: grant("other").Permit}); err == nil {
			t.Errorf("%s was carried out with a permit for another step", name)
		}
		if err := do(&fakeLock{ledger: &ledger{}, lost: errBoom}, grant("step")); !errors.Is(err, errBoom) {
			t.Errorf("%s was carried out after the lock was lost: %v", name, err)
		}
	}
	if n := len(k.Actions()); n > 0 {
		t.Errorf("%d calls were made to the Kubernetes API: %v", n, k.Actions())
	}
}
