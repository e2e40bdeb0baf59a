// Package identity decides which machine a TalosMachine stands for, which duplicates block each other, and whether a machine may receive
// the keys of its cluster. It must never take an address or an unconfirmed UUID as proof of an identity.
package identity

import (
	"slices"
	"strings"
)

// A Claim is the SMBIOS UUID and the address by which a TalosMachine identifies its machine.
type Claim struct {
	Namespace, Name string
	// Address is the result of At. UUID may be empty, and Qualified is the UUID with its hardware address, if it has one.
	Address, UUID, Qualified string
	// Confirmed holds the approved and the observed UUID. The external name alone is neither, because any editor can set it.
	Confirmed [2]string
	// Pin is the pinned hardware address, or empty. Observed are the hardware addresses in the status.
	Pin      string
	Observed []string
	// IsEstablished is true if the machine was observed as a member of its cluster. IsRemoved is true if its removal is complete, so
	// that the hardware can be reused.
	IsApproved, IsEstablished, IsRemoved bool
	// HasMoved is true if the machine has proved its identity at Address, which is not that in its spec.
	HasMoved bool
}

// At returns a normalized address together with its site, because each site has its own addresses.
func At(site, address string) string {
	if site == "" || address == "" {
		return address
	}
	return address + " in site " + site
}

// Conflicts reports whether c and d may refer to the same machine.
func (c Claim) Conflicts(d Claim) bool {
	return c.overlaps(d) && (c.sharesAddress(d) || !c.hasOtherHardware(d.hardwareAddresses()))
}

// Blocks reports whether c keeps the provider from changing the machine of d. Machines with one UUID block each other until both have
// pinned their hardware addresses, because a call could otherwise reach the wrong one. A newcomer never blocks a cluster member.
func (c Claim) Blocks(d Claim) bool {
	if d.IsEstablished && (!c.IsEstablished || (c.Namespace != d.Namespace && !c.hasReached(d))) {
		return false
	}
	pinned := c.Pin != "" && d.Pin != "" && c.Qualified != d.Qualified
	return c.Conflicts(d) || (c.overlaps(d) && !pinned)
}

// hasReached reports whether the provider has read the UUID of d's machine through c, or does not know that UUID yet. A tenant can
// set the annotations that make a claim established, but not the status. A cluster member responds only to the PKI of its cluster.
func (c Claim) hasReached(d Claim) bool {
	return d.Confirmed[1] == "" || strings.EqualFold(c.Confirmed[1], d.Confirmed[1])
}

// countsAgainst reports whether c is another claim that d must respect. An unapproved claim never counts in another namespace;
// otherwise one tenant could block the machines of another tenant.
func (c Claim) countsAgainst(d Claim) bool {
	isLocal := c.Namespace == d.Namespace
	return !c.IsRemoved && (!isLocal || c.Name != d.Name) && (c.IsApproved || isLocal)
}

// overlaps reports whether c has the address or the UUID of d. An unapproved claim never counts against an approved machine.
func (c Claim) overlaps(d Claim) bool {
	hasUUID := c.UUID != "" && c.UUID == d.UUID && (c.Namespace == d.Namespace || c.hasConfirmedUUID())
	return c.countsAgainst(d) && (c.IsApproved || !d.IsApproved) && (c.sharesAddress(d) || hasUUID)
}

// sharesAddress reports whether two claims compete for an address. A member that has got the lease of another member does not, because
// each call checks which of the two responds.
func (c Claim) sharesAddress(d Claim) bool {
	hasTakenLease := (c.HasMoved || d.HasMoved) && c.IsEstablished && d.IsEstablished && c.Qualified != d.Qualified
	return c.Address == d.Address && !hasTakenLease
}

// SharesUUID reports whether c claims the UUID of d, and is not known to be the same hardware.
func (c Claim) SharesUUID(d Claim) bool {
	return c.countsAgainst(d) && c.UUID != "" && c.UUID == d.UUID && c.hasConfirmedUUID() && c.Address != d.Address &&
		(len(c.hardwareAddresses()) == 0 || c.hasOtherHardware(d.hardwareAddresses()))
}

func (c Claim) hasConfirmedUUID() bool {
	return strings.EqualFold(c.UUID, c.Confirmed[0]) || strings.EqualFold(c.UUID, c.Confirmed[1])
}

// hardwareAddresses returns the observed addresses and the pinned one. All of them count, because two claims can pin different interfaces
// of one machine.
func (c Claim) hardwareAddresses() []string {
	if c.Pin == "" {
		return c.Observed
	}
	return append(slices.Clip(c.Observed), c.Pin)
}

// hasOtherHardware reports whether the machine is known to have none of the given hardware addresses.
func (c Claim) hasOtherHardware(addresses []string) bool {
	return len(c.hardwareAddresses()) > 0 && len(addresses) > 0 && !intersects(c.hardwareAddresses(), addresses)
}

func intersects(a, b []string) bool {
	return slices.ContainsFunc(a, func(x string) bool { return slices.Contains(b, x) })
}

// Keys returns the index keys of a claim. Two claims can refer to the same machine only if they share a key.
func (c Claim) Keys() []string {
	if c.UUID == "" {
		return []string{"address " + c.Address}
	}
	return []string{"address " + c.Address, "uuid " + c.UUID}
}

// An Index finds claims by their keys.
type Index map[string][]*Claim

// Add adds a claim. An approved claim precedes the others.
func (x Index) Add(c *Claim) {
	if c.Pin != "" {
		x["pin "+c.Pin] = append(x["pin "+c.Pin], c)
	}
	for _, key := range c.Keys() {
		if len(x[key]) > 0 && c.IsApproved && !x[key][0].IsApproved {
			x[key] = slices.Insert(x[key], 0, c)
		} else {
			x[key] = append(x[key], c)
		}
	}
}

// Candidates returns the claims that share a key with c. It may repeat a claim.
func (x Index) Candidates(c Claim) []*Claim {
	return slices.Concat(x["address "+c.Address], x["uuid "+c.UUID])
}

// ClaimedBy returns the namespace and name of a TalosMachine that keeps an inventory from offering a machine, or an empty string.
func (x Index) ClaimedBy(offer Claim) string {
	for _, c := range x.Candidates(offer) {
		if c.Conflicts(offer) {
			return c.Namespace + "/" + c.Name
		}
	}
	return ""
}

// PinnedBy is like ClaimedBy for an offer that has only a hardware address. Any editor can set a pin, so another namespace must also have
// observed it.
func (x Index) PinnedBy(namespace, hardwareAddress string) string {
	for _, c := range x["pin "+hardwareAddress] {
		if c.countsAgainst(Claim{Namespace: namespace}) && (c.Namespace == namespace || slices.Contains(c.Observed, c.Pin)) {
			return c.Namespace + "/" + c.Name
		}
	}
	return ""
}

// IsSharedUUID reports whether a TalosMachine claims the UUID of an offer without an address, together with a pinned hardware address.
func (x Index) IsSharedUUID(offer Claim) bool {
	return slices.ContainsFunc(x.Candidates(offer), func(c *Claim) bool { return c.Pin != "" && c.overlaps(offer) })
}

// AddUnique adds the claim of a machine in a manifest. It returns the name of an earlier claim with the same address, UUID or hardware
// address, and that field. Machines may share a UUID if they pin different hardware addresses.
func (x Index) AddUnique(c *Claim) (other, field string) {
	for _, d := range slices.Concat(x.Candidates(*c), x["pin "+c.Pin]) {
		switch {
		case d.Address == c.Address:
			return d.Name, "address"
		case c.UUID != "" && d.UUID == c.UUID && !d.hasOtherHardware(c.hardwareAddresses()):
			return d.Name, "uuid"
		case d.Pin == c.Pin:
			return d.Name, "hardwareAddress"
		}
	}
	x.Add(c)
	return "", ""
}
