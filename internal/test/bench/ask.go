package bench

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	"github.com/go-logr/logr"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/types/known/emptypb"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/clientcmd"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// methodVersion is the least that a machine can be asked.
const methodVersion = "/machine.MachineService/Version"

// Errand is what the process is told that is the yardstick.
type Errand struct {
	// Kubeconfig is the path of that of the management cluster, and Talosconfig has the credentials for the machines.
	Kubeconfig  string
	Talosconfig []byte
	// Machines is how many there are.
	Machines int64
}

// Ask does the errand that it reads, until ctx ends. It writes a line once each machine has answered.
//
// It is the least that a provider can be: Crossplane's managed reconciler, with an Observe that asks for the version. A real one would also
// read its credentials and write a status in each pass.
func Ask(ctx context.Context, in io.Reader, out io.Writer) (err error) {
	a := &asker{out: out}
	if err := json.NewDecoder(in).Decode(&a.Errand); err != nil {
		return fmt.Errorf("cannot read the baseline configuration: %w", err)
	}
	if a.tls, err = clientTLS(a.Talosconfig); err != nil {
		return err
	}
	mgr, err := a.manager()
	if err != nil {
		return fmt.Errorf("cannot create a manager: %w", err)
	}
	usage := resource.NewProviderConfigUsageTracker(mgr.GetClient(), &v1alpha1.ProviderConfigUsage{})
	connect := func(ctx context.Context, m *v1alpha1.TalosMachine) (managed.TypedExternalClient[*v1alpha1.TalosMachine], error) {
		return managed.TypedExternalClientFns[*v1alpha1.TalosMachine]{
			ObserveFn: a.observe, DisconnectFn: func(context.Context) error { return nil },
		}, usage.Track(ctx, m)
	}
	r := managed.NewReconciler(muteManager{mgr}, resource.ManagedKind(v1alpha1.TalosMachineGroupVersionKind),
		managed.WithTypedExternalConnector(managed.TypedExternalConnectorFn[*v1alpha1.TalosMachine](connect)),
		managed.WithFinalizer(resource.NewNopFinalizer()), managed.WithInitializers(), managed.WithPollInterval(Poll),
		managed.WithProviderConfigUsageCleaner(resource.NewNopProviderConfigUsageCleaner()))
	if err := ctrl.NewControllerManagedBy(mgr).For(&v1alpha1.TalosMachine{}).Complete(r); err != nil {
		return fmt.Errorf("cannot set up the controller: %w", err)
	}
	return mgr.Start(ctx)
}

type asker struct {
	Errand

	out io.Writer
	tls *tls.Config
	// conns are a *grpc.ClientConn by the address of each machine that has answered.
	conns    sync.Map
	answered atomic.Int64
}

func (a *asker) manager() (ctrl.Manager, error) {
	ctrl.SetLogger(logr.Discard())
	cfg, err := clientcmd.BuildConfigFromFlags("", a.Kubeconfig)
	if err != nil {
		return nil, err
	}
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		return nil, err
	}
	return ctrl.NewManager(cfg, ctrl.Options{
		Scheme: scheme, Cache: cache.Options{DefaultTransform: cache.TransformStripManagedFields()},
		Metrics: metricsserver.Options{BindAddress: "0"}, Controller: config.Controller{MaxConcurrentReconciles: 10},
	})
}

func (a *asker) observe(ctx context.Context, m *v1alpha1.TalosMachine) (o managed.ExternalObservation, err error) {
	at := worker{address: m.Spec.ForProvider.Address}.endpoint()
	kept, _ := a.conns.Load(at)
	conn, known := kept.(*grpc.ClientConn)
	if !known {
		if conn, err = grpc.NewClient("passthrough:///"+at, grpc.WithTransportCredentials(credentials.NewTLS(a.tls))); err != nil {
			return o, err
		}
	}
	if err := conn.Invoke(ctx, methodVersion, &emptypb.Empty{}, &emptypb.Empty{}, grpc.WaitForReady(true)); err != nil {
		return o, err
	}
	if a.conns.Store(at, conn); !known && a.answered.Add(1) == a.Machines {
		fmt.Fprintln(a.out, "all machines have responded")
	}
	return managed.ExternalObservation{ResourceExists: true, ResourceUpToDate: true}, nil
}

// A muteManager has a client that writes no status: the objects are those of the provider.
type (
	muteManager struct{ ctrl.Manager }
	muteClient  struct{ client.Client }
	muteStatus  struct{ client.SubResourceWriter }
)

func (m muteManager) GetClient() client.Client        { return muteClient{m.Manager.GetClient()} }
func (c muteClient) Status() client.SubResourceWriter { return muteStatus{c.Client.Status()} }

func (muteStatus) Update(context.Context, client.Object, ...client.SubResourceUpdateOption) error {
	return nil
}
