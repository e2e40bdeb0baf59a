package v1alpha1

import (
	"cmp"
	"strings"
)

// A HostnameSource selects the source of a machine's hostname.
// +kubebuilder:validation:MaxLength=16
// +kubebuilder:validation:XValidation:rule="self in ['Spec', 'Platform']",message="must be Spec or Platform"
type HostnameSource string

// Hostname sources.
const (
	// HostnameFromSpec writes the hostname in the spec to the machine configuration.
	HostnameFromSpec HostnameSource = "Spec"
	// HostnameFromPlatform leaves the hostname to DHCP, the platform or Talos.
	HostnameFromPlatform HostnameSource = "Platform"
)

// Hostname returns the hostname from the spec, or the object name if the spec has none. If the platform assigns the hostname, the observed
// Node name takes precedence.
func (m *TalosMachine) Hostname() string {
	if m.Spec.ForProvider.HostnameSource == HostnameFromPlatform {
		return cmp.Or(m.Status.AtProvider.NodeName, m.Spec.ForProvider.Hostname, m.GetName())
	}
	return cmp.Or(m.Spec.ForProvider.Hostname, m.GetName())
}

// ShortHostname returns the hostname without its domain. Talos uses it as the etcd member name, and by default as the Node name.
func (m *TalosMachine) ShortHostname() string {
	short, _, _ := strings.Cut(m.Hostname(), ".")
	return short
}
