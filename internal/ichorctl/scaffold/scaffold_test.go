package scaffold

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/imagefactory"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// A box is a blank machine that answers with what it was given.
type box struct {
	uuid, stage string
	disks       []talos.Disk
	macs        []string
	image       talos.Image
	err         error
}

func (b box) Status(context.Context) (talos.Status, error) {
	return talos.Status{Stage: b.stage}, b.err
}
func (b box) System(context.Context) (talos.System, error) { return talos.System{UUID: b.uuid}, nil }
func (b box) Version(context.Context) (string, error) {
	return "", errors.New("the version cannot be read")
}
func (b box) HardwareAddresses(context.Context) ([]string, error) { return b.macs, nil }
func (b box) Image(context.Context) (talos.Image, error)          { return b.image, nil }
func (b box) Disks(context.Context) ([]talos.Disk, error)         { return b.disks, nil }
func (b box) Links(context.Context) ([]talos.Link, error)         { return nil, nil }

var disk = talos.Disk{Device: "/dev/sda", Bytes: 20 << 30}

func TestDiscover(t *testing.T) {
	boxes := map[string]box{
		"a": {uuid: "1", stage: stageMaintenance, disks: []talos.Disk{disk}},
		"b": {uuid: "1", stage: stageMaintenance, disks: []talos.Disk{disk}},
		"c": {uuid: "2", stage: "booting"},
		"d": {uuid: "3", stage: stageMaintenance, disks: []talos.Disk{{Device: "/dev/sda", Bytes: 1 << 30}}},
		"e": {err: &talos.Error{Op: "read the machine status", Address: "e", Class: talos.CertificateRequired, Err: errors.New("x")}},
		"f": {err: &talos.Error{Op: "read the machine status", Address: "f", Class: talos.Other, Err: errors.New("it is broken")}},
	}
	found, others := Discover(t.Context(), func(a string) API { return boxes[a] }, []string{"a", "b", "c", "d", "e", "f"})
	if len(found) != 1 || found[0].Address != "a" {
		t.Errorf("found %v", found)
	}
	want := []string{
		"b: the UUID is the same as at a, and the hardware addresses do not distinguish them. Both addresses probably belong to one machine",
		`c: the machine is in stage "booting". Wait until it is in maintenance mode`,
		"d: the machine has no suitable install disk of at least 10 GiB",
		"e: the machine already belongs to a cluster. Import that cluster, or reset the machine: talosctl reset",
		`f: cannot read the machine status at "f": it is broken`,
	}
	if diff := cmp.Diff(want, others); diff != "" {
		t.Errorf("others: -want, +got:\n%s", diff)
	}
}

// TestInstallDiskSelection wants a disk that is known by what stays with it.
func TestInstallDiskSelection(t *testing.T) {
	one := func(change func(*talos.Disk)) talos.Disk {
		d := disk
		change(&d)
		return d
	}
	wwid := one(func(d *talos.Disk) { d.WWID, d.Serial = "naa.1", "s1" })
	selector := func(s v1alpha1.DiskSelector) v1alpha1.MachineInstall {
		return v1alpha1.MachineInstall{DiskSelector: &s}
	}
	for name, tc := range map[string]struct {
		disks []talos.Disk
		want  v1alpha1.MachineInstall
	}{
		"WWID":         {[]talos.Disk{wwid}, selector(v1alpha1.DiskSelector{WWID: "naa.1"})},
		"SameWWID":     {[]talos.Disk{wwid, one(func(d *talos.Disk) { d.WWID, d.Serial, d.Device = "naa.1", "s2", "/dev/sdb" })}, selector(v1alpha1.DiskSelector{Serial: "s1"})},
		"Wildcard":     {[]talos.Disk{one(func(d *talos.Disk) { d.WWID, d.Serial = "naa.*", "s\n1" })}, v1alpha1.MachineInstall{Disk: "/dev/sda"}},
		"NothingKnown": {[]talos.Disk{disk}, v1alpha1.MachineInstall{Disk: "/dev/sda"}},
		"Turns": {
			[]talos.Disk{one(func(d *talos.Disk) { d.Rotational = true }), one(func(d *talos.Disk) { d.Device, d.Bytes = "/dev/sdb", 40<<30 })},
			v1alpha1.MachineInstall{Disk: "/dev/sdb"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(tc.want, Machine{Disks: tc.disks}.install()); diff != "" {
				t.Errorf("-want, +got:\n%s", diff)
			}
		})
	}
}

func machines(n int) []Machine {
	var all []Machine
	for i := range n {
		all = append(all, Machine{
			Address: fmt.Sprintf("192.0.2.%d", 11+i), Disks: []talos.Disk{disk},
			UUID: fmt.Sprintf("4c4c4544-0044-4a10-8030-b9c04f3037%d", 10+i),
		})
	}
	return all
}

// TestTopology wants topologies that an API server takes, or to be told what is wrong.
func TestTopology(t *testing.T) {
	const endpoint = "https://192.0.2.10:6443"
	for name, tc := range map[string]struct {
		wish     Options
		machines int
		want     string
	}{
		"One":           {Options{Name: "prod"}, 2, ""},
		"Five":          {Options{Name: "prod", Endpoint: endpoint, ControlPlanes: 5, Talos: "v1.13.9"}, 7, ""},
		"NoEndpoint":    {Options{Name: "prod"}, 3, "Specify it with --endpoint, for example: --endpoint https://192.0.2.10:6443"},
		"Even":          {Options{Name: "prod", ControlPlanes: 2}, 3, "must be 1, 3 or 5, not 2"},
		"BadName":       {Options{Name: "Prod"}, 1, `the name "Prod" must be`},
		"BadEndpoint":   {Options{Name: "prod", Endpoint: "192.0.2.10"}, 1, "it must be an https URL"},
		"BadKubernetes": {Options{Name: "prod", Talos: "v1.13.9", Kubernetes: "v1.20.0"}, 1, "Talos 1.13 supports Kubernetes 1.31 to 1.36"},
		"BadTalos":      {Options{Name: "prod", Talos: "v1.1.0"}, 1, "does not support Talos 1.1"},
	} {
		t.Run(name, func(t *testing.T) {
			found := machines(tc.machines)
			topology, err := Topology(t.Context(), tc.wish, found)
			if tc.want != "" {
				if err == nil || !strings.Contains(err.Error(), tc.want) {
					t.Errorf("error %v, want %q", err, tc.want)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			data, err := Write(topology, found)
			if err != nil {
				t.Fatal(err)
			}
			kit.CheckSchemas(t, data)
		})
	}
}

func TestVirtualIPLink(t *testing.T) {
	for name, tc := range map[string]struct {
		vip, requested, lastLink, want string
	}{
		"Shared":      {vip: "192.0.2.10", lastLink: "enp1s0", want: "[enp1s0   ]"},
		"Different":   {vip: "192.0.2.10", lastLink: "eno1", want: "[ enp1s0 enp1s0 eno1]"},
		"Requested":   {vip: "203.0.113.10", requested: "storage", lastLink: "eno1", want: "[storage   ]"},
		"NotCreated":  {vip: "192.0.2.10", requested: "bond0", lastLink: "eno1", want: "[bond0   ]"},
		"OtherSubnet": {vip: "203.0.113.10", lastLink: "enp1s0", want: "has no link in that subnet"},
	} {
		t.Run(name, func(t *testing.T) {
			found := machines(3)
			for i, link := range []string{"enp1s0", "enp1s0", tc.lastLink} {
				found[i].Links = []talos.Link{
					{Name: "storage", Addresses: []netip.Prefix{netip.MustParsePrefix("198.51.100.1/24")}},
					{Name: link, Addresses: []netip.Prefix{netip.MustParsePrefix("192.0.2.99/24")}},
				}
			}
			topology, err := Topology(t.Context(), Options{Name: "prod", VIP: tc.vip, VIPLink: tc.requested}, found)
			got := fmt.Sprint(err)
			if err == nil {
				linkOf := func(patches []v1alpha1.ConfigPatch) string {
					_, link, _ := strings.Cut(fmt.Sprint(patches), `link: "`)
					link, _, _ = strings.Cut(link, `"`)
					return link
				}
				links := []string{linkOf(topology.Spec.ControlPlanes.ConfigPatches)}
				for _, m := range topology.Spec.ControlPlanes.Machines {
					links = append(links, linkOf(m.ConfigPatches))
				}
				got = fmt.Sprint(links)
			}
			if !strings.Contains(got, tc.want) {
				t.Errorf("got %s, want %s", got, tc.want)
			}
		})
	}
}

// TestDefaultVersionsSuitAllMedia checks that each machine accepts the default Kubernetes version while it runs from its boot medium.
func TestDefaultVersionsSuitAllMedia(t *testing.T) {
	var found []Machine
	for i, medium := range []string{"v1.14.1", "v1.12.11"} {
		found = append(found, Machine{
			Address: fmt.Sprintf("192.0.2.%d", i+1),
			UUID:    fmt.Sprintf("00000000-0000-4000-8000-%012d", i+1),
			Talos:   medium,
			Disks:   []talos.Disk{disk},
		})
	}
	got, err := Topology(t.Context(), Options{Name: "prod", Namespace: "metal"}, found)
	if err != nil {
		t.Fatal(err)
	}
	if v := got.Spec.Versions; v.Talos != "v1.14.1" || v.Kubernetes != "v1.35.12" {
		t.Errorf("Topology(...): got Talos %s and Kubernetes %s, want v1.14.1 and v1.35.12", v.Talos, v.Kubernetes)
	}
}

func TestHardwareAddressPins(t *testing.T) {
	const (
		unique, shared = "4c4c4544-0044-4a10-8030-b9c04f303701", "4c4c4544-0044-4a10-8030-b9c04f303702"
		zeros, fs      = "00000000-0000-0000-0000-000000000000", "ffffffff-ffff-ffff-ffff-ffffffffffff"
		vendorDefault  = "03000200-0400-0500-0006-000700080009"
		mac            = "00:00:5e:00:53:0"
	)
	boxes, addresses := map[string]box{}, []string{}
	for i, b := range []box{
		{uuid: unique, macs: []string{mac + "1"}},
		{uuid: shared, macs: []string{mac + "f", mac + "2"}},
		{uuid: shared, macs: []string{mac + "f", mac + "3"}},
		{uuid: shared, macs: []string{mac + "3", mac + "f"}},
		{uuid: zeros, macs: []string{mac + "5"}},
		{uuid: fs, macs: []string{mac + "6"}},
		{uuid: vendorDefault, macs: []string{mac + "7"}},
	} {
		b.stage, b.disks = stageMaintenance, []talos.Disk{disk}
		addresses = append(addresses, fmt.Sprint("192.0.2.", i+1))
		boxes[addresses[i]] = b
	}
	found, others := Discover(t.Context(), func(a string) API { return boxes[a] }, addresses)
	if len(others) != 1 || !strings.HasPrefix(others[0], "192.0.2.4: the UUID is the same as at 192.0.2.3") {
		t.Errorf("skipped %q, want only the second address of 192.0.2.3", others)
	}
	got, err := Topology(t.Context(), Options{Name: "prod", ControlPlanes: 1}, found)
	if err != nil {
		t.Fatal(err)
	}
	var identities [][2]string
	for _, m := range append(got.Spec.ControlPlanes.Machines, got.Spec.Pools[0].Machines...) {
		identities = append(identities, [2]string{m.UUID, m.HardwareAddress})
	}
	want := [][2]string{{unique, ""}, {shared, mac + "2"}, {shared, mac + "3"}, {"", mac + "5"}, {"", mac + "6"}, {vendorDefault, mac + "7"}}
	if diff := cmp.Diff(want, identities); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
	data, err := Write(got, found)
	if err != nil {
		t.Fatal(err)
	}
	kit.CheckSchemas(t, data)
}

func TestBootImageIsKept(t *testing.T) {
	s := imagefactory.New([]string{"iscsi-tools"}, nil, imagefactory.Overlay{})
	named := talos.Image{Schematic: s.ID(), Definition: string(s.YAML())}
	opaque := talos.Image{Schematic: strings.Repeat("b", 64), Definition: named.Definition}
	plain := talos.Image{Schematic: imagefactory.Schematic{}.ID()}
	signed := talos.Image{Schematic: plain.Schematic, Factory: "factory.example.org", SecureBoot: true}
	byName, byID := &v1alpha1.Installer{Extensions: new(s.Extensions())}, &v1alpha1.Installer{Schematic: opaque.Schematic}
	for name, tc := range map[string]struct {
		images [2]talos.Image
		// want lists the installers of the cluster and both machines.
		want     [3]*v1alpha1.Installer
		comments int
	}{
		"Names":     {[2]talos.Image{named, named}, [3]*v1alpha1.Installer{byName}, 0},
		"ID":        {[2]talos.Image{opaque, opaque}, [3]*v1alpha1.Installer{byID}, 1},
		"Different": {[2]talos.Image{named, opaque}, [3]*v1alpha1.Installer{nil, byName, byID}, 1},
		"Signed":    {[2]talos.Image{signed, signed}, [3]*v1alpha1.Installer{{Schematic: plain.Schematic, Factory: signed.Factory}}, 0},
		"Plain":     {[2]talos.Image{plain, {}}, [3]*v1alpha1.Installer{}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			boxes := map[string]box{}
			for i, m := range machines(2) {
				boxes[m.Address] = box{uuid: m.UUID, stage: stageMaintenance, disks: m.Disks, image: tc.images[i]}
			}
			found, _ := Discover(t.Context(), func(a string) API { return boxes[a] }, []string{"192.0.2.11", "192.0.2.12"})
			topology, err := Topology(t.Context(), Options{Name: "prod"}, found)
			if err != nil {
				t.Fatal(err)
			}
			p := topology.Spec
			got := [3]*v1alpha1.Installer{p.Installer, p.ControlPlanes.Machines[0].Installer, p.Pools[0].Machines[0].Installer}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("-want, +got:\n%s", diff)
			}
			data, err := Write(topology, found)
			if err != nil || strings.Count(string(data), "has these extensions: siderolabs/iscsi-tools.") != tc.comments {
				t.Errorf("want %d comments with the extensions, got error %v and:\n%s", tc.comments, err, data)
			}
			kit.CheckSchemas(t, data)
		})
	}
}

func TestClusterWithoutWorkersRunsPods(t *testing.T) {
	var found []Machine
	for i, want := range [][2]bool{{true, true}, {false, false}, {true, false}, {false, false}} {
		found = append(found, Machine{
			Address: fmt.Sprintf("192.0.2.%d", i+1), UUID: fmt.Sprintf("00000000-0000-4000-8000-%012d", i+1), Disks: []talos.Disk{disk},
		})
		got, err := Topology(t.Context(), Options{Name: "prod", Namespace: "metal", Endpoint: "https://192.0.2.10:6443"}, found)
		if err != nil {
			t.Fatal(err)
		}
		if s := got.Spec; [2]bool{s.ControlPlanes.AllowScheduling, s.Rollout.AcceptDowntime} != want {
			t.Errorf("%d machines: allowScheduling is %t and acceptDowntime is %t, want %v", i+1, s.ControlPlanes.AllowScheduling,
				s.Rollout.AcceptDowntime, want)
		}
	}
}
