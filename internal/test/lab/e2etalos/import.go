package e2etalos

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/bundle"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"github.com/siderolabs/talos/pkg/machinery/config/encoder"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	"github.com/siderolabs/talos/pkg/machinery/config/machine"

	"github.com/maesh/provider-ichor/internal/test/contract"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/talosimage"
)

// importCluster verifies that the provider adopts a cluster that was created as with talosctl, and does not change it.
var importCluster = scenario{
	name: "import", profile: previousMinor, guests: []guest.Spec{{PreviousMinor: true}},
	checks: func(s *suite) []probe.Check {
		return s.fromMaintenanceMode(s.adoptionChecks(s.generateConfig, s.runImport))
	},
}

// generateConfig writes the files of talosctl gen config, with the same library calls and defaults.
func (s *suite) generateConfig(dir string) error {
	version, err := config.ParseContractFromVersion(s.artifacts.PreviousTalos)
	if err != nil {
		return err
	}
	patches, err := configpatcher.LoadPatches([]string{
		servicesPatch, isolationFields, unusedCNIPatch, "cluster: {network: {cni: {name: none}}}",
		contract.Previous.MinimalControlPlanePatch, slowEtcdPatch,
	})
	if err != nil {
		return err
	}
	generated, err := bundle.NewBundle(
		bundle.WithVerbose(false), bundle.WithPatch(patches[:4]), bundle.WithPatchControlPlane(patches[4:]),
		bundle.WithInputOptions(&bundle.InputOptions{
			ClusterName: clusterName, Endpoint: endpoint, KubeVersion: strings.TrimPrefix(talosimage.Kubernetes, "v"),
			GenOptions: []generate.Option{
				generate.WithVersionContract(version), generate.WithDNSDomain("cluster.local"), generate.WithClusterDiscovery(true),
				generate.WithInstallDisk(guest.Disk), generate.WithInstallImage("ghcr.io/siderolabs/installer:" + s.artifacts.PreviousTalos),
				generate.WithEndpointList([]string{s.controlPlane().Address.String()}),
			},
		}),
	)
	if err != nil {
		return err
	}
	errs := []error{generated.TalosConfig().Save(filepath.Join(dir, talosconfigFile))}
	for name, kind := range map[string]machine.Type{controlPlaneFile: machine.TypeControlPlane, workerFile: machine.TypeWorker} {
		data, err := generated.Serialize(encoder.CommentsAll, kind)
		errs = append(errs, err, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}
	return errors.Join(errs...)
}
