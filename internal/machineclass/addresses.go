package machineclass

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// maxAddresses limits the addresses of a class, because each reconcile lists them.
const maxAddresses = 4096

// Addresses returns the addresses that a class assigns, in the order of its ranges.
func Addresses(class *v1alpha1.TalosMachineClass) ([]string, error) {
	var all []string

	for i, text := range class.Spec.Addresses {
		from, to, _ := strings.Cut(text, "-")
		first, _ := netip.ParseAddr(from) // An invalid address is not an IPv4 address.
		last, _ := netip.ParseAddr(to)

		if !first.Is4() || !last.Is4() || last.Less(first) || !isUsableAddress(from) {
			return nil, fmt.Errorf("spec.addresses[%d]: %q must be a range of IPv4 addresses, such as 192.0.2.10-192.0.2.99", i, text)
		}

		for at := first; at.IsValid() && !last.Less(at); at = at.Next() {
			if all = append(all, at.String()); len(all) > maxAddresses {
				return nil, fmt.Errorf("spec.addresses: the ranges must have at most %d addresses", maxAddresses)
			}
		}
	}

	return all, nil
}
