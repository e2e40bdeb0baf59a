package rules

import (
	"fmt"
	"slices"
)

const defaultAPIPort = 6443

func lostEndpoint(c Change) string {
	if c.IsWorker || c.IsPartial || c.peers.virtualIPs[c.Endpoint] || !slices.Contains(c.Previous.Network.VirtualIPs(), c.Endpoint) {
		return ""
	}
	return fmt.Sprintf("The control planes no longer announce the virtual IP %s, so the endpoint fails when the last one is changed. Keep "+
		"that virtual IP until endpoint has another address, unless a load balancer takes it over", c.Endpoint)
}

// endpointPort ignores ports that have always differed, because a proxy on the machines may listen there.
func endpointPort(c Change) string {
	isOwn := c.peers.virtualIPs[c.Endpoint] || (c.Endpoint.IsValid() && c.Endpoint == c.Address)
	hadPort := c.EndpointPort == defaultAPIPort || (c.Previous != nil && c.Previous.APIPort == c.Previous.EndpointPort)
	if c.IsWorker || c.IsPartial || !isOwn || !hadPort || c.APIPort == 0 || c.APIPort == c.EndpointPort {
		return ""
	}
	return fmt.Sprintf("The endpoint has the port %d, but the API server listens on %d. Use the same port for both", c.EndpointPort, c.APIPort)
}
