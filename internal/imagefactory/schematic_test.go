package imagefactory

import (
	"slices"
	"strings"
	"testing"
)

var raspberryPi = Overlay{Name: "rpi_generic", Image: "siderolabs/sbc-raspberrypi"}

// TestID compares with the IDs that the public Image Factory assigns.
func TestID(t *testing.T) {
	const longhorn = "613e1592b2da41ae5e265e8789429f22e121aab91cb4deb6bc3c0b6262961245"
	for name, tc := range map[string]struct {
		extensions, args []string
		overlay          Overlay
		want             string
	}{
		"Empty":      {want: "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"},
		"EmptyLists": {extensions: []string{}, args: []string{}, want: "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"},
		"KernelArgs": {args: []string{"noapic", "nolapic"}, want: "9cba8e32753f91a16c1837ab8abf356af021706ef284aef07380780177d9a06c"},
		"Overlay":    {overlay: raspberryPi, want: "ee21ef4a5ef808a9b7484cc0dda0f25075021691c8c09a276591eedb638ea1f9"},
		"GuestAgent": {extensions: []string{"qemu-guest-agent"}, want: "ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515"},
		"Sorted":     {extensions: []string{"siderolabs/iscsi-tools", "siderolabs/util-linux-tools"}, want: longhorn},
		"Unsorted":   {extensions: []string{"siderolabs/util-linux-tools", "siderolabs/iscsi-tools"}, want: longhorn},
		"Prefixes":   {extensions: []string{"util-linux-tools", "siderolabs/util-linux-tools", "iscsi-tools"}, want: longhorn},
		// Versions of the YAML library quote these values differently. Another ID would upgrade the machines.
		"QuotedOptions": {
			overlay: Overlay{Image: "i", Name: "x", Options: map[string]string{"a": "on", "b": "c \nd"}},
			want:    "95f927111708111635bbaa7351af72e476c4384ce7dedd97d3cbeb4624681a29",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := New(tc.extensions, tc.args, tc.overlay)
			if s.ID() != tc.want {
				t.Errorf("got ID %s, want %s, for:\n%s", s.ID(), tc.want, s.YAML())
			}
			if got := Parse(string(s.YAML())).ID(); got != tc.want {
				t.Errorf("got ID %s after Parse, want %s", got, tc.want)
			}
		})
	}
}

func TestKernelArgsKeepTheirOrder(t *testing.T) {
	if New(nil, []string{"a", "b"}, Overlay{}).ID() == New(nil, []string{"b", "a"}, Overlay{}).ID() {
		t.Error("the order of the kernel arguments does not affect the ID")
	}
}

func TestExtensionsIn(t *testing.T) {
	list := func(names string) string {
		return "customization: {systemExtensions: {officialExtensions: [" + names + "]}}"
	}
	for name, tc := range map[string]struct {
		definition string
		want       []string
	}{
		"Names":     {definition: list("b, a"), want: []string{"b", "a"}},
		"Invalid":   {definition: "customization: ["},
		"LongName":  {definition: list("a, " + strings.Repeat("x", 129)), want: []string{"a"}},
		"ManyNames": {definition: list(strings.Repeat("a, ", 100)), want: slices.Repeat([]string{"a"}, 64)},
		"TooLarge":  {definition: list(strings.Repeat("a, ", 30000))},
	} {
		if got := ExtensionsIn(tc.definition); !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestOverlayInIgnoresOptions(t *testing.T) {
	if got := OverlayIn("overlay: {name: board, options: {nested: [1]}}"); got != "board" {
		t.Errorf("got the overlay %q, want board", got)
	}
}
