package releases

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/metrics"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/topology"
)

// writeData runs testdata/writer with the code of the release, and returns the directory with its output.
func writeData(t *testing.T, r release, old string) string {
	t.Helper()
	source, out := filepath.Join(old, "cmd", "writer"), t.TempDir()
	must(t, os.Mkdir(source, 0o700))
	for _, name := range r.writers {
		text := strings.NewReplacer(r.renames...).Replace(string(readFile(t, "testdata", "writer", name)))
		must(t, os.WriteFile(filepath.Join(source, name), []byte(text), 0o600))
	}
	run(t, old, "go", "run", "./cmd/writer", out)
	return out
}

func decode[T any](t *testing.T, path ...string) *T {
	t.Helper()
	value := new(T)
	must(t, json.Unmarshal(readFile(t, path...), value))
	return value
}

// checkSame compares two YAML or JSON documents by their content.
func checkSame(t *testing.T, name string, stored, rewritten []byte) {
	t.Helper()
	var want, got any
	must(t, errors.Join(yaml.Unmarshal(stored, &want), yaml.Unmarshal(rewritten, &got)))
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s changes when it is read and written: -stored, +rewritten:\n%s", name, diff)
	}
}

// descriptions is a Registerer that records the description of each metric.
type descriptions struct {
	prometheus.Registerer

	all []string
}

func (d *descriptions) Register(c prometheus.Collector) error {
	found := make(chan *prometheus.Desc, 64)
	c.Describe(found)
	close(found)
	for desc := range found {
		d.all = append(d.all, desc.String())
	}
	return nil
}

// checkMetrics compares the names and labels of the metrics.
func checkMetrics(t *testing.T, data string) {
	help := regexp.MustCompile(`help: ".*", `)
	withoutHelp := func(all []string) []string {
		return strings.Split(help.ReplaceAllString(strings.Join(all, "\n"), ""), "\n")
	}
	current := &descriptions{}
	must(t, metrics.Register(current))
	checkKept(t, withoutHelp(*decode[[]string](t, data, "metrics.json")), withoutHelp(current.all))
}

// checkObjects reads and writes one object of each kind in which every field is set.
func checkObjects(t *testing.T, data string) {
	scheme := runtime.NewScheme()
	must(t, v1alpha1.AddToScheme(scheme))
	for _, file := range glob(t, data, "object-*.json") {
		kind := decode[metav1.TypeMeta](t, file)
		o, err := scheme.New(kind.GroupVersionKind())
		must(t, err)
		must(t, json.Unmarshal(readFile(t, file), o))
		rewritten, err := json.Marshal(o)
		must(t, err)
		checkSame(t, kind.Kind, readFile(t, file), rewritten)
	}
}

// checkRecords reads and writes the records that the release keeps in annotations.
func checkRecords(t *testing.T, data string) {
	for _, file := range glob(t, data, "record-*.json") {
		stored := metav1.ObjectMeta{Annotations: *decode[map[string]string](t, file)}
		for key, text := range stored.Annotations {
			rewritten, err := rewriteRecord(key, stored)
			must(t, err)
			checkSame(t, key, []byte(text), []byte(rewritten.GetAnnotations()[key]))
		}
	}
}

func rewriteRecord(key string, stored metav1.ObjectMeta) (metav1.Object, error) {
	machine, op := &v1alpha1.TalosMachine{}, &v1alpha1.TalosOperation{}
	switch key {
	case v1alpha1.AnnotationRemovalRecord:
		r, err := (&v1alpha1.TalosMachine{ObjectMeta: stored}).RemovalRecord()
		if err != nil {
			return nil, err
		}
		return machine, machine.SetRemovalRecord(*r)
	case v1alpha1.AnnotationChangeRecord:
		r, err := (&v1alpha1.TalosMachine{ObjectMeta: stored}).ChangeRecord()
		return machine, errors.Join(err, machine.SetChangeRecord(r))
	case v1alpha1.AnnotationOperationRecord:
		r, err := (&v1alpha1.TalosOperation{ObjectMeta: stored}).OperationRecord()
		return op, errors.Join(err, op.SetOperationRecord(r))
	case v1alpha1.AnnotationFailedChange:
		f, err := (&v1alpha1.TalosCluster{ObjectMeta: stored}).FailedChange()
		if err != nil {
			return nil, err
		}
		cluster := &v1alpha1.TalosCluster{}
		return cluster, cluster.SetFailedChange(*f)
	}
	return nil, errors.New("unknown record " + key)
}

// checkHardwarePins checks that each machine of the release keeps its identity.
func checkHardwarePins(t *testing.T, data string) {
	for _, p := range *decode[[]struct {
		Machine               v1alpha1.TalosMachine
		UUID, HardwareAddress string
	}](t, data, "pins.json") {
		if uuid, address := p.Machine.PinnedUUID(), p.Machine.PinnedHardwareAddress(); uuid != p.UUID || address != p.HardwareAddress {
			t.Errorf("the pin %s, %s is read as %s, %s", p.UUID, p.HardwareAddress, uuid, address)
		}
	}
}

// checkVMRecords reads and writes the record of a VM in each phase.
func checkVMRecords(t *testing.T, data string) {
	records := *decode[[]topology.Record](t, data, "vms.json")
	rewritten, err := json.Marshal(records)
	must(t, err)
	checkSame(t, "the VM record", readFile(t, data, "vms.json"), rewritten)
	for i, want := range []planner.Phase{planner.Pending, planner.Attached, planner.Retiring} {
		if records[i].Phase != want {
			t.Errorf("the phase %s is stored as %s", want, records[i].Phase)
		}
	}
}

// checkLeases checks that each holder of a lock of the release still holds it.
func checkLeases(t *testing.T, data string) {
	for _, file := range glob(t, data, "lease-*.json") {
		stored := decode[struct {
			Lease        coordinationv1.Lease
			Holders      []clusterlock.Holder
			Irreversible bool
		}](t, file)
		kube := fake.NewClientBuilder().WithObjects(&stored.Lease).Build()
		key := client.ObjectKey{Namespace: "clusters", Name: clusterlock.LeaseName("prod")}
		if key != client.ObjectKeyFromObject(&stored.Lease) {
			t.Errorf("the release uses the Lease %s, and the provider uses %s", stored.Lease.GetName(), key.Name)
		}
		info, err := clusterlock.New(kube, kube, clock.RealClock{}).Peek(t.Context(), key)
		must(t, err)
		for _, h := range stored.Holders {
			if got := info.Of(h); got == nil || got.Holder != h || got.Irreversible != stored.Irreversible {
				t.Errorf("%s: the lock of %+v is read as %+v", filepath.Base(file), h, got)
			}
		}
	}
}

// checkPKI reads and writes the PKI Secret of the release. The messages show no keys.
func checkPKI(t *testing.T, data string) {
	stored := decode[struct {
		Secret    corev1.Secret
		ClusterID string
	}](t, data, "pki.json")
	b, err := machineconfig.ParseBundle(stored.Secret.Data[connect.PKISecretKey])
	must(t, err)
	rewritten, err := b.Marshal()
	must(t, err)
	if stored.Secret.GetName() != connect.PKISecretName("prod") || b.ClusterID() != stored.ClusterID {
		t.Errorf("the Secret %s has the cluster ID %s, want %s", stored.Secret.GetName(), b.ClusterID(), stored.ClusterID)
	}
	if !bytes.Equal(rewritten, stored.Secret.Data[connect.PKISecretKey]) {
		t.Error("the PKI changes when it is read and written")
	}
}

// checkSnapshots lists and reads a plain and an encrypted snapshot of the release.
func checkSnapshots(t *testing.T, data string) {
	stored := decode[struct {
		Identity  string
		Content   []byte
		Snapshots []snapshotstore.Snapshot
	}](t, data, "snapshots.json")
	keys, err := snapshotstore.ParseKeys(nil, stored.Identity)
	must(t, err)
	keeper := snapshotstore.NewRepository(snapshotstore.Directory(filepath.Join(data, "store")), "prod", keys)
	listing, err := keeper.List(t.Context())
	must(t, err)
	listed := listing.Snapshots
	slices.SortFunc(listed, func(a, b snapshotstore.Snapshot) int { return strings.Compare(a.Name, b.Name) })
	if diff := cmp.Diff(stored.Snapshots, listed); diff != "" || len(listed) == 0 {
		t.Errorf("snapshots: -stored, +listed:\n%s", diff)
	}
	for _, s := range listed {
		var content bytes.Buffer
		if err := keeper.Read(t.Context(), s, &content); err != nil || !bytes.Equal(content.Bytes(), stored.Content) {
			t.Errorf("snapshot %s has other content: %v", s.Name, err)
		}
	}
}
