package adopt

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/imagefactory"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// A box is a machine that answers with what it was given.
type box struct {
	uuid, mac, talos, schematic, definition, node, disk string

	config []byte
	err    error
}

func (b box) System(context.Context) (talos.System, error) {
	return talos.System{UUID: b.uuid}, b.err
}
func (b box) Version(context.Context) (string, error) { return b.talos, nil }
func (b box) Image(context.Context) (talos.Image, error) {
	return talos.Image{Schematic: b.schematic, Definition: b.definition}, nil
}
func (b box) HardwareAddresses(context.Context) ([]string, error) { return strings.Fields(b.mac), nil }
func (b box) Nodename(context.Context) (string, error)            { return b.node, nil }
func (b box) SystemDisk(context.Context) (string, error)          { return b.disk, nil }
func (b box) Config(context.Context) (talos.Config, error) {
	return talos.Config{Active: b.config}, nil
}

// keys of a cluster that began with a version of Talos.
func keys(t *testing.T, version string) *pki.Bundle {
	t.Helper()
	b, err := pki.Sample()
	if err != nil {
		t.Fatal(err)
	}
	return b.WithHistory(version)
}

// made is the configuration of a machine of a cluster that began with some Talos, and has patches of people.
func made(t *testing.T, b *pki.Bundle, name, role string, patches ...string) []byte {
	t.Helper()
	in := machineconfig.Input{
		Bundle: b, ClusterName: "old", Endpoint: "https://192.0.2.10:6443", KubernetesVersion: "v1.35.4", TalosVersion: b.Contract(),
		Role: role, Hostname: name, InstallDisk: "/dev/nvme0n1", InstallImage: installer.Spec{Version: b.Contract()}.Default(),
	}
	for _, p := range patches {
		in.Patches = append(in.Patches, machineconfig.Patch{Name: "patch", Data: []byte(p)})
	}
	data, err := machineconfig.Render(in)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

const (
	shared  = "machine: {sysctls: {net.core.somaxconn: \"65535\"}, kubelet: {extraArgs: {feature-gates: A=true}}}"
	control = "cluster: {allowSchedulingOnControlPlanes: true}"
	network = "machine: {network: {interfaces: [{interface: eth0, addresses: [%s/24]}]}}"
)

// TestGenerate reads a cluster that somebody has made and patched, and wants it declared so that next to nothing would change. Run it with
// -rewrite to write down what is declared now.
func TestGenerate(t *testing.T) {
	bundle := keys(t, "v1.13.9")
	boxes := map[string]box{}
	for i, name := range []string{"cp-1", "cp-2", "cp-3", "w-1"} {
		at, role, patches := fmt.Sprintf("192.0.2.%d", 11+i), machineconfig.RoleControlPlane, []string{shared, control}
		if name == "w-1" {
			role, patches = machineconfig.RoleWorker, patches[:1]
		}
		boxes[at] = box{
			uuid: fmt.Sprintf("4c4c4544-0044-4a10-8030-b9c04f3037%d", 11+i), talos: "v1.13.9", node: name,
			config: made(t, bundle, name, role, append(patches, fmt.Sprintf(network, at))...),
		}
	}
	// One machine has a domain, its own schematic and an older Talos version.
	odd := boxes["192.0.2.13"]
	odd.talos, odd.config = "v1.13.8", []byte(strings.Replace(string(odd.config), "hostname: cp-3", "hostname: cp-3.example.org", 1))
	odd.schematic = strings.Repeat("b", 64)
	boxes["192.0.2.13"], boxes["192.0.2.99"] = odd, box{err: fmt.Errorf("no answer")}

	found, errs := Read(t.Context(), func(at string) API { return boxes[at] },
		[]string{"192.0.2.14", "192.0.2.99", "192.0.2.13", "192.0.2.12", "192.0.2.11"})
	if len(found) != 4 || len(errs) != 1 {
		t.Fatalf("found %d machines, errors %v", len(found), errs)
	}
	d, err := Generate("metal", "", found)
	if err != nil {
		t.Fatal(err)
	}
	noKeys(t, d)
	d.Secret.StringData[bundleKey] = "(other keys each time)"
	files, err := d.Files(true)
	if err != nil {
		t.Fatal(err)
	}
	asTopology, err := d.TopologyFiles(false)
	if err != nil {
		t.Fatal(err)
	}
	files = append(files, asTopology...)
	var all strings.Builder
	for _, f := range files {
		fmt.Fprintf(&all, "--- %s\n%s", f.Name, f.Data)
		if !f.Secret {
			kit.CheckSchemas(t, f.Data)
		}
	}
	datadriven.RunTest(t, filepath.Join("testdata", "declared.txt"), func(*testing.T, *datadriven.TestData) string { return all.String() })
}

func TestReadSkipsVirtualIP(t *testing.T) {
	for _, patch := range []string{
		"{apiVersion: v1alpha1, kind: Layer2VIPConfig, name: 192.0.2.10, link: eth0}",
		"machine: {network: {interfaces: [{interface: eth0, dhcp: true, vip: {ip: 192.0.2.10}}]}}",
	} {
		holder := box{uuid: "1", node: "cp-1", config: made(t, keys(t, "v1.13.9"), "cp-1", machineconfig.RoleControlPlane, patch)}
		found, errs := Read(t.Context(), func(string) API { return holder }, []string{"192.0.2.10", "192.0.2.11"})
		if len(found) != 1 || found[0].Address != "192.0.2.11" || !strings.Contains(fmt.Sprint(errs), "192.0.2.10 is a virtual IP") {
			t.Errorf("%s: found %d machines, errors %v", patch, len(found), errs)
		}
	}
}

// TestGenerateForProviderCreatedCluster wants nothing to say of a cluster that was made as the provider does, whatever it began with.
func TestGenerateForProviderCreatedCluster(t *testing.T) {
	for _, version := range []string{"v1.12.7", "v1.13.9", "v1.14.1"} {
		bundle := keys(t, version)
		var found []Machine
		for name, role := range map[string]string{"cp-1": machineconfig.RoleControlPlane, "w-1": machineconfig.RoleWorker} {
			is, errs := Read(t.Context(), func(string) API { return box{talos: version, node: name, config: made(t, bundle, name, role)} },
				[]string{"192.0.2.1"})
			if len(errs) > 0 {
				t.Fatal(errs)
			}
			found = append(found, is...)
		}
		d, err := Generate("metal", "old", found)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range d.Machines {
			if len(m.Changes) > 0 {
				t.Errorf("%s on %s: %q", version, m.GetName(), m.Changes)
			}
		}
	}
}

// TestGenerateRefuses wants to be told why a cluster cannot be declared.
func TestGenerateRefuses(t *testing.T) {
	for _, tc := range []struct{ name, role, talos, want string }{
		{"", machineconfig.RoleWorker, "v1.13.9", "cannot read any control plane node"},
		{"Prod", machineconfig.RoleControlPlane, "v1.13.9", `invalid cluster name "Prod"`},
		{"", machineconfig.RoleControlPlane, "v1.9.5", "does not support Talos 1.9"},
	} {
		found, errs := Read(t.Context(), func(string) API {
			return box{talos: tc.talos, config: made(t, keys(t, "v1.13.9"), "m-1", tc.role)}
		}, []string{"192.0.2.1"})
		if len(errs) > 0 {
			t.Fatal(errs)
		}
		if _, err := Generate("metal", tc.name, found); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("error %v, want %q", err, tc.want)
		}
	}
}

func TestInstallerOf(t *testing.T) {
	id := strings.Repeat("a", 64)
	for _, tc := range []struct {
		image, schematic string
		want             *v1alpha1.Installer
	}{
		{"ghcr.io/siderolabs/installer:v1.13.0", "", nil},
		{"", "", nil},
		{"registry.example.org:5000/installer:v1.13.0", "", &v1alpha1.Installer{Image: "registry.example.org:5000/installer:v1.13.9"}},
		{"ghcr.io/siderolabs/installer:v1.13.0", id, &v1alpha1.Installer{Schematic: id}},
		{"factory.example.org/installer/" + id + ":v1.13.0", id, &v1alpha1.Installer{Schematic: id, Factory: "factory.example.org"}},
	} {
		m := Machine{Image: talos.Image{Schematic: tc.schematic}, parsed: machineconfig.Input{InstallImage: tc.image}}
		if diff := cmp.Diff(tc.want, installerOf(m, "v1.13.9")); diff != "" {
			t.Errorf("%s: -want, +got:\n%s", tc.image, diff)
		}
	}
}

// noKeys wants keys in the Secret alone.
func noKeys(t *testing.T, d *Manifests) {
	t.Helper()
	files, err := d.Files(true)
	if err != nil {
		t.Fatal(err)
	}
	keys := regexp.MustCompile(`[A-Za-z0-9+/]{32,}=*`).FindAllString(d.Secret.StringData[bundleKey], -1)
	if len(keys) < 8 {
		t.Fatalf("the Secret has only %d keys", len(keys))
	}
	for _, f := range files {
		if i := slices.IndexFunc(keys, func(k string) bool { return strings.Contains(string(f.Data), k) }); (i >= 0) != f.Secret {
			t.Errorf("%s holds keys: %t", f.Name, i >= 0)
		}
	}
}

func TestGeneratePinsHardwareAndNamesExtensions(t *testing.T) {
	const sharedUUID = "4c4c4544-0044-4a10-8030-b9c04f303711"
	bundle, s := keys(t, "v1.13.9"), imagefactory.New([]string{"iscsi-tools"}, nil, imagefactory.Overlay{})
	boxes := map[string]box{}
	for i, b := range []box{
		{uuid: sharedUUID, schematic: s.ID()},
		{uuid: sharedUUID, schematic: s.ID()},
		{uuid: "00000000-0000-0000-0000-000000000000", schematic: strings.Repeat("b", 64)},
	} {
		b.node, b.mac, b.talos, b.definition = fmt.Sprint("cp-", i+1), fmt.Sprint("00:00:5e:00:53:0", i+1), "v1.13.9", string(s.YAML())
		b.config = made(t, bundle, b.node, machineconfig.RoleControlPlane)
		boxes[fmt.Sprint("192.0.2.", i+1)] = b
	}
	boxes["192.0.2.4"] = boxes["192.0.2.1"]
	found, errs := Read(t.Context(), func(at string) API { return boxes[at] }, []string{"192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4"})
	if len(errs) != 1 || errs[0].Error() != "192.0.2.4 is a second address of machine cp-1 at 192.0.2.1" {
		t.Errorf("Read(...): got errors %v, want one for the second address", errs)
	}
	d, err := Generate("metal", "", found)
	if err != nil {
		t.Fatal(err)
	}
	if err := d.CheckLossless(); err != nil {
		t.Error(err)
	}
	for name, encode := range map[string]func(bool) ([]File, error){"Files": d.Files, "TopologyFiles": d.TopologyFiles} {
		files, err := encode(false)
		if err != nil {
			t.Fatal(err)
		}
		var all strings.Builder
		for _, f := range files {
			kit.CheckSchemas(t, f.Data)
			all.Write(f.Data)
		}
		for text, want := range map[string]int{
			"hardwareAddress: ": 3, "00:00:5e:00:53:02": 1, "uuid: ": 2, "- siderolabs/iscsi-tools": 2, "schematic: ": 1,
			"b has these extensions: siderolabs/iscsi-tools.": 1,
		} {
			if got := strings.Count(all.String(), text); got != want {
				t.Errorf("%s: %q occurs %d times, want %d:\n%s", name, text, got, want, &all)
			}
		}
	}
}
