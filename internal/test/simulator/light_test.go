package simulator

import (
	"bytes"
	"flag"
	"fmt"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/client"
	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
	talosruntime "github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

// runningWorker is a worker in a light fleet, in a cluster with one control plane.
func runningWorker(t *testing.T) (*Fleet, *testCluster, *Machine) {
	t.Helper()
	f := newTestFleet(t, Options{Light: true})
	useFakeEtcd(f)
	c := newTestCluster(t, endpointOf(f))
	cp := configured(t, f, c, "cp", machinetype.TypeControlPlane)
	if err := cp.system().etcd.Bootstrap(false, false); err != nil {
		t.Fatal(err)
	}
	awaitReady(t, cp)
	config := bytes.ReplaceAll(c.config(t, machinetype.TypeWorker), []byte("auto: stable"), []byte("hostname: worker-1"))
	at := cp.Address().Next()
	config = bytes.ReplaceAll(config, []byte("certSANs: []"), []byte("certSANs: ["+at.String()+"]"))
	worker := addMachine(t, f, MachineSpec{Name: "m1", Address: at, Installed: true, Config: config})
	awaitReady(t, worker)
	return f, c, worker
}

// Copies are machines like all others: each answers at its own address, as itself, and tells of its own changes.
func TestClonedMachines(t *testing.T) {
	f, c, worker := runningWorker(t)
	copies, err := f.Copy(testContext(t), worker, []string{"worker-2", "worker-3"})
	if err != nil {
		t.Fatal(err)
	}
	for i, m := range copies {
		own := []byte("certSANs: [" + m.Address().String() + "]")
		if !bytes.Contains(m.InstalledConfig(), own) {
			t.Errorf("the configuration of %s does not have its address", m.Name())
		}
		ctx := testContext(t)
		talos := newClient(t, client.WithConfig(c.talosconfig(t, m.Endpoint(), "os:admin")))
		is, err := safe.StateGetByID[*network.HostnameStatus](ctx, talos.COSI, network.HostnameID)
		if err != nil {
			t.Fatal(err)
		}
		if want := fmt.Sprintf("worker-%d", i+2); is.TypedSpec().Hostname != want {
			t.Errorf("at %s answers %q, want %q", m.Endpoint(), is.TypedSpec().Hostname, want)
		}
		events := make(chan safe.WrappedStateEvent[*talosruntime.MachineStatus])
		if err := safe.StateWatch(ctx, talos.COSI, talosruntime.NewMachineStatus().Metadata(), events); err != nil {
			t.Fatal(err)
		}
		if err := m.SetFault(FaultTimeUnsynced, true); err != nil {
			t.Fatal(err)
		}
		for ready := true; ready; {
			select {
			case e := <-events:
				status, err := e.Resource()
				if err != nil {
					t.Fatal(err)
				}
				ready = status.TypedSpec().Status.Ready
			case <-ctx.Done():
				t.Fatalf("%s never told that it is not ready", m.Name())
			}
		}
	}
	copies[0].PowerOff()
	if c, err := net.Dial("tcp", copies[0].Endpoint()); err == nil {
		if _, err := c.Read(make([]byte, 1)); err == nil {
			t.Error("a machine without power answers")
		}
		_ = c.Close()
	}
}

var many = flag.Int("machines", 100, "how many copies TestMachinesOfALightFleetCostLittle makes")

// Ten thousand machines have to fit into one process: see also -machines=10000 -v, which takes minutes.
func TestMachinesOfALightFleetCostLittle(t *testing.T) {
	f, _, worker := runningWorker(t)
	hostnames := []string{}
	for i := range *many {
		hostnames = append(hostnames, fmt.Sprintf("copy-%d", i))
	}
	used := func() uint64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc + m.StackInuse
	}
	before, began := used(), time.Now()
	if _, err := f.Copy(t.Context(), worker, hostnames); err != nil {
		t.Fatal(err)
	}
	each := (used() - before) / uint64(len(hostnames)) >> 10
	t.Logf("%d machines run after %s, at %d KiB each", len(hostnames), time.Since(began).Round(time.Second), each)
	if each > 300 {
		t.Errorf("a machine takes %d KiB", each)
	}
}
