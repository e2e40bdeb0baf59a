package lab

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"sigs.k8s.io/yaml"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// etcdTimeout is the dial timeout for an etcd member.
const etcdTimeout = 3 * time.Second

// EtcdURL returns the client URL of the etcd member on a machine.
func EtcdURL(address string) string { return "https://" + net.JoinHostPort(address, "2379") }

// DialEtcd creates a client for one etcd member.
func DialEtcd(ctx context.Context, endpoint string, config *tls.Config) (*clientv3.Client, error) {
	c, err := clientv3.New(clientv3.Config{
		Endpoints: []string{endpoint}, TLS: config, DialTimeout: etcdTimeout, Context: ctx, Logger: zap.NewNop(),
	})
	if err != nil {
		return nil, fmt.Errorf("cannot create an etcd client: %w", err)
	}
	return c, nil
}

// EtcdTLS issues a client certificate from the etcd CA in a Talos secrets bundle, so that tests can query etcd independently of the
// provider. Errors never include the contents of the bundle.
func EtcdTLS(bundle []byte) (*tls.Config, error) {
	var secrets struct {
		Certs struct {
			Etcd struct{ Crt, Key []byte }
		}
	}
	if err := yaml.Unmarshal(bundle, &secrets); err != nil {
		return nil, errors.New("cannot read the etcd CA from the PKI Secret")
	}
	ca := labkube.KeyPair{Cert: secrets.Certs.Etcd.Crt, Key: secrets.Certs.Etcd.Key}
	pair, err := ca.Issue(labkube.Leaf{CommonName: "lab"})
	if err != nil {
		return nil, err
	}
	cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		return nil, fmt.Errorf("cannot load the etcd client certificate: %w", err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca.Cert)
	return &tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: roots, MinVersion: tls.VersionTLS12}, nil
}
