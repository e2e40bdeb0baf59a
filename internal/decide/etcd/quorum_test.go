package etcd

import (
	"fmt"
	"testing"
)

func TestMajority(t *testing.T) {
	// Even numbers tolerate no more than the odd number below: that is why a count may be even only for a while.
	cases := []struct{ voters, majority int }{{0, 1}, {1, 1}, {2, 2}, {3, 2}, {4, 3}, {5, 3}, {6, 4}, {7, 4}}
	for _, tc := range cases {
		if got := Majority(tc.voters); got != tc.majority {
			t.Errorf("Majority(%d) = %d, want %d", tc.voters, got, tc.majority)
		}
		for up := range tc.voters + 1 {
			if got, want := HasQuorum(up, tc.voters), tc.voters > 0 && 2*up > tc.voters; got != want {
				t.Errorf("HasQuorum(%d, %d) = %t, want %t", up, tc.voters, got, want)
			}
		}
	}
}

// Two majorities always share a voter: without it two halves of a cluster could decide differently.
func TestMajoritiesOverlap(t *testing.T) {
	for n := 1; n < 100; n++ {
		if 2*Majority(n) <= n {
			t.Errorf("two majorities of %d voters need not meet", n)
		}
	}
}

func TestEvenCountAdvice(t *testing.T) {
	for approved := 2; approved < 8; approved += 2 {
		want := fmt.Sprintf("Remove a control plane to scale down, or approve another one to scale up. "+
			"Scaling down requires spec.forProvider.controlPlane.count of the TalosCluster to be less than %d", approved)
		if got := EvenCountAdvice(approved); got != want {
			t.Errorf("%d approved: %q, want %q", approved, got, want)
		}
	}
}

func TestStripPort(t *testing.T) {
	cases := map[string]string{
		"192.0.2.1":          "192.0.2.1",
		"192.0.2.1:50000":    "192.0.2.1",
		"cp-1.example:50001": "cp-1.example",
		"2001:db8::1":        "2001:db8::1",
		"[2001:db8::1]:5000": "2001:db8::1",
		"[2001:db8::1]":      "2001:db8::1",
		"[2001:db8::1":       "[2001:db8::1",
	}
	for address, want := range cases {
		if got := stripPort(address); got != want {
			t.Errorf("host(%q) = %q, want %q", address, got, want)
		}
	}
}
