package address

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
)

// maxAddresses limits the number of addresses in a list, so that a mistyped range does not expand to a large part of a network.
const maxAddresses = 1024

// Range expands a comma-separated list of addresses and ranges. A range is written as 192.0.2.1-192.0.2.5, 192.0.2.1-5
// or 192.0.2.0/28.
func Range(list string) ([]string, error) {
	var all []string
	for part := range strings.SplitSeq(list, ",") {
		if part = strings.TrimSpace(part); part == "" {
			continue
		}
		from, to, isRange := strings.Cut(cidrAsRange(part), "-")
		first, err := netip.ParseAddr(from)
		if !isRange || err != nil { // A hostname can contain hyphens.
			if _, err := Parse(part); err != nil {
				return nil, fmt.Errorf("cannot use %q: %w", part, err)
			}
			all = append(all, part)
			continue
		}
		if !strings.ContainsAny(to, ".:") {
			to = from[:strings.LastIndexAny(from, ".:")+1] + to
		}
		last, err := netip.ParseAddr(to)
		if err != nil || last.Less(first) || last.BitLen() != first.BitLen() {
			return nil, fmt.Errorf("cannot use the range %q: specify the first and the last address, such as 192.0.2.1-192.0.2.5", part)
		}
		for a := first; a.IsValid() && !last.Less(a); a = a.Next() {
			if _, err := Parse(a.String()); err != nil {
				return nil, fmt.Errorf("cannot use the range %q: %w", part, err)
			}
			if all = append(all, a.String()); len(all) > maxAddresses {
				return nil, fmt.Errorf("cannot scan more than %d addresses at once: range %q is too large", maxAddresses, part)
			}
		}
	}
	if len(all) == 0 {
		return nil, errors.New("no addresses specified: list the machines that are in maintenance mode, such as 192.0.2.1-192.0.2.5")
	}
	return all, nil
}

// cidrAsRange converts a CIDR to the range of its host addresses. It returns any other text unchanged.
func cidrAsRange(text string) string {
	p, err := netip.ParsePrefix(text)
	if err != nil {
		return text
	}
	first := p.Masked().Addr()
	bytes := first.AsSlice()
	for bit := p.Bits(); bit < first.BitLen(); bit++ {
		bytes[bit/8] |= 0x80 >> (bit % 8)
	}
	last, _ := netip.AddrFromSlice(bytes)
	if first.Is4() && p.Bits() < 31 { // Skip the network and broadcast addresses.
		first, last = first.Next(), last.Prev()
	}
	return first.String() + "-" + last.String()
}
