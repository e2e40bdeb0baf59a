package installer

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const (
	v13, v14 = "v1.13.9", "v1.14.1"
	private  = "factory.example.org:5000/images"
	custom   = "registry.example.org:5000/installer"
	stock    = stockRepository + ":" + v13
)

var a, b = strings.Repeat("a", 64), strings.Repeat("b", 64)

func official(name, schematic string) string { return built(OfficialFactory, name, schematic) }

func built(factory, name, schematic string) string {
	return factory + "/" + name + "/" + schematic + ":" + v13
}

func installed(r Running) Running { r.IsInstalled = true; return r }

func TestSelect(t *testing.T) {
	const metal, signed = "metal-installer", "metal-installer-secureboot"
	board, args := Running{Schematic: a, Overlay: "rpi_generic"}, &Contents{KernelArgs: []string{"quiet"}}
	secure := func(schematic, factory string) Running {
		return Running{Platform: "metal", SecureBoot: true, Schematic: schematic, Factory: factory}
	}
	grub, withArgs := installed(Running{UsesGRUB: true}), Spec{Schematic: a, Contents: args, IgnoresKernelArgs: true}
	for name, tc := range map[string]struct {
		spec    Spec
		running Running
		// want is the image. stop is a part of the reason to stop.
		want, stop string
	}{
		"Stock":               {spec: Spec{DefaultFactory: private}, want: stock},
		"NoStockInstaller":    {spec: Spec{Version: v14}, want: OfficialFactory + "/" + metal + "/" + plainSchematic + ":" + v14},
		"StockIsOnlyForMetal": {running: Running{Platform: "equinixMetal"}, want: official("equinixmetal-installer", plainSchematic)},
		"Schematic":           {spec: Spec{Schematic: a, DefaultFactory: private}, running: Running{Schematic: b}, want: built(private, metal, a)},
		"BootedSchematic":     {running: board, want: official(metal, a)},
		"PlainMedium":         {spec: Spec{DefaultFactory: private}, running: Running{Schematic: plainSchematic}, want: stock},
		"PlainInstalled": {
			spec: Spec{DefaultFactory: private}, running: installed(Running{Schematic: plainSchematic}), want: built(private, metal, plainSchematic),
		},

		"SelfBuiltMedium":   {running: Running{Extension: "driver"}, stop: "has the extension driver"},
		"CustomRepository":  {running: installed(Running{Configured: custom + ":v1.13.0"}), stop: "is from " + custom + ","},
		"CustomIsReplaced":  {spec: Spec{Schematic: a}, running: Running{Extension: "driver"}, want: official(metal, a)},
		"CustomIsSpecified": {spec: Spec{Image: custom + ":" + v13}, running: installed(secure("", "")), want: custom + ":" + v13},
		"OldTag":            {spec: Spec{Image: custom + ":v1.13.0"}, running: installed(Running{}), stop: "Set the image tag to " + v13},
		"Digest":            {spec: Spec{Image: custom + "@sha256:" + a}, running: installed(Running{}), want: custom + "@sha256:" + a},

		"PatchedMedium":  {spec: Spec{Patched: custom + ":v1.13.0"}, running: Running{Extension: "driver"}, want: custom + ":v1.13.0"},
		"PatchedUpgrade": {spec: Spec{Patched: custom + ":" + v13}, running: installed(board), want: custom + ":" + v13},
		"PatchedOldTag":  {spec: Spec{Patched: custom + ":v1.13.0"}, running: installed(board), stop: "the installer image in a patch installs"},
		"PatchedStock":   {spec: Spec{Patched: stockRepository + ":v1.13.0"}, running: installed(board), want: official(metal, a)},
		"PatchedFactory": {
			spec: Spec{Patched: private + "/installer/" + b + ":v1.12.0"}, running: installed(Running{Platform: "nocloud"}),
			want: built(private, "nocloud-installer", b),
		},
		"PatchedPlain":   {spec: Spec{Patched: official(metal, plainSchematic)}, running: installed(board), want: official(metal, a)},
		"PatchedOverlay": {spec: Spec{Patched: official(metal, b)}, running: installed(board), stop: "overlay rpi_generic"},
		"ImagePrecedesPatch": {
			spec: Spec{Image: custom + ":" + v13, Patched: official(metal, b)}, running: installed(Running{}), want: custom + ":" + v13,
		},
		"SchematicPrecedesPatch": {spec: Spec{Schematic: a, Patched: custom + ":" + v13}, running: installed(Running{}), want: official(metal, a)},

		"OwnKeys":           {running: secure("", ""), stop: "is from an unknown source"},
		"UnnamedFactory":    {running: secure(a, ""), stop: "must have the schematic " + a},
		"OtherFactory":      {spec: Spec{Schematic: b}, running: secure(a, private), stop: "is from " + private},
		"SameFactory":       {spec: Spec{DefaultFactory: private}, running: secure(plainSchematic, private), want: built(private, signed, plainSchematic)},
		"OfficiallySigned":  {spec: Spec{DefaultFactory: private}, running: secure(plainSchematic, OfficialFactory), want: official(signed, plainSchematic)},
		"FactoryInTheSpec":  {spec: Spec{Schematic: a, Factory: private}, running: secure("", ""), want: built(private, signed, a)},
		"UnsignedShortName": {spec: Spec{Image: official("installer", a)}, running: secure(a, ""), stop: "needs a " + signed},
		"SignedShortName":   {spec: Spec{Image: official("installer-secureboot", a)}, running: secure(a, ""), want: official("installer-secureboot", a)},
		"StockInCloud":      {spec: Spec{Image: stock}, running: Running{Platform: "aws"}, stop: "needs a aws-installer"},
		"HyphenInPlatform": {
			spec: Spec{Image: official("digital-ocean-installer", a)}, running: Running{Platform: "ocean"}, stop: "is a digital-ocean-installer",
		},

		"OverlayLost":        {spec: Spec{Schematic: b, Contents: &Contents{}}, running: board, stop: "overlay rpi_generic"},
		"OverlayLostToStock": {spec: Spec{Image: stock}, running: board, stop: "overlay rpi_generic"},
		"OverlayReplaced":    {spec: Spec{Schematic: b, Contents: &Contents{Overlay: "rpi_5"}}, running: board, want: official(metal, b)},
		"OverlayDroppedByID": {spec: Spec{Schematic: plainSchematic}, running: board, want: official(metal, plainSchematic)},

		"ArgsIgnored":         {spec: withArgs, running: grub, stop: "would have no effect"},
		"ArgsUnchanged":       {spec: withArgs, running: installed(Running{UsesGRUB: true, Contents: *args}), want: official(metal, a)},
		"ArgsWithSystemdBoot": {spec: withArgs, running: installed(Running{}), want: official(metal, a)},
	} {
		if tc.spec.Version == "" {
			tc.spec.Version = v13
		}
		switch got, stop := Select(tc.spec, tc.running); {
		case tc.stop == "" && (stop != nil || got != tc.want):
			t.Errorf("%s: got %s, %v; want %s", name, got, stop, tc.want)
		case tc.stop != "" && (stop == nil || !strings.Contains(stop.Error(), tc.stop)):
			t.Errorf("%s: got %s, %v; want a stop with %q", name, got, stop, tc.stop)
		}
	}
	if got := (Spec{Version: v13}).Default(); got != stock {
		t.Errorf("the default is %s, want %s", got, stock)
	}
}

func TestChangesSchematic(t *testing.T) {
	for _, tc := range []struct {
		spec    Spec
		running string
		want    bool
	}{
		{Spec{}, a, false},
		{Spec{Schematic: a}, a, false},
		{Spec{Schematic: a}, "", true},
		{Spec{Schematic: plainSchematic}, "", false},
		{Spec{Schematic: plainSchematic}, a, true},
		{Spec{Image: official("installer", b)}, a, true},
		{Spec{Image: official("myinstaller", b)}, a, false},
		{Spec{Image: custom + ":" + v13}, a, false},
		{Spec{Patched: official("metal-installer", b)}, a, false},
	} {
		if got := tc.spec.ChangesSchematic(tc.running); got != tc.want {
			t.Errorf("%+v changes the schematic %q: %t", tc.spec, tc.running, got)
		}
	}
}

func TestKeep(t *testing.T) {
	for name, tc := range map[string]struct {
		running Running
		want    Spec
	}{
		"Stock":    {Running{Configured: stock}, Spec{}},
		"Custom":   {Running{Configured: custom + ":v1.13.0"}, Spec{Image: custom + ":" + v13}},
		"Official": {Running{Schematic: a, Factory: OfficialFactory, SecureBoot: true}, Spec{Schematic: a}},
		"Author":   {Running{Schematic: a, Factory: private, Configured: stock}, Spec{Schematic: a, Factory: private}},
		"Mirror":   {Running{Schematic: a, Factory: OfficialFactory, Configured: built(private, "installer", b)}, Spec{Schematic: a, Factory: private}},
		"Signer": {
			Running{Schematic: a, Factory: private, SecureBoot: true, Configured: built("mirror.example.org", "installer", a)},
			Spec{Schematic: a, Factory: private},
		},
	} {
		tc.want.Version = v13
		got := Keep(tc.running, v13)
		if diff := cmp.Diff(tc.want, got); diff != "" {
			t.Errorf("%s: -want, +got:\n%s", name, diff)
		}
		if _, stop := Select(got, installed(tc.running)); stop != nil {
			t.Errorf("%s: the upgrade stops: %v", name, stop)
		}
	}
}

func TestKernelArgsNotice(t *testing.T) {
	withArgs := Running{UsesGRUB: true, KernelArgs: []string{"quiet"}}
	for _, tc := range []struct {
		running Running
		cmdline Cmdline
		want    string
	}{
		{Running{}, Cmdline{HasExtraArgs: true, IgnoresImage: true}, "no effect with systemd-boot"},
		{Running{UsesGRUB: true}, Cmdline{HasExtraArgs: true, IgnoresImage: true}, ""},
		{withArgs, Cmdline{IgnoresImage: true}, "GRUB ignores"},
		{withArgs, Cmdline{}, ""},
	} {
		if got := KernelArgsNotice(tc.running, tc.cmdline); !strings.Contains(got, tc.want) || (got == "") != (tc.want == "") {
			t.Errorf("%+v with %+v: got %q, want %q", tc.running, tc.cmdline, got, tc.want)
		}
	}
}

func TestTag(t *testing.T) {
	for image, want := range map[string]string{"example.org:5000/installer": "", "example.org/installer:v1.14.1@sha256:ab": "v1.14.1"} {
		if got := Tag(image); got != want {
			t.Errorf("%s: got %q, want %q", image, got, want)
		}
	}
}

func TestBuildTags(t *testing.T) {
	for _, tc := range []struct {
		version, tag string
		want         bool
	}{
		{v13, v13 + "-board.4", true}, {v13, v13 + "_2", true}, {v13, v13, false}, {v13, v13 + "-rc.1", false}, {v13, "my-build", false},
		{v13 + "-board.4", v13 + "-board.4", false},
	} {
		if got := (Spec{Version: tc.version, Image: "example.org/installer:" + tc.tag}).HasBuildTag(); got != tc.want {
			t.Errorf("the tag %s with Talos %s: got %t, want %t", tc.tag, tc.version, got, tc.want)
		}
	}
}
