package address

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
)

// most is how many addresses one list can have: a wrong end of a range would else be half of a network.
const most = 1024

// Range reads a list with commas in which 192.0.2.1-192.0.2.5, or 192.0.2.1-5, is a range.
func Range(list string) ([]string, error) {
	var all []string
	for part := range strings.SplitSeq(list, ",") {
		if part = strings.TrimSpace(part); part == "" {
			continue
		}
		from, to, isRange := strings.Cut(part, "-")
		first, err := netip.ParseAddr(from)
		if !isRange || err != nil { // A host name may have hyphens.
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
			return nil, fmt.Errorf("cannot use the range %q: write the first and the last address, such as 192.0.2.1-192.0.2.5", part)
		}
		for a := first; a.IsValid() && !last.Less(a); a = a.Next() {
			if all = append(all, a.String()); len(all) > most {
				return nil, fmt.Errorf("cannot look at more than %d addresses at once: %q is too long", most, part)
			}
		}
	}
	if len(all) == 0 {
		return nil, errors.New("no address is given: name machines that wait in maintenance mode, such as 192.0.2.1-192.0.2.5")
	}
	return all, nil
}
