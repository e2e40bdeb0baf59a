package talos

import (
	"slices"
	"strings"
	"testing"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"github.com/siderolabs/talos/pkg/machinery/resources/hardware"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

func clientWith(t *testing.T, resources ...resource.Resource) *Client {
	t.Helper()
	ca := newAuthority(t)
	m := start(t, ca.configured(t))
	for _, r := range resources {
		m.create(t, r)
	}
	return pool(t, Options{}).Machine(m.address(), ca.client(t))
}

func platformOf(name string) resource.Resource {
	p := runtime.NewPlatformMetadataSpec(runtime.NamespaceName, runtime.PlatformMetadataID)
	p.TypedSpec().Platform = name
	return p
}

func TestSystemWithoutUUID(t *testing.T) {
	for name, r := range map[string]resource.Resource{
		"EmptyUUID": hardware.NewSystemInformation(hardware.SystemInformationID),
		"NoSMBIOS":  platformOf("metal"),
	} {
		if s, err := clientWith(t, r).System(t.Context()); err != nil || s.UUID != zeroUUID {
			t.Errorf("%s: got %q and %v, want the zero UUID", name, s.UUID, err)
		}
	}
}

func TestContainerIsUnsupported(t *testing.T) {
	_, err := clientWith(t, platformOf("container")).System(t.Context())
	if ClassOf(err) != Other || !strings.Contains(err.Error(), "runs in a container, which is not supported") {
		t.Errorf("System(...): got %v, want an error that names the container", err)
	}
}

func TestHardwareAddresses(t *testing.T) {
	link := func(name, kind string, connected bool, permanent ...byte) resource.Resource {
		l := network.NewLinkStatus(network.NamespaceName, name)
		*l.TypedSpec() = network.LinkStatusSpec{
			Type: nethelpers.LinkEther, Kind: kind, LinkState: connected, PermanentAddr: permanent, HardwareAddr: []byte{2, 0, 0, 0, 0, 9},
		}
		return l
	}
	got, err := clientWith(t,
		link("eth0", "", false, 0, 0, 0x5e, 0, 0x53, 1), link("eth1", "", true, 0, 0, 0x5e, 0, 0x53, 0xab),
		link("eth2", "", true), link("eth3", "", true, 0, 0, 0, 0, 0, 0), link("bond0", "bond", true, 0, 0, 0x5e, 0, 0x53, 3),
	).HardwareAddresses(t.Context())
	if want := []string{"00:00:5e:00:53:ab", "00:00:5e:00:53:01"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("HardwareAddresses(...): got %q and %v, want %q", got, err, want)
	}
}
