// Package address says which machine an address means. It is the only home of that: two texts that parse to the same Address
// are the same place, and whatever compares, dials or admits addresses asks here. It must never look anything up: what a name
// resolves to can change between the look and the call.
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

// DefaultPort is that of the Talos API, for an address that names none.
const DefaultPort = 50000

// Accepted says what is accepted, as the sentence after one about an address that is not.
const Accepted = "Use an IP address or a host name, with a port if it is not 50000, such as 192.0.2.11 or [2001:db8::11]:50001"

// An Address is where the Talos API of one machine is. Two that are equal are the same place, however they were written. That
// two differ proves little: a name can lead to an IP address, and one machine can have many. Its SMBIOS UUID tells then.
type Address struct {
	// name is in lower case and without the dot at its end; empty if ip is valid.
	name string
	// ip is never an IPv4 address in an IPv6 one.
	ip   netip.Addr
	port uint16
}

// Parse reads an address: an IP address or a host name, perhaps with a port. The error says what is wrong with it and what is
// accepted, without the address itself, which whoever asked has.
func Parse(text string) (Address, error) {
	a, err := parse(text)
	if err != nil {
		return Address{}, fmt.Errorf("%w. %s", err, Accepted)
	}
	return a, nil
}

// Host is the IP address, without brackets, or the name.
func (a Address) Host() string {
	if a.ip.IsValid() {
		return a.ip.String()
	}
	return a.name
}

// IP is the IP address; the zero Addr if a name is given instead.
func (a Address) IP() netip.Addr { return a.ip }

// Port of the Talos API.
func (a Address) Port() uint16 { return a.port }

// Endpoint is what is dialled: host:port.
func (a Address) Endpoint() string { return net.JoinHostPort(a.Host(), strconv.Itoa(int(a.port))) }

// String is the one way in which the address is written, with a port only if it is another one than people expect.
func (a Address) String() string {
	if a.port == DefaultPort {
		return a.Host()
	}
	return a.Endpoint()
}

// Normal writes an address in the one way. A text that is no address stays as it is, so that it is that of nothing else.
func Normal(text string) string {
	if a, err := Parse(text); err == nil {
		return a.String()
	}
	return text
}

// Host is the host of an address, written in the one way. A text that is no address stays as it is.
func Host(text string) string {
	if a, err := Parse(text); err == nil {
		return a.Host()
	}
	return text
}

func parse(text string) (Address, error) {
	host, port, err := split(text)
	if err != nil {
		return Address{}, err
	}
	a := Address{port: DefaultPort}
	if port != "" {
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil || n == 0 {
			return Address{}, errors.New("its port is not a number from 1 to 65535")
		}
		a.port = uint16(n)
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		a.ip = ip.Unmap()
		return a, usable(a.ip)
	}
	a.name = strings.ToLower(strings.TrimSuffix(host, "."))
	return a, named(a.name)
}

// split takes the port and the brackets off. An IPv6 address without brackets has no port.
func split(text string) (host, port string, err error) {
	if inner, ok := strings.CutPrefix(text, "["); ok {
		host, rest, closed := strings.Cut(inner, "]")
		port, hasPort := strings.CutPrefix(rest, ":")
		switch {
		case !closed || !strings.Contains(host, ":"):
			return "", "", errors.New("brackets are for an IPv6 address")
		case rest != "" && (!hasPort || port == ""):
			return "", "", errors.New("what follows its brackets is not a port")
		}
		return host, port, nil
	}
	if strings.Count(text, ":") != 1 {
		return text, "", nil
	}
	host, port, _ = strings.Cut(text, ":")
	if port == "" {
		return "", "", errors.New("its port is missing after the colon")
	}
	return host, port, nil
}

var broadcast = netip.AddrFrom4([4]byte{255, 255, 255, 255})

// thisNetwork holds addresses that mean "here", and lead to the provider itself.
var thisNetwork = netip.PrefixFrom(netip.AddrFrom4([4]byte{}), 8)

// usable returns an error unless an IP address can be that of one machine, and of the same one from wherever it is asked.
func usable(ip netip.Addr) error {
	switch {
	case ip.IsUnspecified() || thisNetwork.Contains(ip):
		return errors.New("it is an unspecified address, which no machine has")
	case ip.IsMulticast():
		return errors.New("it is a multicast address, which stands for many machines")
	case ip == broadcast:
		return errors.New("it is the broadcast address, which stands for all machines")
	case ip.IsLinkLocalUnicast():
		return errors.New("it is a link-local address, which means another machine on each network")
	case ip.Zone() != "":
		return errors.New("it has a zone, which only link-local addresses have")
	}
	return nil
}

// maxName is the longest name that DNS has.
const maxName = 253

var (
	// label is one part of a host name, by RFC 1123.
	label = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)
	// number is a last part that makes some resolvers take the whole for an IPv4 address, each in its own way: 010 is ten to
	// one and eight to another.
	number = regexp.MustCompile(`^([0-9]+|0x[0-9a-f]*)$`)
)

// named returns an error unless a host name is one by RFC 1123.
func named(name string) error {
	labels := strings.Split(name, ".")
	switch {
	case name == "":
		return errors.New("it has no host")
	case strings.Contains(name, ":"):
		return errors.New("it is not an IPv6 address")
	case number.MatchString(labels[len(labels)-1]):
		return errors.New("it is not an IPv4 address (four numbers from 0 to 255 without leading zeros), and no host name ends in a number")
	case len(name) > maxName:
		return fmt.Errorf("its host name is longer than %d characters", maxName)
	}
	for _, l := range labels {
		if !label.MatchString(l) {
			return errors.New("its host name does not consist of labels of at most 63 letters, digits and hyphens, with dots between them")
		}
	}
	return nil
}
