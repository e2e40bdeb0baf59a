package addon

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// reference matches a variable, which may be escaped. The dot sets it apart from the variables of shells, Flux and Grafana, which are
// common in manifests.
var reference = regexp.MustCompile(`\$?\$\{(?:cluster|vars)\.[0-9A-Za-z_]{1,63}\}`)

// Variables returns the variables of the add-ons of a cluster.
func Variables(c *v1alpha1.TalosCluster) map[string]string {
	p := c.Spec.ForProvider
	network := *cmp.Or(p.Network, &v1alpha1.ClusterNetwork{})
	all := map[string]string{
		"cluster.name": c.GetName(), "cluster.namespace": c.GetNamespace(), "cluster.endpoint": strings.TrimSuffix(p.Endpoint, "/"),
		"cluster.dnsDomain":    cmp.Or(network.DNSDomain, constants.DefaultDNSDomain),
		"cluster.podCIDRs":     cmp.Or(strings.Join(network.PodCIDRs, ","), constants.DefaultIPv4PodCIDR),
		"cluster.serviceCIDRs": cmp.Or(strings.Join(network.ServiceCIDRs, ","), constants.DefaultIPv4ServiceCIDR),
	}
	all["cluster.podCIDR"], _, _ = strings.Cut(all["cluster.podCIDRs"], ",")
	all["cluster.serviceCIDR"], _, _ = strings.Cut(all["cluster.serviceCIDRs"], ",")
	if endpoint, err := url.Parse(p.Endpoint); err == nil {
		all["cluster.host"], all["cluster.port"] = endpoint.Hostname(), endpoint.Port()
	}
	for name, value := range p.Vars {
		if machineconfig.CheckVariable(name, value) == nil { // The machines report an invalid variable.
			all["vars."+name] = value
		}
	}
	return all
}

// HasVariables reports whether an object refers to a variable.
func (o Object) HasVariables() bool { return reference.Match(o.data) }

// A substitution works on parsed strings, so a value can never change the structure or the types of an object.
type substitution struct {
	variables map[string]string
	// room is the number of bytes that the variables may still add.
	room int
}

// replace returns a value with its variables replaced. It changes maps and lists in place.
func (s *substitution) replace(value any) (_ any, err error) {
	switch v := value.(type) {
	case string:
		return s.replaceText(v)
	case []any:
		for i := range v {
			if v[i], err = s.replace(v[i]); err != nil {
				return nil, err
			}
		}
	case map[string]any:
		for key := range v {
			if found := reference.FindString(key); found != "" {
				return nil, fmt.Errorf("it has %s in a key, but only values are substituted", found)
			}
			if v[key], err = s.replace(v[key]); err != nil {
				return nil, err
			}
		}
	}
	return value, nil
}

func (s *substitution) replaceText(text string) (_ string, err error) {
	if !strings.Contains(text, "${") {
		return text, nil
	}
	text = reference.ReplaceAllStringFunc(text, func(match string) string {
		if strings.HasPrefix(match, "$$") {
			return match[1:]
		}
		value, isDefined := s.variables[match[2:len(match)-1]]
		if s.room -= len(value); s.room < 0 {
			err, value = errTooLarge, ""
		} else if !isDefined {
			err = fmt.Errorf("it uses the undefined variable %s", match)
		}
		return value
	})
	return text, err
}
