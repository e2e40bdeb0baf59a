package rules

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

var own, second = netip.MustParseAddr("192.0.2.11"), netip.MustParseAddr("192.0.2.12")

func plain(name string, address netip.Addr) Machine {
	return Machine{
		Name:         name,
		IsApproved:   true,
		Address:      address,
		TalosVersion: "v1.13.9",
		Variables:    []string{"link"},
		ServiceCIDRs: []netip.Prefix{netip.MustParsePrefix("10.96.0.0/12")}, KubePrismPort: 7445, Hostname: name,
		Network: facts.Network{HasDefaultDHCP: true},
	}
}

func static(addresses ...netip.Addr) facts.Network {
	return facts.Network{Links: []facts.LinkSpec{{Name: "eth0", Addresses: addresses}}}
}

func refers(text, name string) func(*Change) {
	return func(c *Change) { c.References = []facts.Reference{{Patch: "the patch", Text: text, Name: name}} }
}

// unusable gives the desired state a setting that a range of Talos versions cannot use, and then applies the other changes.
func unusable(since, before string, changes ...func(*Change)) func(*Change) {
	return func(c *Change) {
		c.Unusable = []facts.UnusableSetting{{Problem: "it is wrong", Since: since, Before: before}}
		for _, change := range changes {
			change(c)
		}
	}
}

func TestRules(t *testing.T) {
	inside, elsewhere := netip.MustParseAddr("10.100.0.1"), netip.MustParseAddr("198.51.100.1")
	virtual := func(ip netip.Addr) []facts.LinkSpec { return []facts.LinkSpec{{Name: "eth0", VirtualIP: ip}} }
	asBefore := func(c *Change) { c.Previous.Unusable = c.Unusable }
	upgraded := func(c *Change) { c.TalosVersion = "v1.14.0" }
	lower := netip.MustParseAddr("10.20.0.1")
	pinned := func(image, desired string) func(*Change) {
		return func(c *Change) {
			c.PinnedImages, c.KubernetesVersion = []facts.PinnedImage{{Version: image}}, desired
			c.Previous.PinnedImages = c.PinnedImages
		}
	}
	covered := map[string]bool{}
	for name, tc := range map[string]struct {
		change func(*Change)
		// want lists the rule and the result of each finding for the changed machine.
		want string
	}{
		"Nothing":           {func(*Change) {}, ""},
		"Domain":            {func(c *Change) { c.DNSDomain = "example.org" }, "NetworkChange Refused"},
		"DomainBeforeStart": {func(c *Change) { c.DNSDomain, c.IsRunning = "example.org", false }, ""},
		"DomainInRollout":   {func(c *Change) { c.DNSDomain, c.IsUncertain = "example.org", true }, "NetworkChange Warning"},
		"DomainWithSecret":  {func(c *Change) { c.DNSDomain, c.Previous.IsPartial = "example.org", true }, "NetworkChange Warning"},
		"DomainConfirmed":   {func(c *Change) { c.DNSDomain, c.AllowsNetworkChange = "example.org", true }, "NetworkChange Warning"},
		"KubePrismOff":      {func(c *Change) { c.KubePrismPort = 0 }, "KubePrismChange Refused"},
		"KubePrismOn":       {func(c *Change) { c.Previous.KubePrismPort = 0 }, ""},
		"Unreadable":        {func(c *Change) { c.Previous, c.IsUnreadable = nil, true }, "UnknownNetworks Refused"},
		"UnreadableConfirmed": {func(c *Change) {
			c.Previous, c.IsUnreadable, c.AllowsNetworkChange, c.Address = nil, true, true, inside
		}, "UnknownNetworks Warning, AddressInClusterNetwork Warning"},
		"OldTag":              {func(c *Change) { c.Installer, c.TalosVersion = "example.org/installer:v1.13.9", "v1.13.10" }, "InstallerTag Warning"},
		"Endpoint":            {func(c *Change) { c.Endpoint = inside }, "EndpointInClusterNetwork Warning"},
		"IPv6":                {func(c *Change) { c.Address, c.Previous = netip.MustParseAddr("2001:db8::1"), nil }, "AddressFamily Warning"},
		"DualStack":           {func(c *Change) { c.Address, c.Network.Links = netip.MustParseAddr("2001:db8::1"), static(own).Links }, ""},
		"NewDomain":           {func(c *Change) { c.Hostname = "a.example.org" }, ""},
		"DomainInNodeName":    {func(c *Change) { c.Hostname, c.RegistersFQDN = "a.example.org", true }, "HostnameChange Warning"},
		"Template":            {refers("{{ .MachineConfig.Name }}", "MachineConfig"), "UnknownVariable Warning"},
		"OnlyIPv6":            {func(c *Change) { c.Network = facts.Network{Links: []facts.LinkSpec{{HasDHCP: true, IsIPv6Only: true}}} }, "NoAddress Warning"},
		"Literal":             {refers("${link}", "link"), "MissingSubstitute Refused"},
		"Undefined":           {refers("${GATEWAY}", "GATEWAY"), "UnknownVariable Warning"},
		"OtherSyntax":         {refers("$link", "link"), "UnknownVariable Warning"},
		"Dollar":              {refers("$HOME", "HOME"), ""},
		"Inside":              {func(c *Change) { c.Address = inside }, "AddressInClusterNetwork Refused"},
		"InsideAsBefore":      {func(c *Change) { c.Address, c.Previous.Address = inside, inside }, "AddressInClusterNetwork Warning"},
		"InsideImported":      {func(c *Change) { c.Address, c.Previous, c.IsUncertain = inside, nil, true }, "AddressInClusterNetwork Warning"},
		"VirtualIP":           {func(c *Change) { c.Network.Links = virtual(own) }, "AddressIsVirtualIP Refused"},
		"WorkerVirtualIP":     {func(c *Change) { c.Network.Links, c.IsWorker = virtual(elsewhere), true }, "WorkerVirtualIP Warning"},
		"SameLabel":           {func(c *Change) { c.Hostname, c.Previous = "b.example.org", nil }, "DuplicateHostname Refused"},
		"Spare":               {func(c *Change) { c.Hostname, c.Previous, c.IsApproved = "b", nil, false }, ""},
		"InsideWithSecret":    {func(c *Change) { c.Address, c.IsPartial = inside, true }, "AddressInClusterNetwork Warning"},
		"TaintAtRegistration": {func(c *Change) { c.IsWorker, c.HasTaints, c.TalosVersion, c.Previous = true, true, "v1.14.1", nil }, ""},
		"Sample":              {func(c *Change) { c.Hostname, c.IsSample = "b", true }, ""},
		"Renamed":             {func(c *Change) { c.Hostname = "" }, "HostnameChange Warning"},
		"Partition":           {func(c *Change) { c.Previous.Partitions = []string{"LOG"} }, "PartitionChange Blocked"},
		"SamePartition":       {func(c *Change) { c.Partitions, c.Previous.Partitions = []string{"LOG"}, []string{"LOG"} }, ""},
		"EtcdFlag":            {func(c *Change) { c.ExperimentalEtcdArgs, c.TalosVersion = []string{"x"}, "v1.14.1" }, "ExperimentalEtcdArgs Blocked"},
		"Renumbered":          {func(c *Change) { c.Address, c.Network, c.Previous.Network = elsewhere, static(elsewhere), static(own) }, "AddressChange Warning"},
		"RenumberedInSteps": {func(c *Change) {
			c.Address, c.Network, c.Previous.Network = elsewhere, static(elsewhere), static(own, elsewhere)
		}, ""},
		"OnlyMTU":            {func(c *Change) { c.Network = static() }, "NoAddress Warning"},
		"OtherAddress":       {func(c *Change) { c.Network = static(elsewhere) }, "OtherStaticAddress Warning"},
		"SecondLink":         {func(c *Change) { c.Network.Links = static(elsewhere).Links }, ""},
		"AddressOfThePeer":   {func(c *Change) { c.Network = static(own, second) }, "SharedStaticAddress Warning"},
		"Label":              {func(c *Change) { c.IsWorker, c.RestrictedLabels = true, []string{"k8s.io/a"} }, "WorkerNodeMetadata Warning"},
		"Taint":              {func(c *Change) { c.IsWorker, c.HasTaints = true, true }, "WorkerNodeMetadata Warning"},
		"ControlPlaneTaint":  {func(c *Change) { c.HasTaints = true }, ""},
		"Disk":               {func(c *Change) { c.PatchedDisk = "/dev/sdb" }, "PatchedInstallDisk Warning"},
		"Image":              {func(c *Change) { c.PatchesImage = true }, "PatchedInstaller Warning"},
		"InvalidWithSecrets": {func(c *Change) { c.Settings, c.Invalid, c.IsPartial = facts.Settings{}, "typo", true }, "InvalidWithoutPatch Warning"},
		"Unusable":           {unusable("", ""), "UnusableSetting Refused"},
		"UnusableAsBefore":   {unusable("", "", asBefore), "UnusableSetting Warning"},
		"AnotherUnusable": {unusable("", "", asBefore, func(c *Change) {
			c.Unusable = append(c.Unusable, facts.UnusableSetting{Problem: "other"})
		}), "UnusableSetting Refused"},
		"UnusableBeforeUpgrade": {unusable("", "v1.14.0", upgraded, func(c *Change) {
			c.Previous.Unusable = []facts.UnusableSetting{{Problem: "other", Since: "v1.14.0"}}
		}), "UnusableSetting Refused"},
		"Doubtful": {func(c *Change) { c.Doubtful = []string{"it may be wrong"} }, "DoubtfulSetting Warning"},
		"NewEtcdFlag": {func(c *Change) {
			c.ExperimentalEtcdArgs, c.TalosVersion, c.Previous = []string{"x"}, "v1.14.1", nil
		}, "RemovedEtcdArgs Refused"},
		"SameLabelOfMembers": {func(c *Change) { c.Hostname, c.RegistersFQDN, c.Previous = "b.a.org", true, nil }, "DuplicateHostname Refused"},
		"SameLabelOfWorker":  {func(c *Change) { c.Hostname, c.RegistersFQDN, c.Previous, c.IsWorker = "b.a.org", true, nil, true }, ""},
		"RenumberedWorker": {func(c *Change) {
			c.IsWorker, c.Address, c.Network, c.Previous.Network = true, elsewhere, static(elsewhere), static(own)
		}, "AddressChange Warning"},
		"LostEndpoint":  {func(c *Change) { c.Endpoint, c.Previous.Network.Links = elsewhere, virtual(elsewhere) }, "LostEndpoint Warning"},
		"MovedEndpoint": {func(c *Change) { c.Endpoint, c.Previous.Network.Links = second, virtual(elsewhere) }, ""},
		"OtherPort":     {func(c *Change) { c.Endpoint, c.EndpointPort, c.APIPort = own, 6443, 443 }, "EndpointPort Warning"},
		"ProxyPort": {func(c *Change) {
			c.Endpoint, c.EndpointPort, c.APIPort = own, 8443, 6443
			c.Previous.EndpointPort = 8443
		}, ""},
		"LowerAddress":        {func(c *Change) { c.Network = static(own, lower) }, "LowerAddress Warning"},
		"LowerForEtcd":        {func(c *Change) { c.Network, c.SelectsNodeIP = static(own, lower), true }, "LowerAddress Warning"},
		"LowerSelected":       {func(c *Change) { c.Network, c.SelectsNodeIP, c.IsWorker = static(own, lower), true, true }, ""},
		"LowerAsBefore":       {func(c *Change) { c.Network, c.Previous.Network = static(own, lower), static(own, lower) }, ""},
		"NoRoom":              {func(c *Change) { c.SystemDiskVolumes, c.FillsSystemDisk, c.Previous = []string{"u-a"}, true, nil }, "FullSystemDisk Warning"},
		"LateLimit":           {func(c *Change) { c.SystemDiskVolumes, c.Previous.FillsSystemDisk = []string{"u-a"}, true }, "FullSystemDisk Warning"},
		"Room":                {func(c *Change) { c.SystemDiskVolumes = []string{"u-a"} }, ""},
		"Extension":           {func(c *Change) { c.Extensions = []string{"iscsi-tools", "siderolabs/tailscale"} }, "MissingExtensionConfig Warning"},
		"ExtensionSet":        {func(c *Change) { c.Extensions, c.ExtensionServices = []string{"newt"}, []string{"newt"} }, ""},
		"ExtensionWithSecret": {func(c *Change) { c.Extensions, c.IsPartial = []string{"newt"}, true }, ""},
		"Multipath":           {func(c *Change) { c.Extensions = []string{"multipath-tools"} }, ""},
		"NewMultipath":        {func(c *Change) { c.Extensions, c.TalosVersion = []string{"multipath-tools"}, "v1.14.1" }, "MissingExtensionConfig Warning"},
		"AddedMultipath": {func(c *Change) {
			c.Extensions, c.TalosVersion, c.Previous = []string{"multipath-tools"}, "v1.14.1", nil
		}, "MissingExtensionConfig Warning"},
		"KeptExtension": {func(c *Change) { c.KeepsImage, c.Previous.Extensions = true, []string{"newt"} }, "MissingExtensionConfig Warning"},
		"LostSelector": {func(c *Change) {
			c.Network, c.Previous.Network, c.Previous.SelectsNodeIP = static(own, lower), static(own, lower), true
		}, "LowerAddress Warning"},
		"LowerService": {func(c *Change) { c.Network = static(own, inside) }, ""},
		"MovedPort": {func(c *Change) {
			c.Endpoint, c.EndpointPort, c.APIPort, c.Previous.EndpointPort, c.Previous.APIPort = own, 443, 6443, 6443, 6443
		}, "EndpointPort Warning"},
		"SameLabelWithSecret": {func(c *Change) { c.Hostname, c.Previous, c.IsWorker, c.IsPartial = "b.a.org", nil, true, true }, ""},
		"Schematic":           {func(c *Change) { c.DropsSchematic = true }, "DroppedSchematic Warning"},
		"Pinned":              {pinned("v1.35.4", "v1.36.3"), "PinnedImage Warning"},
		"PinnedCurrent":       {pinned("v1.36.3", "v1.36.3"), ""},
		"Digest":              {pinned("", ""), ""},
		"DigestInUpgrade":     {pinned("", "v1.36.3"), "PinnedImage Warning"},
		"BuildTag":            {func(c *Change) { c.Installer = "example.org/installer:v1.13.9-board.4" }, ""},
		"PreRelease":          {func(c *Change) { c.Installer = "example.org/installer:v1.13.9-rc.1" }, "InstallerTag Warning"},
		"UnusableLater":       {unusable("v1.14.0", ""), ""},
		"UnusableInUpgrade":   {unusable("v1.14.0", "", asBefore, upgraded), "UnusableSetting Refused"},
		"UsableInUpgrade":     {unusable("", "v1.14.0", upgraded), ""},
		"UpgradeDeferred":     {unusable("", "v1.14.0", upgraded, func(c *Change) { c.BootVersion = "v1.13.9" }), "UnusableSetting Refused"},
	} {
		c, peer := Change{Machine: plain("a", own), Previous: new(plain("a", own)), IsRunning: true}, Change{Machine: plain("b", second)}
		peer.Network = static(second)
		tc.change(&c)
		var got []string
		for _, f := range Check(c, peer) {
			if covered[f.Rule] = true; f.Machine == c.Name {
				got = append(got, fmt.Sprint(f.Rule, " ", f.Result))
			}
		}
		if strings.Join(got, ", ") != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
	for _, r := range Table {
		if !covered[r.Name] {
			t.Errorf("no case has the rule %s", r.Name)
		}
	}
}

func TestOnlyNewMachinesShareToleratedMistake(t *testing.T) {
	wrong := func(name string) Machine { return plain(name, netip.MustParseAddr("10.100.0.1")) }
	findings := Check(
		Change{Machine: wrong("unchanged"), Previous: new(wrong("unchanged"))},
		Change{Machine: wrong("changed"), Previous: new(plain("changed", own))},
		Change{Machine: wrong("new")},
	)
	var got []Result
	for _, f := range findings {
		got = append(got, f.Result)
	}
	if want := []Result{Warning, Refused, Warning}; !slices.Equal(got, want) {
		t.Errorf("Check(): got %v, want %v", got, want)
	}
}

func TestNewBootProblems(t *testing.T) {
	s := facts.Settings{Unusable: []facts.UnusableSetting{{Problem: "always"}, {Problem: "later", Since: "v1.14.0"}}}
	if got := NewBootProblems(s, "v1.13.9", "v1.14.1"); !slices.Equal(got, []string{"later"}) {
		t.Errorf("got %q, want only the problem that the upgrade adds", got)
	}
}
