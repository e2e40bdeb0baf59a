package ichorctl

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

// TestNarrowTerminal checks that text and table cells are wrapped, and that no value is lost.
func TestNarrowTerminal(t *testing.T) {
	p := &printer{width: 30}
	p.wrap("  ", "Bring the control planes back that do not answer.")
	p.table("  ", [][]cell{
		{{"├─ cp-1", plain}, {"running", green}, {"v1.13.9", plain}, {"leader", plain}},
		{{"└─ control-plane-2", plain}, {"unknown", red}, {"v1.13.9", plain}, {"unhealthy", plain}},
	})
	p.table("  ", [][]cell{{{"etcd", faint}, {"healthy", plain}}, {{"paused", faint}, {"until the storage migration is done", plain}}})
	want := `  Bring the control planes
  back that do not answer.
  ├─ cp-1             running
      v1.13.9 leader
  └─ control-plane-2  unknown
      v1.13.9 unhealthy
  etcd    healthy
  paused  until the storage
          migration is done
`
	if diff := cmp.Diff(want, p.String()); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	for line := range strings.Lines(p.String()) {
		if n := utf8.RuneCountInString(strings.TrimRight(line, "\n")); n > 30 {
			t.Errorf("%d characters in %q", n, line)
		}
	}
}

func TestManyVMs(t *testing.T) {
	c := view.Cluster{VMs: []view.VM{{Machine: "cp-1", HasMachine: true, State: "Running"}}}
	for i := range 20 {
		c.VMs = append(c.VMs, view.VM{Machine: fmt.Sprint("w-", i), Pool: "w", HasMachine: true, State: "Running", Outdated: i == 0})
	}
	for isWide, want := range map[bool]int{false: 2, true: 21} {
		p := &printer{width: 120, isWide: isWide}
		p.vms(c)
		if out := p.String(); strings.Count(out, "Running") != want || strings.Contains(out, "19 worker VMs not shown") == isWide {
			t.Errorf("wide = %t: want %d VMs in:\n%s", isWide, want, out)
		}
	}
}
