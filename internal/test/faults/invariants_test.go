package faults

import (
	"context"
	"net/http/httptest"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/soak"
	"github.com/maesh/provider-ichor/internal/test/simulator/control"
)

// watchEtcd starts to check the invariants, independently of the provider.
func (w *world) watchEtcd() {
	t := w.t
	t.Helper()
	server := httptest.NewServer(control.Handler(w.fleet))
	t.Cleanup(server.Close)
	var err error
	w.watch, err = soak.NewWatch(t.Context(), soak.WatchOptions{
		Fleet: lab.NewFleet(server.Listener.Addr().String()), Kube: w, ManagementEtcd: w.managementEtcd,
		Cluster: client.ObjectKey{Namespace: namespace, Name: clusterName}, MinVoters: declared, InjectsFaults: true,
	})
	must(t, err)
	t.Cleanup(func() { must(t, w.watch.Stop()) })
	w.await("etcd was observed", func() bool { return w.watch.Looks() > 0 })
}

// checkInvariants waits until etcd is available and the watch has checked all calls, and reports each violation.
func (w *world) checkInvariants() {
	w.t.Helper()
	w.eventually("etcd is available", func(ctx context.Context) error {
		cli, err := w.fleet.Etcd("cp-1")
		if err != nil {
			return err
		}
		defer cli.Close()
		_, err = cli.Get(ctx, "health")
		return err
	})
	const looksPerCheck = 3 // One is in progress, and the end of a removal needs two more.
	done := w.watch.Looks() + looksPerCheck
	w.await("the last call was checked", func() bool { return w.watch.Looks() >= done })
	for _, violation := range w.watch.Broken() {
		w.t.Error(violation)
	}
	for _, r := range w.fleet.Log().Snapshot() {
		if len(r.Forwarded) > 0 {
			w.t.Errorf("%s was sent to %s as a proxy for %q", r.Method, r.Machine, r.Forwarded)
		}
	}
}
