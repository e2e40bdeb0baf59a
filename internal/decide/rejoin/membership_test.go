package rejoin

import (
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

func TestNodeName(t *testing.T) {
	for want, m := range map[string]facts.Machine{
		"":         {},
		"recorded": {Nodename: "recorded", LeftoverNodes: []string{"other"}},
		"leftover": {LeftoverNodes: []string{"leftover"}},
	} {
		if got := NodeName(facts.Cluster{Bootstrapped: "uuid"}, m); got != want {
			t.Errorf("NodeName(): got %q, want %q", got, want)
		}
		if got := NodeName(facts.Cluster{}, m); got != "" {
			t.Errorf("NodeName() before the bootstrap: got %q, whose taint would wait for an API that does not exist", got)
		}
	}
}
