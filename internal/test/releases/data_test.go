package releases

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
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
	"github.com/maesh/provider-ichor/internal/migrate"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/topology"
)

// TestStoredData reads the data that each format version has written. A version has no file for data that it does not store.
func TestStoredData(t *testing.T) {
	for _, dir := range glob(t, "testdata", "stored/*") {
		for pattern, check := range map[string]func(*testing.T, string){
			"object-*": checkObject, "record-*": checkRecord, "lease-*": checkLease, "pki.json": checkPKI, "snapshots.json": checkSnapshots,
			"pins.json": checkHardwarePins, "vms.json": checkVMRecords, "object-TalosCluster.json": checkMigration,
		} {
			files, _ := filepath.Glob(filepath.Join(dir, pattern))
			for _, file := range files {
				t.Run(filepath.Base(dir)+"/"+filepath.Base(file), func(t *testing.T) { check(t, file) })
			}
		}
	}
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

// checkObject reads and writes an object in which every field is set.
func checkObject(t *testing.T, file string) {
	kind := decode[metav1.TypeMeta](t, file)
	o, err := newScheme(t).New(kind.GroupVersionKind())
	must(t, err)
	must(t, json.Unmarshal(readFile(t, file), o))
	rewritten, err := json.Marshal(o)
	must(t, err)
	checkSame(t, kind.Kind, readFile(t, file), rewritten)
}

// checkMigration migrates a cluster and a machine in which every field is set.
func checkMigration(t *testing.T, file string) {
	c, m := decode[v1alpha1.TalosCluster](t, file), decode[v1alpha1.TalosMachine](t, filepath.Dir(file), "object-TalosMachine.json")
	c.Name, m.Name = m.ClusterName(), "w-1"
	kube := fake.NewClientBuilder().WithScheme(newScheme(t)).WithObjects(c, m).Build()
	migrated, machine := c.DeepCopy(), m.DeepCopy()
	must(t, migrate.Migrator{Kube: kube, Uncached: kube, Clock: clock.RealClock{}}.Run(t.Context(), migrated))
	must(t, kube.Get(t.Context(), client.ObjectKeyFromObject(m), machine))
	diff := cmp.Diff([]any{c.Spec, c.Status, m.Spec, m.Status}, []any{migrated.Spec, migrated.Status, machine.Spec, machine.Status})
	if stamp := migrated.Annotations[v1alpha1.AnnotationFormat]; diff != "" || stamp != migrate.Format {
		t.Errorf("got the format %q; -stored, +migrated:\n%s", stamp, diff)
	}
}

func newScheme(t *testing.T) *runtime.Scheme {
	t.Helper()
	scheme := runtime.NewScheme()
	must(t, errors.Join(v1alpha1.AddToScheme(scheme), corev1.AddToScheme(scheme)))
	return scheme
}

// checkRecord reads and writes a record in an annotation.
func checkRecord(t *testing.T, file string) {
	stored := metav1.ObjectMeta{Annotations: *decode[map[string]string](t, file)}
	for key, text := range stored.Annotations {
		rewritten, err := rewriteRecord(key, stored)
		must(t, err)
		checkSame(t, key, []byte(text), []byte(rewritten.GetAnnotations()[key]))
	}
}

func rewriteRecord(key string, stored metav1.ObjectMeta) (metav1.Object, error) {
	machine, cluster, op := &v1alpha1.TalosMachine{}, &v1alpha1.TalosCluster{}, &v1alpha1.TalosOperation{}
	switch key {
	case v1alpha1.AnnotationVolumeKeys:
		return machine, machine.SetKeyRecord((&v1alpha1.TalosMachine{ObjectMeta: stored}).KeyRecord())
	case v1alpha1.AnnotationSnapshot:
		s, err := (&v1alpha1.TalosCluster{ObjectMeta: stored}).LastSnapshot()
		if err != nil {
			return nil, err
		}
		return cluster, cluster.SetLastSnapshot(*s)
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
		return cluster, cluster.SetFailedChange(*f)
	}
	return nil, errors.New("unknown record " + key)
}

// checkHardwarePins checks that each machine of the release keeps its identity.
func checkHardwarePins(t *testing.T, file string) {
	for _, p := range *decode[[]struct {
		Machine               v1alpha1.TalosMachine
		UUID, HardwareAddress string
	}](t, file) {
		if uuid, address := p.Machine.PinnedUUID(), p.Machine.PinnedHardwareAddress(); uuid != p.UUID || address != p.HardwareAddress {
			t.Errorf("the pin %s, %s is read as %s, %s", p.UUID, p.HardwareAddress, uuid, address)
		}
	}
}

// checkVMRecords reads and writes the record of a VM in each phase.
func checkVMRecords(t *testing.T, file string) {
	records := *decode[[]topology.Record](t, file)
	rewritten, err := json.Marshal(records)
	must(t, err)
	checkSame(t, "the VM record", readFile(t, file), rewritten)
	for i, want := range []planner.Phase{planner.Pending, planner.Attached, planner.Retiring} {
		if records[i].Phase != want {
			t.Errorf("the phase %s is stored as %s", want, records[i].Phase)
		}
	}
}

// A storedLease is a Lease and the work that holds it.
type storedLease struct {
	Lease        coordinationv1.Lease
	Holders      []clusterlock.Holder
	Irreversible bool
}

// checkLease checks that each holder of a lock still holds it.
func checkLease(t *testing.T, file string) {
	stored := decode[storedLease](t, file)
	kube := fake.NewClientBuilder().WithObjects(&stored.Lease).Build()
	info, err := clusterlock.New(kube, kube, clock.RealClock{}).Peek(t.Context(), leaseKey)
	must(t, err)
	for _, h := range stored.Holders {
		if got := info.Of(h); got == nil || got.Holder != h || got.Irreversible != stored.Irreversible {
			t.Errorf("the lock of %+v is read as %+v", h, got)
		}
	}
}

var (
	leaseKey = client.ObjectKey{Namespace: "clusters", Name: clusterlock.LeaseName("prod")}
	// yamlValue matches the values in a secrets bundle. The repository holds no keys, so the stored bundles have an x for each.
	yamlValue = regexp.MustCompile(`: \S+`)
	newPKI    = sync.OnceValues(func() (corev1.Secret, error) {
		b, err := pki.NewBundle("v1.13.9")
		if err != nil {
			return corev1.Secret{}, err
		}
		data, err := b.Marshal()
		if err == nil {
			_, err = pki.ParseBundle(data)
		}
		return corev1.Secret{
			Name:       connect.PKISecretName("prod"),
			StringData: map[string]string{connect.PKISecretKey: yamlValue.ReplaceAllString(string(data), ": x")},
		}, err
	})
)

// checkPKI checks that a PKI Secret that opens has the name and the layout of the stored one.
func checkPKI(t *testing.T, file string) {
	current, err := newPKI()
	must(t, err)
	if diff := cmp.Diff(decode[corev1.Secret](t, file), &current); diff != "" {
		t.Errorf("-stored, +current:\n%s", diff)
	}
}

// snapshotIdentity is the age key whose 32 bytes are all 0x42.
var snapshotIdentity = "AGE-SECRET-KEY-1" + strings.Repeat("GFPYYSJZ", 6) + "GFPQ4EGAEX"

// snapshotContent returns data with the checksum that etcd appends.
func snapshotContent() []byte {
	content := bytes.Repeat([]byte("etcd"), 128)
	sum := sha256.Sum256(content)
	return append(content, sum[:]...)
}

// checkSnapshots lists and reads a plain and an encrypted snapshot.
func checkSnapshots(t *testing.T, file string) {
	stored := decode[struct{ Snapshots []snapshotstore.Snapshot }](t, file)
	keys, err := snapshotstore.ParseKeys(nil, snapshotIdentity)
	must(t, err)
	repository := snapshotstore.NewRepository(snapshotstore.Directory(filepath.Join(filepath.Dir(file), "store")), "prod", keys)
	listing, err := repository.List(t.Context())
	must(t, err)
	listed := listing.Snapshots
	slices.SortFunc(listed, func(a, b snapshotstore.Snapshot) int { return strings.Compare(a.Name, b.Name) })
	if diff := cmp.Diff(stored.Snapshots, listed); diff != "" || len(listed) == 0 {
		t.Errorf("snapshots: -stored, +listed:\n%s", diff)
	}
	for _, s := range listed {
		var content bytes.Buffer
		if err := repository.Read(t.Context(), s, &content); err != nil || !bytes.Equal(content.Bytes(), snapshotContent()) {
			t.Errorf("snapshot %s has other content: %v", s.Name, err)
		}
	}
}
