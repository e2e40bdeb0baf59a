package e2etalos

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
)

// The suspension is shorter than the request timeout of the lab's ProviderConfig, so a call can span it.
const (
	providerRunTime  = 15 * time.Second
	providerStopTime = 25 * time.Second
)

// throttled returns a step during which the provider is suspended most of the time. While a control plane node is not ready, the provider
// queries etcd about ten times a minute, and Talos opens a TLS connection for each call. Three emulated machines on two cores cannot
// sustain that. The step must not write to the management cluster, because the webhooks are suspended too.
func (s *suite) throttled(step func(context.Context) error) func(context.Context) error {
	return alongside(step, func(ctx context.Context) error { return suspendPeriodically(ctx, s.lab.ProviderPID()) })
}

// yielding returns a step during which a machine has a low priority while its etcd is down. A booting machine would otherwise take so
// much CPU time from the two running voters that they lose quorum. Afterward, it needs an equal share to become healthy.
func yielding(g *guest.Machine, step func(context.Context) error) func(context.Context) error {
	return alongside(step, func(ctx context.Context) (err error) {
		for err == nil && lab.Pause(ctx, pollInterval) == nil {
			err = g.SetYielding(!runsEtcd(ctx, g))
		}
		return errors.Join(err, g.SetYielding(false))
	})
}

func runsEtcd(ctx context.Context, g *guest.Machine) bool {
	dialer := net.Dialer{Timeout: 3 * time.Second}
	conn, err := dialer.DialContext(ctx, "tcp", netip.AddrPortFrom(g.Address, constants.EtcdClientPort).String())
	return err == nil && conn.Close() == nil
}

// alongside returns a step that runs background until step has ended.
func alongside(step, background func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		running, cancel := context.WithCancel(ctx)
		result := make(chan error)
		go func() { result <- background(running) }()
		err := step(ctx)
		cancel()
		return errors.Join(err, <-result)
	}
}

// suspendPeriodically returns when the context ends, and leaves the process running.
func suspendPeriodically(ctx context.Context, pid int) error {
	var err error
	for err == nil && lab.Pause(ctx, providerRunTime) == nil {
		err = syscall.Kill(pid, syscall.SIGSTOP)
		_ = lab.Pause(ctx, providerStopTime) // The loop condition detects the end of the context.
		err = errors.Join(err, syscall.Kill(pid, syscall.SIGCONT))
	}
	return err
}
