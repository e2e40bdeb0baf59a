package adopt

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

const (
	// bundleKey is the key of the Secret that secretsRef looks for if none is named.
	bundleKey = "secrets.yaml"
	// The longest names that the API server takes.
	maxClusterName, maxMachineName = 50, 63
)

// A Declaration of a cluster that exists.
type Declaration struct {
	// Secret with all keys of the cluster, and with the patches that may hold some.
	Secret   *corev1.Secret
	Cluster  *v1alpha1.TalosCluster
	Machines []Declared

	bundle *machineconfig.Bundle
}

// Declared is a machine as it is declared, and what would change on it if the cluster were adopted like this.
type Declared struct {
	*v1alpha1.TalosMachine

	// Changes in sentences and lines of a difference, without secrets. There are none if it would stay as it is.
	Changes []string

	runs Machine
}

// Declare a cluster by what its machines run. Its name is that which they know if none is given.
func Declare(namespace, name string, found []Machine) (*Declaration, error) {
	i := slices.IndexFunc(found, Machine.isControlPlane)
	if i < 0 {
		return nil, errors.New("no control plane could be read, and only they know the cluster. Name one with --machines, " +
			"as an address that can be reached from here")
	}
	first := found[i]
	bundle, err := machineconfig.BundleOf(first.config)
	if err != nil {
		return nil, fmt.Errorf("cannot use the keys of %s: %w", first.name(), err)
	}
	if name = cmp.Or(name, nameOf(first.says.ClusterName)); name == "" || len(name) > maxClusterName || name != nameOf(name) {
		return nil, fmt.Errorf("cannot name the cluster %q. Give it a name of at most %d lower-case letters, digits and hyphens: import <name>",
			name, maxClusterName)
	}
	d := &Declaration{bundle: bundle, Cluster: clusterOf(namespace, name, first, found)}
	if err := compat.CheckTalos(d.Cluster.Spec.ForProvider.Versions.Talos); err != nil {
		return nil, fmt.Errorf("the machines run Talos %s: %w", d.Cluster.Spec.ForProvider.Versions.Talos, err)
	}
	d.Secret = &corev1.Secret{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name + "-secrets"},
	}
	data, err := bundle.Marshal()
	if err != nil {
		return nil, err
	}
	d.Secret.StringData = map[string]string{bundleKey: string(data)}
	d.Cluster.Spec.ForProvider.SecretsRef = &v1alpha1.SecretsBundleReference{Name: d.Secret.GetName(), Key: bundleKey}
	for _, m := range found {
		d.Machines = append(d.Machines, Declared{TalosMachine: machineOf(d.Cluster, m), runs: m})
	}
	began, err := machineconfig.FindContract(d.input(d.Machines[i]))
	if err != nil {
		return nil, err
	}
	d.Cluster.Spec.ForProvider.SecretsRef.TalosVersion = began
	d.bundle = bundle.BeganWith(began, d.Cluster.Spec.ForProvider.Endpoint)
	d.patch()
	return d, nil
}

var notInNames = regexp.MustCompile(`[^a-z0-9]+`)

// nameOf makes the name of an object from another one.
func nameOf(text string) string {
	return strings.Trim(notInNames.ReplaceAllString(strings.ToLower(text), "-"), "-")
}

func clusterOf(namespace, name string, first Machine, found []Machine) *v1alpha1.TalosCluster {
	c := &v1alpha1.TalosCluster{
		TypeMeta:   metav1.TypeMeta{APIVersion: v1alpha1.SchemeGroupVersion.String(), Kind: v1alpha1.TalosClusterKind},
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name},
	}
	c.SetManagementPolicies(xpv2.ManagementPolicies{xpv2.ManagementActionObserve})
	says, count := first.says, 0
	p := &c.Spec.ForProvider
	p.Endpoint = strings.TrimSuffix(says.Endpoint, "/")
	p.Network = &v1alpha1.ClusterNetwork{
		PodCIDRs: says.Network.PodCIDRs, ServiceCIDRs: says.Network.ServiceCIDRs, DNSDomain: says.Network.DNSDomain, CNI: says.Network.CNI,
	}
	schematics := map[string]int{}
	for _, m := range found {
		if compat.Newer(m.Talos, p.Versions.Talos) || p.Versions.Talos == "" {
			p.Versions.Talos = m.Talos
		}
		schematics[m.Schematic]++
		if !m.isControlPlane() {
			continue
		}
		count++
		runs, _ := machineconfig.KubernetesVersions(m.config) // It was read before.
		for _, v := range runs {
			if compat.Newer(v, p.Versions.Kubernetes) || p.Versions.Kubernetes == "" {
				p.Versions.Kubernetes = v
			}
		}
	}
	// An even number tolerates no more than the odd one below it, which is what can be declared.
	p.ControlPlane.Count = min(count-(count+1)%2, 5)
	p.Installer = installerOf(first, schematics, p.Versions.Talos)
	p.CertSANs = commonNames(found)
	return c
}

// installerOf names the image that most machines run, so that none is installed anew. The official one without extensions needs no name.
func installerOf(first Machine, schematics map[string]int, talos string) *v1alpha1.Installer {
	schematic := first.Schematic
	for other, n := range schematics {
		if n > schematics[schematic] || (n == schematics[schematic] && other > schematic && schematic != first.Schematic) {
			schematic = other
		}
	}
	image := machineconfig.Installer{Image: first.says.InstallImage}
	host, rest, _ := strings.Cut(image.Image, "/")
	switch {
	case schematic != "":
		i := &v1alpha1.Installer{Schematic: schematic}
		if image.MadeFrom() != "" && host != "factory.talos.dev" {
			i.Factory = host
		}
		return i
	case rest == "" || strings.HasPrefix(image.Image, "ghcr.io/siderolabs/installer:") || image.MadeFrom() != "":
		return nil
	}
	tag := machineconfig.ImageVersion(image.Image)
	return &v1alpha1.Installer{Image: strings.TrimSuffix(strings.TrimSuffix(image.Image, tag), ":") + ":" + talos}
}

// commonNames are the names that the certificates of all machines have, without the address that each is asked at: that one is added for
// each by itself.
func commonNames(found []Machine) []string {
	var common []string
	for i, m := range found {
		names := slices.DeleteFunc(slices.Clone(m.says.CertSANs), func(n string) bool { return n == address.Host(m.Address) })
		if i == 0 {
			common = names
			continue
		}
		common = slices.DeleteFunc(common, func(n string) bool { return !slices.Contains(names, n) })
	}
	return common
}

func machineOf(c *v1alpha1.TalosCluster, m Machine) *v1alpha1.TalosMachine {
	o := &v1alpha1.TalosMachine{
		TypeMeta:   metav1.TypeMeta{APIVersion: v1alpha1.SchemeGroupVersion.String(), Kind: v1alpha1.TalosMachineKind},
		ObjectMeta: metav1.ObjectMeta{Namespace: c.GetNamespace(), Name: nameOf(m.name())},
	}
	o.SetManagementPolicies(xpv2.ManagementPolicies{xpv2.ManagementActionObserve})
	p := &o.Spec.ForProvider
	p.ClusterRef = &v1alpha1.ClusterReference{Name: c.GetName()}
	p.Role, p.Approved, p.Address, p.UUID = v1alpha1.MachineRole(m.says.Role), true, m.Address, m.UUID
	p.Drain.DeleteEmptyDirData = true
	hostname, _, _ := strings.Cut(cmp.Or(m.says.Hostname, m.Node), ".")
	if len(o.GetName()) > maxMachineName {
		o.SetName(nameOf(hostname))
	}
	if hostname != o.GetName() {
		p.Hostname = hostname
	}
	if s := m.says.InstallDiskSelector; s != nil {
		p.Install.DiskSelector = &v1alpha1.DiskSelector{
			Size: s.Size, Model: s.Model, Serial: s.Serial, WWID: s.WWID, BusPath: s.BusPath, Type: s.Type,
		}
		return o
	}
	p.Install.Disk = cmp.Or(m.says.InstallDisk, m.Disk, "/dev/sda")
	return o
}
