// Package link decides whether the network settings of a first configuration fit the links of a machine. It must never refuse a missing
// link that does no harm, because one patch may serve machines with different hardware.
package link

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// A Machine describes the links of a machine in maintenance mode.
type Machine struct {
	// Address is the address of the configured machine. It is invalid for a DNS name.
	Address netip.Addr
	// Names are the names and alternative names of all links.
	Names []string
	// Matches maps the name of each alias to the links that its selector matches.
	Matches map[string][]string
	// Summary lists the links for a user.
	Summary string
}

// Check returns an error if a link that the machine lacks would make the machine or a virtual IP unreachable. Talos accepts such a
// configuration, and cannot revert a first configuration.
func Check(n facts.Network, m Machine) error {
	r := resolver{Network: n, names: slices.Concat(m.Names, assignAliases(n.Aliases, m.Matches))}
	working := slices.DeleteFunc(slices.Clone(n.Links), func(l facts.LinkSpec) bool { return len(r.missing(l.Name, nil)) > 0 })
	hasOwnAddress := func(l facts.LinkSpec) bool { return slices.Contains(l.Addresses, m.Address) }
	isCutOff := !n.HasDefaultDHCP && !slices.ContainsFunc(working, func(l facts.LinkSpec) bool {
		return hasOwnAddress(l) || (!r.isInternal(l.Name) && (l.MayLease(m.Address) || (!m.Address.IsValid() && len(l.Addresses) > 0)))
	})
	for _, l := range n.Links {
		var result string
		switch {
		case len(r.missing(l.Name, nil)) == 0:
			continue
		case isCutOff:
			result = "the machine would be unreachable"
		case hasOwnAddress(l) && !slices.ContainsFunc(working, hasOwnAddress):
			result = "the machine would not get its address " + m.Address.String()
		case l.VirtualIP.IsValid() && !slices.Contains(facts.Network{Links: working}.VirtualIPs(), l.VirtualIP):
			result = "the machine could not announce the virtual IP " + l.VirtualIP.String()
		default:
			continue
		}
		return fmt.Errorf("%s, because its configuration names a link that it does not have: %s. Its links are: %s. "+
			"Correct the link in the patch", result, m.describe(r.missing(l.Name, nil)), m.Summary)
	}
	return nil
}

// assignAliases returns the aliases that Talos assigns. A link gets only one alias, and a name without %d needs exactly one match.
func assignAliases(aliases []facts.LinkAlias, matches map[string][]string) []string {
	var names, taken []string
	for _, a := range aliases {
		free := slices.DeleteFunc(slices.Clone(matches[a.Name]), func(l string) bool { return slices.Contains(taken, l) })
		switch {
		case a.IsDeviceSelector && len(matches[a.Name]) > 0:
			names = append(names, a.Name)
		case strings.Contains(a.Name, "%d") || len(matches[a.Name]) == 1:
			for i, l := range free {
				names, taken = append(names, strings.Replace(a.Name, "%d", fmt.Sprint(i), 1)), append(taken, l)
			}
		}
	}
	return names
}

// describe lists missing links, and explains each alias among them.
func (m Machine) describe(missing []string) string {
	var texts []string
	for _, name := range missing {
		if matches, isAlias := m.Matches[name]; isAlias {
			name = fmt.Sprintf("%s (its selector matches %d links)", name, len(matches))
		}
		texts = append(texts, name)
	}
	return strings.Join(texts, ", ")
}

// A resolver follows the links of a configuration to the names that exist on a machine.
type resolver struct {
	facts.Network

	names []string
}

// definition returns the entry that creates a link.
func (r resolver) definition(name string) (facts.LinkSpec, bool) {
	return facts.Find(r.Links, func(l facts.LinkSpec) bool { return l.Name == name && l.IsCreated })
}

// missing returns the absent links that keep a link from working. One member is enough for a bond or a bridge. The function adds each
// link that it visits to seen, which may be nil.
func (r resolver) missing(name string, seen map[string]bool) []string {
	l, isCreated := r.definition(name)
	if !isCreated && slices.Contains(r.names, name) {
		return nil
	}
	if !isCreated || seen[name] {
		return []string{name}
	}
	if seen == nil {
		seen = map[string]bool{}
	}
	seen[name] = true
	var all []string
	for _, parent := range l.Parents {
		absent := r.missing(parent, seen)
		if len(absent) == 0 {
			return nil
		}
		all = append(all, absent...)
	}
	return all
}

// isInternal reports whether a link has no connection to a physical network.
func (r resolver) isInternal(name string) bool {
	definition, isCreated := r.definition(name)
	return name == "lo" || (isCreated && len(definition.Parents) == 0)
}
