// Command writer is compiled with the code of a release. It writes each kind of data that the release stores into a directory.
package main

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/clusterlock"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/machineconfig"
	"github.com/maesh/provider-ichor/internal/metrics"
)

// writers is extended by the other files of this package.
var writers = []func(){writeMetrics, writeObjects, writeRemovalRecord, writeExclusiveLease, writePKI}

var leaseKey = client.ObjectKey{Namespace: "clusters", Name: clusterlock.LeaseName("prod")}

func main() {
	for _, w := range writers {
		w()
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func write(name string, value any) {
	check(os.WriteFile(filepath.Join(os.Args[1], name+".json"), must(json.Marshal(value)), 0o600))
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

func writeMetrics() {
	d := &descriptions{}
	check(metrics.Register(d))
	write("metrics", d.all)
}

func writeObjects() {
	scheme := runtime.NewScheme()
	check(v1alpha1.AddToScheme(scheme))
	for kind, t := range scheme.KnownTypes(v1alpha1.SchemeGroupVersion) {
		if t.PkgPath() != reflect.TypeFor[v1alpha1.TalosCluster]().PkgPath() || strings.HasSuffix(kind, "List") {
			continue
		}
		v := reflect.New(t)
		fill(v.Elem())
		o := v.Interface().(runtime.Object)
		o.GetObjectKind().SetGroupVersionKind(v1alpha1.SchemeGroupVersion.WithKind(kind))
		write("object-"+kind, o)
	}
}

func writeRemovalRecord() {
	m := &v1alpha1.TalosMachine{}
	check(m.SetRemovalRecord(filled[v1alpha1.RemovalRecord]()))
	write("record-removal", m.GetAnnotations())
}

func writeExclusiveLease() {
	kube, h := fake.NewClientBuilder().Build(), clusterlock.Holder{Kind: "TalosMachine", Name: "cp-1", UID: "uid-1", Purpose: "removal"}
	held := must(clusterlock.New(kube, kube, clock.RealClock{}).Acquire(context.Background(), leaseKey, h))
	check(held.MarkIrreversible(context.Background()))
	writeLease("exclusive", kube, true, h)
}

func writeLease(name string, kube client.Client, irreversible bool, holders ...clusterlock.Holder) {
	lease := &coordinationv1.Lease{}
	check(kube.Get(context.Background(), leaseKey, lease))
	write("lease-"+name, map[string]any{"Lease": lease, "Holders": holders, "Irreversible": irreversible})
}

func writePKI() {
	b := must(machineconfig.NewBundle("v1.13.9"))
	secret := corev1.Secret{Data: map[string][]byte{connect.PKISecretKey: must(b.Marshal())}}
	secret.SetName(connect.PKISecretName("prod"))
	write("pki", map[string]any{"Secret": secret, "ClusterID": b.ClusterID()})
}
