// Command provider runs the Crossplane provider. It builds Kubernetes clusters from Talos Linux machines, reconciles them with their
// spec, and checks etcd quorum before it disrupts a machine. It must never contain more than flags and wiring.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/crossplane/crossplane-runtime/v2/pkg/logging"
	_ "golang.org/x/crypto/x509roots/fallback" // The image has no CA certificates, and snapshot stores need them.
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"

	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/version"
)

// gcPercent is the default of GOGC. Most of the heap holds idle connections, and the Go default would keep as much garbage again.
const gcPercent = 40

func main() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	// Derive the Go memory limit from the container limit, so that a large rollout does not get the provider OOM-killed. The error is
	// ignored because the runtime defaults apply if the limit is unset or cannot be read.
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

// run runs the provider until ctx is done or an essential component fails.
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
	pool := talos.NewPool(talos.Options{})
	defer pool.Close()
	mgr, err := newProvider(f, pool, log, stop)
	if err != nil {
		return err
	}
	if err := mgr.Start(ctx); err != nil {
		return fmt.Errorf("cannot run the controllers: %w", err)
	}
	// A shutdown signal is not an error, but a failure to add a controller after startup is.
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		return cause
	}
	return nil
}
