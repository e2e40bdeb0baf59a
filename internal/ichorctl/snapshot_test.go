package ichorctl

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/talos/pki"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// storeSnapshots fills the working directory with encrypted snapshots and their keys. The data of each snapshot contains its name.
func storeSnapshots(t *testing.T) {
	t.Helper()
	key, _ := age.GenerateX25519Identity()
	other, _ := age.GenerateX25519Identity()
	bundle, _ := pki.Sample()
	keys, _ := snapshotstore.ParseKeys([]string{key.Recipient().String()}, "")
	keys, err := keys.WithBundle(bundle)
	secrets, _ := bundle.Marshal()
	id, errs := bundle.ClusterID(), []error{err}
	for i, s := range []snapshotstore.Snapshot{
		{Name: "corrupt", ClusterID: id}, {Name: "old", ClusterID: id}, {Name: "new", ClusterID: id}, {Name: "foreign", ClusterID: "another"},
		{Name: "damaged", ClusterID: id, Copy: snapshotstore.Copy{SavedBy: "restore", Damage: "no meta page"}},
	} {
		s.Revision, s.TakenAt = int64(i+1), time.Date(2026, 1, i+1, 0, 0, 0, 0, time.UTC)
		data, _ := kit.EtcdDatabase{Content: "data of " + s.Name, Revision: uint64(i + 1)}.Snapshot()
		_, err := snapshotstore.NewRepository(snapshotstore.Directory("."), "metal/prod", keys).Take(t.Context(), s,
			func(_ context.Context, to io.Writer) error { _, err := to.Write(data); return err })
		errs = append(errs, err)
	}
	for name, text := range map[string]string{"age.key": key.String(), "other.key": other.String(), "secrets.yaml": string(secrets)} {
		errs = append(errs, os.WriteFile(name, []byte(text), 0o600))
	}
	if err := errors.Join(append(errs, os.Truncate("metal/prod/corrupt.db.age", 400))...); err != nil {
		t.Fatal(err)
	}
}

// managementWithPKI returns a management cluster with the cluster prod, whose snapshot store is the working directory.
func managementWithPKI(t *testing.T) client.WithWatch {
	t.Helper()
	kube := kit.FakeManagement(t, interceptor.Funcs{})
	bundle, _ := pki.Sample()
	data, _ := bundle.Marshal()
	dir, _ := os.Getwd()
	config := &v1alpha1.ClusterProviderConfig{Name: "default"}
	config.Spec.Snapshots = &v1alpha1.SnapshotStore{Directory: dir}
	pki := &corev1.Secret{
		Namespace: "metal", Name: connect.PKISecretName("prod"), Annotations: map[string]string{
			v1alpha1.AnnotationTalosContract: "v1.12", v1alpha1.AnnotationEndpoints: "https://192.0.2.9:6443",
		},
		Data: map[string][]byte{connect.PKISecretKey: data},
	}
	of := &v1alpha1.TalosCluster{
		Namespace: "metal", Name: "prod", Annotations: map[string]string{"crossplane.io/external-name": bundle.ClusterID()}}
	if err := errors.Join(kube.Create(t.Context(), config), kube.Create(t.Context(), pki), kube.Create(t.Context(), of)); err != nil {
		t.Fatal(err)
	}
	return kube
}

func TestSnapshotGet(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	storeSnapshots(t)
	kube := managementWithPKI(t)
	const offline = " --from=. --secrets=secrets.yaml"
	for args, want := range map[string]struct{ output, data string }{
		"prod":                                   {"(snapshot new)", "new"},
		"prod" + offline:                         {"(snapshot new)", "new"},
		"prod old" + offline:                     {"(snapshot old)", "old"},
		"prod old --from=. --identity=age.key":   {"(snapshot old)", "old"},
		"prod --from=. --identity=age.key":       {output: "several clusters"},
		"prod foreign":                           {output: "does not match the keys of this cluster"},
		"prod corrupt":                           {output: `cannot read snapshot "corrupt"`},
		"prod damaged":                           {output: "Name another snapshot"},
		"prod missing":                           {output: "cannot find snapshot"},
		"staging" + offline:                      {output: "no usable snapshot"},
		"staging":                                {output: "Specify the store with --from"},
		"prod old --from=.":                      {output: "matching age key"},
		"prod old --from=. --identity=other.key": {output: "matching age key"},
		"prod -o=secrets.yaml":                   {output: "file exists"},
		"prod --from=s3://bucket":                {output: "invalid --from"},
		"prod --from=http://127.0.0.1:1/store":   {output: "set AWS_ACCESS_KEY_ID"},
	} {
		out := run(t, kube, "", strings.Fields("snapshot get -o=db "+args)...)
		data, err := os.ReadFile("db")
		if !strings.Contains(out, want.output) || (err == nil) != (want.data != "") {
			t.Errorf("%s: got %q and the file error %v, want %q", args, out, err, want.output)
		}
		revision, _ := kit.StartRevision(data)
		if err == nil && (os.Remove("db") != nil || !bytes.Contains(data, []byte("data of "+want.data)) || revision < 1e15) {
			t.Errorf("%s: the file does not have the data of %q at a raised revision", args, want.data)
		}
	}
	for _, args := range []string{"snapshot list prod", "snapshot list prod --from=."} {
		if out := run(t, kube, "", strings.Fields(args)...); !strings.Contains(out, "old       2026-01-02T00:00:00Z   2") {
			t.Errorf("%s lacks a snapshot:\n%s", args, out)
		}
	}
	if err := errors.Join(os.MkdirAll("metal/staging", 0o700), os.WriteFile("metal/staging/db.snapshot", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if out := run(t, kube, "", "snapshot", "list", "staging", "--from=."); !strings.Contains(out, `only by name, such as "db.snapshot"`) {
		t.Errorf("the list does not name the file from talosctl:\n%s", out)
	}
}

// TestExport saves the keys, changes the file as editors and shells do, and reads it back.
func TestExport(t *testing.T) {
	t.Chdir(t.TempDir())
	storeSnapshots(t)
	kube, pki := managementWithPKI(t), &corev1.Secret{}
	isSaved := func() bool {
		err := kube.Get(t.Context(), client.ObjectKey{Namespace: "metal", Name: connect.PKISecretName("prod")}, pki)
		return err == nil && pki.Annotations[v1alpha1.AnnotationSavedPKI] == connect.PKIDigest(pki.Data[connect.PKISecretKey])
	}
	text, _ := os.ReadFile("age.key")
	key, _ := age.ParseX25519Identity(string(text))
	for args, want := range map[string]string{
		"": "specify the file", "-o=secrets.yaml": "file exists", "-o=keys -r=" + key.String(): "not an age public key",
	} {
		if out := run(t, kube, "", strings.Fields("export prod "+args)...); !strings.Contains(out, want) || isSaved() {
			t.Errorf("%s: got %q, want %q and no record", args, out, want)
		}
	}
	for file, args := range map[string]string{"plain": "", "encrypted": " -r=" + key.Recipient().String()} {
		out := run(t, kube, "", strings.Fields("export -o="+file+args)...)
		data, err := os.ReadFile(file)
		if err != nil || !isSaved() || bytes.Contains(data, []byte("secretboxencryptionsecret")) != (args == "") {
			t.Fatalf("%s: %s, %v", file, out, err)
		}
		windows := strings.ReplaceAll(string(data), "\n", "\r\n")
		wide := []byte{0xff, 0xfe}
		for _, b := range []byte(windows) {
			wide = append(wide, b, 0)
		}
		for form, saved := range map[string][]byte{"unchanged": data, "BOM": []byte("\ufeff" + windows + "\r\n"), "UTF-16": wide} {
			_ = os.WriteFile("saved", saved, 0o600) // The next call fails otherwise.
			b, err := readBundle("saved", "age.key")
			if err != nil || b.Contract() != "v1.12" || len(b.Endpoints()) != 1 {
				t.Errorf("%s, %s: the history is missing: %v", file, form, err)
			}
		}
	}
	for args, want := range map[string]string{"--identity=age.key": "verified", "--identity=other.key": "--identity", "": "--identity"} {
		if out := run(t, nil, "", strings.Fields("snapshot get prod --from=. --secrets=encrypted -o=db "+args)...); !strings.Contains(out, want) {
			t.Errorf("%s: got %q, want %q", args, out, want)
		}
	}
}
