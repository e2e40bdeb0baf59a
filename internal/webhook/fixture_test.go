package webhook

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/kit"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

const (
	pollInterval = 20 * time.Millisecond

	// patience is longer than any busy machine should need.
	patience = time.Minute
)

// One API server and one webhook server serve every test of this package; each test has its own namespace.
var (
	api  client.Client
	hook *webhookServer
)

func TestMain(m *testing.M) {
	ctrl.SetLogger(logr.Discard())
	code, err := runWithAPI(context.Background(), m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(code)
}

func runWithAPI(ctx context.Context, m *testing.M) (code int, err error) {
	binaries, err := labkube.EnsureBinaries(ctx, os.Stderr)
	if err != nil {
		return 0, err
	}
	start, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	cp, err := labkube.Start(start, labkube.Options{Binaries: binaries})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, cp.Stop()) }()
	topologies, err := os.MkdirTemp("", "ichor-webhook-")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(topologies)) }()
	if err := writeTopologyCRDs(topologies); err != nil {
		return 0, err
	}
	if err := labkube.InstallCRDs(start, cp.RESTConfig(), "../../package/crds", topologies); err != nil {
		return 0, err
	}
	scheme := runtime.NewScheme()
	kinds := runtime.NewSchemeBuilder(corev1.AddToScheme, rbacv1.AddToScheme, authorizationv1.AddToScheme, v1alpha1.AddToScheme)
	if err := kinds.AddToScheme(scheme); err != nil {
		return 0, err
	}
	if api, err = client.New(cp.RESTConfig(), client.Options{Scheme: scheme}); err != nil {
		return 0, err
	}
	at, err := kit.NewHook()
	if err != nil {
		return 0, err
	}
	defer at.Release()
	hook = &webhookServer{Hook: at, config: cp.RESTConfig(), scheme: scheme}
	if err := hook.start(start); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, hook.stop()) }()
	if err := hook.Install(start, cp.RESTConfig()); err != nil {
		return 0, err
	}
	if err := awaitWebhooks(start); err != nil {
		return 0, err
	}
	return m.Run(), nil
}

// awaitWebhooks waits until the API server asks the webhooks: it learns of them a moment after they are installed.
func awaitWebhooks(ctx context.Context) error {
	machine, cluster := newMachine("default", "canary", configured), newCluster("default", "canary", 1)
	if err := errors.Join(api.Create(ctx, machine), api.Create(ctx, cluster)); err != nil {
		return err
	}
	err := wait.PollUntilContextCancel(ctx, pollInterval, true, func(ctx context.Context) (bool, error) {
		m, c := api.Delete(ctx, machine, client.DryRunAll), api.Delete(ctx, cluster, client.DryRunAll)
		return m != nil && c != nil, nil
	})
	if err != nil {
		return fmt.Errorf("cannot wait until the API server asks the webhooks: %w", err)
	}
	return nil
}

// A webhookServer is a manager with nothing but the webhooks. It can be stopped and started again at the same address.
type webhookServer struct {
	*kit.Hook

	config *rest.Config
	scheme *runtime.Scheme
	cached client.Reader
	stop   func() error // It returns when nothing listens any more.
}

func (s *webhookServer) start(ctx context.Context) error {
	mgr, err := ctrl.NewManager(s.config, ctrl.Options{
		Scheme: s.scheme, WebhookServer: s.Server(), Metrics: metricsserver.Options{BindAddress: "0"}, HealthProbeBindAddress: "0",
	})
	if err != nil {
		return err
	}
	if err := Setup(mgr, mgr.GetAPIReader()); err != nil {
		return err
	}
	s.cached, s.stop = mgr.GetClient(), kit.Run(ctx, mgr)
	if err := kit.Listens(ctx, mgr.GetWebhookServer()); err != nil {
		return errors.Join(err, s.stop())
	}
	return nil
}

// newNamespace is a namespace of the test's own.
func newNamespace(t *testing.T) string {
	t.Helper()
	ns := &corev1.Namespace{GenerateName: "test-"}
	create(t, ns)
	return ns.GetName()
}

// newCluster is a TalosCluster that every rule accepts.
func newCluster(namespace, name string, count int, changes ...func(*v1alpha1.TalosCluster)) *v1alpha1.TalosCluster {
	c := &v1alpha1.TalosCluster{Namespace: namespace, Name: name}
	c.Spec.ForProvider = v1alpha1.TalosClusterParameters{
		Endpoint:     "https://192.0.2.10:6443",
		ControlPlane: v1alpha1.ControlPlaneParameters{Count: count},
		Versions:     v1alpha1.ClusterVersions{Talos: "v1.13.9", Kubernetes: "v1.35.4"},
	}
	for _, change := range changes {
		change(c)
	}
	return c
}

// machines counts those made so far, so that each has an address of its own: an address is taken once in all namespaces.
var machines atomic.Uint32

// newMachine is an approved control plane of the cluster "prod" that every rule accepts.
func newMachine(namespace, name string, changes ...func(*v1alpha1.TalosMachine)) *v1alpha1.TalosMachine {
	n := machines.Add(1)
	m := &v1alpha1.TalosMachine{Namespace: namespace, Name: name}
	m.Spec.ForProvider = v1alpha1.TalosMachineParameters{
		ClusterRef: &v1alpha1.ClusterReference{Name: "prod"},
		Role:       v1alpha1.RoleControlPlane,
		Approved:   true,
		Address:    netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)}).String(),
		Install:    v1alpha1.MachineInstall{Disk: "/dev/sda"},
	}
	for _, change := range changes {
		change(m)
	}
	return m
}

func create(t *testing.T, objects ...client.Object) {
	t.Helper()
	for _, o := range objects {
		if err := api.Create(t.Context(), o); err != nil {
			t.Fatalf("cannot create %q: %v", o.GetName(), err)
		}
	}
}

// expectRefusal checks that something was refused in words that say all that a person needs.
func expectRefusal(t *testing.T, err error, says ...string) {
	t.Helper()
	if err == nil {
		t.Fatalf("admitted, want a refusal that says %q", says)
	}
	for _, s := range says {
		if !strings.Contains(err.Error(), s) {
			t.Errorf("the refusal does not say %q:\n%v", s, err)
		}
	}
}

// known waits until the webhooks have heard of objects: their cache is some milliseconds behind.
func known(t *testing.T, objects ...client.Object) {
	t.Helper()
	for _, o := range objects {
		seen := o.DeepCopyObject().(client.Object) //nolint:forcetypeassert // A copy of one.
		err := wait.PollUntilContextTimeout(t.Context(), pollInterval, patience, true, func(ctx context.Context) (bool, error) {
			return hook.cached.Get(ctx, client.ObjectKeyFromObject(o), seen) == nil, nil
		})
		if err != nil {
			t.Fatalf("the webhooks never heard of %q: %v", o.GetName(), err)
		}
	}
}

func expectAdmitted(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("refused: %v", err)
	}
}
