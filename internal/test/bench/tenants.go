package bench

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/prometheus/procfs"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/s3"
)

const (
	// heavy and other name the namespaces of the two tenants, their clusters and their ClusterProviderConfigs.
	heavy, other = "heavy", "other"

	bucket = "snapshots"

	heavyWorkers   = 9
	heavySnapshots = 100

	// exampleMemoryLimit is the container limit in examples/install, in MiB. The provider sets its Go memory limit to 90% of that.
	exampleMemoryLimit = 512
)

// tenants is the measurement of one namespace next to another one that uses the largest accepted inputs.
type tenants struct {
	*bench

	store *s3.Service
	// otherMachine is the simulated control plane of the other tenant.
	otherMachine string
}

func runTenants(ctx context.Context, o Options) error {
	with := lab.Options{Machines: heavyWorkers + 2, ProviderEnv: []string{fmt.Sprintf("GOMEMLIMIT=%dMiB", exampleMemoryLimit*9/10)}}
	return inLab(ctx, o, with, func(ctx context.Context, b *bench) (err error) {
		store, err := s3.Start(ctx, filepath.Join(b.lab.Dir, "s3"), bucket, o.Out)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, store.Stop()) }()
		stalled, stop, err := stallUploads(store.Endpoint)
		if err != nil {
			return err
		}
		defer stop()
		t := &tenants{bench: b, store: store, otherMachine: b.blank[0].Name}
		if err := errors.Join(t.addTenant(ctx, other, 9, store.Endpoint, 0), t.addTenant(ctx, heavy, 10, stalled, heavyWorkers)); err != nil {
			return err
		}
		return t.run(ctx)
	})
}

// stallUploads starts a proxy for an S3 service that never responds to a write.
func stallUploads(service string) (endpoint string, stop func(), err error) {
	to, err := url.Parse(service)
	if err != nil {
		return "", nil, err
	}
	reads, ended := httputil.NewSingleHostReverseProxy(to), make(chan struct{})
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			<-ended
			return
		}
		reads.ServeHTTP(w, r)
	}))
	return s.URL, func() { close(ended); s.Close() }, nil
}

func (t *tenants) run(ctx context.Context) error {
	if err := t.allReady(ctx, heavyWorkers+2); err != nil {
		return err
	}
	for _, next := range []func(context.Context) error{t.snapshotOther, t.addCheckedObjects, t.addPatches, t.addSnapshots} {
		if err := next(ctx); err != nil {
			return err
		}
	}
	t.progressf("one namespace has the largest patches and checks, and %d snapshots to a stalled store; waiting for %s",
		heavySnapshots, t.o.Window)
	if err := lab.Pause(ctx, t.o.Window); err != nil {
		return err
	}
	took, err := t.restoreOther(ctx)
	if err != nil {
		return err
	}
	p, err := procfs.NewProc(t.lab.ProviderPID())
	if err != nil {
		return err
	}
	status, err := p.NewStatus()
	if err != nil {
		return err
	}
	fmt.Fprintf(t.o.Out, "\n%s\nPeak resident memory: %d MiB, %s of the example's limit\n"+
		"A restore in another namespace had stored its first copy of the etcd data after %s\n",
		t.host(), status.VmHWM>>20, ratio(int(status.VmHWM>>20), exampleMemoryLimit), short(took))
	return nil
}

// addTenant creates a namespace with a cluster of one control plane, and a snapshot store. host is the last byte of its endpoint.
func (t *tenants) addTenant(ctx context.Context, name string, host int, store string, workers int) error {
	keys := &corev1.Secret{
		Namespace: name, Name: "store",
		StringData: map[string]string{"accesskey": s3.AccessKey, "secretkey": s3.SecretKey},
	}
	config := &v1alpha1.ClusterProviderConfig{Name: name}
	config.Spec.Credentials.Source = xpv2.CredentialsSourceNone
	config.Spec.Snapshots = &v1alpha1.SnapshotStore{S3: &v1alpha1.SnapshotBucket{Endpoint: store, Bucket: bucket}}
	config.Spec.Snapshots.S3.SecretRef.Namespace, config.Spec.Snapshots.S3.SecretRef.Name = name, keys.GetName()
	t.namespace = name
	errs := []error{
		t.kube.Create(ctx, &corev1.Namespace{Name: name}), t.kube.Create(ctx, keys), t.kube.Create(ctx, config),
		t.found(ctx, cluster{name: name, endpoint: fmt.Sprintf("https://127.20.0.%d:6443", host), controlPlanes: []string{name + "-cp"}}),
		t.editCluster(ctx, name, func(c *v1alpha1.TalosCluster) {
			c.SetProviderConfigReference(&xpv2.ProviderConfigReference{Kind: v1alpha1.ClusterProviderConfigKind, Name: name})
		}),
	}
	for i := range workers {
		_, err := t.declareUnused(ctx, name, fmt.Sprintf("%s-worker-%d", name, i+1), v1alpha1.RoleWorker)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (t *tenants) editCluster(ctx context.Context, name string, edit func(*v1alpha1.TalosCluster)) error {
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		c := &v1alpha1.TalosCluster{}
		if err := t.kube.Get(ctx, client.ObjectKey{Namespace: name, Name: name}, c); err != nil {
			return err
		}
		edit(c)
		return t.kube.Update(ctx, c)
	})
}

func operation(tenant, name string, kind v1alpha1.OperationKind) *v1alpha1.TalosOperation {
	return &v1alpha1.TalosOperation{
		Namespace: tenant, Name: name,
		Spec: v1alpha1.TalosOperationSpec{Kind: kind, ClusterRef: v1alpha1.ClusterReference{Name: tenant}},
	}
}

func (t *tenants) snapshotOther(ctx context.Context) error {
	op := operation(other, "snapshot", v1alpha1.OperationSnapshot)
	if err := t.kube.Create(ctx, op); err != nil {
		return err
	}
	return t.poll(ctx, time.Second, patience, func(ctx context.Context) error {
		err := t.kube.Get(ctx, client.ObjectKeyFromObject(op), op)
		if err == nil && op.Status.Phase != v1alpha1.OperationSucceeded {
			err = fmt.Errorf("the snapshot is not complete: %s", op.Status.Message)
		}
		return err
	})
}

// restoreOther stops the etcd of the other tenant, and returns the time until a restore has completed its first step, which copies the
// etcd data to the store.
func (t *tenants) restoreOther(ctx context.Context) (time.Duration, error) {
	c := &v1alpha1.TalosCluster{}
	if err := t.kube.Get(ctx, client.ObjectKey{Namespace: other, Name: other}, c); err != nil {
		return 0, err
	}
	if err := t.lab.Fleet.SetFault(ctx, t.otherMachine, faultEtcdStopped, true); err != nil {
		return 0, err
	}
	err := t.until(ctx, patience, func(all map[string]look) error {
		if all[other+"-cp"].ready {
			return errors.New("the control plane is still ready")
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	before, err := t.store.Objects(bucket)
	if err != nil {
		return 0, err
	}
	op := operation(other, "restore", v1alpha1.OperationRestore)
	op.Spec.Restore = &v1alpha1.RestoreParameters{ClusterID: meta.GetExternalName(c)}
	began := time.Now()
	if err := probe.StartOperation(ctx, t.kube, op); err != nil {
		return 0, err
	}
	err = t.poll(ctx, blink, patience, func(ctx context.Context) error {
		now, _ := t.store.Objects(bucket) // An upload in progress renames its file.
		for name := range now {
			if before[name] == nil && strings.Contains(name, op.GetName()) {
				return nil
			}
		}
		err := t.kube.Get(ctx, client.ObjectKeyFromObject(op), op)
		return errors.Join(err, fmt.Errorf("the restore has not stored a copy: %s", op.Status.Message))
	})
	return time.Since(began), err
}

// addCheckedObjects gives the heavy cluster a rollout check of 500 ConfigMaps, whose pages are just within the limit.
func (t *tenants) addCheckedObjects(ctx context.Context) error {
	s := &corev1.Secret{}
	if err := t.kube.Get(ctx, client.ObjectKey{Namespace: heavy, Name: heavy + "-connection"}, s); err != nil {
		return err
	}
	config, err := clientcmd.RESTConfigFromKubeConfig(s.Data["kubeconfig"])
	if err != nil {
		return err
	}
	config.QPS = -1
	workload, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	data := map[string]string{"data": strings.Repeat("x", 100<<10)}
	err = each(ctx, make([]struct{}, 499), func(ctx context.Context, _ struct{}) error { // The namespace already has one ConfigMap.
		cm := &corev1.ConfigMap{GenerateName: "large-", Data: data}
		_, err := workload.CoreV1().ConfigMaps(metav1.NamespaceDefault).Create(ctx, cm, metav1.CreateOptions{})
		return err
	})
	return errors.Join(err, t.editCluster(ctx, heavy, func(c *v1alpha1.TalosCluster) {
		c.Spec.ForProvider.Rollout.Checks = []v1alpha1.RolloutCheck{
			{APIVersion: "v1", Kind: "ConfigMap", Namespace: metav1.NamespaceDefault, Expression: "true"},
		}
	}))
}

// addPatches gives all machines of the heavy cluster one patch with nearly 100,000 keys and values, and one with a manifest of 1 MiB.
func (t *tenants) addPatches(ctx context.Context) error {
	var values strings.Builder
	values.WriteString("machine:\n kubelet:\n  credentialProviderConfig:\n") // Talos ignores unknown fields here.
	for i := range 49 * 1000 {
		if i%1000 == 0 {
			fmt.Fprintf(&values, "   map%d:\n", i)
		}
		fmt.Fprintf(&values, "    key%d: value\n", i%1000)
	}
	const line = "    # comment\n"
	manifest := "cluster:\n inlineManifests:\n - name: large\n   contents: |\n" + strings.Repeat(line, 1000<<10/len(line))
	var patches []v1alpha1.ClusterConfigPatch
	for name, patch := range map[string]string{"values": values.String(), "manifest": manifest} {
		s := &corev1.Secret{Namespace: heavy, Name: name, StringData: map[string]string{"patch": patch}}
		if err := t.kube.Create(ctx, s); err != nil {
			return err
		}
		ref := &xpv2.LocalSecretKeySelector{Name: name, Key: "patch"}
		patches = append(patches, v1alpha1.ClusterConfigPatch{SecretKeyRef: ref})
	}
	return t.editCluster(ctx, heavy, func(c *v1alpha1.TalosCluster) {
		c.Spec.ForProvider.ConfigPatches = append(c.Spec.ForProvider.ConfigPatches, patches...)
	})
}

func (t *tenants) addSnapshots(ctx context.Context) error {
	for i := range heavySnapshots {
		if err := t.kube.Create(ctx, operation(heavy, fmt.Sprintf("snapshot-%d", i), v1alpha1.OperationSnapshot)); err != nil {
			return err
		}
	}
	return nil
}
