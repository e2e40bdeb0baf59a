package simulator

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"
)

// TestRecovery is the way that Talos's documentation gives: a snapshot, a wipe of EPHEMERAL on every control plane, the upload, and a
// bootstrap from it. As talosctl does, the upload names the machine in its metadata, so that whichever API gets it forwards it.
func TestRecovery(t *testing.T) {
	f := newTestFleet(t, Options{})
	c := newTestCluster(t, endpointOf(f))
	machines := startCluster(t, f, c, "cp1", "cp2", "cp3")
	m, via := machines[0], c.client(t, machines[1])
	// A snapshot copies the local database of a member. Only the member that acknowledges a write is certain to have applied it.
	if _, err := monitor(t, f, machines[1]).Put(testContext(t), "key", "value"); err != nil {
		t.Fatal(err)
	}
	from, err := via.EtcdSnapshot(testContext(t), &machine.EtcdSnapshotRequest{})
	if err != nil {
		t.Fatal(err)
	}
	snapshot, err := io.ReadAll(from)
	if err != nil {
		t.Fatal(err)
	}
	loseEtcd(t, c, machines)

	ctx := client.WithNodes(testContext(t), m.Address().String())
	reply, err := via.EtcdRecover(ctx, bytes.NewReader(snapshot))
	if err != nil {
		t.Fatal(err)
	}
	if got := reply.GetMessages(); len(got) != 1 || got[0].GetMetadata().GetHostname() != m.Address().String() {
		t.Errorf("the upload was answered with %v, want one message of %q", got, m.Address())
	}
	if err := via.Bootstrap(ctx, &machine.BootstrapRequest{RecoverEtcd: true}); err != nil {
		t.Fatal(err)
	}
	awaitCluster(t, machines...)
	awaitVoters(t, monitor(t, f, m), hostnames(machines...)...)
	got, err := monitor(t, f, machines[2]).Get(testContext(t), "key")
	if err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != "value" {
		t.Errorf("after the recovery etcd has %v, error %v", got, err)
	}
}

// loseEtcd wipes three control planes in order. It first stops the last member, because the first machine would rejoin the old cluster
// while the other two have quorum.
func loseEtcd(t *testing.T, c *testCluster, machines []*Machine) {
	t.Helper()
	last := machines[len(machines)-1]
	if err := last.SetFault(FaultEtcdStopped, true); err != nil {
		t.Fatal(err)
	}
	poll(t, "etcd stops on "+last.Name(), func(context.Context) error {
		if state, healthy := last.EtcdState(); healthy {
			return fmt.Errorf("it is healthy in state %q", state)
		}
		return nil
	})
	for _, m := range machines {
		wipeEtcd(t, c, m)
	}
	if err := last.SetFault(FaultEtcdStopped, false); err != nil {
		t.Fatal(err)
	}
}

// wipeEtcd wipes a machine's EPHEMERAL, and waits until it looks for an etcd to join.
func wipeEtcd(t *testing.T, c *testCluster, m *Machine) {
	t.Helper()
	in, boot := wipe(labelEphemeral), m.BootID()
	in.Graceful = false
	if err := c.client(t, m).ResetGeneric(testContext(t), in); err != nil {
		t.Fatal(err)
	}
	poll(t, m.Name()+" waits for a bootstrap", func(context.Context) error {
		if state, _ := m.EtcdState(); m.BootID() == boot || !m.APIUp() || state != svcPreparing {
			return fmt.Errorf("it is in stage %q with etcd %q", m.Stage(), state)
		}
		return nil
	})
}
