package identity

import (
	"fmt"
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

func claim(name, pin string) Claim {
	return Claim{
		Namespace:  "a",
		Name:       name,
		Address:    name,
		UUID:       "u",
		Qualified:  "u" + pin,
		Confirmed:  [2]string{"U"},
		Pin:        pin,
		IsApproved: true,
	}
}

func TestClaims(t *testing.T) {
	members := func(other, own *Claim, observed string) {
		own.IsEstablished, own.Confirmed[1] = true, "u"
		other.IsEstablished, other.Confirmed[1], other.Namespace = true, observed, "b"
	}
	for name, tc := range map[string]struct {
		change func(other, own *Claim)
		// want has the results of Conflicts, Blocks and SharesUUID.
		want string
	}{
		"SameUUID": {func(_, _ *Claim) {}, "true true true"},
		"TakenLease": {func(other, own *Claim) {
			other.Address, other.UUID, other.Qualified, other.IsEstablished = own.Address, "v", "v", true
			own.IsEstablished, own.HasMoved = true, true
		}, "false false false"},
		"Itself":                {func(other, own *Claim) { *other = *own }, "false false false"},
		"Removed":               {func(other, _ *Claim) { other.IsRemoved = true }, "false false false"},
		"OnlyAddress":           {func(other, own *Claim) { other.UUID, other.Address = "", own.Address }, "true true false"},
		"Newcomer":              {func(_, own *Claim) { own.IsEstablished = true }, "true false true"},
		"Unapproved":            {func(other, _ *Claim) { other.IsApproved = false }, "false false true"},
		"UnconfirmedElsewhere":  {func(other, _ *Claim) { other.Namespace, other.Confirmed = "b", [2]string{} }, "false false false"},
		"ForgedMemberElsewhere": {func(other, own *Claim) { members(other, own, "") }, "true false true"},
		"MovedMemberElsewhere": {func(other, own *Claim) {
			members(other, own, "v")
			other.UUID, other.Address = "v", own.Address
		}, "true false false"},
		"SameMemberElsewhere": {func(other, own *Claim) { members(other, own, "u") }, "true true true"},
		"BothPinned":          {func(other, own *Claim) { *other, *own = claim("other", "x"), claim("own", "y") }, "false false true"},
		"OnePinned":           {func(other, own *Claim) { *other, own.Observed = claim("other", "x"), []string{"y"} }, "false true true"},
		"TwoCardsOfOneMachine": {func(other, own *Claim) {
			*other, *own = claim("other", "x"), claim("own", "y")
			other.Observed = []string{"x", "y"}
		}, "true true false"},
	} {
		other, own := claim("other", ""), claim("own", "")
		if tc.change(&other, &own); fmt.Sprint(other.Conflicts(own), other.Blocks(own), other.SharesUUID(own)) != tc.want {
			t.Errorf("%s: got %t %t %t, want %s", name, other.Conflicts(own), other.Blocks(own), other.SharesUUID(own), tc.want)
		}
	}
}

func TestIndexPrefersApprovedClaim(t *testing.T) {
	unapproved, x := claim("first", ""), Index{}
	unapproved.IsApproved = false
	x.Add(&unapproved)
	x.Add(new(claim("second", "x")))
	offer := Claim{Namespace: "a", UUID: "u"}
	if got := fmt.Sprint(x.ClaimedBy(offer), x.IsSharedUUID(offer), x.ClaimedBy(Claim{Address: "free"})); got != "a/secondtrue" {
		t.Errorf("got %q", got)
	}
}

func TestAddUnique(t *testing.T) {
	for want, c := range map[string]Claim{
		"address": {Address: "first"}, "uuid": {Address: "b", UUID: "u"}, "hardwareAddress": {Address: "b", Pin: "x"}, "": claim("b", "y"),
	} {
		x := Index{}
		x.AddUnique(new(claim("first", "x")))
		if other, field := x.AddUnique(&c); field != want || (other == "first") != (want != "") {
			t.Errorf("got %q of %q, want %q", field, other, want)
		}
	}
	if other, _ := (Index{}).AddUnique(&Claim{Address: "a"}); other != "" {
		t.Errorf("the first claim is a duplicate of %q", other)
	}
}

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

func TestCheck(t *testing.T) {
	for want, s := range map[string]Sighting{"": {UUID: "u"}, "is v instead of u": {UUID: "v"}, "address x": {UUID: "u", LacksPin: true}} {
		expectError(t, Pins{UUID: "u", Hardware: "x"}.Check(s), want)
	}
}

func TestNextPin(t *testing.T) {
	recorded := []string{"x"}
	lookalike := Sighting{Qualified: "u", IsInMaintenance: true, Hardware: facts.Of([]string{"y"})}
	for name, tc := range map[string]struct {
		pins Pins
		seen Sighting
		// want has the results of NextPin and IsFirst.
		want string
	}{
		"NothingRecorded": {Pins{}, Sighting{Qualified: "u"}, "false true"},
		"InSpec":          {Pins{Recorded: recorded, IsHardwareInSpec: true}, Sighting{}, "false false"},
		"Ordinary":        {Pins{Recorded: recorded}, Sighting{}, "xtrue false"},
		"Placeholder":     {Pins{Recorded: recorded, IsPlaceholder: true}, Sighting{}, "xfalse false"},
		"Lease":           {Pins{Recorded: recorded, HasMaintenanceAddress: true, IsBound: true}, Sighting{}, "xfalse false"},
		"Lookalike":       {Pins{Recorded: recorded, UUID: "u", Claimed: "u"}, lookalike, "xfalse false"},
		"Follows":         {Pins{Recorded: recorded, Hardware: "y"}, Sighting{Hardware: facts.Of(recorded)}, "xfalse false"},
		"NotRecordedYet":  {Pins{Recorded: recorded, Hardware: "x"}, Sighting{}, "false true"},
		"Configured":      {Pins{Recorded: recorded, Hardware: "y", IsBound: true}, Sighting{}, "false false"},
	} {
		if pin, onlyIfShared := tc.pins.NextPin(tc.seen); fmt.Sprint(pin, onlyIfShared, tc.pins.IsFirst(tc.seen)) != tc.want {
			t.Errorf("%s: got %s%t %t, want %s", name, pin, onlyIfShared, tc.pins.IsFirst(tc.seen), tc.want)
		}
	}
}

func TestCheckAdoption(t *testing.T) {
	spec := Membership{"id", "controlplane", "cp-1"}
	for want, running := range map[string]Membership{
		"": {"id", "init", "cp-1"}, `ID "other"`: {"other", "controlplane", "cp-1"}, `role is "worker"`: {"id", "worker", "cp-1"},
		"no hostname": {"id", "controlplane", ""}, `hostname is "cp-2"`: {"id", "controlplane", "cp-2"},
	} {
		expectError(t, Pins{}.CheckAdoption(spec, facts.Of(running)), want)
		expectError(t, Pins{UUID: "u"}.CheckAdoption(spec, facts.Of(running)), "")
	}
	expectError(t, Pins{}.CheckAdoption(spec, facts.Unknown[Membership]("denied")), "denied")
	expectError(t, Pins{}.CheckAdoption(Membership{}, facts.Of(Membership{})), "PKI of its cluster is unknown")
}

func TestRecipient(t *testing.T) {
	rendered := Recipient{UID: "1", IsApproved: true, Claimed: "u"}
	for name, tc := range map[string]struct {
		change           func(*Recipient)
		first, unchanged string
	}{
		"Same":       {func(*Recipient) {}, "", ""},
		"Recreated":  {func(r *Recipient) { r.UID = "2" }, "is being deleted", "was modified"},
		"Deleted":    {func(r *Recipient) { r.IsDeleting = true }, "is being deleted", ""},
		"Unapproved": {func(r *Recipient) { r.IsApproved = false }, "not approved", "was modified"},
		"Removed":    {func(r *Recipient) { r.HasRemoval = true }, "its removal", ""},
		"OtherUUID":  {func(r *Recipient) { r.Claimed = "v" }, "must be recorded", ""},
		"Moved":      {func(r *Recipient) { r.MaintenanceAddress = "192.0.2.1" }, "", "was modified"},
	} {
		t.Run(name, func(t *testing.T) {
			now := rendered
			tc.change(&now)
			expectError(t, now.CheckFirst(rendered, "u", false), tc.first)
			expectError(t, now.CheckUnchanged(rendered), tc.unchanged)
		})
	}
	expectError(t, rendered.CheckFirst(rendered, "u", true), "TalosCluster")
}

func TestAt(t *testing.T) {
	if got := fmt.Sprint(At("", "a") == "a", At("x", "a") == At("y", "a"), At("x", "") == ""); got != "true false true" {
		t.Errorf("got %s", got)
	}
}

func TestPinnedBy(t *testing.T) {
	c, x := claim("first", "x"), Index{}
	x.Add(&c)
	if got := x.PinnedBy("a", "x") + x.PinnedBy("a", "y") + x.PinnedBy("b", "x"); got != "a/first" {
		t.Errorf("got %q", got)
	}
	if c.Observed = []string{"x"}; x.PinnedBy("b", "x") == "" {
		t.Error("another namespace may take an observed machine")
	}
}

func TestFollows(t *testing.T) {
	member, own := Pins{UUID: "u", IsBound: true, Recorded: []string{"x"}}, facts.Of([]string{"x"})
	configured, blank := Sighting{UUID: "u", Hardware: own}, Sighting{UUID: "u", Qualified: "u", IsInMaintenance: true, Hardware: own}
	lookalike := blank
	lookalike.Hardware = facts.Of([]string{"y"})
	for name, tc := range map[string]struct {
		pins Pins
		seen Sighting
		role facts.Role
		// want has the results for ByNode, ByScan and Known.
		want string
	}{
		"Worker":          {member, configured, facts.Worker, "true true true"},
		"ControlPlane":    {member, configured, facts.ControlPlane, "false false true"},
		"Reset":           {member, blank, facts.ControlPlane, "false true true"},
		"Lookalike":       {member, lookalike, facts.Worker, "false false false"},
		"UnknownHardware": {member, Sighting{UUID: "u"}, facts.Worker, "false false false"},
		"OtherMachine":    {member, Sighting{UUID: "v", Hardware: own}, facts.Worker, "false false false"},
		"NeverConfigured": {Pins{UUID: "u"}, blank, facts.Worker, "false false false"},
	} {
		follows := func(lead Lead) bool { return tc.pins.Follows(tc.seen, tc.role, lead) }
		if got := fmt.Sprint(follows(ByNode), follows(ByScan), follows(Known)); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}
