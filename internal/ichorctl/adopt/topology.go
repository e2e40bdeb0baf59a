package adopt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/yamlfile"
)

const (
	// maxListedName is the maximum length of a machine name in a topology.
	maxListedName = 40
	// importPause keeps the provider from changing machines. A topology has no management policies that would only observe them.
	importPause = "imported cluster; review ichorctl status before you remove this field"
)

// topology returns one topology that composes the same cluster and machines as the manifests.
func (d *Manifests) topology() (*topology.TalosTopology, error) {
	p := d.Cluster.Spec.ForProvider
	t := &topology.TalosTopology{
		APIVersion: topology.SchemeGroupVersion.String(), Kind: topology.KindTopology,
		ObjectMeta: d.Cluster.ObjectMeta,
		Spec: topology.TalosTopologySpec{
			Endpoint: p.Endpoint, Versions: p.Versions, Installer: p.Installer, Network: p.Network, CertSANs: p.CertSANs, SecretsRef: p.SecretsRef,
			RetiredEncryptionKeys: p.RetiredEncryptionKeys, Site: p.Site,
			ConfigPatches: p.ConfigPatches, Rollout: v1alpha1.Rollout{Paused: importPause},
		},
	}
	settings := topology.Settings{Drain: &v1alpha1.MachineDrain{DeleteEmptyDirData: true}}
	t.Spec.ControlPlanes = topology.ControlPlanes{Count: p.ControlPlane.Count, Settings: settings}
	workers := topology.Pool{Name: "default", Settings: settings}
	for _, m := range d.Machines {
		f, name := m.Spec.ForProvider, strings.TrimPrefix(m.GetName(), t.GetName()+"-")
		if len(name) > maxListedName || len(t.GetName())+1+len(name) > maxMachineName {
			return nil, fmt.Errorf("the name of machine %q is too long for a topology named %q. Use a shorter cluster name, or omit --topology",
				name, t.GetName())
		}
		listed := topology.Machine{
			Name: name, Address: f.Address, Approved: true, UUID: f.UUID, HardwareAddress: f.HardwareAddress, HostnameSource: f.HostnameSource,
			Install: &f.Install, Installer: f.Installer, ConfigPatches: f.ConfigPatches,
		}
		if hostname := cmp.Or(f.Hostname, m.GetName()); hostname != t.GetName()+"-"+name {
			listed.Hostname = hostname
		}
		if m.observed.isControlPlane() {
			t.Spec.ControlPlanes.Machines = append(t.Spec.ControlPlanes.Machines, listed)
		} else {
			workers.Machines = append(workers.Machines, listed)
		}
	}
	if len(workers.Machines) > 0 {
		t.Spec.Pools = []topology.Pool{workers}
	}
	return t, nil
}

// TopologyFiles is like Files, but describes the cluster and its machines in one topology.
func (d *Manifests) TopologyFiles(withSecrets bool) ([]File, error) {
	t, err := d.topology()
	if err != nil {
		return nil, err
	}
	comment := []string{"The provider changes no running machine while spec.rollout.paused is set. To adopt the cluster, remove that field.",
		yamlfile.EmptyDirNotice}
	for _, m := range d.Machines {
		if len(m.Changes) > 0 {
			comment = append(append(comment, m.GetName()+":"), m.Changes...)
		}
	}
	data, err := yamlfile.Write(t, slices.Concat(comment, d.schematicNotices(), d.certSANsNotice())...)
	if err != nil {
		return nil, err
	}
	files, err := d.secretFiles(withSecrets)
	return append(files, File{Name: "topology.yaml", Data: data}), err
}
