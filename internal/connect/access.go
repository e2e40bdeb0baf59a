package connect

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// A source is what an Access was made from. Two equal ones make the same Access.
type source struct{ site, pki, endpoint, began string }

// An Access holds the keys to one cluster, for as long as its certificates are valid. It is safe for concurrent use, and
// need not be closed.
type Access struct {
	// Settings of the site.
	Settings Settings

	source      source
	renewAt     time.Time
	pool        *talos.Pool
	credentials talos.Credentials
	given       bool // by a person, in the ProviderConfig
	bundle      *machineconfig.Bundle
	kube        kubernetes.Interface
	objects     dynamic.Interface
	direct      *http.Client // for one API server, whatever its address

	pkiAnnotations map[string]string

	// answered and refused are the clients that a machine answers, and does not any more, once it has taken on the phase of a rotation.
	answered, refused *witness
}

// Machine opens the Talos API of a machine of this cluster. Nothing is dialled before the first call.
func (a *Access) Machine(address string) *talos.Client {
	return a.pool.Machine(address, a.credentials).WithTimeouts(a.Settings.RequestTimeout, a.Settings.DialTimeout)
}

// Watch tells how the machine at an address is, and each change, until the context or the connection ends.
func (a *Access) Watch(ctx context.Context, address string, kinds talos.Kinds, tell func(talos.Glimpse), ended func(error)) {
	a.Machine(address).Watch(ctx, kinds, tell, ended)
}

// Maintenance opens the Talos API of a blank machine. The fingerprint pins its certificate unless it is empty.
func (a *Access) Maintenance(address, fingerprint string) *talos.Client {
	return a.pool.Maintenance(address, fingerprint).WithTimeouts(a.Settings.RequestTimeout, a.Settings.DialTimeout)
}

// Kubernetes opens the Kubernetes API of this cluster as an administrator. It is one client for as long as the Access is
// used; another Access has another one. Calls have no deadline but that of their context.
func (a *Access) Kubernetes() (kubernetes.Interface, error) {
	return a.kube, a.hasPKI()
}

// Objects opens the same API for objects of any kind.
func (a *Access) Objects() (dynamic.Interface, error) { return a.objects, a.hasPKI() }

// Ready asks the API server at an address itself whether it is ready. It is not answered if nothing there can be reached: a firewall may
// let the provider through to the endpoint only. One that refuses, or accepts and does not answer, is not ready.
func (a *Access) Ready(ctx context.Context, at string) (ready, answered bool) {
	if a.direct == nil {
		return false, false
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", at)
	if err != nil {
		return false, errors.Is(err, syscall.ECONNREFUSED)
	}
	_ = conn.Close() // That it is there is all.
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+at+"/readyz", http.NoBody)
	if err != nil {
		return false, true
	}
	res, err := a.direct.Do(req)
	if err != nil {
		return false, true
	}
	_ = res.Body.Close() // Its status says it all.
	return res.StatusCode == http.StatusOK, true
}

// hasPKI returns an error unless the Kubernetes API can be opened.
func (a *Access) hasPKI() error {
	if a.kube == nil {
		return errors.New("the provider does not have the PKI of the cluster; " +
			"import it with spec.forProvider.secretsRef of the TalosCluster")
	}
	return nil
}

// GivenCredentials reports whether machines are reached with credentials that a person gave, and not with ones that are made from the PKI.
func (a *Access) GivenCredentials() bool { return a.given }

// Bundle is the PKI of this cluster; nil if the provider does not have it.
func (a *Access) Bundle() *machineconfig.Bundle { return a.bundle }

// issue makes an Access: from the talosconfig of the site if it has one, else from the cluster's own PKI.
func (c *Connector) issue(cluster *v1alpha1.TalosCluster, s site, pki *corev1.Secret, now time.Time) (*Access, error) {
	a := &Access{Settings: s.settings, pool: c.pool, renewAt: now.Add(CredentialsTTL / 2)}
	var err error
	if pki != nil {
		a.pkiAnnotations = pki.GetAnnotations()
		if a.bundle, err = bundle(cluster, pki); err != nil {
			return nil, err
		}
		if err = a.openKubernetes(cluster, now); err != nil {
			return nil, fmt.Errorf("cannot make a client for the Kubernetes API of TalosCluster %q: %w", cluster.GetName(), err)
		}
		if a.bundle.Rotation() != nil {
			if err = a.bearWitness(now); err != nil {
				return nil, fmt.Errorf("cannot make the clients for a rotation: %w", err)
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
	a.credentials.Cert, err = withCrossCertificate(a.credentials.Cert, a.bundle, machineconfig.AuthorityTalos, now)
	return a, err
}

// apiServerName is what every API server is called, whatever else.
const apiServerName = "kubernetes.default.svc"

// readyTimeout is how long one API server may take to say whether it is ready.
const readyTimeout = 5 * time.Second

// The rates at which one cluster's Kubernetes API is asked. client-go's own default of five a second makes a drain of a
// full Node wait for its own evictions.
const (
	kubeQPS   = 50
	kubeBurst = 100
)

// openKubernetes makes the clients of the Kubernetes API. They share their connections, but for those to a single API server.
func (a *Access) openKubernetes(cluster *v1alpha1.TalosCluster, now time.Time) error {
	kubeconfig, err := a.bundle.Kubeconfig(cluster.GetName(), cluster.Spec.ForProvider.Endpoint, CredentialsTTL, now)
	if err != nil {
		return err
	}
	cfg, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return err
	}
	if cfg.CertData, err = withCrossCertificate(cfg.CertData, a.bundle, machineconfig.AuthorityKubernetes, now); err != nil {
		return err
	}
	cfg.QPS, cfg.Burst = kubeQPS, kubeBurst
	// With a function in it the transport is not put into client-go's cache, which keeps one for every certificate that
	// ever was. This one goes when the Access goes.
	cfg.Proxy = http.ProxyFromEnvironment
	cfg.Wrap(func(next http.RoundTripper) http.RoundTripper { return discreet{next} })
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
	cfg.ServerName = apiServerName
	a.direct, err = rest.HTTPClientFor(cfg)
	return err
}

// talosRoles are the roles of the client certificate that is used for machines: there is no lesser one that may read the
// machine configuration.
var talosRoles = []string{"os:admin"}

func talosCredentials(b *machineconfig.Bundle, now time.Time) (talos.Credentials, error) {
	ca, crt, key, err := b.TalosClient(talosRoles, CredentialsTTL, now)
	if err != nil {
		return talos.Credentials{}, fmt.Errorf("cannot issue a client certificate for the Talos API: %w", err)
	}
	return talos.Credentials{CA: ca, Cert: crt, Key: key}, nil
}
