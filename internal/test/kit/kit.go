// Package kit provides test helpers that start real components: an API server, webhooks, a manager and controller options. It must never
// import the packages whose tests use it, because that would create an import cycle.
package kit

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/controller"
	"github.com/crossplane/crossplane-runtime/v2/pkg/feature"
	"github.com/crossplane/crossplane-runtime/v2/pkg/gate"
	"github.com/crossplane/crossplane-runtime/v2/pkg/logging"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/maesh/provider-ichor/internal/test/lab"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

// Path of something in the source tree, from whichever package a test is in.
func Path(elem ...string) string {
	root := "."
	for range 10 {
		if _, err := os.Stat(filepath.Join(root, "go.mod")); err == nil {
			break
		}
		root = filepath.Join(root, "..")
	}
	return filepath.Join(append([]string{root}, elem...)...)
}

// Controllers are the options that all controllers have in common, with the features that the provider enables.
func Controllers(poll time.Duration) controller.Options {
	o := controller.Options{
		Logger: logging.NewNopLogger(), PollInterval: poll,
		MaxConcurrentReconciles: 40, Features: &feature.Flags{}, Gate: new(gate.Gate[schema.GroupVersionKind]),
	}
	o.Features.Enable(feature.EnableBetaManagementPolicies)
	return o
}

// SkipIfShort skips a test that needs an external program or real etcd members in a run with -short, such as make test-unit.
func SkipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("needs an external program")
	}
}

// Management starts the API server of a management cluster, and stops it after the test. It skips the test in a run with -short.
func Management(ctx context.Context, t *testing.T, o labkube.Options) *labkube.ControlPlane {
	t.Helper()
	SkipIfShort(t)
	var err error
	if o.Binaries, err = labkube.EnsureBinaries(ctx, os.Stderr); err != nil {
		t.Fatalf("cannot build the API server: %v", err)
	}
	api, err := labkube.Start(ctx, o)
	if err != nil {
		t.Fatalf("cannot start the API server: %v", err)
	}
	t.Cleanup(func() {
		if err := api.Stop(); err != nil {
			t.Errorf("cannot stop the API server: %v", err)
		}
	})
	return api
}

// InstallKinds has an API server know the kinds of the provider.
func InstallKinds(ctx context.Context, t *testing.T, api *labkube.ControlPlane) {
	t.Helper()
	if err := labkube.InstallCRDs(ctx, api.RESTConfig(), Path("package", "crds")); err != nil {
		t.Fatalf("cannot install the kinds: %v", err)
	}
}

// Run a manager until it is stopped, which takes until it has ended.
func Run(ctx context.Context, mgr manager.Manager) (stop func() error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	ended := make(chan error, 1)
	go func() { ended <- mgr.Start(ctx) }()
	return func() error {
		cancel()
		return <-ended
	}
}

// patience is longer than any busy machine should need.
const patience = time.Minute

// Eventually asks until there is no error any more.
func Eventually(t *testing.T, what string, ask func() error) {
	t.Helper()
	if err := lab.Await(context.Background(), what, patience, func(context.Context) error { return ask() }); err != nil {
		t.Fatal(err)
	}
}
