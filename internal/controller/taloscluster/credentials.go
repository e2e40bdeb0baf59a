package taloscluster

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	certutil "k8s.io/client-go/util/cert"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/metrics"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// These are the keys of the connection Secret.
const (
	keyKubeconfig  = xpv2.CredentialsSecretKubeconfigKey
	keyEndpoint    = xpv2.CredentialsSecretEndpointKey
	keyClusterCA   = xpv2.CredentialsSecretCAKey
	keyClientCert  = xpv2.CredentialsSecretClientCertKey
	keyClientKey   = xpv2.CredentialsSecretClientKeyKey
	keyTalosconfig = "talosconfig"
)

// credentialsTTL is the lifetime of published credentials. They are renewed at half of their lifetime, so copies stay valid for another
// six weeks, and a provider outage of a month does not break clients.
const credentialsTTL = 90 * 24 * time.Hour

// desiredCredentials holds the endpoints and CAs that the published credentials must contain.
type desiredCredentials struct {
	endpoint  string   // URL of the Kubernetes API.
	clusterCA []byte   // Kubernetes CA certificate, in PEM.
	talosCA   []byte   // Talos CA certificate, in PEM.
	endpoints []string // Sorted Talos API addresses of all approved control planes.
	// limited holds the rights of limited credentials. It is nil for those of the administrator.
	limited *v1alpha1.LimitedCredentials
	// generation is the bound group of the administrator, or zero if none is known to be bound yet.
	generation spec.Generation
	// first is the generation that a new cluster will have.
	first spec.Generation
}

func (w desiredCredentials) lifetime() time.Duration {
	if w.limited != nil && w.limited.Lifetime != nil {
		return w.limited.Lifetime.Duration
	}
	return credentialsTTL
}

func (w desiredCredentials) hasKubeconfig() bool {
	return w.limited == nil || len(w.limited.KubernetesGroups) > 0
}

func (w desiredCredentials) hasTalosconfig() bool {
	return w.limited == nil || len(w.limited.TalosRoles) > 0
}

// publishedCredentials describes the credentials in a connection Secret.
type publishedCredentials struct {
	issuedAt, notAfter time.Time // Validity of the certificate that expires first.
	problem            string    // Why the credentials are unusable or outdated, or empty.
}

// talosEndpoints returns the endpoints for a talosconfig.
func talosEndpoints(f facts.Cluster) []string {
	var addresses []string
	for _, m := range f.Machines {
		if m.IsApprovedControlPlane() {
			addresses = append(addresses, m.Address)
		}
	}
	slices.Sort(addresses)
	return addresses
}

// inspectCredentials compares the credentials in a connection Secret with the desired values.
func inspectCredentials(s *corev1.Secret, w desiredCredentials) publishedCredentials {
	var kube, talos *x509.Certificate
	var kubeProblem, talosProblem string
	if w.hasKubeconfig() {
		kube, kubeProblem = inspectKubeconfig(s.Data[keyKubeconfig], w)
		kubeProblem = cmp.Or(kubeProblem, inspectKubernetesKeys(s.Data, w))
	}
	if w.hasTalosconfig() {
		talos, talosProblem = inspectTalosconfig(s.Data[keyTalosconfig], w)
	}
	p := publishedCredentials{problem: cmp.Or(kubeProblem, talosProblem)}
	for _, cert := range []*x509.Certificate{kube, talos} {
		if cert != nil && (p.notAfter.IsZero() || cert.NotAfter.Before(p.notAfter)) {
			p.issuedAt, p.notAfter = pki.IssuedAt(cert), cert.NotAfter
		}
	}
	switch {
	case p.problem != "":
	case w.limited == nil && w.generation != 0 && !slices.Equal(kube.Subject.Organization, []string{w.generation.Admins()}):
		p.problem = "another group has access"
	case w.limited == nil:
	case !hasRights(s, *w.limited, kube, talos):
		p.problem = "their rights have changed"
	case (p.notAfter.Sub(p.issuedAt) - w.lifetime()).Abs() > time.Minute:
		p.problem = "their lifetime has changed"
	}
	return p
}

// inspectKubernetesKeys describes any problem with the keys that repeat the parts of a valid kubeconfig.
func inspectKubernetesKeys(data map[string][]byte, w desiredCredentials) string {
	switch {
	case string(data[keyEndpoint]) != w.endpoint:
		return "the endpoint has changed"
	case !bytes.Equal(data[keyClusterCA], w.clusterCA):
		return "clusterCA has changed"
	}
	for _, key := range []string{keyClientCert, keyClientKey} {
		if len(data[key]) == 0 || !bytes.Contains(data[keyKubeconfig], base64.StdEncoding.AppendEncode(nil, data[key])) {
			return key + " differs from the kubeconfig"
		}
	}
	return ""
}

// reportExpiry sets the status and the metric, unless there is no certificate.
func (p publishedCredentials) reportExpiry(c *v1alpha1.TalosCluster) {
	if !p.notAfter.IsZero() {
		c.Status.AtProvider.CredentialsExpireAt = new(metav1.NewTime(p.notAfter).Rfc3339Copy())
		metrics.CredentialsExpiry(c.GetNamespace(), c.GetName(), p.notAfter)
	}
}

// needsRenewal reports whether the credentials must be reissued at the given time, and why.
func (p publishedCredentials) needsRenewal(now time.Time) (string, bool) {
	if p.problem != "" {
		return p.problem, true
	}
	half := p.issuedAt.Add(p.notAfter.Sub(p.issuedAt) / 2)
	if !now.Before(half) {
		return "half of their lifetime has elapsed", true
	}
	return "", false
}

// inspectKubeconfig returns the client certificate in a kubeconfig, and a description of any problem with the kubeconfig.
func inspectKubeconfig(data []byte, w desiredCredentials) (*x509.Certificate, string) {
	if len(data) == 0 {
		return nil, "kubeconfig is missing"
	}
	cfg, err := clientcmd.Load(data)
	if err != nil {
		return nil, "kubeconfig cannot be parsed"
	}
	cluster, user := currentContext(cfg)
	if cluster == nil || user == nil {
		return nil, "kubeconfig has no current context"
	}
	cert := parseCertificate(user.ClientCertificateData)
	switch {
	case cert == nil:
		return nil, "kubeconfig has no client certificate"
	case cluster.Server != w.endpoint:
		return cert, "kubeconfig points to a different endpoint"
	case !bytes.Equal(cluster.CertificateAuthorityData, w.clusterCA):
		return cert, "kubeconfig trusts a different CA"
	}
	return cert, ""
}

func currentContext(cfg *clientcmdapi.Config) (*clientcmdapi.Cluster, *clientcmdapi.AuthInfo) {
	ctx := cfg.Contexts[cfg.CurrentContext]
	if ctx == nil {
		return nil, nil
	}
	return cfg.Clusters[ctx.Cluster], cfg.AuthInfos[ctx.AuthInfo]
}

// inspectTalosconfig returns the client certificate in a talosconfig, and a description of any problem with the talosconfig.
func inspectTalosconfig(data []byte, w desiredCredentials) (*x509.Certificate, string) {
	if len(data) == 0 {
		return nil, "talosconfig is missing"
	}
	// Parse only the required fields. The full type is part of the Talos client, which only internal/talos may import.
	var cfg struct {
		Context  string `json:"context"`
		Contexts map[string]struct {
			Endpoints []string `json:"endpoints"`
			CA        []byte   `json:"ca"`
			Crt       []byte   `json:"crt"`
		} `json:"contexts"`
	}
	if err := yaml.Unmarshal(data, &cfg); err != nil {
		return nil, "talosconfig cannot be parsed"
	}
	ctx, ok := cfg.Contexts[cfg.Context]
	if !ok {
		return nil, "talosconfig has no current context"
	}
	cert := parseCertificate(ctx.Crt)
	switch {
	case cert == nil:
		return nil, "talosconfig has no client certificate"
	case !slices.Equal(slices.Sorted(slices.Values(ctx.Endpoints)), w.endpoints):
		return cert, "talosconfig points to different control planes"
	case !bytes.Equal(ctx.CA, w.talosCA):
		return cert, "talosconfig trusts a different CA"
	}
	return cert, ""
}

// parseCertificate returns the first certificate in PEM data, or nil if it cannot be parsed.
func parseCertificate(text []byte) *x509.Certificate {
	all, _ := certutil.ParseCertsPEM(text)
	return cmp.Or(all...)
}

func desiredCredentialsOf(c *v1alpha1.TalosCluster, f facts.Cluster, p *clusterPKI) desiredCredentials {
	return desiredCredentials{
		endpoint:   c.Spec.ForProvider.Endpoint,
		clusterCA:  p.bundle.K8sCA(),
		talosCA:    p.bundle.OSCA(),
		endpoints:  talosEndpoints(f),
		generation: boundGeneration(c),
		first:      firstGeneration(c),
	}
}

// getPublishedCredentials reads and inspects the connection Secret. It returns nil if the cluster does not specify one.
func (e *external) getPublishedCredentials(
	ctx context.Context,
	c *v1alpha1.TalosCluster,
	w desiredCredentials,
) (*publishedCredentials, error) {
	ref := c.GetWriteConnectionSecretToReference()
	if ref == nil {
		return nil, nil
	}
	s := &corev1.Secret{}
	err := e.uncached.Get(ctx, types.NamespacedName{Namespace: c.GetNamespace(), Name: ref.Name}, s)
	if client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("cannot read the connection Secret %q: %w", ref.Name, err)
	}
	if metav1.IsControlledBy(s, c) && s.GetLabels()[v1alpha1.LabelCluster] == "" {
		e.unwatched = s
	}
	p := inspectCredentials(s, w)
	return &p, nil
}

// issueCredentials issues a new kubeconfig and talosconfig.
func issueCredentials(c *v1alpha1.TalosCluster, p *clusterPKI, w desiredCredentials, now time.Time) (managed.ConnectionDetails, error) {
	details := managed.ConnectionDetails{}
	kubeconfig, talosconfig, err := issueConfigs(c.GetName(), p.bundle, w, now)
	if err != nil {
		return nil, err
	}
	if w.hasTalosconfig() {
		details[keyTalosconfig] = talosconfig
	}
	if !w.hasKubeconfig() {
		return details, nil
	}
	cfg, err := clientcmd.Load(kubeconfig)
	if err != nil {
		return nil, errors.New("cannot read the issued kubeconfig")
	}
	_, user := currentContext(cfg)
	details[keyKubeconfig], details[keyEndpoint], details[keyClusterCA] = kubeconfig, []byte(w.endpoint), w.clusterCA
	details[keyClientCert], details[keyClientKey] = user.ClientCertificateData, user.ClientKeyData
	return details, nil
}

func issueConfigs(name string, b *pki.Bundle, w desiredCredentials, now time.Time) (kubeconfig, talosconfig []byte, err error) {
	var kubeErr, talosErr error
	if w.limited == nil {
		admin := pki.User{Name: "admin", Groups: []string{cmp.Or(w.generation, w.first).Admins()}}
		kubeconfig, kubeErr = b.KubeconfigFor(admin, name, w.endpoint, credentialsTTL, now)
		talosconfig, talosErr = b.Talosconfig(name, w.endpoints, credentialsTTL, now)
	}
	if w.limited != nil && w.hasKubeconfig() {
		user := pki.User{Name: userPrefix + w.limited.Name, Groups: w.limited.KubernetesGroups}
		kubeconfig, kubeErr = b.KubeconfigFor(user, name, w.endpoint, w.lifetime(), now)
	}
	if w.limited != nil && w.hasTalosconfig() {
		user := pki.User{Name: userPrefix + w.limited.Name, Groups: w.limited.TalosRoles}
		talosconfig, talosErr = b.TalosconfigFor(user, name, w.endpoints, w.lifetime(), now)
	}
	return kubeconfig, talosconfig, errors.Join(kubeErr, talosErr)
}
