package talos

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/cel-go/cel"
	networkpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/network"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	"github.com/siderolabs/talos/pkg/machinery/proto"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
)

// A Link is a network interface.
type Link struct {
	Name string
	// Addresses excludes link-local addresses and those of the loopback interface.
	Addresses []netip.Prefix
	Spec      network.LinkStatusSpec
}

// Names returns all names by which a machine configuration can refer to the link.
func (l Link) Names() []string {
	return slices.DeleteFunc(append([]string{l.Name, l.Spec.Alias}, l.Spec.AltNames...), func(name string) bool { return name == "" })
}

// Links reads the network interfaces and their addresses. It also works in maintenance mode.
func (c *Client) Links(ctx context.Context) ([]Link, error) {
	return read(ctx, c, "read the network interfaces", func(ctx context.Context, n *conn) (out []Link, _ error) {
		links, err := listResources[*network.LinkStatus](ctx, n, network.NamespaceName, network.LinkStatusType)
		if err != nil {
			return out, err
		}
		addresses, err := listResources[*network.AddressStatus](ctx, n, network.NamespaceName, network.AddressStatusType)
		byLink := map[uint32][]netip.Prefix{}
		for _, a := range addresses {
			if spec := a.TypedSpec(); !spec.Address.Addr().IsLinkLocalUnicast() && spec.LinkName != "lo" {
				byLink[spec.LinkIndex] = append(byLink[spec.LinkIndex], spec.Address)
			}
		}
		for _, l := range links {
			out = append(out, Link{Name: truncateLabel(l.Metadata().ID()), Addresses: byLink[l.TypedSpec().Index], Spec: *l.TypedSpec()})
		}
		return out, err
	})
}

// DescribeLinks lists the links that are physical or have an address, for use in a message.
func DescribeLinks(links []Link) string {
	const maxLinks = 16
	var texts []string
	for _, l := range links {
		switch {
		case len(l.Addresses) > 0:
			texts = append(texts, fmt.Sprintf("%s (%s, %s)", l.Name, l.Spec.HardwareAddr, l.Addresses[0]))
		case l.Spec.Physical():
			texts = append(texts, fmt.Sprintf("%s (%s)", l.Name, l.Spec.HardwareAddr))
		}
	}
	return cmp.Or(strings.Join(texts[:min(len(texts), maxLinks)], ", "), "none")
}

// MatchLinks returns the names of the links that a Talos link selector in CEL matches.
func MatchLinks(links []Link, selector string) ([]string, error) {
	program, err := compileSelector(celenv.LinkLocator(), selector)
	if err != nil {
		return nil, fmt.Errorf("cannot compile the link selector: %w", err)
	}
	var matches []string
	for _, l := range links {
		r, spec := network.NewLinkStatus(network.NamespaceName, l.Name), &networkpb.LinkStatusSpec{}
		*r.TypedSpec() = l.Spec
		if err := proto.ResourceSpecToProto(r, spec); err != nil {
			return nil, fmt.Errorf("cannot convert link %q: %w", l.Name, err)
		}
		result, _, err := program.Eval(map[string]any{"link": spec})
		if err != nil {
			return nil, fmt.Errorf("cannot evaluate the link selector for %q: %w", l.Name, err)
		}
		if result.Value() == true {
			matches = append(matches, l.Name)
		}
	}
	return matches, nil
}

func compileSelector(env *cel.Env, selector string) (cel.Program, error) {
	ast, issues := env.Compile(selector)
	if err := issues.Err(); err != nil {
		return nil, err
	}
	return env.Program(ast, cel.CostLimit(selectorCostLimit))
}
