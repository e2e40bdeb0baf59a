package soak

import (
	"context"
	"errors"
	"fmt"
	"math"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// A Watch checks the invariants of a cluster outside a campaign. It observes etcd, the lock and the calls to all machines.
type Watch struct{ monitor *monitor }

// WatchOptions describe a cluster whose etcd is available. Every machine of the fleet counts as approved.
type WatchOptions struct {
	Fleet *lab.Fleet
	// Kube reads the management cluster, and ManagementEtcd is the endpoint of its etcd.
	Kube           client.Reader
	ManagementEtcd string
	Cluster        client.ObjectKey
	// After is the number of the last call that is not checked, such as the last call of a restore.
	After uint64
	// MinVoters is the number of voters below which etcd must never shrink.
	MinVoters int
	// InjectsFaults allows a loss of quorum, unless a call has caused it.
	InjectsFaults bool
	// Printf receives progress messages. It is optional.
	Printf func(format string, args ...any)
}

// NewWatch starts a watch.
func NewWatch(ctx context.Context, o WatchOptions) (*Watch, error) {
	pki, connection := &corev1.Secret{}, &corev1.Secret{}
	err := errors.Join(
		o.Kube.Get(ctx, client.ObjectKey{Namespace: o.Cluster.Namespace, Name: o.Cluster.Name + "-talos-pki"}, pki),
		o.Kube.Get(ctx, client.ObjectKey{Namespace: o.Cluster.Namespace, Name: o.Cluster.Name + "-connection"}, connection))
	if err != nil {
		return nil, fmt.Errorf("cannot get the cluster's Secrets: %w", err)
	}
	j := newJudge()
	j.patience, j.after, j.minVoters, j.allApproved = hindsight, o.After, o.MinVoters, true
	j.besides = []string{probe.CallShutdown, probe.CallRollback, probe.CallDefragment, probe.CallLegacyUpgrade}
	if o.InjectsFaults {
		j.patience = math.MaxInt64
	}
	if o.Printf == nil {
		o.Printf = func(string, ...any) {}
	}
	m, err := watch(ctx, o.Fleet, o.ManagementEtcd, j, pki, connection, o.Printf)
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
