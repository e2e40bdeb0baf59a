package lab

import (
	"context"
	"errors"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// StartWithoutFleet starts the management cluster and the provider for machines that the caller runs.
func StartWithoutFleet(ctx context.Context, o Options, binaries labkube.Binaries) (_ *Lab, err error) {
	l := &Lab{o: o}
	defer func() {
		if err != nil {
			err = errors.Join(err, l.keepStartupLogs(ctx), l.Stop())
		}
	}()
	if err := l.createDir(); err != nil {
		return nil, err
	}
	if err := l.startManagement(ctx, binaries); err != nil {
		return nil, err
	}
	for _, step := range []func(context.Context) error{
		l.installCRDs, l.writeProviderKubeconfig, l.issueWebhookCertificate, l.StartProvider, l.installWebhooks,
	} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	return l, l.cp.StartControllers(binaries.ControllerManager, labkube.ManagementControllers())
}
