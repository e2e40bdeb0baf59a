package approval

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var (
	one    = Machine{Name: "cp-1", Cluster: "prod", Role: "controlplane", Address: "192.0.2.11"}
	moved  = Machine{Name: "cp-1", Cluster: "prod", Role: "controlplane", Address: "198.51.100.66"}
	second = Machine{Name: "cp-2", Cluster: "prod", Role: "controlplane", Address: "192.0.2.12"}
)

func TestEvaluate(t *testing.T) {
	type answer struct {
		Verdict Verdict
		Machine Machine
	}
	admitted := answer{Verdict: Admitted}
	never := func(Machine, string) bool { return false }
	only := func(said Machine, but ...string) func(Machine, string) bool {
		return func(m Machine, field string) bool { return m == said && !slices.Contains(but, field) }
	}
	with := func(change func(*Machine)) Machine {
		m := one
		change(&m)
		return m
	}
	unresolved := with(func(m *Machine) { m.Cluster = "" })
	leased := with(func(m *Machine) { m.MaintenanceAddress = "198.51.100.66" })
	cases := map[string]struct {
		reason string
		write  Write
		want   answer
	}{
		"NothingApproved": {
			reason: "Who approves nothing needs no right.",
			write:  Write{Origin: Direct}, want: admitted,
		},
		"Create": {
			reason: "An approval needs the right.",
			write:  Write{Origin: Direct, After: []Machine{one}}, want: answer{Unauthorized, one},
		},
		"CreateEntitled": {
			reason: "Who has the right may approve.",
			write:  Write{Origin: Direct, After: []Machine{one}, Authorized: true}, want: admitted,
		},
		"Unchanged": {
			reason: "A document may be edited otherwise without the right.",
			write:  Write{Origin: Direct, Before: []Machine{one, second}, After: []Machine{second, one}}, want: admitted,
		},
		"Dropped": {
			reason: "What is approved no more is not approved anew.",
			write:  Write{Origin: Direct, Before: []Machine{one, second}, After: []Machine{one}}, want: admitted,
		},
		"SecondApproved": {
			reason: "The refusal names the machine that is new.",
			write:  Write{Origin: Direct, Before: []Machine{one}, After: []Machine{one, second}}, want: answer{Unauthorized, second},
		},
		"Moved": {
			reason: "What was approved is a machine, not a name.",
			write:  Write{Origin: Direct, Before: []Machine{one}, After: []Machine{moved}}, want: answer{Unauthorized, moved},
		},
		"Swapped": {
			reason: "Two approved machines that swap their addresses are two others.",
			write: Write{
				Origin: Direct,
				Before: []Machine{one, second},
				After: []Machine{
					with(func(m *Machine) { m.Address = second.Address }),
					{Name: "cp-2", Cluster: "prod", Role: "controlplane", Address: one.Address},
				},
			},
			want: answer{Unauthorized, with(func(m *Machine) { m.Address = second.Address })},
		},
		"UUID": {
			reason: "Without its pin an approval would hold for any machine at the address.",
			write: Write{
				Origin: Direct,
				Before: []Machine{with(func(m *Machine) { m.UUID = "a" })},
				After:  []Machine{one},
			},
			want: answer{Unauthorized, one},
		},
		"Fingerprint": {
			reason: "The same holds for the certificate.",
			write: Write{
				Origin: Direct,
				Before: []Machine{with(func(m *Machine) { m.MaintenanceFingerprint = "a" })},
				After:  []Machine{one},
			},
			want: answer{Unauthorized, one},
		},
		"Role": {
			reason: "A control plane gets more keys than a worker.",
			write: Write{
				Origin: Direct,
				Before: []Machine{with(func(m *Machine) { m.Role = "worker" })},
				After:  []Machine{one},
			},
			want: answer{Unauthorized, one},
		},
		"OtherCluster": {
			reason: "The keys of another cluster were not approved.",
			write: Write{
				Origin: Direct,
				Before: []Machine{with(func(m *Machine) { m.Cluster = "test" })},
				After:  []Machine{one},
			},
			want: answer{Unauthorized, one},
		},
		"Resolved": {
			reason: "The provider writes the name that a selector found, and has no right to approve.",
			write:  Write{Origin: Direct, Before: []Machine{unresolved}, After: []Machine{one}}, want: admitted,
		},
		"Carried": {
			reason: "What a topology says was judged where a person wrote it.",
			write:  Write{Origin: Topology, After: []Machine{one}, Authorized: true, IsApplied: only(one)}, want: admitted,
		},
		"CarriedElsewhere": {
			reason: "An approval that a person gave to one address must not be merged with the address of a topology.",
			write: Write{
				Origin:     Topology,
				Before:     []Machine{one},
				After:      []Machine{moved},
				Authorized: true,
				IsApplied:  never,
			},
			want: answer{NotInTopology, moved},
		},
		"MaintenanceAddressOfTopology": {
			reason: "A topology can approve the maintenance address that it specifies.",
			write: Write{
				Origin: Topology, After: []Machine{leased}, Authorized: true, IsApplied: only(leased),
			},
			want: admitted,
		},
		"MaintenanceAddressOfAnotherWriter": {
			reason: "The approval of a topology must not be merged with a maintenance address that a tenant has set.",
			write:  Write{Origin: Topology, After: []Machine{leased}, Authorized: true, IsApplied: only(leased, "maintenanceAddress")},
			want:   answer{ForeignMaintenanceAddress, leased},
		},
		"ForgedTopology": {
			reason: "Whoever only claims to be Crossplane has no right of its own.",
			write:  Write{Origin: Topology, After: []Machine{one}, IsApplied: only(one)}, want: answer{Unauthorized, one},
		},
		"Composed": {
			reason: "Crossplane may do everything, so its right says nothing of the person behind it.",
			write:  Write{Origin: Composition, After: []Machine{one}, Authorized: true, IsApplied: only(one)}, want: answer{Composed, one},
		},
		"ComposedUnchanged": {
			reason: "What somebody with the right has approved stays so while Crossplane goes on to compose it.",
			write:  Write{Origin: Composition, Before: []Machine{one}, After: []Machine{one}, Authorized: true, IsApplied: never}, want: admitted,
		},
		"UnknownOrigin": {
			reason: "Unknown refuses.",
			write:  Write{After: []Machine{one}, Authorized: true}, want: answer{Composed, one},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			v, m := Evaluate(tc.write)
			if diff := cmp.Diff(tc.want, answer{v, m}); diff != "" {
				t.Errorf("\n%s\nJudge(...): -want, +got:\n%s", tc.reason, diff)
			}
		})
	}
}

func TestDifferenceCoversEveryField(t *testing.T) {
	for i := range reflect.TypeFor[Identity]().NumField() {
		changed, want := Identity{}, reflect.TypeFor[Identity]().Field(i).Name
		reflect.ValueOf(&changed).Elem().Field(i).SetString("value")
		if field, own, other := changed.Difference(Identity{}); !strings.EqualFold(field, want) || own != "value" || other != "" {
			t.Errorf("%s: got %q, %q, %q", want, field, own, other)
		}
		if field, _, _ := changed.Difference(changed); field != "" {
			t.Errorf("%s: equal identities differ in %s", want, field)
		}
	}
}

func TestSite(t *testing.T) {
	near := Machine{Name: "a", Address: "192.0.2.1"}
	far := near
	far.Site = "edge"
	w := Write{
		Before:    []Machine{near},
		After:     []Machine{far},
		Origin:    Topology,
		IsApplied: func(_ Machine, f string) bool { return f != "site" },
	}
	if got, _ := Evaluate(w); got != Unauthorized || w.MayExtend() {
		t.Errorf("a tenant moves an approval to another site: %v", got)
	}
	w.Authorized = true
	if got, _ := Evaluate(w); got != ForeignSite || !w.MayExtend() {
		t.Errorf("a topology approves a site that it has not set: %v", got)
	}
	if w.Origin = Composition; w.MayExtend() {
		t.Error("a Composition may change a site")
	}
}
