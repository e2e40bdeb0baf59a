package connect

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// KubernetesDrop is the label of the only rotation phase in which workers are updated first. A kubelet keeps its client certificate from
// the old CA until its own machine drops that CA, and an API server that has dropped the CA rejects the certificate.
const KubernetesDrop = string(pki.KubernetesCA) + "/" + string(pki.RotationDrop)

// errRefused indicates that a machine does not trust the CA of the client certificate.
var errRefused = errors.New("the client certificate was rejected")

// A probeClient holds the credentials that test whether a machine has applied a rotation phase.
type probeClient struct {
	talos talos.Credentials
	kube  *http.Client // connects to an individual API server at any address
}

func (a *Access) newProbeClient(b *pki.Bundle, now time.Time) (*probeClient, error) {
	if b == nil {
		return nil, nil
	}
	credentials, err := talosCredentials(b, now)
	if err != nil {
		return nil, err
	}
	kubeconfig, err := b.Kubeconfig("witness", "https://"+apiServerName, CredentialsTTL, now)
	if err != nil {
		return nil, err
	}
	cfg, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return nil, err
	}
	cfg.Proxy, cfg.Dial, cfg.ServerName = noProxy, a.dial, apiServerName
	client, err := rest.HTTPClientFor(cfg)
	return &probeClient{talos: credentials, kube: client}, err
}

// initProbeClients creates the probe clients for the current rotation phase.
func (a *Access) initProbeClients(now time.Time) (err error) {
	accepted, rejected := a.bundle.ProbeBundles()
	if a.accepted, err = a.newProbeClient(accepted, now); err == nil {
		a.rejected, err = a.newProbeClient(rejected, now)
	}
	return err
}

// TakenOn returns an error unless a machine has applied the current rotation phase. It probes the machine with a client that is accepted
// only after the phase is applied. Workers have no API server to probe for the Kubernetes CA, so only their configuration shows the
// phase.
func (a *Access) TakenOn(ctx context.Context, machine string) error {
	probe := a.probeTalos
	if a.bundle.Rotation().Of == pki.KubernetesCA {
		at, err := a.apiServerAddress(ctx, machine)
		if err != nil || at == "" {
			return err
		}
		machine, probe = at, probeKubernetes
	}
	if err := probe(ctx, machine, a.accepted); err != nil || a.rejected == nil {
		return err
	}
	switch err := probe(ctx, machine, a.rejected); {
	case err == nil:
		return errors.New("the machine still accepts client certificates from the old CA")
	case !errors.Is(err, errRefused):
		return fmt.Errorf("cannot check whether the machine still accepts client certificates from the old CA: %w", err)
	}
	return nil
}

// probeTalos calls the Talos API over a new connection, because an existing connection survives a change of the trusted CAs.
func (a *Access) probeTalos(ctx context.Context, machine string, as *probeClient) error {
	pool := talos.NewPool(talos.Options{})
	defer pool.Close()
	_, err := a.configure(pool.Machine(machine, as.talos)).System(ctx)
	if class := talos.ClassOf(err); class == talos.WrongCluster || class == talos.BadCredentials {
		return fmt.Errorf("%w: %w", errRefused, err)
	}
	return err
}

// apiServerAddress returns the address of a machine's own API server. It is empty if the machine has none or the address is unreachable.
func (a *Access) apiServerAddress(ctx context.Context, machine string) (string, error) {
	pods, err := a.Machine(machine).StaticPods(ctx)
	i := slices.IndexFunc(pods, func(p talos.StaticPod) bool { return p.Port != "" })
	if err != nil || i < 0 {
		return "", err
	}
	at := net.JoinHostPort(address.Host(machine), pods[i].Port)
	switch a.Ready(ctx, at) {
	case Unreachable, Refused: // A firewall. The rollout has verified that an open port is still open.
		_, err = a.Machine(machine).System(ctx) // An outage is no firewall.
		return "", err
	case Unresponsive, NotReady:
		return "", errors.New("its API server is not ready")
	case Ready:
	}
	return at, nil
}

func probeKubernetes(ctx context.Context, at string, as *probeClient) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+at+"/api/v1/namespaces?limit=1", http.NoBody)
	if err != nil {
		return err
	}
	req.Close = true // Force a new TLS handshake for the next probe.
	res, err := as.kube.Do(req)
	if err != nil {
		return err
	}
	_ = res.Body.Close() // Only the status code is needed.
	switch res.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusUnauthorized:
		return errRefused
	}
	return fmt.Errorf("its API server returned %s", res.Status)
}

// Advance starts a rotation in a PKI Secret, or advances it by one phase. After the last phase, only the new CA remains. checked is the
// bundle whose phase every machine has applied. Advancing from any other phase would lock the provider out of machines that lag behind.
func Advance(data map[string][]byte, checked *pki.Bundle, of pki.CAKind) error {
	b, err := unchangedBundle(data, checked)
	if err != nil {
		return err
	}
	r := b.Rotation()
	switch {
	case r == nil:
		if r, err = b.NewRotation(of); err != nil {
			return err
		}
	case r.Next() == "":
		delete(data, PKIRotationKey)
		data[PKISecretKey], err = b.Rotated().Marshal()
		return err
	default:
		r.Phase, r.Verified = r.Next(), true
	}
	data[PKIRotationKey], err = r.Marshal()
	return err
}

// RepeatAccept returns an unverified rotation in a PKI Secret to phase Accept, and keeps both CAs. It fails if the Secret is no longer in
// the phase of checked, the bundle that the machines were compared with.
func RepeatAccept(data map[string][]byte, checked *pki.Bundle) error {
	b, err := unchangedBundle(data, checked)
	if err != nil {
		return err
	}
	r := b.Rotation()
	if r == nil || !r.IsUnverified() {
		return errors.New("cannot repeat phase Accept: every machine has already persisted it")
	}
	r.Phase, r.Verified, r.Repeated = pki.RotationAccept, true, true
	data[PKIRotationKey], err = r.Marshal()
	return err
}

// Revert discards the new CA in a PKI Secret. It fails if the Secret is no longer in the phase of checked.
func Revert(data map[string][]byte, checked *pki.Bundle) error {
	b, err := unchangedBundle(data, checked)
	if err != nil {
		return err
	}
	if r := b.Rotation(); r != nil && r.HasSwapped() {
		return errors.New("cannot discard the new CA: machines may already use it")
	}
	delete(data, PKIRotationKey)
	return nil
}

// unchangedBundle parses a PKI Secret, and returns an error if another process has changed its phase since checked was read.
func unchangedBundle(data map[string][]byte, checked *pki.Bundle) (*pki.Bundle, error) {
	b, err := pki.ParseBundle(data[PKISecretKey])
	if err == nil {
		b, err = b.WithRotation(data[PKIRotationKey])
	}
	if err != nil {
		return nil, err
	}
	if !samePhase(b, checked) {
		return nil, errors.New("cannot record the rotation phase: it changed after the machines were checked")
	}
	return b, nil
}

// withCrossCertificate appends the cross certificate of an unverified rotation to a client certificate of the provider, so that machines
// that have booted with only the old CA accept the provider too.
func withCrossCertificate(crt []byte, b *pki.Bundle, of pki.CAKind, now time.Time) ([]byte, error) {
	if r := b.Rotation(); r == nil || r.Of != of || !r.IsUnverified() {
		return crt, nil
	}
	cross, err := b.CrossCertificate(CredentialsTTL, now)
	return slices.Concat(crt, cross), err
}

// samePhase reports whether two PKIs trust the same CAs and are in the same rotation phase.
func samePhase(a, b *pki.Bundle) bool {
	phase := func(b *pki.Bundle) (p pki.RotationPhase) {
		if r := b.Rotation(); r != nil {
			p = r.Phase
		}
		return p
	}
	return phase(a) == phase(b) && bytes.Equal(a.OSCA(), b.OSCA()) && bytes.Equal(a.K8sCA(), b.K8sCA())
}

// CheckPublished returns an error unless a connection Secret has the credentials for the current rotation phase.
func CheckPublished(connection map[string][]byte, b *pki.Bundle) error {
	has, want := connection[xpv2.CredentialsSecretCAKey], b.K8sCA()
	if b.Rotation().Of == pki.TalosCA {
		credentials, err := talos.ParseTalosconfig(connection["talosconfig"])
		if err != nil {
			return err
		}
		has, want = credentials.CA, b.OSCA()
	}
	if !bytes.Equal(has, want) {
		return errors.New("it still has the credentials of the previous phase")
	}
	return nil
}
