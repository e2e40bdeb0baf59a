package guard

import (
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// Whoever is being deleted is not given another hostname any more, so that nobody may be told to declare one for it.
func TestHostnameAdviceSkipsDeletingMachine(t *testing.T) {
	m := facts.Machine{Name: "w-1", Nodename: "host", SameNodename: []string{"w-2", "w-3"}, Node: facts.Unknown[facts.Node]("it is shared")}
	for deleting, want := range map[bool]string{false: "Give one of them a different spec", true: "Give w-2 and w-3 a different spec"} {
		m.Deleting = deleting
		if got := NodeUnknown(m); !strings.Contains(got, want) {
			t.Errorf("deleting %v: got %q, want %q", deleting, got, want)
		}
	}
}
