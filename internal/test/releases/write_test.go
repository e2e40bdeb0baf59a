package releases

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
	"github.com/maesh/provider-ichor/internal/kube/clusterlock"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/topology"
)

var writeAs = flag.String("write", "", "store the data of the source tree under this name in testdata/stored")

// TestWrite writes each kind of stored data with the current code. With -write, the result becomes the data of a release.
func TestWrite(t *testing.T) {
	dir := t.TempDir()
	if *writeAs != "" {
		dir = filepath.Join("testdata", "stored", *writeAs)
	}
	must(t, os.MkdirAll(filepath.Join(dir, "store"), 0o750))
	write := func(name string, value any, check func(*testing.T, string)) {
		data, err := json.Marshal(value)
		must(t, errors.Join(err, os.WriteFile(filepath.Join(dir, name+".json"), data, 0o600)))
		check(t, filepath.Join(dir, name+".json"))
	}
	scheme := runtime.NewScheme()
	must(t, v1alpha1.AddToScheme(scheme))
	for kind, of := range scheme.KnownTypes(v1alpha1.SchemeGroupVersion) {
		o := reflect.New(of)
		if of.PkgPath() == reflect.TypeFor[v1alpha1.TalosCluster]().PkgPath() && !strings.HasSuffix(kind, "List") {
			fill(o.Elem())
			o.Elem().FieldByName("TypeMeta").Set(reflect.ValueOf(metav1.TypeMeta{APIVersion: v1alpha1.SchemeGroupVersion.String(), Kind: kind}))
			write("object-"+kind, o.Interface(), checkObject)
		}
	}
	m, c, op := &v1alpha1.TalosMachine{}, &v1alpha1.TalosCluster{}, &v1alpha1.TalosOperation{}
	must(t, errors.Join(m.SetRemovalRecord(filled[v1alpha1.RemovalRecord]()), m.SetChangeRecord(filled[v1alpha1.ChangeRecord]()),
		m.SetKeyRecord(filled[v1alpha1.KeyRecord]()), c.SetFailedChange(filled[v1alpha1.FailedChange]()),
		c.SetLastSnapshot(filled[v1alpha1.SnapshotObservation]()), op.SetOperationRecord(filled[v1alpha1.OperationRecord]())))
	for name, o := range map[string]metav1.Object{"machine": m, "cluster": c, "operation": op} {
		write("record-"+name, o.GetAnnotations(), checkRecord)
	}
	vms := []topology.Record{filled[topology.Record](), filled[topology.Record](), filled[topology.Record]()}
	vms[0].Phase, vms[1].Phase, vms[2].Phase = planner.Pending, planner.Attached, planner.Retiring
	write("vms", vms, checkVMRecords)
	pki, err := newPKI()
	must(t, err)
	write("pki", pki, checkPKI)
	write("lease-shared", sharedLease(t), checkLease)
	identity, err := age.ParseX25519Identity(snapshotIdentity)
	must(t, err)
	taken := []snapshotstore.Snapshot{takeSnapshot(t, dir, "encrypted", identity.Recipient().String()), takeSnapshot(t, dir, "plain")}
	write("snapshots", map[string]any{"Snapshots": taken}, checkSnapshots)
}

func sharedLease(t *testing.T) storedLease {
	t.Helper()
	kube, h := fake.NewClientBuilder().Build(), filled[clusterlock.Holder]()
	stored := storedLease{Holders: []clusterlock.Holder{h}}
	_, err := clusterlock.New(kube, kube, clock.RealClock{}).Join(t.Context(), leaseKey, h, 2)
	must(t, errors.Join(err, kube.Get(t.Context(), leaseKey, &stored.Lease)))
	return stored
}

func takeSnapshot(t *testing.T, dir, name string, recipients ...string) snapshotstore.Snapshot {
	t.Helper()
	keys, err := snapshotstore.ParseKeys(recipients, "")
	must(t, err)
	s := filled[snapshotstore.Snapshot]()
	s.Name = name
	s, err = snapshotstore.NewRepository(snapshotstore.Directory(filepath.Join(dir, "store")), "prod", keys).
		Take(t.Context(), s, func(_ context.Context, to io.Writer) error {
			_, err := to.Write(snapshotContent())
			return err
		})
	must(t, err)
	return s
}

// filled returns a value in which every stored field is set.
func filled[T any]() T {
	var value T
	fill(reflect.ValueOf(&value).Elem())
	return value
}

func fill(v reflect.Value) {
	switch p := v.Addr().Interface().(type) {
	case *metav1.TypeMeta, *metav1.ObjectMeta:
		return
	case *metav1.Time:
		*p = metav1.Unix(1<<30, 0)
		return
	case *time.Time:
		*p = time.Unix(1<<30, 0)
		return
	case *runtime.RawExtension:
		p.Raw = []byte(`{"a":"b"}`)
		return
	case *any:
		*p = "a1"
		return
	case *intstr.IntOrString:
		*p = intstr.FromString("unknown")
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).Tag.Get("json") != "-" {
				fill(v.Field(i))
			}
		}
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key)
		fill(value)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.String:
		v.SetString("a1") // This is also a valid etcd member ID.
	case reflect.Bool:
		v.SetBool(true)
	default:
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	}
}
