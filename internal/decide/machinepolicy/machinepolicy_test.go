package machinepolicy

import (
	"net/netip"
	"strings"
	"testing"
)

func TestCheck(t *testing.T) {
	ranges := Policy{Name: "default", Addresses: []string{"192.0.2.0/24", "2001:db8::/64"}}
	cases := map[string]struct {
		reason   string
		policies []Policy
		machine  Machine
		says     []string // none: allowed
	}{
		"NoPolicy": {reason: "A site that says nothing allows any machine.", machine: Machine{Address: "cp-1.example.org:50001", Port: 50001}},
		"Within": {
			reason:   "An address in a range is allowed.",
			policies: []Policy{ranges},
			machine:  Machine{Address: "192.0.2.11", IP: netip.MustParseAddr("192.0.2.11"), Port: 50000},
		},
		"WithinPort": {
			reason:   "So it is with the port of the Talos API.",
			policies: []Policy{ranges},
			machine:  Machine{Address: "192.0.2.11:50000", IP: netip.MustParseAddr("192.0.2.11"), Port: 50000},
		},
		"Within6": {
			reason:   "IPv6 has ranges too.",
			policies: []Policy{ranges},
			machine:  Machine{Address: "2001:db8::11", IP: netip.MustParseAddr("2001:db8::11"), Port: 50000},
		},
		"Within6Port": {
			reason:   "Brackets belong to the port.",
			policies: []Policy{ranges},
			machine:  Machine{Address: "[2001:db8::11]:50000", IP: netip.MustParseAddr("2001:db8::11"), Port: 50000},
		},
		"Outside": {
			reason:   "Any other address is refused, with the ranges.",
			policies: []Policy{ranges},
			machine:  Machine{Address: "198.51.100.66", IP: netip.MustParseAddr("198.51.100.66"), Port: 50000},
			says:     []string{`"198.51.100.66"`, "192.0.2.0/24, 2001:db8::/64", "Set an allowed address", `ClusterProviderConfig "default"`},
		},
		"Zone": {
			reason:   "An address with a zone is on another link.",
			policies: []Policy{ranges},
			machine:  Machine{Address: "2001:db8::11%eth0", IP: netip.MustParseAddr("2001:db8::11%eth0"), Port: 50000},
			says:     []string{"outside the allowed ranges"},
		},
		"HostName": {
			reason:   "Who owns a name says where it leads.",
			policies: []Policy{ranges},
			machine:  Machine{Address: "cp-1.example.org", Port: 50000},
			says:     []string{"is not an IP address"},
		},
		"Nothing": {reason: "An empty address is none.", policies: []Policy{ranges}, says: []string{"is not an IP address"}},
		"BrokenRange": {
			reason:   "A range that cannot be read allows nothing.",
			policies: []Policy{{Addresses: []string{"192.0.2.0"}}},
			machine:  Machine{Address: "192.0.2.11", IP: netip.MustParseAddr("192.0.2.11"), Port: 50000},
			says:     []string{"outside the allowed ranges"},
		},
		"OtherPort": {
			reason:   "Without ports only that of the Talos API is allowed.",
			policies: []Policy{ranges},
			machine:  Machine{Address: "192.0.2.11:8443", IP: netip.MustParseAddr("192.0.2.11"), Port: 8443},
			says:     []string{"port 8443", "Allowed ports: 50000"},
		},
		"Ports": {
			reason:   "A site may name others.",
			policies: []Policy{{Ports: []int32{50000, 50001}}},
			machine:  Machine{Address: "cp-1.example.org:50001", Port: 50001},
		},
		"PortsRefused": {
			reason:   "Those replace the default.",
			policies: []Policy{{Ports: []int32{50001, 50002}}},
			machine:  Machine{Address: "cp-1.example.org", Port: 50000},
			says:     []string{"50001, 50002"},
		},
		"NoUUID": {
			reason:   "A pin may be demanded.",
			policies: []Policy{{UUID: true}},
			machine:  Machine{Address: "192.0.2.11", IP: netip.MustParseAddr("192.0.2.11"), Port: 50000, Fingerprint: "x"},
			says:     []string{"spec.forProvider.uuid is required"},
		},
		"UUID": {
			reason:   "Then it is enough.",
			policies: []Policy{{UUID: true}},
			machine:  Machine{Address: "192.0.2.11", IP: netip.MustParseAddr("192.0.2.11"), Port: 50000, UUID: "x"},
		},
		"NoFingerprint": {
			reason:   "So may the other.",
			policies: []Policy{{Fingerprint: true}},
			machine:  Machine{Address: "192.0.2.11", IP: netip.MustParseAddr("192.0.2.11"), Port: 50000, UUID: "x"},
			says:     []string{"maintenanceFingerprint is required"},
		},
		"Second": {
			reason:   "Every policy holds.",
			policies: []Policy{ranges, {Name: "strict", UUID: true}},
			machine:  Machine{Address: "192.0.2.11", IP: netip.MustParseAddr("192.0.2.11"), Port: 50000},
			says:     []string{"uuid is required", `ClusterProviderConfig "strict"`},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			v := Check(tc.policies, tc.machine)
			if (v == nil) != (len(tc.says) == 0) {
				t.Fatalf("%s\nCheck(...) = %v", tc.reason, v)
			}
			for _, s := range tc.says {
				if !strings.Contains(v.Error(), s) {
					t.Errorf("%s\nthe refusal does not say %q: %s", tc.reason, s, v.Error())
				}
			}
		})
	}
}
