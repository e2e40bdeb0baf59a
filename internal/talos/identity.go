package talos

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/siderolabs/talos/pkg/machinery/resources/hardware"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

const (
	// zeroUUID is the UUID of a machine whose firmware provides none.
	zeroUUID = "00000000-0000-0000-0000-000000000000"
	// maxHardwareAddresses bounds a list that an unauthenticated machine controls.
	maxHardwareAddresses = 32
	// OtherHardware qualifies the UUID of a machine that lacks the pinned hardware address.
	OtherHardware = "+other-hardware"
)

// System holds the hardware identity that the machine's firmware reports.
type System struct {
	// UUID is the SMBIOS UUID in lower case, or its override in the META partition. It is all zeros if the firmware provides none.
	UUID string
}

// System reads the machine's hardware identity. It also works in maintenance mode.
func (c *Client) System(ctx context.Context) (System, error) {
	return read(ctx, c, "read the system information", func(ctx context.Context, n *conn) (out System, _ error) {
		r, err := getResource[*hardware.SystemInformation](ctx, n, hardware.NamespaceName, hardware.SystemInformationType,
			hardware.SystemInformationID)
		switch {
		case err == nil:
			out.UUID = cmp.Or(strings.ToLower(r.TypedSpec().UUID), zeroUUID)
		case ClassOf(err) == NotFound:
			out, err = systemWithoutSMBIOS(ctx, n, err)
		}
		return out, err
	})
}

// systemWithoutSMBIOS handles a machine without system information, which Talos never publishes in a container or without an SMBIOS table.
// It returns notFound for a machine that is too early in its boot to report its platform.
func systemWithoutSMBIOS(ctx context.Context, n *conn, notFound error) (System, error) {
	p, err := getResource[*runtime.PlatformMetadata](ctx, n, runtime.NamespaceName, runtime.PlatformMetadataType, runtime.PlatformMetadataID)
	switch {
	case err != nil:
		return System{}, notFound
	case p.TypedSpec().Platform == "container":
		return System{}, responseError(Other, "Talos runs in a container, which is not supported because a container cannot be "+
			"installed, upgraded or reset. Use a virtual or physical machine")
	}
	return System{UUID: zeroUUID}, nil
}

// HardwareAddresses reads the permanent MAC addresses of the physical network interfaces, connected interfaces first. Unlike the current
// addresses, they do not change when an interface joins a bond. It also works in maintenance mode.
func (c *Client) HardwareAddresses(ctx context.Context) ([]string, error) {
	out, err := read(ctx, c, "read the network interfaces", func(ctx context.Context, n *conn) (out []string, _ error) {
		list, err := n.cosi.List(ctx, resource.NewMetadata(network.NamespaceName, network.LinkStatusType, "", resource.VersionUndefined))
		if err != nil {
			return out, err
		}
		byLinkState := map[bool][]string{}
		for _, r := range list.Items {
			if l, ok := r.(*network.LinkStatus); ok && hasPermanentAddress(l.TypedSpec()) {
				byLinkState[l.TypedSpec().LinkState] = append(byLinkState[l.TypedSpec().LinkState], l.TypedSpec().PermanentAddr.String())
			}
		}
		slices.Sort(byLinkState[true])
		slices.Sort(byLinkState[false])
		return slices.Concat(byLinkState[true], byLinkState[false]), nil
	})
	return out[:min(len(out), maxHardwareAddresses)], err
}

func hasPermanentAddress(l *network.LinkStatusSpec) bool {
	const macLength = 6
	return l.Physical() && len(l.PermanentAddr) == macLength && [macLength]byte(l.PermanentAddr) != [macLength]byte{}
}

// An IdentityReader reads the identity of a machine. *Client implements it.
type IdentityReader interface {
	System(ctx context.Context) (System, error)
	HardwareAddresses(ctx context.Context) ([]string, error)
}

// A Pin is the identity that a machine must report. Either field may be empty.
type Pin struct {
	// UUID is an SMBIOS UUID, or a qualified UUID of the form <uuid>+<hardware address>.
	UUID            string
	HardwareAddress string
}

// Identify reads the identity of a machine in the form of the pin. The result equals the pinned UUID only if the machine has that SMBIOS
// UUID and the pinned hardware address, so callers compare a single value.
func (p Pin) Identify(ctx context.Context, m IdentityReader) (string, error) {
	system, err := m.System(ctx)
	if err != nil || p.HardwareAddress == "" {
		return system.UUID, err
	}
	addresses, err := m.HardwareAddresses(ctx)
	switch plain, _, _ := strings.Cut(p.UUID, "+"); {
	case err != nil:
		return "", err
	case !slices.Contains(addresses, p.HardwareAddress):
		return system.UUID + OtherHardware, nil
	case strings.EqualFold(plain, system.UUID):
		return p.UUID, nil
	}
	return system.UUID + "+" + p.HardwareAddress, nil
}
