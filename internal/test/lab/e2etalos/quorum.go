package e2etalos

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/secrets"
)

// pollQuorum returns a step that starts to query the health of each etcd member in turn. That query makes a linearizable read, which needs
// quorum. It bypasses Talos, which opens a TLS connection to etcd for each call, and would overload an emulated machine.
func (s *suite) pollQuorum(m *outageMeter) func(context.Context) error {
	return func(ctx context.Context) error {
		config := &tls.Config{}
		if err := s.await(ctx, bootLimit, s.on(s.controlPlane(), readEtcdCredentials(config))); err != nil {
			return err
		}
		c := &http.Client{Transport: &http.Transport{TLSClientConfig: config, MaxConnsPerHost: 1}}
		var turn atomic.Int64
		m.start(ctx, "the etcd quorum", 2*time.Second, func(ctx context.Context) error {
			member := netip.AddrPortFrom(s.guests[int(turn.Add(1))%len(s.guests)].Address, constants.EtcdClientPort)
			return respondsOK(c, "https://"+member.String()+"/health")(ctx)
		})
		return nil
	}
}

func readEtcdCredentials(into *tls.Config) machineCheck {
	return func(ctx context.Context, c *talosclient.Client) error {
		root, rootErr := safe.StateGetByID[*secrets.EtcdRoot](ctx, c.COSI, secrets.EtcdRootID)
		issued, issuedErr := safe.StateGetByID[*secrets.Etcd](ctx, c.COSI, secrets.EtcdID)
		if err := errors.Join(rootErr, issuedErr); err != nil {
			return err
		}
		admin := issued.TypedSpec().EtcdAdmin
		certificate, err := tls.X509KeyPair(admin.Crt, admin.Key)
		into.Certificates, into.RootCAs = []tls.Certificate{certificate}, x509.NewCertPool()
		into.RootCAs.AppendCertsFromPEM(root.TypedSpec().EtcdCA.Crt)
		return err
	}
}
