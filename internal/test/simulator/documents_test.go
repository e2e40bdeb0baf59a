package simulator

import (
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"
	"google.golang.org/grpc/codes"
)

// TestMultiDocumentConfiguration brings up a machine with a configuration as Talos 1.14 generates it, which an older one refuses.
func TestMultiDocumentConfiguration(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	data := c.config(t, machinetype.TypeControlPlane, generate.WithVersionContract(config.TalosVersion1_14),
		generate.WithInstallImage(factoryImage(schematicA, "v1.14.1")))
	first := &machine.ApplyConfigurationRequest{Data: data, Mode: modeNoReboot}

	old := addMachine(t, f, MachineSpec{Name: "old", TalosVersion: "v1.13.9"})
	awaitStage(t, old, "maintenance")
	if _, err := insecure(t, old).ApplyConfiguration(testContext(t), first); codeOf(err) != codes.InvalidArgument ||
		!strings.Contains(err.Error(), "not registered") {
		t.Errorf("Talos 1.13 says %v", err)
	}

	m := addMachine(t, f, MachineSpec{Name: "cp", TalosVersion: "v1.14.1"})
	awaitStage(t, m, "maintenance")
	if _, err := insecure(t, m).ApplyConfiguration(testContext(t), first); err != nil {
		t.Fatal(err)
	}
	awaitServices(t, m)
	admin := c.client(t, m)
	if err := admin.Bootstrap(testContext(t), &machine.BootstrapRequest{}); err != nil {
		t.Fatal(err)
	}
	awaitReady(t, m)

	changed := edited(data, rebootChange)
	if _, err := admin.ApplyConfiguration(
		testContext(t),
		&machine.ApplyConfigurationRequest{Data: changed},
	); codeOf(
		err,
	) != codes.Unimplemented {
		t.Errorf("a mode that is not set: %v", err)
	}
	reply, err := admin.ApplyConfiguration(testContext(t), &machine.ApplyConfigurationRequest{Data: changed, Mode: modeAuto})
	if err != nil || reply.GetMessages()[0].GetMode() != modeNoReboot {
		t.Errorf("what took a reboot before is taken at once: %v, %v", reply, err)
	}

	checkCalls(t, admin, []call{{
		"a directory without the partition that it is on", resetCall(wipe("LOG")), codes.Unknown, `volume "LOG" resides on volume "EPHEMERAL"`,
	}})
	if err := admin.ResetGeneric(testContext(t), wipe(labelState, labelEphemeral, "CRI", "KUBELET", "LOG", "ETCD")); err != nil {
		t.Fatal(err)
	}
	awaitStage(t, m, "maintenance")
}
