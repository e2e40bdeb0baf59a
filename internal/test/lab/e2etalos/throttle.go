package e2etalos

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/maesh/provider-ichor/internal/test/lab"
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
	return func(ctx context.Context) error {
		throttling, cancel := context.WithCancel(ctx)
		result := make(chan error)
		go func() { result <- suspendPeriodically(throttling, s.lab.ProviderPID()) }()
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
