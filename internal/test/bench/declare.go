package bench

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// Subnet is where the machines of a bench are, from .11 on and beyond its last byte; .9 and .10 are endpoints.
const Subnet = "127.20.0.0/16"

const (
	namespace   = "default"
	clusterName = "bench"

	talosVersion, kubernetesVersion = "v1.13.9", "v1.35.4"

	// lookEvery is how often the bench looks whether what it waits for has come. It reads objects, so not too often.
	lookEvery = 5 * time.Second
	// patience is how long it waits for a step of one machine, and perMachine what each of many adds to that.
	patience   = 8 * time.Minute
	perMachine = 3 * time.Second

	// batch is how many machines that run already are added at a time, and declarers how many are declared at the same moment.
	batch, declarers = 500, 8
)

// A cluster is declared with its control planes, which start in maintenance mode.
type cluster struct {
	name, endpoint string
	labels         map[string]string
	controlPlanes  []string
}

// A worker that is declared.
type worker struct {
	name string
	// simulated is its name in the fleet, and address that of its Talos API.
	simulated, address string
}

// endpoint is host and port of its Talos API.
func (w worker) endpoint() string {
	if _, err := netip.ParseAddrPort(w.address); err == nil {
		return w.address
	}
	return w.address + ":50000"
}

// found declares a cluster.
func (b *bench) found(ctx context.Context, is cluster) error {
	c := &v1alpha1.TalosCluster{Namespace: b.namespace, Name: is.name, Labels: is.labels}
	p := &c.Spec.ForProvider
	p.Endpoint = is.endpoint
	p.ControlPlane.Count = len(is.controlPlanes)
	p.Versions.Talos, p.Versions.Kubernetes = talosVersion, kubernetesVersion
	p.Network = &v1alpha1.ClusterNetwork{CNI: "none"} // A pod on each of thousands of nodes would keep both cores busy.
	p.ConfigPatches = []v1alpha1.ClusterConfigPatch{{Inline: "cluster: {proxy: {disabled: true}}"}}
	c.Spec.WriteConnectionSecretToReference = &xpv2.LocalSecretReference{Name: is.name + "-connection"}
	if err := b.kube.Create(ctx, c); err != nil {
		return fmt.Errorf("cannot create TalosCluster %q: %w", is.name, err)
	}
	for _, name := range is.controlPlanes {
		if err := b.declareControlPlane(ctx, is.name, name); err != nil {
			return err
		}
	}
	return nil
}

// grow declares workers until there are n machines, and waits until all are ready. The first workers are installed from maintenance
// mode. The others are already running, as in an adopted cluster, because thousands of installs would take hours. It returns the time to
// declare each running worker.
func (b *bench) grow(ctx context.Context, n int) (declaring time.Duration, err error) {
	for controlPlanes+len(b.workers) < min(n, b.o.blank()) {
		b.last++
		w, err := b.declareUnused(ctx, clusterName, fmt.Sprintf("worker-%d", b.last), v1alpha1.RoleWorker)
		if err != nil {
			return 0, err
		}
		b.workers = append(b.workers, w)
	}
	if err := b.allReady(ctx, controlPlanes+len(b.workers)); err != nil {
		return 0, err
	}
	copies := n - len(b.workers) - controlPlanes
	for left := copies; left > 0; left = n - len(b.workers) - controlPlanes {
		more, took, err := b.adopt(ctx, clusterName, b.workers[0], "worker-", b.last+1, b.last+min(left, batch))
		if err != nil {
			return 0, err
		}
		b.workers, b.last, declaring = append(b.workers, more...), b.last+len(more), declaring+took
	}
	return declaring / time.Duration(max(copies, 1)), b.allReady(ctx, n)
}

// adopt declares machines that run already, configured like a worker, and returns how long that took.
func (b *bench) adopt(
	ctx context.Context,
	cluster string,
	like worker,
	prefix string,
	first, last int,
) (workers []worker, took time.Duration, err error) {
	machines, err := b.lab.Fleet.Copy(ctx, like.simulated, prefix, first, last)
	if err != nil {
		return nil, 0, err
	}
	for _, m := range machines {
		workers = append(workers, worker{name: m.Name, simulated: m.Name, address: m.Address})
	}
	began := time.Now()
	err = each(ctx, workers, func(ctx context.Context, w worker) error {
		return b.declare(ctx, cluster, w.name, w.address, v1alpha1.RoleWorker)
	})
	return workers, time.Since(began), err
}

// declareControlPlane declares a machine whose calls are counted apart: it is asked for the whole cluster as well.
func (b *bench) declareControlPlane(ctx context.Context, cluster, name string) error {
	m, err := b.declareUnused(ctx, cluster, name, v1alpha1.RoleControlPlane)
	b.planes[m.simulated] = name
	return err
}

// declareUnused declares a TalosMachine for the next unused machine, which is in maintenance mode.
func (b *bench) declareUnused(ctx context.Context, cluster, name string, role v1alpha1.MachineRole) (worker, error) {
	if len(b.blank) == 0 {
		return worker{}, fmt.Errorf("no unused machine is left for %q", name)
	}
	m := b.blank[0]
	b.blank = b.blank[1:]
	return worker{name: name, simulated: m.Name, address: m.Address}, b.declare(ctx, cluster, name, m.Address, role)
}

// declare an approved machine.
func (b *bench) declare(ctx context.Context, cluster, name, address string, role v1alpha1.MachineRole) error {
	m := unapproved(b.namespace, cluster, name, address, role)
	m.Spec.ForProvider.Approved = true
	if err := b.kube.Create(ctx, m); err != nil {
		return fmt.Errorf("cannot create TalosMachine %q: %w", name, err)
	}
	return nil
}

func unapproved(namespace, cluster, name, address string, role v1alpha1.MachineRole) *v1alpha1.TalosMachine {
	m := &v1alpha1.TalosMachine{
		Namespace: namespace, Name: name, Annotations: map[string]string{v1alpha1.AnnotationAllowDelete: "true"}}
	p := &m.Spec.ForProvider
	p.ClusterRef = &v1alpha1.ClusterReference{Name: cluster}
	p.Role, p.Address = role, address
	p.Install.Disk = "/dev/sda"
	return m
}

// allReady waits until n machines and their clusters are ready.
func (b *bench) allReady(ctx context.Context, n int) error {
	limit := patience + time.Duration(n)*perMachine
	err := b.until(ctx, limit, func(all map[string]look) error {
		ready, last := 0, ""
		for name, is := range all {
			if is.ready {
				ready++
			} else {
				last = name + ": " + is.why
			}
		}
		if ready != n || len(all) != n {
			return fmt.Errorf("%d of %d machines are ready; for example, %s", ready, n, last)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return b.await(ctx, limit, func(ctx context.Context) error {
		l := &v1alpha1.TalosClusterList{}
		if err := b.kube.List(ctx, l); err != nil {
			return err
		}
		for i := range l.Items {
			if r := l.Items[i].GetCondition(xpv2.TypeReady); r.Status != corev1.ConditionTrue {
				return fmt.Errorf("cluster %q is not ready: %s", l.Items[i].GetName(), r.Message)
			}
		}
		return nil
	})
}

// await asks until the answer is no error, or says the last one.
func (b *bench) await(ctx context.Context, limit time.Duration, ask func(context.Context) error) error {
	return b.poll(ctx, lookEvery, limit, ask)
}

// poll ends as soon as a process of the lab has: with thousands of machines the limit is hours.
func (b *bench) poll(ctx context.Context, every, limit time.Duration, ask func(context.Context) error) error {
	var last error
	err := wait.PollUntilContextTimeout(ctx, every, limit, true, func(ctx context.Context) (bool, error) {
		last = ask(ctx)
		return last == nil, b.lab.Err()
	})
	if wait.Interrupted(err) {
		return fmt.Errorf("timed out after %s: %w", limit, last)
	}
	return err
}
