package crashsweep

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/netip"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// meet stands in front of the API of the cluster as soon as there is a PKI to do it with, and looks at it from behind.
func (s *sweep) meet(ctx context.Context) error {
	if s.workload != nil {
		return nil
	}
	if _, _, err := s.authority(ctx); err != nil {
		return err
	}
	to := &rest.Config{Host: "https://" + s.behind(), QPS: -1, Transport: &http.Transport{TLSClientConfig: &tls.Config{
		InsecureSkipVerify: true, //nolint:gosec // It is on loopback, and its authority may be replaced while somebody asks.
		GetClientCertificate: func(r *tls.CertificateRequestInfo) (*tls.Certificate, error) { //nolint:contextcheck // It outlives ctx.
			return s.admin(r.Context())
		},
	}}}
	var err error
	if s.nodes, err = kubernetes.NewForConfig(to); err != nil {
		return err
	}
	h, err := forward("workload", to, s.killSwitch, nil)
	if err != nil {
		return err
	}
	s.workload, err = serve(ctx, s.endpoint(), &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) { //nolint:contextcheck // It outlives ctx.
			return s.shown(h.Context())
		},
	}, h)
	return err
}

// admin is the certificate of whoever may do everything.
func (s *sweep) admin(ctx context.Context) (*tls.Certificate, error) {
	issues, _, err := s.authority(ctx)
	if err != nil {
		return nil, err
	}
	cert, err := certificate(issues, labkube.Leaf{CommonName: "admin", Organizations: []string{"system:masters"}})
	return &cert, err
}

// shown is how the front shows itself, and whom it lets through.
func (s *sweep) shown(ctx context.Context) (*tls.Config, error) {
	issues, clients, err := s.authority(ctx)
	if err != nil {
		return nil, err
	}
	cert, err := certificate(issues, labkube.Leaf{
		CommonName: "front", IPs: []net.IP{netip.MustParseAddrPort(s.endpoint()).Addr().AsSlice()},
	})
	return &tls.Config{
		Certificates: []tls.Certificate{cert}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: clients, MinVersion: tls.VersionTLS12,
		NextProtos: []string{"h2", "http/1.1"},
	}, err
}

// authority is the one by which the API of the cluster issues certificates now, and those whose clients it accepts.
func (s *sweep) authority(ctx context.Context) (issues labkube.KeyPair, accepted *x509.CertPool, err error) {
	pki := &corev1.Secret{}
	if err := s.kube.Get(ctx, client.ObjectKey{Namespace: namespace, Name: pkiSecret}, pki); err != nil {
		return issues, nil, err
	}
	type pair struct{ Crt, Key []byte }
	var bundle struct{ Certs struct{ K8s pair } }
	var rotation struct {
		Of, Phase string
		CA        pair
	}
	if yaml.Unmarshal(pki.Data["secrets.yaml"], &bundle) != nil || yaml.Unmarshal(pki.Data["rotation.yaml"], &rotation) != nil {
		return issues, nil, errors.New("cannot read the Kubernetes CA from the PKI Secret")
	}
	is := bundle.Certs.K8s
	accepted = x509.NewCertPool()
	accepted.AppendCertsFromPEM(is.Crt)
	if rotation.Of == "Kubernetes" {
		accepted.AppendCertsFromPEM(rotation.CA.Crt)
		if rotation.Phase != "Accept" {
			is = rotation.CA
		}
	}
	return labkube.KeyPair{Cert: is.Crt, Key: is.Key}, accepted, nil
}
