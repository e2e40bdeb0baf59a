package v1alpha1

import xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"

// A SiteName is the name of an entry in spec.sites of a ClusterProviderConfig.
// +kubebuilder:validation:MaxLength=63
// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
type SiteName string

// A Site is a network behind a proxy. Each site has its own addresses, which other sites may use too.
type Site struct {
	// Name identifies the site. Required.
	Name SiteName `json:"name"`

	// Proxy is the URL of a SOCKS5 or HTTP CONNECT proxy for the Talos and Kubernetes APIs, such as socks5://edge-1.tunnels:1080. TLS and
	// the identity checks still end at the machine. The proxy resolves hostnames. Required.
	// +kubebuilder:validation:MaxLength=300
	// +kubebuilder:validation:XValidation:rule="self.matches('^(socks5|https?)://([-0-9A-Za-z.]+|[[][0-9A-Fa-f:.]+[]]):[0-9]{1,5}/?$')",message="must be a socks5, http or https URL with a port and without credentials, such as socks5://192.0.2.1:1080"
	Proxy string `json:"proxy"`

	// SecretRef references a Secret with the keys username and password for the proxy. Default: no credentials.
	// +optional
	SecretRef *xpv2.SecretReference `json:"secretRef,omitempty"`

	// Namespaces lists the namespaces that may use the site, or has the entry "*" for all of them. Required.
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=63
	Namespaces []string `json:"namespaces"`
}
