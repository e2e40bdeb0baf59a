package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/alecthomas/kingpin/v2"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
	"github.com/maesh/provider-ichor/internal/test/simulator"
	"github.com/maesh/provider-ichor/internal/test/simulator/control"
)

// serveCommand runs a fleet until it is interrupted.
type serveCommand struct {
	name       string
	machines   *int
	subnet     *string
	scale      *float64
	kubernetes *bool
	later      *bool
	shared     *bool
	light      *bool
	fake       *bool
	dir        *string
	version    *string
	installed  *bool
	quiet      *bool
	notifyURL  *string
	behind     *string
}

func newServeCommand(app *kingpin.Application) *serveCommand {
	cmd := app.Command("serve", "Run a fleet until interrupted.").Default()
	return &serveCommand{
		name:       cmd.FullCommand(),
		machines:   cmd.Flag("machines", "Number of machines to start. They are named m1, m2 and so on.").Default("3").Int(),
		subnet:     cmd.Flag("subnet", "A /24 subnet within 127.0.0.0/8. Machine addresses start at .11.").Default("127.10.0.0/24").String(),
		scale:      cmd.Flag("scale", "Speed-up factor for the delays of Talos. 1 is real time.").Default("20").Float64(),
		kubernetes: cmd.Flag("kubernetes", "Run a real Kubernetes API for each bootstrapped cluster.").Bool(),
		later:      cmd.Flag("later", "Start before the Kubernetes binaries are built. They must exist before a machine is configured.").Bool(),
		shared:     cmd.Flag("shared-api-server", "Run one API server per cluster instead of one per control plane.").Bool(),
		light:      cmd.Flag("light", "Omit memory-intensive features, to simulate hundreds of machines.").Bool(),
		fake:       cmd.Flag("fake-clusters", "Serve only the etcd status and Nodes, from memory. Implies --light.").Bool(),
		dir:        cmd.Flag("dir", "Directory for the machine disks. Default: a temporary directory.").String(),
		version:    cmd.Flag("talos-version", "Talos version on the boot media.").Default(simulator.DefaultTalosVersion).String(),
		installed:  cmd.Flag("installed", "Start with Talos installed on disk, but without a configuration.").Bool(),
		quiet:      cmd.Flag("quiet", "Do not log machine activity.").Bool(),
		notifyURL: cmd.Flag("tell", "URL that receives a POST for each call that changed a machine. The call returns only after the URL has "+
			"responded.").String(),
		behind: cmd.Flag("behind", "Address of the Kubernetes API server, if a proxy listens on the cluster endpoint.").String(),
	}
}

func (s *serveCommand) run(ctx context.Context, address string, stdout, stderr io.Writer) (err error) {
	opts, err := s.options(ctx, stderr)
	if err != nil {
		return err
	}
	listener, err := listenLoopback(ctx, address)
	if err != nil {
		return err
	}
	fleet, err := simulator.NewFleet(opts)
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	defer func() { err = errors.Join(err, fleet.Close()) }()

	for i := range *s.machines {
		m, err := fleet.AddMachine(simulator.MachineSpec{Name: fmt.Sprintf("m%d", i+1), TalosVersion: *s.version, Installed: *s.installed})
		if err != nil {
			return errors.Join(err, listener.Close())
		}
		fmt.Fprintf(stdout, "%s %s %s\n", m.Name(), m.Address(), m.UUID())
	}
	fmt.Fprintf(stdout, "control http://%s\n", listener.Addr())
	return serveHTTP(ctx, listener, control.Handler(fleet))
}

func (s *serveCommand) options(ctx context.Context, stderr io.Writer) (simulator.Options, error) {
	subnet, err := netip.ParsePrefix(*s.subnet)
	if err != nil {
		return simulator.Options{}, fmt.Errorf("cannot read --subnet: %w", err)
	}
	if *s.scale <= 0 {
		return simulator.Options{}, fmt.Errorf("--scale is %v, it must be above 0", *s.scale)
	}
	if *s.machines < 0 {
		return simulator.Options{}, fmt.Errorf("--machines is %d, it must not be negative", *s.machines)
	}
	opts := simulator.Options{
		Dir: *s.dir, Subnet: subnet, Scale: *s.scale, Kubernetes: *s.kubernetes, SharedAPIServer: *s.shared, Light: *s.light,
	}
	if *s.behind != "" {
		if opts.Behind, err = netip.ParseAddr(*s.behind); err != nil {
			return opts, fmt.Errorf("cannot read --behind: %w", err)
		}
	}
	if !*s.quiet {
		opts.Log = slog.New(slog.NewTextHandler(stderr, nil))
	}
	if *s.notifyURL != "" {
		opts.Answering = newNotifier(ctx, *s.notifyURL)
	}
	switch {
	case *s.fake:
		opts.FakeClusters, opts.Kubernetes, opts.Light = true, true, true
	case *s.kubernetes && *s.later:
		opts.Binaries, err = labkube.LaterBinaries()
	case *s.kubernetes:
		opts.Binaries, err = labkube.EnsureBinaries(ctx, stderr)
	}
	return opts, err
}

// newNotifier returns a function that posts calls to a URL. It ignores errors, so the machines keep running without a listener.
func newNotifier(ctx context.Context, to string) func(simulator.RPC) {
	return func(r simulator.RPC) {
		body, err := json.Marshal(r)
		if err != nil {
			return
		}
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, to, bytes.NewReader(body))
		if err != nil {
			return
		}
		if resp, err := http.DefaultClient.Do(req); err == nil {
			_ = resp.Body.Close() // The response is not used.
		}
	}
}

func listenLoopback(ctx context.Context, address string) (net.Listener, error) {
	addr, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, fmt.Errorf("cannot read --control: %w", err)
	}
	if !addr.Addr().IsLoopback() {
		return nil, fmt.Errorf("--control is %q, it must be a loopback address", address)
	}
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("cannot listen on the control address: %w", err)
	}
	return listener, nil
}

// serveHTTP serves until ctx is done.
func serveHTTP(ctx context.Context, listener net.Listener, handler http.Handler) error {
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("cannot serve the control API: %w", err)
	}
	return nil
}
