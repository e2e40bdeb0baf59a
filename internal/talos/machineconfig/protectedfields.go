package machineconfig

import (
	"bytes"
	"errors"
	"fmt"
	"net/url"

	"github.com/siderolabs/crypto/x509"
	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/cluster"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"

	"github.com/maesh/provider-ichor/internal/talos/doctree"
)

// A protectedField is a field that a patch must not change.
type protectedField struct {
	// name is the path of the field in the main document. document is the kind of the separate document that holds the field in newer
	// layouts.
	name, document string
	// instead is the spec field that users should set instead, or empty if there is none.
	instead string
	changed bool
}

// A protectedError reports the change of a protectedField.
type protectedError struct{ error }

// checkProtectedFields returns an error if a patch changed a value that comes from the spec or from the cluster secrets. After such a
// change, the provider would misidentify the machine or lose access to it.
func (in *Input) checkProtectedFields(c coreconfig.Provider) error {
	main := c.RawV1Alpha1()
	if main == nil || main.MachineConfig == nil || main.ClusterConfig == nil {
		return errors.New("it removes the machine or cluster section from the configuration")
	}
	data, err := encode(c)
	if err != nil {
		return err
	}
	all, err := doctree.Parse(data)
	if err != nil {
		return err
	}
	s, is := in.Bundle.Secrets(), identityOf(all, doctree.Find(all, doctree.Main))
	fixed := []protectedField{
		{name: "machine.type", instead: "role", changed: is.Role != in.Role},
		{name: "the hostname", instead: "hostname", changed: is.Hostname != in.staticHostname()},
		{name: "machine.token", changed: main.MachineConfig.MachineToken != s.TrustdInfo.Token},
		{name: "machine.ca", changed: main.MachineConfig.MachineCA == nil || !bytes.Equal(main.MachineConfig.MachineCA.Crt, s.Certs.OS.Crt)},
		{name: "cluster.id", document: cluster.DiscoveryIdentityKind, changed: is.ClusterID != s.Cluster.ID},
		{name: "cluster.secret", document: cluster.DiscoveryIdentityKind, changed: secretOf(c) != s.Cluster.Secret},
		{name: "cluster.token", changed: main.ClusterConfig.BootstrapToken != s.Secrets.BootstrapToken},
		{name: "cluster.ca", document: k8s.KubeAPIServerCAConfig, changed: !hasKubernetesCA(c, s.Certs.K8s.Crt)},
	}
	if in.Role == RoleControlPlane {
		fixed = append(fixed, in.controlPlaneProtectedFields(c)...)
	}
	for _, f := range fixed {
		if f.changed {
			return protectedError{f.error(all)}
		}
	}
	return in.checkWorkerSecrets(all)
}

// staticHostname returns the hostname that the configuration must set, or an empty string if it must set none.
func (in *Input) staticHostname() string {
	if in.OmitsHostname {
		return ""
	}
	return in.Hostname
}

// error returns an error that names the field according to the layout of the configuration.
func (f protectedField) error(all []doctree.Document) error {
	name := f.name
	if f.document != "" && doctree.Find(all, f.document) != nil {
		name = f.document
	}
	if f.instead != "" {
		name += fmt.Sprintf(" (set %s instead)", f.instead)
	}
	return fmt.Errorf("it must not change %s", name)
}

// controlPlaneProtectedFields returns the fields that are protected only on control plane nodes.
func (in *Input) controlPlaneProtectedFields(c coreconfig.Provider) []protectedField {
	s, main := in.Bundle.Secrets(), c.RawV1Alpha1().ClusterConfig
	aggregator, account := c.K8sAggregatorCAConfig(), c.K8sServiceAccountConfig()
	return []protectedField{
		{ // A worker may use another endpoint, for example at another site.
			name: "cluster.controlPlane.endpoint", document: k8s.KubeClusterConfig, instead: "endpoint",
			changed: EndpointOf(c) != normalizeEndpoint(in.Endpoint),
		},
		{name: "cluster.etcd.ca", changed: main.EtcdConfig == nil || !isSameKeyPair(main.EtcdConfig.RootCA, s.Certs.Etcd)},
		{
			name: "cluster.aggregatorCA", document: k8s.KubeAggregatorCAConfig,
			changed: aggregator == nil || !isSameKeyPair(aggregator.IssuingCA(), s.Certs.K8sAggregator),
		},
		{
			name: "cluster.serviceAccount", document: k8s.KubeServiceAccountConfig,
			changed: account == nil || !bytes.Equal(account.IssuingKey().Key, s.Certs.K8sServiceAccount.Key),
		},
	}
}

// secretOf returns the cluster secret that machines use for discovery, or an empty string if there is none.
func secretOf(c config.Config) string {
	if id := c.DiscoveryIdentityConfig(); id != nil {
		return id.ClusterSecret()
	}
	return ""
}

// hasKubernetesCA reports whether ca is the first accepted CA of the Kubernetes API.
func hasKubernetesCA(c config.Config, ca []byte) bool {
	roots := c.K8sAPIServerCAConfig()
	return roots != nil && len(roots.AcceptedCAs()) > 0 && bytes.Equal(roots.AcceptedCAs()[0].Crt, ca)
}

// EndpointOf returns the Kubernetes API endpoint, or an empty string if there is none.
func EndpointOf(c config.Config) string {
	if k := c.K8sClusterConfig(); k != nil && k.ClusterEndpoint() != nil {
		return k.ClusterEndpoint().String()
	}
	return ""
}

// normalizeEndpoint formats an endpoint as Talos does, which can differ from the user's spelling.
func normalizeEndpoint(endpoint string) string {
	if u, err := url.Parse(endpoint); err == nil {
		return u.String()
	}
	return endpoint
}

// isSameKeyPair reports whether a certificate and key in the configuration equal those in the cluster PKI.
func isSameKeyPair(a, b *x509.PEMEncodedCertificateAndKey) bool {
	return a != nil && bytes.Equal(a.Crt, b.Crt) && bytes.Equal(a.Key, b.Key)
}
