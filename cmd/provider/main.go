// Command provider is the Crossplane provider: it turns Talos Linux machines into Kubernetes clusters, keeps them as they
// are declared and disturbs no machine before etcd's quorum was checked. It must never hold more than flags and wiring.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/crossplane/crossplane-runtime/v2/pkg/logging"
	_ "golang.org/x/crypto/x509roots/fallback" // The image has no CA certificates, and snapshot stores need them.
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"

	"github.com/maesh/provider-ichor/internal/version"
)

func main() {
	// Near the limit of its container it collects more often, or a rollout over many machines could have it killed. Without a limit, or on a
	// system that does not tell, everything is as before.
	_, _ = memlimit.Set()
	f, err := parse(os.Args[1:], os.Getenv)
	if err == nil {
		err = run(ctrl.SetupSignalHandler(), f)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "provider-ichor:", err)
		os.Exit(1)
	}
}

// run the provider until ctx is done or anything without which it cannot work fails.
func run(ctx context.Context, f *options) error {
	zl := zap.New(zap.UseDevMode(f.debug))
	ctrl.SetLogger(zl)
	log := logging.NewLogrLogger(zl.WithName("provider-ichor"))
	log.Info("Starting", "version", version.Version, "leader-election", f.leaderElection, "webhooks", f.webhookCertDir != "",
		"poll", f.poll.String(), "max-reconcile-rate", f.maxReconcileRate)
	if f.changeLogs {
		log.Info("Ignoring --enable-changelogs: this provider does not support change logs")
	}

	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	go paceGarbage(ctx)
	p, err := newProvider(ctx, f, log, stop)
	if err != nil {
		return err
	}
	defer p.pool.Close()
	if err := p.mgr.Start(ctx); err != nil {
		return fmt.Errorf("cannot run the controllers: %w", err)
	}
	// A signal is no failure; a controller that could not be added after the start is.
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		return cause
	}
	return nil
}
