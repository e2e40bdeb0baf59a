package machinepolicy

import (
	"net/netip"
	"strings"
	"testing"
)

func TestCheckMaintenanceAddress(t *testing.T) {
	at := func(ip string) Machine { return Machine{Address: ip, IP: netip.MustParseAddr(ip), Port: 50000} }
	for ip, isRefused := range map[string]bool{"192.0.2.12": false, "198.51.100.7": true} {
		m, maintenance := at("192.0.2.11"), at(ip)
		m.Maintenance = &maintenance
		v := Check([]Policy{{Addresses: []string{"192.0.2.0/24"}}}, m)
		if (v != nil) != isRefused || (isRefused && !strings.Contains(v.Message, "spec.forProvider.maintenanceAddress")) {
			t.Errorf("%s: got %v, want refusal %t", ip, v, isRefused)
		}
	}
}
