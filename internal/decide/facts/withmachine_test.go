package facts

import "testing"

func TestWithMachineLeavesTheOriginal(t *testing.T) {
	f := Cluster{Machines: []Machine{{ID: "a"}, {ID: "b"}}}
	got := f.WithMachine("b", func(m *Machine) { m.Approved = true })
	if got.Machines[0].Approved || !got.Machines[1].Approved || f.Machines[1].Approved {
		t.Errorf("got %+v from %+v", got.Machines, f.Machines)
	}
}
