package advice

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpfake "github.com/crossplane/crossplane-runtime/v2/pkg/resource/fake"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"
	"google.golang.org/protobuf/types/known/structpb"
	admissionv1 "k8s.io/api/admission/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/record"
	testclock "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	crwebhook "sigs.k8s.io/controller-runtime/pkg/webhook"

	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/controller"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
	"github.com/maesh/provider-ichor/internal/test/imagefactory"
	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/test/kit/product"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/webhook"
)

const (
	namespace         = "metal"
	cluster           = "prod"
	talosVersion      = "v1.13.9"
	kubernetesVersion = "v1.35.4"
)

const (
	booting     = fakecluster.Booting
	maintenance = fakecluster.Maintenance
	rebooting   = fakecluster.Rebooting
	resetting   = fakecluster.Resetting
	running     = fakecluster.Running
	wiping      = fakecluster.Wiping
)

// A box is the hardware of a machine, as opposed to its TalosMachine.
type box = fakecluster.Machine

var errRefused = errors.New("connection refused")

var nodes = corev1.SchemeGroupVersion.WithResource("nodes")

var longAgo = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// ecdsaVersion selects an ECDSA service account key. Newer Talos versions use an RSA key, which is slow to generate and to parse.
const ecdsaVersion = "v1.6.0"

// newBundle returns the PKI that all worlds share.
var newBundle = sync.OnceValues(func() (*pki.Bundle, error) { return pki.NewBundle(ecdsaVersion) })

// A world is a management cluster with the whole provider on it, and the machines that it looks after. Nothing of it takes
// real time: a turn is one pass over each object, and a quarter of a minute.
type world struct {
	client.Client // of the management cluster, past the webhooks

	*fakecluster.Cluster

	hidesTopologies bool

	t     *testing.T
	clock *testclock.FakeClock

	bundle  *pki.Bundle
	objects *dynamicfake.FakeDynamicClient // the other objects in the Kubernetes API of the cluster
	factory *imagefactory.Server           // nil until allowFactory
	budget  int                            // how many pods a PodDisruptionBudget protects
	lingers bool                           // evicted pods do not terminate
	// controllers simulate workloads. Each runs at the end of a turn. With any of them, evictions follow the PodDisruptionBudgets.
	controllers []func()
	// evictions counts the evictions of each pod.
	evictions map[string]int
	// db is the simulated database, and repair ends the fault of a scenario. Both may be nil.
	db     *database
	repair func()

	passes     map[string]reconcile.Reconciler // by name of the controller
	hooks      http.Handler
	background *act.Background
	// backgrounds has those of the other controllers, too.
	backgrounds []*act.Background
	// others are what else runs in the process.
	others []manager.Runnable
	// managementCA is the CA of the management cluster, as the provider reads it when it starts.
	managementCA []byte
	// isClusterStalled skips the reconciles of the TalosCluster.
	isClusterStalled bool

	// refused is what kubectl printed last.
	refused string
	again   func()
	// unguarded has the webhooks let everything through.
	unguarded bool
	// tenant writes, who may not approve machines; manager is the name under which Crossplane does, empty for people.
	tenant      bool
	manager     string
	backup      client.Object
	terminating bool // the namespace is being deleted: nothing can be created in it
	// topology that Crossplane composes, if there is one: what it refers to, its Usages, and what the function told last.
	topology *topologyv1.TalosTopology
	// claim is supplied as the claim of the topology, unless it is nil.
	claim *topologyv1.TalosTopology
	// inventory that the topology takes machines from; nil if there is none.
	inventory *v1alpha1.TalosInventory
	// vms are the VMs that the topology has composed, by resource name. New VMs report no address while stallsVMs is true.
	vms       map[string]*vm
	stallsVMs bool
	// foreignVM is the name of a VM that exists outside the topology, or is empty.
	foreignVM string
	// syncError is the message of the Synced condition of the topology. New VMs exceed a quota while exceedsQuota is true.
	syncError    string
	exceedsQuota bool
	// kinds holds the installed kinds that a class can create.
	kinds    *apimeta.DefaultRESTMapper
	composed []string
	usages   map[string]*structpb.Struct
	told     *fnv1.RunFunctionResponse
	// meanwhile happens between the answer of the function and what Crossplane does with it.
	meanwhile func()
}

func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{t: t, clock: kit.FakeClock(), passes: map[string]reconcile.Reconciler{}, evictions: map[string]int{}}
	var err error
	w.bundle, err = newBundle()
	w.must(err)
	w.kinds = apimeta.NewDefaultRESTMapper(nil)
	w.installKind(vmKind, apimeta.RESTScopeNamespace)
	w.Client = kit.FakeManagement(t, interceptor.Funcs{Create: w.intercept, Get: w.read})
	w.Cluster = fakecluster.NewDetailed(t, w.bundle.ClusterID(), w.clock)
	w.KubeletVersion = kubernetesVersion
	w.Kube.PrependReactor("*", "*", w.answer)
	w.Kube.Resources = []*metav1.APIResourceList{{GroupVersion: "v1", APIResources: []metav1.APIResource{
		{Name: "configmaps", Kind: "ConfigMap", Namespaced: true, Verbs: metav1.Verbs{"list"}},
	}}}
	w.objects = kit.Objects(clientgoscheme.Scheme)
	w.must(w.Create(t.Context(), &v1alpha1.ClusterProviderConfig{
		Name: "default", UID: "default",
		Spec: v1alpha1.ClusterProviderConfigSpec{
			ProviderConfigSpec: v1alpha1.ProviderConfigSpec{Credentials: v1alpha1.ProviderCredentials{Source: xpv2.CredentialsSourceNone}},
		},
	}))
	w.start()
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// intercept sets metadata as an API server does, and refuses Leases in a namespace that is being deleted.
func (w *world) intercept(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
	switch o.(type) {
	case *v1alpha1.TalosOperation, *v1alpha1.TalosCluster:
		o.SetUID(cmp.Or(o.GetUID(), types.UID(o.GetName())))
		o.SetCreationTimestamp(cmp.Or(o.GetCreationTimestamp(), metav1.NewTime(w.clock.Now())))
	}
	if _, ok := o.(*coordinationv1.Lease); !ok || !w.terminating {
		return c.Create(ctx, o, opts...)
	}
	err := kerrors.NewForbidden(coordinationv1.Resource("leases"), o.GetName(), errors.New("the namespace is being terminated"))
	err.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: corev1.NamespaceTerminatingCause}}
	return err
}

// A desk is a manager that keeps what is added to it, and starts nothing.
type desk struct {
	xpfake.Manager

	w      *world
	server crwebhook.Server
}

func (d *desk) Add(r manager.Runnable) error {
	switch r := r.(type) {
	case reconcile.Reconciler:
		d.w.passes[reflect.ValueOf(r).Elem().FieldByName("Name").String()] = r
	case *act.Background:
		d.w.background, d.w.backgrounds = r, append(d.w.backgrounds, r)
	default:
		d.w.others = append(d.w.others, r)
	}
	return nil
}

func (d *desk) GetAPIReader() client.Reader { return d.Client }

func (d *desk) GetRESTMapper() apimeta.RESTMapper { return d.w.kinds }

func (d *desk) GetCache() cache.Cache { return kit.Informers{From: d.Client} }

func (d *desk) GetControllerOptions() config.Controller {
	return config.Controller{SkipNameValidation: new(true)}
}

func (d *desk) GetEventRecorderFor(string) record.EventRecorder { return &record.FakeRecorder{} }

func (d *desk) GetWebhookServer() crwebhook.Server { return d.server }

// restart the provider, as an upgrade of it does.
func (w *world) restart() {
	w.t.Helper()
	stopped, stop := context.WithCancel(w.t.Context())
	stop()
	for _, r := range w.others {
		w.must(r.Start(stopped))
	}
	w.start()
}

// start the provider, as its command does.
func (w *world) start() {
	w.t.Helper()
	w.others = nil
	d := &desk{Client: w.Client, Scheme: w.Scheme(), w: w, server: crwebhook.NewServer(crwebhook.Options{})}
	o := product.Options(w.t, time.Minute)
	o.Clock, o.ManagementCA = w.clock, w.managementCA
	in := entrance{w: w, connect: connect.New(w.Client, o.Pool, w.clock)}
	in.survey = survey.NewWith(w.Client, survey.Index(w.Client, d.GetCache()), surveys(in), w.clock)
	w.must(controller.SetupWith(d, o, controller.NewDependencies(d, o, in.connect, in.survey, in.machines)))
	w.must(webhook.Setup(d, w.Client))
	w.hooks = d.server.WebhookMux()
	w.t.Cleanup(w.background.Stop)
}

// An entrance to clusters is that of the product, but for the wire.
type entrance struct {
	w       *world
	connect *connect.Connector
	survey  *survey.Surveyor
}

// access to one cluster. Each consumer sees machines as what it may do with them.
type (
	access struct {
		*connect.Access
		w *world
	}
	surveys        entrance
	surveyAccess   struct{ access }
	machineClients struct {
		access
		survey *survey.Surveyor
	}
)

func (a access) Kubernetes() (kubernetes.Interface, error) {
	if _, err := a.Access.Kubernetes(); err != nil {
		return nil, err
	}
	return a.w.Kube, nil
}

func (a access) Objects() (dynamic.Interface, error) { return a.w.objects, nil }

func (s surveys) Open(ctx context.Context, c *v1alpha1.TalosCluster) (survey.Access, error) {
	a, err := s.connect.ForRemoval(ctx, c)
	if err != nil {
		return nil, err
	}
	return surveyAccess{access{a, s.w}}, nil
}

func (a surveyAccess) Machine(address string) survey.Machine { return a.w.API(address, false) }

// Ready replaces a probe that would dial the address of the machine.
func (surveyAccess) Ready(context.Context, string) connect.Readiness { return connect.Ready }

func (a surveyAccess) Maintenance(address, fingerprint string) survey.Machine {
	return a.w.MaintenanceAPI(address, fingerprint)
}

func (in entrance) machines(ctx context.Context, c *v1alpha1.TalosCluster, removal bool) (wiring.Clients, error) {
	open := in.connect.Cluster
	if removal {
		open = in.connect.ForRemoval
	}
	a, err := open(ctx, c)
	if err != nil {
		return nil, err
	}
	return machineClients{access{a, in.w}, in.survey}, nil
}

func (a machineClients) Machine(address string) act.Machine { return a.w.API(address, false) }

func (a machineClients) Session(address string) act.Session { return a.w.Session(address) }

func (a machineClients) MaintenanceSession(address, fingerprint string) act.MaintenanceSession {
	return a.w.MaintenanceAPI(address, fingerprint)
}

func (a machineClients) Look(ctx context.Context, mg *v1alpha1.TalosMachine) (survey.Observation, error) {
	return a.survey.Observe(ctx, mg, surveyAccess{a.access})
}

func (a access) Drain() v1alpha1.MachineDrain { return a.Settings.Drain }

func (a machineClients) IntermediateVersions() v1alpha1.IntermediateVersions {
	return a.Settings.IntermediateVersions
}

func (a machineClients) ImageFactory() string { return a.Settings.ImageFactory }
func (a machineClients) KeepsSnapshots() bool { return a.Settings.KeepsSnapshots }

// answer is what the Kubernetes API of the cluster does before the fake one: it is down with etcd, and evicts pods.
func (w *world) answer(a clienttesting.Action) (bool, runtime.Object, error) {
	w.Lock()
	defer w.Unlock()
	switch {
	case w.KubeErr != nil:
		return true, nil, w.KubeErr
	case !w.HasQuorum():
		return true, nil, fmt.Errorf("etcdserver: no leader")
	case a.GetSubresource() == "eviction":
		return w.evict(a)
	case a.Matches("list", "pods") && a.GetNamespace() == metav1.NamespaceSystem:
		l := &corev1.PodList{}
		for _, b := range w.Machines {
			l.Items = append(l.Items, kit.MirrorOf(b.Hostname()))
		}
		return true, l, nil
	case a.Matches("list", "pods"):
		return true, &corev1.PodList{Items: w.selectPods(a)}, nil
	}
	return false, nil, nil
}

// turn passes over each object once, and lets a quarter of a minute pass.
func (w *world) turn() {
	w.t.Helper()
	ctx := w.t.Context()
	if w.topology != nil {
		w.compose()
	}
	clusters, machines, operations := &v1alpha1.TalosClusterList{}, &v1alpha1.TalosMachineList{}, &v1alpha1.TalosOperationList{}
	w.must(w.List(ctx, clusters))
	w.must(w.List(ctx, machines))
	w.must(w.List(ctx, operations))
	for i := range operations.Items {
		w.pass("talosoperation", &operations.Items[i])
		for _, purpose := range []string{"copy", "verification", string(step.Snapshot)} {
			w.quiet(facts.Disruption{Kind: v1alpha1.TalosOperationKind, UID: string(operations.Items[i].GetUID()), Purpose: purpose})
		}
	}
	for i := range clusters.Items {
		if !w.isClusterStalled && clusters.Items[i].GetName() != staging {
			w.pass("taloscluster", &clusters.Items[i])
		}
	}
	for i := range machines.Items {
		w.pass("talosmachine", &machines.Items[i])
		w.quiet(facts.Disruption{Kind: v1alpha1.TalosMachineKind, UID: string(machines.Items[i].GetUID()), Purpose: "removal"})
		w.age(machines.Items[i].GetName())
	}
	w.Settle()
	for _, run := range w.controllers {
		run()
	}
	w.clock.Step(15 * time.Second)
}

// age a machine whose configuration has just been sent: Crossplane waits for half a minute after that, of real time.
func (w *world) age(name string) {
	w.t.Helper()
	m := w.machine(name)
	if m == nil || !meta.ExternalCreateSucceededDuring(m, time.Hour) {
		return
	}
	meta.SetExternalCreatePending(m, longAgo)
	meta.SetExternalCreateSucceeded(m, longAgo)
	w.must(w.Update(w.t.Context(), m))
}

// pass runs every controller of a kind.
func (w *world) pass(kind string, o client.Object) {
	w.t.Helper()
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(w.passes)), func(name string) bool { return !strings.Contains(name, kind+".") })
	if len(names) == 0 {
		w.t.Fatalf("no controller is named for a %s: %q", kind, slices.Sorted(maps.Keys(w.passes)))
	}
	for _, name := range names {
		// The status shows a failure, and the next turn retries.
		_, _ = w.passes[name].Reconcile(w.t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(o)})
	}
}

// quiet waits for the end of what a disruption has begun in the background, which takes no time of the clock.
func (w *world) quiet(d facts.Disruption) {
	idle := lab.Holds(func() bool {
		return !slices.ContainsFunc(w.backgrounds, func(b *act.Background) bool { return b.Running(d.String()) })
	})
	w.t.Helper()
	if err := lab.Poll(context.Background(), "the background call ends", time.Minute, time.Millisecond, idle); err != nil {
		w.t.Fatal(err)
	}
}

// admit asks the webhooks about a write of a person.
func (w *world) admit(op admissionv1.Operation, o, old client.Object) error {
	w.t.Helper()
	if w.unguarded {
		return nil
	}
	of := o
	if of == nil {
		of = old
	}
	gvk, err := w.GroupVersionKindFor(of)
	w.must(err)
	raw := func(o client.Object) runtime.RawExtension {
		if o == nil {
			return runtime.RawExtension{}
		}
		o = o.DeepCopyObject().(client.Object)
		o.GetObjectKind().SetGroupVersionKind(gvk)
		data, err := json.Marshal(o)
		w.must(err)
		return runtime.RawExtension{Raw: data}
	}
	req := &admissionv1.AdmissionRequest{
		UID: types.UID("request"), Operation: op, Namespace: of.GetNamespace(), Name: of.GetName(), Object: raw(o), OldObject: raw(old),
		Kind:    metav1.GroupVersionKind{Group: gvk.Group, Version: gvk.Version, Kind: gvk.Kind},
		Options: runtime.RawExtension{Raw: fmt.Appendf(nil, `{"fieldManager":%q}`, w.manager)},
	}
	// The API server asks its own authorizer which of these it calls: see package/webhooks.yaml.
	if o != nil && w.tenant {
		err = w.review("/approval-without-right", req)
	} else if o != nil && w.manager != "" {
		err = w.review("/approval-composed", req)
	}
	if err != nil || gvk.Kind == v1alpha1.TalosInventoryKind { // It has no other webhook.
		return err
	}
	return w.review("/validate-"+strings.ReplaceAll(gvk.Group, ".", "-")+"-"+gvk.Version+"-"+strings.ToLower(gvk.Kind), req)
}

// review has one webhook judge a write.
func (w *world) review(path string, of *admissionv1.AdmissionRequest) error {
	w.t.Helper()
	review, err := json.Marshal(admissionv1.AdmissionReview{
		APIVersion: "admission.k8s.io/v1", Kind: "AdmissionReview", Request: of,
	})
	w.must(err)
	req := httptest.NewRequestWithContext(w.t.Context(), http.MethodPost, path, strings.NewReader(string(review)))
	req.Header.Set("Content-Type", "application/json")
	rec := httptest.NewRecorder()
	w.hooks.ServeHTTP(rec, req)
	answer := admissionv1.AdmissionReview{}
	if err := json.Unmarshal(rec.Body.Bytes(), &answer); err != nil || answer.Response == nil {
		w.t.Fatalf("the webhook at %s answers %d: %s", path, rec.Code, rec.Body)
	}
	if !answer.Response.Allowed {
		return fmt.Errorf("%s", answer.Response.Result.Message)
	}
	return nil
}
