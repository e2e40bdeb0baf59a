// Package guest runs Talos machines in QEMU, and the network services that they need.
//
// Everything runs in a private network namespace that has no route out. The package must never start a guest or open a port in
// any other namespace.
package guest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/maesh/provider-ichor/internal/test/lab/guest/delegation"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
	"github.com/maesh/provider-ichor/internal/test/lab/talosimage"
)

// Host is the address of the lab on the guests' network.
var Host = netip.MustParseAddrPort(delegation.Server).Addr()

// VirtualIP is an address on the guests' network that neither DHCP nor the lab assigns.
var VirtualIP = addressOf(10)

// Ports of the lab's services on Host.
const (
	RegistryPort = 5000
	// EndpointPort is the load balancer in front of the Kubernetes API servers.
	EndpointPort = 6443

	ntpPort = 123
)

const bridge = "lab0"

// A Network is a bridge with machines and the services that they need.
type Network struct {
	// Machines are powered off at first.
	Machines []*Machine

	dir       string
	artifacts *talosimage.Artifacts
	dnsmasq   *labkube.Process
	delegates *delegates
	registry  *registry
	undo      []func() error
}

// Options configure a Network.
type Options struct {
	// Dir holds disks and logs.
	Dir      string
	Machines []Spec
	// HostEtcd is the URL of an etcd on the host. If it is set, the API servers store their data there, below a prefix of their own.
	// The members on the machines then serve only Talos.
	HostEtcd string
}

// Start creates the network and its machines.
func (ns *Namespace) Start(ctx context.Context, o Options) (*Network, error) {
	artifacts := ns.artifacts
	n := &Network{
		dir: o.Dir, artifacts: artifacts,
		delegates: newDelegates(o.Dir, artifacts.Kubernetes, o.HostEtcd), registry: newRegistry(artifacts.Images),
	}
	for i, spec := range o.Machines {
		n.Machines = append(n.Machines, newMachine(n, i+1, spec))
	}
	for _, step := range []func(context.Context) error{n.createLinks, n.startDnsmasq, n.serveNTP, n.serveRegistry, n.serveControlPlane} {
		if err := step(ctx); err != nil {
			return nil, errors.Join(fmt.Errorf("cannot start the guest network: %w", err), n.Stop())
		}
	}
	return n, nil
}

// Stop powers off the machines and stops the services. The links disappear with the namespace.
func (n *Network) Stop() error {
	var errs []error
	for _, m := range n.Machines {
		errs = append(errs, m.PowerOff())
	}
	for _, undo := range slices.Backward(n.undo) {
		errs = append(errs, undo())
	}
	n.undo = nil
	return errors.Join(errs...)
}

// Err reports a guest or service that exited unexpectedly.
func (n *Network) Err() error {
	errs := []error{n.dnsmasq.Err()}
	for _, m := range n.Machines {
		errs = append(errs, m.exitError())
	}
	return errors.Join(errs...)
}

// HostPort returns the address of a service of the lab.
func HostPort(port int) string { return net.JoinHostPort(Host.String(), strconv.Itoa(port)) }

func (n *Network) createLinks(ctx context.Context) error {
	commands := [][]string{
		// Without a fixed MAC address, the bridge changes its address when a port is added.
		{"link", "add", bridge, "address", "52:54:00:00:00:fe", "up", "type", "bridge"},
		{"address", "add", Host.String() + "/24", "dev", bridge},
	}
	for _, m := range n.Machines {
		commands = append(commands, []string{"tuntap", "add", m.tap, "mode", "tap"}, []string{"link", "set", m.tap, "master", bridge, "up"})
	}
	// The API servers on the host reach webhooks through the first machine, at the default pod and service networks.
	for _, network := range []string{"10.244.0.0/16", "10.96.0.0/12"} {
		commands = append(commands, []string{"route", "add", network, "via", n.Machines[0].Address.String()})
	}
	for _, args := range commands {
		if err := n.artifacts.Debian.Run(ctx, "usr/bin/ip", args...); err != nil {
			return err
		}
	}
	return nil
}

// startDnsmasq serves DHCP, and DNS without an upstream server. The gateway is Host, which has no route out. Flannel needs a gateway
// to select its interface.
func (n *Network) startDnsmasq(context.Context) (err error) {
	args := []string{
		"--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/#/", "--interface=" + bridge, "--leasefile-ro",
		"--dhcp-authoritative", "--dhcp-range=" + Host.String() + ",static,255.255.255.0,24h",
		"--dhcp-option=option:router," + Host.String(), "--dhcp-option=option:ntp-server," + Host.String(),
	}
	for _, m := range n.Machines {
		args = append(args, "--dhcp-host="+m.HardwareAddress+","+m.MaintenanceAddress.String())
	}
	command := n.artifacts.Debian.Command("usr/sbin/dnsmasq", args...)
	n.dnsmasq, err = labkube.StartProcess(labkube.Command{
		Name: "dnsmasq", Path: command[0], Args: command[1:], Log: filepath.Join(n.dir, "dnsmasq.log"),
	})
	if err != nil {
		return err
	}
	n.undo = append(n.undo, n.dnsmasq.Stop)
	return nil
}

func (n *Network) serveNTP(ctx context.Context) error {
	conn, err := (&net.ListenConfig{}).ListenPacket(ctx, "udp", HostPort(ntpPort))
	if err != nil {
		return err
	}
	n.undo = append(n.undo, conn.Close)
	go serveSNTP(conn)
	return nil
}

func (n *Network) serveRegistry(ctx context.Context) error {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", HostPort(RegistryPort))
	if err != nil {
		return err
	}
	server := &http.Server{Handler: n.registry, ReadHeaderTimeout: time.Minute}
	n.undo = append(n.undo, server.Close)
	go server.Serve(listener) //nolint:errcheck // Serve returns when Stop closes the server.
	return nil
}

func (n *Network) serveControlPlane(ctx context.Context) error {
	// Keepalive probes end the session of a guest that lost its network or rebooted without closing the connection.
	keepAlive := net.KeepAliveConfig{Enable: true, Idle: 10 * time.Second, Interval: 5 * time.Second, Count: 4}
	config := &net.ListenConfig{KeepAliveConfig: keepAlive}
	sessions, err := config.Listen(ctx, "tcp", delegation.Server)
	if err != nil {
		return err
	}
	n.undo = append(n.undo, sessions.Close)
	go n.delegates.serve(ctx, sessions)
	endpoint, err := config.Listen(ctx, "tcp", HostPort(EndpointPort))
	if err != nil {
		return err
	}
	n.undo = append(n.undo, endpoint.Close)
	go delegation.Relay(endpoint, func() (net.Conn, error) { return n.dialAPIServer(ctx) })
	trustd, err := config.Listen(ctx, "tcp", HostPort(constants.TrustdPort))
	if err != nil {
		return err
	}
	n.undo = append(n.undo, trustd.Close)
	go delegation.Relay(trustd, func() (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "tcp", netip.AddrPortFrom(n.Machines[0].Address, constants.TrustdPort).String())
	})
	return nil
}

// dialAPIServer connects to the first API server that accepts connections.
func (n *Network) dialAPIServer(ctx context.Context) (net.Conn, error) {
	for _, m := range n.Machines {
		if conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", HostPort(delegatedPort(m.Address, apiServer))); err == nil {
			return conn, nil
		}
	}
	return nil, errors.New("no API server is running")
}
