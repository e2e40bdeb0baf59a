package connect

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/route"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// A source identifies the inputs of an Access. Equal sources produce equivalent Access values.
type source struct {
	config, pki, endpoint, contract string
	via                             route.Route
}

// An Access holds the credentials and clients of one cluster, and is usable until its certificates expire. It is safe for concurrent use
// and does not need to be closed.
type Access struct {
	// Settings are the effective settings of the ProviderConfig.
	Settings Settings

	source      source
	renewAt     time.Time
	pool        *talos.Pool
	credentials talos.Credentials
	given       bool // true if the credentials come from the ProviderConfig
	bundle      *pki.Bundle
	kube        kubernetes.Interface
	objects     dynamic.Interface
	direct      *http.Client // connects to an individual API server at any address

	// accepted and rejected are the probe clients that a machine must accept and reject after it has applied the current rotation phase.
	accepted, rejected *probeClient
}

// Machine returns a Talos API client for a machine of this cluster. The client connects on its first call.
func (a *Access) Machine(address string) *talos.Client {
	return a.configure(a.pool.Machine(address, a.credentials))
}

func (a *Access) configure(c *talos.Client) *talos.Client {
	return c.Via(a.source.via).WithTimeouts(a.Settings.RequestTimeout, a.Settings.DialTimeout)
}

// Watch reports the state of the machine at an address and each change, until the context or the connection ends.
func (a *Access) Watch(ctx context.Context, address string, notify func(talos.StateDigest), ended func(error)) {
	a.Machine(address).Watch(ctx, notify, ended)
}

// Maintenance returns a Talos API client for a machine in maintenance mode. A non-empty fingerprint pins the machine's certificate.
func (a *Access) Maintenance(address, fingerprint string) *talos.Client {
	return a.configure(a.pool.Maintenance(address, fingerprint))
}

// Kubernetes returns an admin client for the cluster's Kubernetes API. Each Access has its own client and always returns the same one.
// Calls are limited only by the deadline of their context.
func (a *Access) Kubernetes() (kubernetes.Interface, error) {
	return a.kube, a.checkPKI()
}

// Objects returns a dynamic client for the cluster's Kubernetes API.
func (a *Access) Objects() (dynamic.Interface, error) { return a.objects, a.checkPKI() }

// checkPKI returns an error if there is no PKI, and therefore no Kubernetes client.
func (a *Access) checkPKI() error {
	if a.kube == nil {
		return errors.New("the provider does not have the PKI of the cluster; " +
			"import it with spec.forProvider.secretsRef of the TalosCluster")
	}
	return nil
}

// GivenCredentials reports whether the Talos credentials come from the ProviderConfig instead of being issued from the PKI.
func (a *Access) GivenCredentials() bool { return a.given }

// Bundle returns the PKI of the cluster, or nil if the provider does not have it.
func (a *Access) Bundle() *pki.Bundle { return a.bundle }

// newAccess creates an Access. It uses the talosconfig from the ProviderConfig if there is one, and otherwise the cluster's PKI.
func (c *Connector) newAccess(
	cluster *v1alpha1.TalosCluster, s resolvedConfig, secret *corev1.Secret, of source, now time.Time,
) (*Access, error) {
	a := &Access{Settings: s.settings, source: of, pool: c.pool, renewAt: now.Add(CredentialsTTL / 2)}
	var err error
	if secret != nil {
		if a.bundle, err = parsePKI(cluster, secret); err != nil {
			return nil, err
		}
		if err = a.openKubernetes(cluster, now); err != nil {
			return nil, fmt.Errorf("cannot create a Kubernetes API client for TalosCluster %q: %w", cluster.GetName(), err)
		}
		if a.bundle.Rotation() != nil {
			if err = a.initProbeClients(now); err != nil {
				return nil, fmt.Errorf("cannot create the probe clients for the CA rotation: %w", err)
			}
		}
	}
	if a.given = s.talosconfig != nil; a.given {
		a.credentials, err = talos.ParseTalosconfig(s.talosconfig)
		return a, err
	}
	if a.credentials, err = talosCredentials(a.bundle, now); err != nil {
		return nil, err
	}
	a.credentials.Cert, err = withCrossCertificate(a.credentials.Cert, a.bundle, pki.TalosCA, now)
	return a, err
}

// apiServerName is a name that the certificate of every API server includes.
const apiServerName = "kubernetes.default.svc"

// These rate limits apply to the Kubernetes API client of each cluster. The client-go default of five requests per second would throttle
// the evictions when a full Node is drained.
const (
	kubeQPS   = 50
	kubeBurst = 100
)

// openKubernetes creates the Kubernetes API clients. They share connections, except for the client for individual API servers.
func (a *Access) openKubernetes(cluster *v1alpha1.TalosCluster, now time.Time) error {
	kubeconfig, err := a.bundle.Kubeconfig(cluster.GetName(), cluster.Spec.ForProvider.Endpoint, CredentialsTTL, now)
	if err != nil {
		return err
	}
	cfg, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return err
	}
	if cfg.CertData, err = withCrossCertificate(cfg.CertData, a.bundle, pki.KubernetesCA, now); err != nil {
		return err
	}
	cfg.QPS, cfg.Burst = kubeQPS, kubeBurst
	cfg.WarningHandler = rest.NoWarnings{} // The default handler logs warnings, which can quote the values of an add-on.
	// Setting a proxy function keeps the transport out of client-go's cache, which retains one transport per certificate indefinitely. This
	// transport is garbage collected with the Access.
	if cfg.Proxy = http.ProxyFromEnvironment; !a.source.via.IsDirect() {
		cfg.Proxy, cfg.Dial = noProxy, a.dial
	}
	cfg.Wrap(func(next http.RoundTripper) http.RoundTripper { return limitResponses(restrictedTransport{next}) })
	shared, err := rest.HTTPClientFor(cfg)
	if err != nil {
		return err
	}
	if a.kube, err = kubernetes.NewForConfigAndClient(cfg, shared); err != nil {
		return err
	}
	if a.objects, err = dynamic.NewForConfigAndClient(cfg, shared); err != nil {
		return err
	}
	cfg.ServerName, cfg.Proxy = apiServerName, noProxy
	a.direct, err = rest.HTTPClientFor(cfg)
	return err
}

// dial connects over the route of the cluster.
func (a *Access) dial(ctx context.Context, _, address string) (net.Conn, error) {
	return a.source.via.Dial(ctx, address, a.Settings.DialTimeout)
}

// noProxy ignores the proxy environment variables, as the Talos clients do.
func noProxy(*http.Request) (*url.URL, error) { return nil, nil }

// talosRoles are the roles of the Talos API client certificate. No less privileged role may read the machine configuration.
var talosRoles = []string{"os:admin"}

func talosCredentials(b *pki.Bundle, now time.Time) (talos.Credentials, error) {
	ca, crt, key, err := b.TalosClient(talosRoles, CredentialsTTL, now)
	if err != nil {
		return talos.Credentials{}, fmt.Errorf("cannot issue a client certificate for the Talos API: %w", err)
	}
	return talos.Credentials{CA: ca, Cert: crt, Key: key}, nil
}
