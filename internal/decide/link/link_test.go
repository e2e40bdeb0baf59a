package link

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

func TestCheck(t *testing.T) {
	type links = []facts.LinkSpec
	own, other := netip.MustParseAddr("192.0.2.11"), netip.MustParseAddr("192.0.2.10")
	dhcp := func(name string) facts.LinkSpec { return facts.LinkSpec{Name: name, HasDHCP: true} }
	over := func(name string, parents ...string) facts.LinkSpec {
		return facts.LinkSpec{Name: name, IsCreated: true, Parents: parents}
	}
	m := Machine{Address: own, Names: []string{"lo", "enp1s0", "enp2s0"}, Summary: "enp1s0, enp2s0", Matches: map[string][]string{
		"one": {"enp1s0"}, "same": {"enp1s0"}, "two": {"enp1s0", "enp2s0"}, "net%d": {"enp1s0", "enp2s0"}, "none": nil,
	}}
	for name, tc := range map[string]struct {
		links       links
		aliases     []facts.LinkAlias
		defaultDHCP bool
		want        string
	}{
		"NoSettings":       {defaultDHCP: true},
		"Absent":           {links: links{dhcp("eth0")}, want: "unreachable, because its configuration names a link that"},
		"Harmless":         {links: links{dhcp("eth0"), dhcp("enp1s0")}},
		"HarmlessWithDHCP": {links: links{dhcp("eth0")}, defaultDHCP: true},
		"OnlyInternal":     {links: links{over("dummy0"), dhcp("dummy0"), dhcp("lo"), {Name: "enp1s0"}, dhcp("eth0")}, want: "unreachable"},
		"OwnAddress":       {links: links{{Name: "eth0", Addresses: []netip.Addr{own}}}, defaultDHCP: true, want: "its address 192.0.2.11"},
		"VirtualIP":        {links: links{{Name: "eth0", VirtualIP: other}}, defaultDHCP: true, want: "virtual IP 192.0.2.10"},
		"OnlyStorage":      {links: links{dhcp("eth0"), {Name: "enp2s0", Addresses: []netip.Addr{other}}}, want: "unreachable"},
		"Alternatives": {links: links{
			{Name: "eth0", Addresses: []netip.Addr{own}, VirtualIP: other}, {Name: "enp1s0", Addresses: []netip.Addr{own}, VirtualIP: other},
		}},
		"DegradedBond":   {links: links{over("bond0", "eth0", "enp2s0"), over("bond0.7", "bond0"), dhcp("bond0.7")}},
		"EmptyBond":      {links: links{over("bond0.7", "bond0"), over("bond0", "eth0", "eth1"), dhcp("bond0.7")}, want: ": eth0, eth1."},
		"Cycle":          {links: links{over("a", "b"), over("b", "a"), dhcp("a")}, want: "unreachable"},
		"Alias":          {links: links{dhcp("one")}, aliases: []facts.LinkAlias{{Name: "one"}}},
		"AmbiguousAlias": {links: links{dhcp("two")}, aliases: []facts.LinkAlias{{Name: "two"}}, want: "two (its selector matches 2 links)"},
		"SecondAlias":    {links: links{dhcp("same")}, aliases: []facts.LinkAlias{{Name: "one"}, {Name: "same"}}, want: "same"},
		"Pattern":        {links: links{dhcp("net1")}, aliases: []facts.LinkAlias{{Name: "net%d"}}},
		"BeyondPattern":  {links: links{dhcp("net2")}, aliases: []facts.LinkAlias{{Name: "net%d"}}, want: "net2"},
		"DeviceSelector": {links: links{dhcp("two")}, aliases: []facts.LinkAlias{{Name: "two", IsDeviceSelector: true}}},
		"NoDevice":       {links: links{dhcp("none")}, aliases: []facts.LinkAlias{{Name: "none", IsDeviceSelector: true}}, want: "matches 0"},
	} {
		err := Check(facts.Network{Links: tc.links, Aliases: tc.aliases, HasDefaultDHCP: tc.defaultDHCP}, m)
		if (err == nil) != (tc.want == "") || (err != nil && !strings.Contains(err.Error(), tc.want)) {
			t.Errorf("%s: got %v, want %q", name, err, tc.want)
		}
	}
}
