package ichorctl

import (
	"cmp"
	"fmt"
	"os"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/maesh/provider-ichor/internal/route"
	"github.com/maesh/provider-ichor/internal/talos"
)

// proxyVariable keeps the password of a proxy out of the process list.
const proxyVariable = "ICHOR_PROXY"

// setRoute selects the route to the machines and to the Kubernetes API of their cluster.
func (c *Call) setRoute(flag string) (err error) {
	c.via = route.Route{}
	if proxy := cmp.Or(flag, os.Getenv(proxyVariable)); proxy != "" {
		if c.via, err = route.Parse(proxy); err != nil {
			return fmt.Errorf("cannot use --proxy or %s: %w", proxyVariable, err)
		}
	}
	return nil
}

// withProxy returns a credential that uses the proxy of this call.
func (c *Call) withProxy(key credential, data []byte) ([]byte, error) {
	switch {
	case c.via.IsDirect():
		return data, nil
	case key == talosconfig:
		return talos.TalosconfigVia(data, c.via.URL().String())
	}
	config, err := clientcmd.Load(data)
	if err != nil {
		return nil, err
	}
	for _, cluster := range config.Clusters {
		cluster.ProxyURL = c.via.URL().String()
	}
	return clientcmd.Write(*config)
}
