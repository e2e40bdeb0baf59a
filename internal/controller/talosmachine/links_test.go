package talosmachine

import (
	"strings"
	"testing"
)

func TestFirstConfigNeedsItsLinks(t *testing.T) {
	const (
		document = "\n---\n{apiVersion: v1alpha1, kind: "
		onAlias  = document + "DHCPv4Config, name: net0}" + document + "LinkAliasConfig, name: net0, selector: {match: "
	)
	legacy := func(entry string) string { return "machine: {network: {interfaces: [{" + entry + "}]}}" }
	for name, tc := range map[string]struct{ patch, refusal string }{
		"Name":          {patch: document + "DHCPv4Config, name: enp1s0}"},
		"WrongName":     {document + "LinkConfig, name: eth0, mtu: 9000}", "does not have: eth0. Its links are: enp1s0 (00:00:5e:00:53:01)"},
		"Alias":         {patch: onAlias + `'mac(link.hardware_addr) == "00:00:5e:00:53:01"'}}`},
		"AliasOfAny":    {patch: onAlias + "true}}"},
		"UnusedAlias":   {onAlias + `'link.driver == "e1000"'}}`, "net0 (its selector matches 0 links)"},
		"VLAN":          {document + "VLANConfig, name: v7, vlanID: 7, parent: eth0, addresses: [{address: 192.0.2.7/24}]}", ": eth0."},
		"Bond":          {document + "BondConfig, name: bond0, bondMode: active-backup, links: [eth0, eth1]}", ": eth0, eth1."},
		"LegacyUnused":  {patch: legacy("interface: eth0, dhcp: true")},
		"LegacyAddress": {legacy("interface: eth0, vlans: [{vlanId: 7, addresses: [ADDRESS/24]}]"), "would not get its address"},
		"Selector":      {patch: legacy("deviceSelector: {physical: true, driver: i*, hardwareAddr: '00:00:5e:*'}, addresses: [ADDRESS/24]")},
		"UpperCase":     {legacy("deviceSelector: {hardwareAddr: '00:00:5E:*'}, addresses: [ADDRESS/24]"), "matches 0"},
		"WrongSelector": {legacy("deviceSelector: {pciID: '8086:*', busPath: '0*', permanentAddr: '*'}, addresses: [ADDRESS/24]"), "matches 0"},
	} {
		t.Run(name, func(t *testing.T) {
			b, x := newBlank(t)
			b.patchMachine("w-1", strings.ReplaceAll(strings.TrimPrefix(tc.patch, "\n---\n"), "ADDRESS", x.Address))
			b.wantFirstConfig(x, tc.refusal)
		})
	}
}
