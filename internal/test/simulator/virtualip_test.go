package simulator

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
)

func TestVirtualIP(t *testing.T) {
	const document = "---\napiVersion: v1alpha1\nkind: Layer2VIPConfig\nname: 192.0.2.10\nlink: eth0\n"
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	first, second := bootstrapped(t, f, c, "first"), bootstrapped(t, f, c, "second")
	awaitAddress := func(m *Machine, events ...state.EventType) {
		t.Helper()
		address := network.NewAddressStatus(network.NamespaceName, "eth0/192.0.2.10/32").Metadata()
		if _, err := m.system().cosi.WatchFor(testContext(t), address, state.WithEventTypes(events...)); err != nil {
			t.Fatalf("cannot observe the events %v for the virtual IP of %s: %v", events, m.Name(), err)
		}
	}
	for _, m := range []*Machine{first, second} {
		apply(t, c.client(t, m), append(m.InstalledConfig(), document...))
		awaitAddress(first, state.Created)
	}

	poll(t, "a pod status", func(context.Context) error {
		if len(first.system().podStatuses()) == 0 {
			return errors.New("the machine has no pod status")
		}
		return nil
	})
	second.system().campaign()
	if _, err := c.client(t, first).ServiceRestart(testContext(t), kubeletID); err != nil {
		t.Fatal(err)
	}
	awaitAddress(second, state.Created)
	awaitAddress(first, state.Destroyed)

	left := time.Now()
	if err := second.system().leaveEtcd(testContext(t)); err != nil {
		t.Fatal(err)
	}
	second.system().kick()
	awaitAddress(second, state.Destroyed)
	awaitAddress(first, state.Created)
	if got, want := time.Since(left), f.scaled(virtualIPLease); got < want {
		t.Errorf("the virtual IP moved %s after its holder left etcd, want at least %s", got, want)
	}
}
