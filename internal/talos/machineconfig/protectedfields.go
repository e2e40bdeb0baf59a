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
)

// A fixedField is one that a patch must not change.
type fixedField struct {
	// name of the field in the main document, and of the document that has it where that has not.
	name, document string
	// instead is what people can set; empty if there is nothing.
	instead string
	changed bool
}

// keeps returns an error if a patch changed what is declared elsewhere or belongs to the cluster: the program would take
// the machine for another one, or could not reach it any more.
func (in *Input) keeps(c coreconfig.Provider) error {
	main := c.RawV1Alpha1()
	if main == nil || main.MachineConfig == nil || main.ClusterConfig == nil {
		return errors.New("it removes machine or cluster from the configuration")
	}
	data, err := encode(c)
	if err != nil {
		return err
	}
	all, err := parse(data)
	if err != nil {
		return err
	}
	s, is := in.Bundle.current(), identityOf(all, find(all, mainDocument))
	fixed := []fixedField{
		{name: "machine.type", instead: "role", changed: is.Role != in.Role},
		{name: "the hostname", instead: "hostname", changed: is.Hostname != in.Hostname},
		{name: "machine.token", changed: main.MachineConfig.MachineToken != s.TrustdInfo.Token},
		{name: "machine.ca", changed: main.MachineConfig.MachineCA == nil || !bytes.Equal(main.MachineConfig.MachineCA.Crt, s.Certs.OS.Crt)},
		{name: "cluster.id", document: cluster.DiscoveryIdentityKind, changed: is.ClusterID != s.Cluster.ID},
		{name: "cluster.secret", document: cluster.DiscoveryIdentityKind, changed: secretOf(c) != s.Cluster.Secret},
		{name: "cluster.token", changed: main.ClusterConfig.BootstrapToken != s.Secrets.BootstrapToken},
		{name: "cluster.ca", document: k8s.KubeAPIServerCAConfig, changed: !trusts(c, s.Certs.K8s.Crt)},
		{
			name: "cluster.controlPlane.endpoint", document: k8s.KubeClusterConfig, instead: "endpoint",
			changed: endpointOf(c) != asTalosWrites(in.Endpoint),
		},
	}
	if in.Role == RoleControlPlane {
		fixed = append(fixed, in.fixedOfControlPlanes(c)...)
	}
	for _, f := range fixed {
		if f.changed {
			return f.error(all)
		}
	}
	return in.withholds(all)
}

// error names the place where a configuration has the field.
func (f fixedField) error(all []document) error {
	name := f.name
	if f.document != "" && find(all, f.document) != nil {
		name = f.document
	}
	if f.instead != "" {
		name += fmt.Sprintf(" (set %s instead)", f.instead)
	}
	return fmt.Errorf("it must not change %s", name)
}

// fixedOfControlPlanes are the keys that only control planes have.
func (in *Input) fixedOfControlPlanes(c coreconfig.Provider) []fixedField {
	s, main := in.Bundle.secrets, c.RawV1Alpha1().ClusterConfig
	aggregator, account := c.K8sAggregatorCAConfig(), c.K8sServiceAccountConfig()
	return []fixedField{
		{name: "cluster.etcd.ca", changed: main.EtcdConfig == nil || !same(main.EtcdConfig.RootCA, s.Certs.Etcd)},
		{
			name: "cluster.aggregatorCA", document: k8s.KubeAggregatorCAConfig,
			changed: aggregator == nil || !same(aggregator.IssuingCA(), s.Certs.K8sAggregator),
		},
		{
			name: "cluster.serviceAccount", document: k8s.KubeServiceAccountConfig,
			changed: account == nil || !bytes.Equal(account.IssuingKey().Key, s.Certs.K8sServiceAccount.Key),
		},
		{
			name: "cluster.secretboxEncryptionSecret", document: k8s.KubeEtcdEncryptionConfig,
			changed: !encrypts(c, s.Secrets.SecretboxEncryptionSecret),
		},
	}
}

// secretOf the cluster, by which its machines find each other; empty if there is none.
func secretOf(c config.Config) string {
	if id := c.DiscoveryIdentityConfig(); id != nil {
		return id.ClusterSecret()
	}
	return ""
}

// trusts reports whether the first authority of the Kubernetes API is this one.
func trusts(c config.Config, authority []byte) bool {
	roots := c.K8sAPIServerCAConfig()
	return roots != nil && len(roots.AcceptedCAs()) > 0 && bytes.Equal(roots.AcceptedCAs()[0].Crt, authority)
}

// endpointOf the Kubernetes API; empty if there is none.
func endpointOf(c config.Config) string {
	if k := c.K8sClusterConfig(); k != nil && k.ClusterEndpoint() != nil {
		return k.ClusterEndpoint().String()
	}
	return ""
}

// asTalosWrites an endpoint, which need not be how people do.
func asTalosWrites(endpoint string) string {
	if u, err := url.Parse(endpoint); err == nil {
		return u.String()
	}
	return endpoint
}

// encrypts reports whether the API server can read what it has encrypted with a secret.
func encrypts(c config.Config, secret string) bool {
	own := c.K8sEtcdEncryptionConfig()
	if own == nil {
		return c.Cluster().SecretboxEncryptionSecret() == secret
	}
	found := false
	leaves(plain(own.EtcdEncryptionConfig()), nil, func(_ path, v any) { found = found || v == secret })
	return found
}

// same reports whether a part of the configuration is that of the cluster's PKI.
func same(a, b *x509.PEMEncodedCertificateAndKey) bool {
	return a != nil && bytes.Equal(a.Crt, b.Crt) && bytes.Equal(a.Key, b.Key)
}
