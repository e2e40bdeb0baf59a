// Package address parses and normalizes machine addresses. Two strings that parse to the same Address refer to the same endpoint, and all
// code that compares, dials or validates addresses uses this package. It must never resolve names, because a DNS record can change
// between the lookup and the call.
package address

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
)

// DefaultPort is the Talos API port that is used if an address has no port.
const DefaultPort = 50000

// FormatHint describes the accepted address formats. It is appended to errors about an invalid address.
const FormatHint = "Use an IP address or a hostname with an optional port (default 50000), such as 192.0.2.11 or " +
	"[2001:db8::11]:50001"

// An Address is the normalized Talos API endpoint of one machine. Equal values refer to the same endpoint. Different values can still
// refer to the same machine, because a name resolves to an IP address and a machine can have several addresses. Only the SMBIOS UUID
// identifies the machine in that case.
type Address struct {
	// name is the lowercase hostname without a trailing dot. It is empty if ip is valid.
	name string
	// ip is never an IPv4-mapped IPv6 address.
	ip   netip.Addr
	port uint16
}

// Parse parses an IP address or a hostname with an optional port. The error describes the problem and the accepted formats. It omits the
// address, which the caller can add.
func Parse(text string) (Address, error) {
	a, err := parse(text)
	if err != nil {
		return Address{}, fmt.Errorf("%w. %s", err, FormatHint)
	}
	return a, nil
}

// Host returns the hostname, or the IP address without brackets.
func (a Address) Host() string {
	if a.ip.IsValid() {
		return a.ip.String()
	}
	return a.name
}

// IP returns the IP address, or the zero Addr if the address is a hostname.
func (a Address) IP() netip.Addr { return a.ip }

// Port returns the Talos API port.
func (a Address) Port() uint16 { return a.port }

// Endpoint returns the host:port string to dial.
func (a Address) Endpoint() string { return net.JoinHostPort(a.Host(), strconv.Itoa(int(a.port))) }

// String returns the canonical form of the address, which omits the default port.
func (a Address) String() string {
	if a.port == DefaultPort {
		return a.Host()
	}
	return a.Endpoint()
}

// Normalize returns the canonical form of an address. An invalid address is returned unchanged, so that it matches no other address.
func Normalize(text string) string {
	if a, err := Parse(text); err == nil {
		return a.String()
	}
	return text
}

// Host returns the canonical host of an address. An invalid address is returned unchanged.
func Host(text string) string {
	if a, err := Parse(text); err == nil {
		return a.Host()
	}
	return text
}

func parse(text string) (Address, error) {
	host, port, err := splitHostPort(text)
	if err != nil {
		return Address{}, err
	}
	a := Address{port: DefaultPort}
	if port != "" {
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil || n == 0 {
			return Address{}, errors.New("the port must be a number from 1 to 65535")
		}
		a.port = uint16(n)
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		a.ip = ip.Unmap()
		return a, validateIP(a.ip)
	}
	a.name = strings.ToLower(strings.TrimSuffix(host, "."))
	return a, validateHostname(a.name)
}

// splitHostPort separates the host from the port and removes brackets. An IPv6 address without brackets has no port.
func splitHostPort(text string) (host, port string, err error) {
	if inner, ok := strings.CutPrefix(text, "["); ok {
		host, rest, closed := strings.Cut(inner, "]")
		port, hasPort := strings.CutPrefix(rest, ":")
		switch {
		case !closed || !strings.Contains(host, ":"):
			return "", "", errors.New("brackets must enclose an IPv6 address")
		case rest != "" && (!hasPort || port == ""):
			return "", "", errors.New("only a port can follow the closing bracket")
		}
		return host, port, nil
	}
	if strings.Count(text, ":") != 1 {
		return text, "", nil
	}
	host, port, _ = strings.Cut(text, ":")
	if port == "" {
		return "", "", errors.New("the port is missing after the colon")
	}
	return host, port, nil
}

var broadcast = netip.AddrFrom4([4]byte{255, 255, 255, 255})

// thisNetwork is 0.0.0.0/8. Connections to these addresses would reach the provider's own host.
var thisNetwork = netip.PrefixFrom(netip.AddrFrom4([4]byte{}), 8)

// validateIP returns an error unless an IP address identifies a single machine, regardless of the client's network.
func validateIP(ip netip.Addr) error {
	switch {
	case ip.IsUnspecified() || thisNetwork.Contains(ip):
		return errors.New("an unspecified address does not identify a machine")
	case ip.IsMulticast():
		return errors.New("a multicast address does not identify a single machine")
	case ip == broadcast:
		return errors.New("the broadcast address does not identify a single machine")
	case ip.IsLinkLocalUnicast():
		return errors.New("a link-local address identifies a different machine on each network")
	case ip.Zone() != "":
		return errors.New("zones are valid only for link-local addresses")
	}
	return nil
}

// maxName is the maximum length of a DNS name.
const maxName = 253

var (
	// label matches one RFC 1123 label of a hostname.
	label = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)
	// number matches a final label that makes some resolvers treat the name as an IPv4 address. Resolvers disagree on the value: 010 can be
	// ten or eight.
	number = regexp.MustCompile(`^([0-9]+|0x[0-9a-f]*)$`)
)

// validateHostname returns an error unless name is a valid RFC 1123 hostname.
func validateHostname(name string) error {
	labels := strings.Split(name, ".")
	switch {
	case name == "":
		return errors.New("the host is missing")
	case strings.Contains(name, ":"):
		return errors.New("it is not a valid IPv6 address")
	case number.MatchString(labels[len(labels)-1]):
		return errors.New("it is not a valid IPv4 address (four numbers from 0 to 255 without leading zeros), and a hostname cannot end " +
			"in a number")
	case len(name) > maxName:
		return fmt.Errorf("the hostname is longer than %d characters", maxName)
	}
	for _, l := range labels {
		if !label.MatchString(l) {
			return errors.New("the hostname must consist of dot-separated labels of at most 63 letters, digits and hyphens")
		}
	}
	return nil
}
