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
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// KubernetesDrop is the label of the only rotation phase in which workers go first. A kubelet keeps its client certificate of the old CA
// until its own machine drops that CA, and an API server that has dropped the CA rejects the certificate.
const KubernetesDrop = string(machineconfig.AuthorityKubernetes) + "/" + string(machineconfig.RotationDrop)

// errRefused means that a machine does not accept the authority of a client.
var errRefused = errors.New("it does not accept the client")

// A witness is a client by which a machine shows how far it is in a rotation.
type witness struct {
	talos talos.Credentials
	kube  *http.Client // for one API server, whatever its address
}

func newWitness(b *machineconfig.Bundle, now time.Time) (*witness, error) {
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
	cfg.Proxy, cfg.ServerName = http.ProxyFromEnvironment, apiServerName
	client, err := rest.HTTPClientFor(cfg)
	return &witness{talos: credentials, kube: client}, err
}

// bearWitness makes the clients for the phase of the rotation that the PKI is in.
func (a *Access) bearWitness(now time.Time) (err error) {
	answered, refused := a.bundle.Witnesses()
	if a.answered, err = newWitness(answered, now); err == nil {
		a.refused, err = newWitness(refused, now)
	}
	return err
}

// TakenOn returns an error unless a machine has taken on the phase of the rotation that the PKI is in. It asks the machine itself, as a
// client that is answered only then. A worker shows nothing of the authority of Kubernetes: what it has is in its configuration.
func (a *Access) TakenOn(ctx context.Context, machine string) error {
	greet := a.greetTalos
	if a.bundle.Rotation().Of == machineconfig.AuthorityKubernetes {
		at, err := a.apiServer(ctx, machine)
		if err != nil || at == "" {
			return err
		}
		machine, greet = at, greetKubernetes
	}
	if err := greet(ctx, machine, a.answered); err != nil || a.refused == nil {
		return err
	}
	switch err := greet(ctx, machine, a.refused); {
	case err == nil:
		return errors.New("it still answers clients of the old authority")
	case !errors.Is(err, errRefused):
		return fmt.Errorf("cannot tell whether it still answers clients of the old authority: %w", err)
	}
	return nil
}

// greetTalos asks over a connection of its own: one that was open before goes on, whomever the machine accepts by now.
func (a *Access) greetTalos(ctx context.Context, machine string, as *witness) error {
	pool := talos.NewPool(talos.Options{})
	defer pool.Close()
	_, err := pool.Machine(machine, as.talos).WithTimeouts(a.Settings.RequestTimeout, a.Settings.DialTimeout).System(ctx)
	if class := talos.ClassOf(err); class == talos.WrongCluster || class == talos.BadCredentials {
		return fmt.Errorf("%w: %w", errRefused, err)
	}
	return err
}

// apiServer is where that of a machine can be asked itself; empty if it has none, or if nothing there can be reached.
func (a *Access) apiServer(ctx context.Context, machine string) (string, error) {
	pods, err := a.Machine(machine).StaticPods(ctx)
	i := slices.IndexFunc(pods, func(p talos.StaticPod) bool { return p.Port != "" })
	if err != nil || i < 0 {
		return "", err
	}
	at := net.JoinHostPort(address.Host(machine), pods[i].Port)
	switch ready, answered := a.Ready(ctx, at); {
	case !answered:
		return "", nil
	case !ready:
		return "", errors.New("its API server is not ready")
	}
	return at, nil
}

func greetKubernetes(ctx context.Context, at string, as *witness) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+at+"/api/v1/namespaces?limit=1", http.NoBody)
	if err != nil {
		return err
	}
	req.Close = true // The next one has to show its certificate, too.
	res, err := as.kube.Do(req)
	if err != nil {
		return err
	}
	_ = res.Body.Close() // Its status says it all.
	switch res.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusUnauthorized:
		return errRefused
	}
	return fmt.Errorf("its API server answers %s", res.Status)
}

// Advance the rotation in a PKI Secret by one phase, or begin one. After the last phase the new authority is the only one. Judged are the
// secrets whose phase every machine was seen to have taken on: from any other phase, machines that have not would be lost.
func Advance(pki map[string][]byte, judged *machineconfig.Bundle, of machineconfig.Authority) error {
	b, err := unchangedBundle(pki, judged)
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
		delete(pki, PKIRotationKey)
		pki[PKISecretKey], err = b.Rotated().Marshal()
		return err
	default:
		r.Phase, r.Verified = r.Next(), true
	}
	pki[PKIRotationKey], err = r.Marshal()
	return err
}

// RepeatAccept returns an unverified rotation in a PKI Secret to phase Accept, and keeps both CAs. It fails if the Secret is no longer in
// the phase of checked, the bundle that the machines were compared with.
func RepeatAccept(pki map[string][]byte, checked *machineconfig.Bundle) error {
	b, err := unchangedBundle(pki, checked)
	if err != nil {
		return err
	}
	r := b.Rotation()
	if r == nil || !r.IsUnverified() {
		return errors.New("cannot repeat phase Accept: every machine has already persisted it")
	}
	r.Phase, r.Verified = machineconfig.RotationAccept, true
	pki[PKIRotationKey], err = r.Marshal()
	return err
}

// unchangedBundle parses a PKI Secret, and returns an error if another process has changed its phase since checked was read.
func unchangedBundle(pki map[string][]byte, checked *machineconfig.Bundle) (*machineconfig.Bundle, error) {
	b, err := machineconfig.ParseBundle(pki[PKISecretKey])
	if err == nil {
		b, err = b.Rotating(pki[PKIRotationKey])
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
func withCrossCertificate(crt []byte, b *machineconfig.Bundle, of machineconfig.Authority, now time.Time) ([]byte, error) {
	if r := b.Rotation(); r == nil || r.Of != of || !r.IsUnverified() {
		return crt, nil
	}
	cross, err := b.CrossCertificate(CredentialsTTL, now)
	return slices.Concat(crt, cross), err
}

// samePhase reports whether two PKIs trust the same authorities, in the same phase of a rotation.
func samePhase(a, b *machineconfig.Bundle) bool {
	phase := func(b *machineconfig.Bundle) (p machineconfig.RotationPhase) {
		if r := b.Rotation(); r != nil {
			p = r.Phase
		}
		return p
	}
	return phase(a) == phase(b) && bytes.Equal(a.OSCA(), b.OSCA()) && bytes.Equal(a.K8sCA(), b.K8sCA())
}

// Published returns an error unless a connection Secret has the credentials of the phase of the rotation that a PKI is in.
func Published(connection map[string][]byte, b *machineconfig.Bundle) error {
	has, want := connection[xpv2.CredentialsSecretCAKey], b.K8sCA()
	if b.Rotation().Of == machineconfig.AuthorityTalos {
		credentials, err := talos.ParseTalosconfig(connection["talosconfig"])
		if err != nil {
			return err
		}
		has, want = credentials.CA, b.OSCA()
	}
	if !bytes.Equal(has, want) {
		return errors.New("it has those of the earlier one")
	}
	return nil
}
