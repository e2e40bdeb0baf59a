package facts

import (
	"slices"
	"testing"
)

func TestKnown(t *testing.T) {
	var zero Known[bool]
	cases := map[string]struct {
		reason string
		k      Known[bool]
		value  bool
		known  bool
		why    string
		isTrue bool
	}{
		"Zero":    {reason: "The zero value is unknown, and reports that it was not observed.", k: zero, why: "not observed yet"},
		"Unknown": {reason: "Unknown is not false.", k: Unknown[bool]("connection refused"), why: "connection refused"},
		"False":   {reason: "Known to be false is known.", k: Of(false), known: true},
		"True":    {reason: "Known to be true is true.", k: Of(true), value: true, known: true, isTrue: true},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			value, known := tc.k.Get()
			if value != tc.value || known != tc.known || tc.k.IsKnown() != tc.known {
				t.Errorf("\n%s\nGet() = %t, %t, want %t, %t", tc.reason, value, known, tc.value, tc.known)
			}
			if got := tc.k.Why(); got != tc.why {
				t.Errorf("\n%s\nWhy() = %q, want %q", tc.reason, got, tc.why)
			}
			if got := Is(tc.k, true); got != tc.isTrue {
				t.Errorf("\n%s\nIs(true) = %t, want %t", tc.reason, got, tc.isTrue)
			}
			if got, want := Is(tc.k, false), tc.known && !tc.value; got != want {
				t.Errorf("\n%s\nIs(false) = %t, want %t", tc.reason, got, want)
			}
		})
	}
}

func TestMachine(t *testing.T) {
	c := Cluster{Machines: []Machine{{ID: "a", Name: "one"}, {ID: "b", Name: "two"}}}
	if m, ok := c.Machine("b"); !ok || m.Name != "two" {
		t.Errorf("Machine(b) = %+v, %t", m, ok)
	}
	if m, ok := c.Machine("c"); ok || m.Name != "" {
		t.Errorf("Machine(c) = %+v, %t, want none", m, ok)
	}
}

func TestOwnsCordon(t *testing.T) {
	c := Cluster{Machines: []Machine{{ID: "a"}, {ID: "b"}}}
	reboot := func(uid string) string { return Disruption{Kind: "TalosMachine", UID: uid, Purpose: "reboot"}.String() }
	for signature, want := range map[string]bool{
		reboot("a"):      true,
		reboot("b"):      false, // That one undoes its own.
		reboot("before"): true,  // Nobody else would: the object was restored from a backup.

		// Earlier versions signed with the UID alone.
		"a":      true,
		"b":      false,
		"before": true,
		"":       false, // Somebody else cordoned it.
	} {
		if got := c.OwnsCordon("a", signature); got != want {
			t.Errorf("Signs(a, %q) = %t, want %t", signature, got, want)
		}
	}
}

func TestApprovedControlPlanes(t *testing.T) {
	c := Cluster{Machines: []Machine{
		{Role: ControlPlane, Approved: true},
		{Role: ControlPlane, Approved: true, Deleting: true},
		{Role: ControlPlane, Approved: true, Deleting: true, Removed: true},
		{Role: ControlPlane},
		{Role: Worker, Approved: true},
	}}
	if got := c.ApprovedControlPlanes(); got != 2 {
		t.Errorf("ApprovedControlPlanes() = %d, want 2: one that is being deleted counts until it is gone", got)
	}
}

func TestReadiness(t *testing.T) {
	nodes := map[Readiness]Known[Node]{
		NodeReady: Of(Node{Exists: true, Ready: true}), NodeNotReady: Of(Node{Exists: true, ReportsNotReady: true}),
		NodeUnreachable: Of(Node{Exists: true}), "": Unknown[Node]("no response"),
	}
	meets := map[Readiness][]Readiness{
		NodeReady: {
			NodeReady,
			NodeNotReady,
			NodeUnreachable,
			"",
		},
		NodeNotReady:    {NodeNotReady, NodeUnreachable},
		NodeUnreachable: {NodeUnreachable},
	}
	for want, node := range nodes {
		if got := (Machine{Node: node}).Readiness(); got != want {
			t.Errorf("Readiness() of %+v = %q, want %q", node, got, want)
		}
		for baseline := range nodes {
			if got := want.Meets(baseline); got != slices.Contains(meets[want], baseline) {
				t.Errorf("%q.Meets(%q) = %t", want, baseline, got)
			}
		}
	}
}

func TestNotQueried(t *testing.T) {
	skipped := NotQueried[int]()
	if skipped.IsKnown() || !skipped.WasNotQueried() || Unknown[int](skipped.Why()).WasNotQueried() {
		t.Errorf("a skipped query must be unknown, and must differ from a failed query with the same text: %+v", skipped)
	}
}
