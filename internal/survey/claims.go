package survey

import (
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

// A claim is the SMBIOS UUID and the address by which a TalosMachine identifies its machine.
type claim struct {
	object        *v1alpha1.TalosMachine
	uuid, address string
	// qualified is the UUID with its hardware address, if it has one.
	qualified string
}

func claimOf(m *v1alpha1.TalosMachine) claim {
	uuid := m.ClaimedUUID()
	return claim{object: m, uuid: v1alpha1.PlainUUID(uuid), qualified: uuid, address: address.Normalize(m.Spec.ForProvider.Address)}
}

// conflicts reports whether c and d may refer to the same machine.
func (c claim) conflicts(d claim) bool {
	return c.overlaps(d) && (c.address == d.address || !c.hasOtherHardware(d.hardwareAddresses()))
}

// blocks reports whether c keeps the provider from changing the machine of d. Machines with one UUID block each other until both have
// pinned their hardware addresses, because a call could otherwise reach the wrong one. A newcomer never blocks a cluster member.
func (c claim) blocks(d claim) bool {
	if d.isEstablished() && !c.isEstablished() {
		return false
	}
	pinned := c.object.PinnedHardwareAddress() != "" && d.object.PinnedHardwareAddress() != "" && c.qualified != d.qualified
	return c.conflicts(d) || (c.overlaps(d) && !pinned)
}

// overlaps reports whether c has the address or the UUID of d. An unapproved claim never counts against an approved machine or a machine
// in another namespace; otherwise one tenant could block the machines of another tenant.
func (c claim) overlaps(d claim) bool {
	local := c.object.GetNamespace() == d.object.GetNamespace()
	if !c.object.Spec.ForProvider.Approved && (!local || d.object.Spec.ForProvider.Approved) {
		return false
	}
	return c.address == d.address || (c.uuid != "" && c.uuid == d.uuid && (local || c.hasConfirmedUUID()))
}

// sharesUUID reports whether c claims the UUID of d, and is not known to be the same hardware. An unapproved claim from another
// namespace does not count.
func (c claim) sharesUUID(d claim) bool {
	counts := c.object.Spec.ForProvider.Approved || c.object.GetNamespace() == d.object.GetNamespace()
	return counts && c.uuid != "" && c.uuid == d.uuid && c.hasConfirmedUUID() && c.address != d.address &&
		(len(c.hardwareAddresses()) == 0 || c.hasOtherHardware(d.hardwareAddresses()))
}

// isEstablished reports whether the machine was observed as a member of its cluster.
func (c claim) isEstablished() bool {
	return c.object.Spec.ForProvider.Approved && meta.GetExternalName(c.object) != "" &&
		c.object.GetAnnotations()[v1alpha1.AnnotationJoined] != ""
}

// hasConfirmedUUID reports whether the UUID was approved or observed. The external name alone is neither, because any editor can set it.
func (c claim) hasConfirmedUUID() bool {
	return strings.EqualFold(c.uuid, c.object.Spec.ForProvider.UUID) || strings.EqualFold(c.uuid, c.object.Status.AtProvider.UUID)
}

// hardwareAddresses returns the observed addresses and the pinned one. All of them count, because two claims can pin different interfaces
// of one machine.
func (c claim) hardwareAddresses() []string {
	all := slices.Clip(c.object.Status.AtProvider.HardwareAddresses)
	if pin := c.object.PinnedHardwareAddress(); pin != "" {
		all = append(all, pin)
	}
	return all
}

// hasOtherHardware reports whether the machine is known to have none of the given hardware addresses.
func (c claim) hasOtherHardware(addresses []string) bool {
	own := c.hardwareAddresses()
	return len(own) > 0 && len(addresses) > 0 && !slices.ContainsFunc(own, func(a string) bool { return slices.Contains(addresses, a) })
}

// keys returns the index keys of a claim. Two claims can refer to the same machine only if they share a key.
func (c claim) keys() []string {
	keys := []string{"address " + c.address}
	if c.uuid != "" {
		keys = append(keys, "uuid "+c.uuid)
	}
	return keys
}

// Claims indexes the machines that already have a TalosMachine, for callers that check many machines at once.
type Claims map[string][]claim

// ClaimsOf returns the claims that count in a namespace. Claims from other namespaces count only if they would block a machine there.
func ClaimsOf(machines []v1alpha1.TalosMachine, namespace string) Claims {
	c := Claims{}
	for i := range machines {
		m := &machines[i]
		mine := claimOf(m)
		foreign := m.GetNamespace() != namespace
		if isRemovalComplete(m) || (foreign && !m.Spec.ForProvider.Approved) {
			continue
		}
		if foreign && !mine.hasConfirmedUUID() {
			mine.uuid = ""
		}
		for _, key := range mine.keys() {
			if len(c[key]) > 0 && m.Spec.ForProvider.Approved && !c[key][0].object.Spec.ForProvider.Approved {
				c[key] = slices.Insert(c[key], 0, mine)
			} else {
				c[key] = append(c[key], mine)
			}
		}
	}
	return c
}

// ClaimedBy returns the namespace and name of a TalosMachine that claims the machine with the given address, or with the given SMBIOS UUID
// and hardware addresses. It returns an empty string if there is none. The UUID and the hardware addresses may be empty.
func (c Claims) ClaimedBy(at, uuid string, hardwareAddresses ...string) string {
	wanted := claim{uuid: strings.ToLower(uuid), address: address.Normalize(at)}
	for _, key := range wanted.keys() {
		for _, other := range c[key] {
			if other.address == wanted.address || !other.hasOtherHardware(hardwareAddresses) {
				return other.object.GetNamespace() + "/" + other.object.GetName()
			}
		}
	}
	return ""
}

// IsSharedUUID reports whether a TalosMachine claims a UUID together with a pinned hardware address.
func (c Claims) IsSharedUUID(uuid string) bool {
	return slices.ContainsFunc(c["uuid "+strings.ToLower(uuid)], func(d claim) bool { return d.object.PinnedHardwareAddress() != "" })
}
