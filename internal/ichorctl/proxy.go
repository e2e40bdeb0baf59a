package ichorctl

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"

	"k8s.io/client-go/rest"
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

// overRoute makes a Kubernetes client use the proxy of this call. Its own support would verify an https proxy with the CA of the cluster.
func (c *Call) overRoute(cfg *rest.Config) *rest.Config {
	if !c.via.IsDirect() {
		cfg.Proxy = http.ProxyURL(nil)
		cfg.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
			return c.via.Dial(ctx, address, talos.DefaultDialTimeout)
		}
	}
	return cfg
}

// withProxy returns a credential that names a proxy.
func withProxy(via route.Route, key credential, data []byte) ([]byte, error) {
	switch {
	case via.IsDirect():
		return data, nil
	case key == talosconfig:
		return talos.TalosconfigVia(data, via.URL().String())
	}
	config, err := clientcmd.Load(data)
	if err != nil {
		return nil, err
	}
	for _, cluster := range config.Clusters {
		cluster.ProxyURL = via.URL().String()
	}
	return clientcmd.Write(*config)
}
