package adopt

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/ichorctl/pins"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

const (
	// bundleKey is the default Secret key of secretsRef.
	bundleKey = "secrets.yaml"
	// These are the maximum name lengths that the API server accepts.
	maxClusterName, maxMachineName = 50, 63
)

// Manifests holds the generated objects for an existing cluster.
type Manifests struct {
	// Secret contains the secrets bundle and the patches that may contain secrets.
	Secret   *corev1.Secret
	Cluster  *v1alpha1.TalosCluster
	Machines []MachineManifest

	bundle *pki.Bundle
}

// A MachineManifest is a generated TalosMachine with the changes that adoption would make to the machine.
type MachineManifest struct {
	*v1alpha1.TalosMachine

	// Changes holds descriptions and redacted diff lines. It is empty if the machine would not change.
	Changes []string
	// Lost lists the configuration fields that the manifests do not reproduce.
	Lost []string

	observed Machine
}

// Generate builds the manifests of a cluster from its running machines. If name is empty, it is derived from the cluster name in the
// machine configuration.
func Generate(namespace, name string, found []Machine) (*Manifests, error) {
	i := slices.IndexFunc(found, Machine.isControlPlane)
	if i < 0 {
		return nil, errors.New("cannot read any control plane node, which is required for the cluster settings. Specify a reachable " +
			"control plane address with --machines")
	}
	first := found[i]
	bundle, err := first.config.Bundle()
	if err != nil {
		return nil, fmt.Errorf("cannot extract the cluster secrets from %s: %w", first.name(), err)
	}
	if name = cmp.Or(name, sanitizeName(first.parsed.ClusterName)); name == "" || len(name) > maxClusterName || name != sanitizeName(name) {
		return nil, fmt.Errorf("invalid cluster name %q. Specify a name of at most %d lowercase letters, digits and hyphens: import "+
			"<name>",
			name, maxClusterName)
	}
	d := &Manifests{bundle: bundle, Cluster: buildCluster(namespace, name, first, found)}
	if err := compat.CheckTalos(d.Cluster.Spec.ForProvider.Versions.Talos); err != nil {
		return nil, fmt.Errorf("the machines run Talos %s: %w", d.Cluster.Spec.ForProvider.Versions.Talos, err)
	}
	d.Secret = &corev1.Secret{
		APIVersion: "v1", Kind: "Secret",
		Namespace: namespace, Name: name + "-secrets",
	}
	data, err := bundle.Marshal()
	if err != nil {
		return nil, err
	}
	d.Secret.StringData = map[string]string{bundleKey: string(data)}
	d.Cluster.Spec.ForProvider.SecretsRef = &v1alpha1.SecretsBundleReference{Name: d.Secret.GetName(), Key: bundleKey}
	d.Machines = buildMachines(d.Cluster, found)
	contract, err := machineconfig.FindContract(d.renderInput(d.Machines[i]))
	if err != nil {
		return nil, err
	}
	d.Cluster.Spec.ForProvider.SecretsRef.TalosVersion = contract
	d.bundle = bundle.WithHistory(contract, d.Cluster.Spec.ForProvider.Endpoint)
	d.generatePatches()
	return d, nil
}

var notInNames = regexp.MustCompile(`[^a-z0-9]+`)

// sanitizeName converts text to a valid object name.
func sanitizeName(text string) string {
	return strings.Trim(notInNames.ReplaceAllString(strings.ToLower(text), "-"), "-")
}

func buildCluster(namespace, name string, first Machine, found []Machine) *v1alpha1.TalosCluster {
	c := &v1alpha1.TalosCluster{
		APIVersion: v1alpha1.SchemeGroupVersion.String(), Kind: v1alpha1.TalosClusterKind,
		Namespace: namespace, Name: name,
	}
	c.SetManagementPolicies(xpv2.ManagementPolicies{xpv2.ManagementActionObserve})
	parsed, count := first.parsed, 0
	p := &c.Spec.ForProvider
	p.Endpoint = strings.TrimSuffix(parsed.Endpoint, "/")
	p.Network = new(v1alpha1.ClusterNetwork(parsed.Network))
	for _, m := range found {
		if compat.Newer(m.Talos, p.Versions.Talos) || p.Versions.Talos == "" {
			p.Versions.Talos = m.Talos
		}
		if !m.isControlPlane() {
			continue
		}
		count++
		for _, v := range m.config.KubernetesVersions() {
			if compat.Newer(v, p.Versions.Kubernetes) || p.Versions.Kubernetes == "" {
				p.Versions.Kubernetes = v
			}
		}
	}
	// The API accepts only odd counts. An even count tolerates no more failures than the next lower odd count.
	p.ControlPlane.Count = min(count-(count+1)%2, 5)
	common := installerOf(first, p.Versions.Talos)
	if !slices.ContainsFunc(found, func(m Machine) bool { return !reflect.DeepEqual(common, installerOf(m, p.Versions.Talos)) }) {
		p.Installer = common
	}
	p.CertSANs = commonCertSANs(found)
	return c
}

// installerOf returns the installer that keeps the image of a machine. It returns nil for the official image without extensions.
func installerOf(m Machine, talos string) *v1alpha1.Installer {
	return pins.Installer(m.runningImage(), m.Image.Definition, talos)
}

// commonCertSANs returns the certificate SANs that all machines share. It omits the address of each machine, which the provider adds
// automatically.
func commonCertSANs(found []Machine) []string {
	var common []string
	for i, m := range found {
		names := slices.DeleteFunc(slices.Clone(m.parsed.CertSANs), func(n string) bool { return n == address.Host(m.Address) })
		if i == 0 {
			common = names
			continue
		}
		common = slices.DeleteFunc(common, func(n string) bool { return !slices.Contains(names, n) })
	}
	return common
}

func buildMachines(c *v1alpha1.TalosCluster, found []Machine) []MachineManifest {
	hardware, all := make([]pins.Hardware, len(found)), make([]MachineManifest, len(found))
	for i, m := range found {
		hardware[i] = m.Hardware
	}
	for i, m := range found {
		all[i] = MachineManifest{TalosMachine: buildMachine(c, m), observed: m}
		all[i].Spec.ForProvider.UUID, all[i].Spec.ForProvider.HardwareAddress = pins.Identity(hardware, i)
	}
	return all
}

func buildMachine(c *v1alpha1.TalosCluster, m Machine) *v1alpha1.TalosMachine {
	o := &v1alpha1.TalosMachine{
		APIVersion: v1alpha1.SchemeGroupVersion.String(), Kind: v1alpha1.TalosMachineKind,
		Namespace: c.GetNamespace(), Name: sanitizeName(m.name()),
	}
	o.SetManagementPolicies(xpv2.ManagementPolicies{xpv2.ManagementActionObserve})
	p := &o.Spec.ForProvider
	p.ClusterRef = &v1alpha1.ClusterReference{Name: c.GetName()}
	p.Role, p.Approved, p.Address = v1alpha1.MachineRole(m.parsed.Role), true, m.Address
	p.Drain.DeleteEmptyDirData = true
	if c.Spec.ForProvider.Installer == nil {
		p.Installer = installerOf(m, c.Spec.ForProvider.Versions.Talos)
	}
	if m.parsed.OmitsHostname {
		p.HostnameSource = v1alpha1.HostnameFromPlatform
	}
	hostname := cmp.Or(m.parsed.Hostname, m.Node)
	if short, _, _ := strings.Cut(hostname, "."); short != "" && (hostname == m.Node || len(o.GetName()) > maxMachineName) {
		o.SetName(sanitizeName(short))
	}
	if hostname != o.GetName() {
		p.Hostname = hostname
	}
	if s := m.parsed.InstallDiskSelector; s != nil {
		p.Install.DiskSelector = new(v1alpha1.DiskSelector(*s))
		return o
	}
	p.Install.Disk = cmp.Or(m.parsed.InstallDisk, m.Disk, "/dev/sda")
	return o
}

// SetSite sets the site of the cluster and its machines.
func (d *Manifests) SetSite(site v1alpha1.SiteName) {
	d.Cluster.Spec.ForProvider.Site = site
	for _, m := range d.Machines {
		m.Spec.ForProvider.Site = site
	}
}
