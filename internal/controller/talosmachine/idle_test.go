package talosmachine

import (
	"context"
	"testing"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// TestIdleMachineIsNotRendered: what was found to agree is taken to, until either side moves.
func TestIdleMachineIsNotRendered(t *testing.T) {
	for name, tc := range map[string]struct {
		move   func(t *testing.T, b *bench)
		agrees bool
	}{
		"Nothing": {move: func(*testing.T, *bench) {}, agrees: true},
		"Machine": {move: func(_ *testing.T, b *bench) {
			x := b.Machine("w-1")
			x.Active = append(x.Active[:len(x.Active):len(x.Active)], "---\napiVersion: v1alpha1\nkind: WatchdogTimerConfig\ndevice: /dev/watchdog0\n"...)
		}},
		"Declaration": {move: func(_ *testing.T, b *bench) {
			b.change("w-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Node.Labels = map[string]string{"rack": "7"} })
		}},
		"Secrets": {move: func(t *testing.T, b *bench) {
			other, err := pki.NewBundle("v1.13.9")
			if err != nil {
				t.Fatal(err)
			}
			b.bundle = other
		}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newConfigured(t, four[:1], []string{"w-1"})
			look := func() observation {
				m := b.get("w-1")
				e, err := b.conn.open(context.Background(), m)
				b.must(err)
				_, err = e.Observe(context.Background(), m)
				b.must(err)
				return e.observed
			}
			if s := look(); rendersNothing(s) {
				t.Fatal("a machine is taken to agree before it was compared")
			}
			tc.move(t, b)
			s := look()
			if active, known := s.drift.Config.Active.Get(); !known || active != tc.agrees {
				t.Errorf("agrees: %t (known: %t), want %t", active, known, tc.agrees)
			}
			if rendersNothing(s) != tc.agrees {
				t.Errorf("rendered nothing: %t, want %t", !tc.agrees, tc.agrees)
			}
		})
	}
}

// rendersNothing reports whether what runs was taken for what should.
func rendersNothing(s observation) bool {
	runs, _ := s.Config.Get()
	return &s.drift.Desired[0] == &runs.Active[0]
}
