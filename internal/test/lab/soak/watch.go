package soak

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// A Watch is what judges campaigns, for others who disturb a cluster and want it judged the same: it looks at etcd and at the
// calls that machines get until it is stopped.
type Watch struct{ monitor *monitor }

// NewWatch begins to look at a cluster that serves, and tells what it sees. All machines of the lab may be sent changes; none is
// broken on purpose. Calls up to the one with the number after are not judged: who has restored a cluster sends what nobody else does.
func NewWatch(
	ctx context.Context,
	l *lab.Lab,
	kube client.Reader,
	cluster client.ObjectKey,
	after uint64,
	tell func(format string, args ...any),
) (*Watch, error) {
	pki, connection := &corev1.Secret{}, &corev1.Secret{}
	err := errors.Join(
		kube.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: cluster.Name + "-talos-pki"}, pki),
		kube.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: cluster.Name + "-connection"}, connection))
	if err != nil {
		return nil, fmt.Errorf("cannot get the cluster's Secrets: %w", err)
	}
	machines, err := l.Fleet.Machines(ctx)
	if err != nil {
		return nil, err
	}
	j := newJudge()
	j.patience, j.after = hindsight, after
	j.besides = []string{probe.CallShutdown, probe.CallRollback, probe.CallDefragment}
	for _, m := range machines {
		j.approved[m.Name] = true
	}
	m, err := watch(ctx, l, j, pki, connection, tell)
	if err != nil {
		return nil, err
	}
	return &Watch{monitor: m}, nil
}

// Broken are the rules that were broken so far, in order.
func (w *Watch) Broken() []string {
	var out []string
	for _, v := range w.monitor.broken() {
		out = append(out, v.String())
	}
	return out
}

// Looks is how often etcd was looked at.
func (w *Watch) Looks() int {
	w.monitor.mu.Lock()
	defer w.monitor.mu.Unlock()
	return w.monitor.looks
}

// Stop ends it. An error means that something may have been missed.
func (w *Watch) Stop() error { return w.monitor.stop() }
