//go:build slow && linux

package faults

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl"
	"github.com/maesh/provider-ichor/internal/test/simulator"
)

// TestDiscovery scans 1,024 addresses, of which 992 drop all packets, and then swaps leases.
func TestDiscovery(t *testing.T) { isolate(t, testDiscovery) }

func testDiscovery(t *testing.T) {
	ip(t, "link add void type veth peer name end", "link set end up", "link set void up", "address add 192.0.2.1/30 dev void",
		"neighbour add 192.0.2.2 lladdr 00:00:5e:00:53:01 dev void", "route add 198.18.0.0/22 via 192.0.2.2")
	w := newWorld(t, func(o *simulator.Options) { o.Subnet = siteSubnet })
	w.declareCluster(1)
	w.declare("cp-1", v1alpha1.RoleControlPlane)
	for _, name := range []string{"twin-1", "twin-2"} {
		_, err := w.fleet.AddMachine(simulator.MachineSpec{Name: name, UUID: "4c4c4544-0044-4a10-8030-b9c04f303701"})
		must(t, err)
	}
	w.ready("cp-1")
	silent, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.20.0.30:50000")
	must(t, err)
	defer silent.Close()
	w.declare("foreign", v1alpha1.RoleWorker)
	w.ready("foreign")
	w.fault("foreign", true, simulator.FaultOtherCluster)

	inventory := &v1alpha1.TalosInventory{Namespace: namespace, Name: "rack"}
	inventory.Spec.Ranges = []string{"127.20.0.0/27", "198.18.0.0/23", "198.18.2.0/24", "198.18.3.0/25", "198.18.3.128/26", "198.18.3.192/27"}
	large := inventory.DeepCopy()
	large.Spec.Ranges = append(large.Spec.Ranges, "198.18.3.255/32")
	if err := w.Create(t.Context(), large); err == nil || !strings.Contains(err.Error(), "at most 1,024 addresses") {
		t.Fatalf("an inventory with 1,025 addresses: %v", err)
	}
	began := time.Now()
	w.create(inventory)
	w.scanned(inventory, "twin-1", "twin-2")
	t.Logf("the scan of 1,024 addresses took %s", time.Since(began).Round(time.Second/10))

	w.eventually("both are new", func(ctx context.Context) error {
		return errors.Join(w.Get(ctx, client.ObjectKeyFromObject(inventory), inventory), differs(2, len(inventory.Status.New)))
	})
	must(t, w.ichorctl("approve", "--yes", inventory.Status.New[0], inventory.Status.New[1]))
	w.swapLeases("twin-1", "twin-2")
	w.scanned(inventory, "twin-2", "twin-1")
	w.eventually("each entry has followed its machine", func(ctx context.Context) error {
		var got []string
		err := w.Get(ctx, client.ObjectKeyFromObject(inventory), inventory)
		for _, s := range inventory.Status.Machines {
			got = append(got, fmt.Sprint(s.State, " ", s.Address))
		}
		return errors.Join(
			err,
			differs([]string{"Free " + w.box("twin-1").Address().String(), "Free " + w.box("twin-2").Address().String()}, got),
		)
	})

	for i, name := range []string{"twin-1", "twin-2"} {
		w.declare(name, v1alpha1.RoleWorker, func(m *v1alpha1.TalosMachine) {
			m.Spec.ForProvider.UUID, m.Spec.ForProvider.HardwareAddress = inventory.Spec.Machines[i].UUID, inventory.Spec.Machines[i].HardwareAddress
		})
	}
	w.ready("twin-1", "twin-2")
	w.swapLeases("twin-1", "twin-2")
	for _, name := range []string{"twin-1", "twin-2"} {
		w.eventually(name+" is followed", func(ctx context.Context) error {
			m, err := w.machine(ctx, name)
			if err = errors.Join(err, differs(w.box(name).Address().String(), m.Address())); err != nil {
				return fmt.Errorf("%w. Its status is %+v", err, m.Status)
			}
			return nil
		})
	}
	w.ready("twin-1", "twin-2")
	w.remove("twin-1")
	w.removed("twin-1")
	w.ready("twin-2")
}

func differs[T any](want, got T) error {
	if diff := cmp.Diff(want, got); diff != "" {
		return errors.New("-want, +got: " + diff)
	}
	return nil
}

// scanned waits until the scan lists exactly these machines.
func (w *world) scanned(inventory *v1alpha1.TalosInventory, names ...string) {
	w.t.Helper()
	w.eventually("the scan lists the unconfigured machines", func(ctx context.Context) error {
		var want, got []string
		err := w.Get(ctx, client.ObjectKeyFromObject(inventory), inventory)
		for _, name := range names {
			want = append(want, fmt.Sprintf("%s [%s]", w.box(name).Address(), w.box(name).HardwareAddress()))
		}
		for _, d := range inventory.Status.Scan.Machines {
			got = append(got, fmt.Sprintf("%s %v", d.Address, d.HardwareAddresses))
		}
		return errors.Join(err, differs(want, got), differs("", inventory.Status.Scan.Problem))
	})
}

func (w *world) swapLeases(a, b string) {
	w.t.Helper()
	w.fleet.Lease(map[*simulator.Machine]netip.Addr{w.box(a): w.box(b).Address(), w.box(b): w.box(a).Address()})
}

func (w *world) ichorctl(args ...string) error {
	w.t.Helper()
	kubeconfig := filepath.Join(w.t.TempDir(), "kubeconfig")
	must(w.t, os.WriteFile(kubeconfig, w.kubeconfig, 0o600))
	c := &ichorctl.Call{In: strings.NewReader(""), Out: w.t.Output(), Err: w.t.Output(), Clock: clock.RealClock{}, Name: "ichorctl"}
	if code := c.Run(w.t.Context(), append(args, "--kubeconfig", kubeconfig, "--namespace", namespace)); code != 0 {
		return fmt.Errorf("ichorctl %q has exited with %d", args, code)
	}
	return nil
}
