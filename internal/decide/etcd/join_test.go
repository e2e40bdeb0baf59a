package etcd_test

import (
	"slices"
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/test/fixture"
)

func TestJoinBlockers(t *testing.T) {
	for machines, want := range map[string][]string{
		"cp-2 voter\ncp-3 voter\ncp-4":               nil,
		"cp-2 voter\ncp-3 voter silent\ncp-4":        {"cp-3"},
		"cp-2 voter sick\ncp-3 voter\ncp-4":          {"cp-2"},
		"cp-2 voter\ncp-3 learner silent\ncp-4":      nil,
		"cp-2 voter\ncp-3 voter silent\ncp-4 voter":  nil,
		"cp-2 voter\ncp-3 voter silent\ncp-4 worker": nil,
	} {
		f, err := fixture.Parse("prod\ncp-1 voter leader\n" + machines)
		if err != nil {
			t.Fatal(err)
		}
		if got := etcd.JoinBlockers(f, f.Machines[3]); !slices.Equal(got, want) {
			t.Errorf("JoinBlockers() = %q, want %q, for:\n%s", got, want, machines)
		}
	}
}
