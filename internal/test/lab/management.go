package lab

import (
	"context"
	"errors"
	"fmt"
	"os"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// StartWithoutFleet starts the management cluster and the provider for machines that the caller runs. If dir is empty, the lab
// uses a temporary directory. Otherwise dir outlives the lab, and the management cluster resumes from the data in it.
func StartWithoutFleet(ctx context.Context, o Options, binaries labkube.Binaries, dir string) (_ *Lab, err error) {
	l := &Lab{o: o, Dir: dir}
	defer func() {
		if err != nil {
			err = errors.Join(err, l.keepStartupLogs(ctx), l.Stop())
		}
	}()
	if err := os.RemoveAll(o.Logs); err != nil {
		return nil, fmt.Errorf("cannot remove the logs of an earlier lab: %w", err)
	}
	if dir == "" {
		if l.Dir, err = os.MkdirTemp("", "ichor-lab-"); err != nil {
			return nil, fmt.Errorf("cannot create a directory: %w", err)
		}
		swept, err := removeOnExit(l.Dir)
		if err != nil {
			return nil, errors.Join(err, os.RemoveAll(l.Dir))
		}
		l.addCleanup(swept)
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
