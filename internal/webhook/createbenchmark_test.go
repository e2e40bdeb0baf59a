package webhook

import (
	"fmt"
	"testing"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// BenchmarkCreateMachines creates machines sequentially. The time per machine must not grow with the number of machines.
func BenchmarkCreateMachines(b *testing.B) {
	if err := api.Create(b.Context(), newCluster("default", "prod", 3)); err != nil {
		b.Fatal(err)
	}
	n := 0
	declare := func(b *testing.B) {
		b.Helper()
		n++
		err := api.Create(b.Context(), newMachine("default", fmt.Sprintf("m-%d", n), worker, func(m *v1alpha1.TalosMachine) {
			m.Spec.ForProvider.Hostname = fmt.Sprintf("worker-%d", n)
		}))
		if err != nil {
			b.Fatal(err)
		}
	}
	for _, there := range []int{100, 1000, 10000} {
		b.Run(fmt.Sprint(there), func(b *testing.B) {
			for n < there {
				declare(b)
			}
			for b.Loop() {
				declare(b)
			}
		})
	}
}
