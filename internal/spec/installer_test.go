package spec

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/installer"
	"github.com/maesh/provider-ichor/internal/imagefactory"
)

func TestInstallerLevels(t *testing.T) {
	type level = v1alpha1.Installer
	list := func(all ...string) *[]string { return new(append([]string{}, all...)) }
	id := func(extensions, args []string) installer.Spec {
		return installer.Spec{
			Schematic: imagefactory.New(extensions, args, imagefactory.Overlay{}).ID(),
			Contents:  &installer.Contents{KernelArgs: args},
		}
	}
	board := imagefactory.Overlay{Name: "board", Image: "a/b"}
	for name, tc := range map[string]struct {
		cluster, machine *level
		want             installer.Spec
	}{
		"None": {want: installer.Spec{}},
		"ExtensionsAddUp": {
			cluster: &level{Extensions: list("b", "c")}, machine: &level{Extensions: list("siderolabs/b", "a")},
			want: id([]string{"a", "b", "c"}, nil),
		},
		"KernelArgsAreReplaced": {
			cluster: &level{Extensions: list("a"), KernelArgs: list("x")}, machine: &level{KernelArgs: list("y")},
			want: id([]string{"a"}, []string{"y"}),
		},
		"EmptyKernelArgsKeepExtensions": {
			cluster: &level{Extensions: list("a"), KernelArgs: list("x")}, machine: &level{KernelArgs: list()},
			want: id([]string{"a"}, nil),
		},
		"EmptyExtensionsAddNothing": {
			cluster: &level{Extensions: list("a")}, machine: &level{Extensions: list()}, want: id([]string{"a"}, nil),
		},
		"LastExtensionRemoved": {cluster: &level{Extensions: list()}, want: id(nil, nil)},
		"OverlayIsInherited": {
			cluster: &level{Overlay: &v1alpha1.InstallerOverlay{Name: "board", Image: "a/b"}}, machine: &level{Extensions: list("a")},
			want: installer.Spec{Schematic: imagefactory.New([]string{"a"}, nil, board).ID(), Contents: &installer.Contents{Overlay: "board"}},
		},
		"SchematicReplacesExtensions": {
			cluster: &level{Extensions: list("a")}, machine: &level{Schematic: "id"},
			want: installer.Spec{Schematic: "id"},
		},
		"ExtensionsIgnoreTheFactoryOfASchematic": {
			cluster: &level{Schematic: "id", Factory: "tenant"}, machine: &level{Extensions: list("a")}, want: id([]string{"a"}, nil),
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, m := &v1alpha1.TalosCluster{}, &v1alpha1.TalosMachine{}
			c.Spec.ForProvider.Installer, m.Spec.ForProvider.Installer = tc.cluster, tc.machine
			c.Spec.ForProvider.Versions.Talos, tc.want.Version, tc.want.DefaultFactory = "1.13.9", "v1.13.9", "default"
			if diff := cmp.Diff(tc.want, Installer(c, m, "default"), cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("-want, +got:\n%s", diff)
			}
		})
	}
}

func TestInstallerOf(t *testing.T) {
	s := imagefactory.New([]string{"a", "b"}, []string{"x"}, imagefactory.Overlay{Name: "board", Image: "a/b"})
	c := &v1alpha1.TalosCluster{}
	c.Spec.ForProvider.Installer = InstallerOf(s.ID(), string(s.YAML()))
	if got := Installer(c, nil, "").Schematic; got != s.ID() {
		t.Errorf("got the schematic %q, want %s", got, s.ID())
	}
	s.Customization.Extensions.Official = []string{"siderolabs/b", "siderolabs/a"}
	if got := InstallerOf(s.ID(), string(s.YAML())); got != nil {
		t.Errorf("got %+v for unsorted extensions, which would change the ID", got)
	}
}

func TestPatchVariables(t *testing.T) {
	c, m := &v1alpha1.TalosCluster{}, &v1alpha1.TalosMachine{}
	m.SetName("w-1")
	c.Spec.ForProvider.Vars = map[string]string{"a": "cluster", "b": "cluster", "name": "other", "zone": "other"}
	m.Spec.ForProvider = v1alpha1.TalosMachineParameters{
		Role: v1alpha1.RoleWorker, Address: "[2001:db8::1]:50001", HardwareAddress: "00:00:5E:00:53:01", Vars: map[string]string{"b": "machine"},
		ConfigPatches: []v1alpha1.ConfigPatch{{Substitute: true}, {}},
	}
	want := map[string]string{
		"a": "cluster", "b": "machine", "name": "w-1", "hostname": "w-1", "role": "worker", "address": "2001:db8::1",
		"hardwareAddress": "00:00:5e:00:53:01",
	}
	all := Patches(c, m)
	if diff := cmp.Diff([]map[string]string{want, nil}, []map[string]string{all[0].Vars, all[1].Vars}); diff != "" {
		t.Errorf("-want, +got:\n%s", diff)
	}
}
