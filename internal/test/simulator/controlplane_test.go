package simulator

import (
	"bytes"
	"testing"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
)

func TestUnusableSettingStopsAPIServerAtBoot(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	m := addMachine(t, f, MachineSpec{Name: "cp", TalosVersion: "v1.14.1"})
	awaitStage(t, m, "maintenance")
	apply(t, insecure(t, m), c.config(t, machinetype.TypeControlPlane, generate.WithInstallImage(factoryImage(schematicA, "v1.14.1"))))
	awaitServices(t, m)
	base := bootstrap(t, c, m).InstalledConfig()
	hasAPIServer := func() bool {
		s := m.system()
		s.publishControlPlane()
		_, err := safe.StateGetByID[*k8s.StaticPod](t.Context(), s.cosi, k8s.APIServerID)
		if err != nil && !state.IsNotFoundError(err) {
			t.Fatal(err)
		}
		return err == nil
	}
	for name, broken := range map[string][]byte{
		"AuditPolicy": under(t, base, "        auditPolicy:", "            rule: []\n"),
		"Argument":    under(t, base, "    apiServer:", "        extraArgs: {tls-min-version: VersionTLS13}\n"),
	} {
		apply(t, c.client(t, m), base)
		awaitStaticPods(t, m)
		apply(t, c.client(t, m), broken)
		await(t, m, "the configuration on disk", func(m *Machine) bool { return bytes.Equal(m.InstalledConfig(), broken) })
		if !hasAPIServer() {
			t.Errorf("%s: the running API server was removed", name)
		}
		m.PowerOff()
		m.PowerOn()
		awaitServices(t, m)
		eventually(t, "a healthy etcd", func() bool {
			etcd, _ := m.system().services.get("etcd")
			return etcd.healthy
		})
		if hasAPIServer() {
			t.Errorf("%s: the API server exists after a boot", name)
		}
	}
}
