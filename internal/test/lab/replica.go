package lab

import (
	"context"
	"errors"
	"slices"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// A Replica is an additional provider process without leader election. Two providers can run at the same time after a node failure.
type Replica struct {
	lab     *Lab
	process *labkube.Process
	webhook *labkube.Port
}

// WatchOnly restricts the providers that StartProvider starts later to clusters with these labels. An empty selector matches all
// clusters.
func (l *Lab) WatchOnly(labels string) { l.watched = labels }

// StartReplica starts a replica for the clusters with these labels. An empty selector matches all clusters. The replica receives no
// webhook requests until RouteWebhooks is called.
func (l *Lab) StartReplica(labels string) (*Replica, error) {
	port, err := labkube.ReservePort()
	if err != nil {
		return nil, err
	}
	l.addCleanup(func() error { port.Release(); return nil })
	p, err := l.startProvider(port.Loopback(), labels)
	if err != nil {
		return nil, err
	}
	r := &Replica{lab: l, process: p, webhook: port}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.replicas = append(l.replicas, r)
	return r, nil
}

// PID returns the process ID of the replica.
func (r *Replica) PID() int { return r.process.PID() }

// Await waits until the replica serves its webhooks.
func (r *Replica) Await(ctx context.Context) error {
	return awaitWebhooks(ctx, r.process, r.webhook.Loopback())
}

// RouteWebhooks sends webhook requests to the replica instead of the first provider, as a Service would.
func (r *Replica) RouteWebhooks(ctx context.Context) error {
	return r.lab.routeWebhooksTo(ctx, r.webhook.Loopback())
}

// RouteWebhooksToProvider sends webhook requests to the first provider again.
func (l *Lab) RouteWebhooksToProvider(ctx context.Context) error {
	return l.routeWebhooksTo(ctx, l.webhook)
}

// Stop stops the replica. It returns an error if the replica had already exited unexpectedly.
func (r *Replica) Stop() error { return r.end((*labkube.Process).Stop) }

// Kill sends SIGKILL to the replica. It returns an error if the replica had already exited unexpectedly.
func (r *Replica) Kill() error { return r.end((*labkube.Process).Kill) }

func (r *Replica) end(end func(*labkube.Process) error) error {
	r.lab.mu.Lock()
	r.lab.replicas = slices.DeleteFunc(r.lab.replicas, func(o *Replica) bool { return o == r })
	r.lab.mu.Unlock()
	err := errors.Join(r.process.Err(), end(r.process))
	r.webhook.Release()
	return err
}
