package e2etalos

import (
	"context"
	"fmt"
	"strings"

	talosclient "github.com/siderolabs/talos/pkg/machinery/client"
	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// rotateCA verifies that a rotation of the Talos CA is stored on the disks.
var rotateCA = scenario{name: "rotate-ca", checks: func(s *suite) []probe.Check {
	var old *clientconfig.Context
	oldIsRejected := func(ctx context.Context) error { return s.rejectsClient(ctx, *old) }
	return []probe.Check{
		{
			Name: "after a Talos CA rotation, the published talosconfig works and the old client certificate does not",
			Run: steps(
				func(ctx context.Context) (err error) {
					old, err = s.talosContext(ctx)
					return err
				},
				s.operation(v1alpha1.TalosOperationSpec{Kind: v1alpha1.OperationRotateCA, Authority: "Talos"}),
				s.eventually(bootLimit, s.onAll(isReady), oldIsRejected),
			),
		},
		{
			Name: "both results hold after a power cut, while the provider is stopped",
			Run:  s.afterPowerCut(s.onAll(isReady), oldIsRejected),
		},
		{Name: "the provider reaches both machines", Run: s.healthy()},
	}
}}

// rejectsClient returns nil if every machine rejects a client certificate in the TLS handshake. The client trusts the published CA.
// Otherwise the client would end the handshake, even if a machine still accepted the certificate.
func (s *suite) rejectsClient(ctx context.Context, credentials clientconfig.Context) error {
	published, err := s.talosContext(ctx)
	if err != nil {
		return err
	}
	credentials.CA = published.CA
	for _, m := range s.guests {
		err := connect(ctx, m.Name, m.Address, talosclient.WithConfigContext(&credentials), isReady)
		if err == nil {
			return fmt.Errorf("%s accepts the old client certificate", m.Name)
		}
		if !strings.Contains(err.Error(), "remote error: tls:") { // gRPC reports handshake errors only as text.
			return err
		}
	}
	return nil
}
