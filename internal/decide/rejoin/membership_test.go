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
		if got := NodeName(m); got != want {
			t.Errorf("NodeName(): got %q, want %q", got, want)
		}
	}
}
