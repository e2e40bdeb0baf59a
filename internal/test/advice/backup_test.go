package advice

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/agefile"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

var ageKey, _ = age.GenerateX25519Identity()

func (w *world) createSecret(name string, data map[string][]byte) {
	w.must(w.Create(w.t.Context(), &corev1.Secret{Namespace: namespace, Name: name, Data: data}))
}

// editStore changes the snapshot store of the provider config, and returns its directory.
func (w *world) editStore(change func(*v1alpha1.SnapshotStore)) string {
	site := &v1alpha1.ClusterProviderConfig{}
	w.must(w.Get(w.t.Context(), client.ObjectKey{Name: "default"}, site))
	change(site.Spec.Snapshots)
	site.Generation++
	w.must(w.Update(w.t.Context(), site))
	return site.Spec.Snapshots.Directory
}

func (w *world) store(keys snapshotstore.Keys) *snapshotstore.Repository {
	return snapshotstore.NewRepository(snapshotstore.Directory(w.editStore(func(*v1alpha1.SnapshotStore) {})), namespace+"/"+cluster, keys)
}

// storeSnapshot stores a snapshot as the previous release did.
func (w *world) storeSnapshot(name string, recipients ...string) {
	keys, err := snapshotstore.ParseKeys(recipients, "")
	w.must(err)
	data, err := kit.EtcdDatabase{Content: name, Revision: 4711}.Snapshot()
	w.must(err)
	s := snapshotstore.Snapshot{Name: name, ClusterID: w.bundle.ClusterID(), TakenAt: w.clock.Now(), Revision: 4711}
	_, err = w.store(keys).Take(w.t.Context(), s, func(_ context.Context, to io.Writer) error { _, err := to.Write(data); return err })
	w.must(err)
}

func (w *world) storedSnapshots() []snapshotstore.Snapshot {
	l, err := w.store(snapshotstore.Keys{}).List(w.t.Context())
	w.must(err)
	return l.Snapshots
}

// export has the effect of ichorctl export on the management cluster.
var export = follow{
	words: "Save it outside of the management cluster: ichorctl export prod --namespace metal -o prod-secrets.yaml",
	do: func(w *world, _ string) {
		s := w.pki()
		meta.AddAnnotations(s, map[string]string{v1alpha1.AnnotationSavedPKI: connect.PKIDigest(s.Data[connect.PKISecretKey])})
		w.must(w.Update(w.t.Context(), s))
	},
}

func smallTopology(w *world) { composing(1, func(*topologyv1.TalosTopologySpec) {}, "cp-1")(w) }

// backedUp is a topology with a current snapshot and a saved PKI.
func backedUp(w *world) {
	smallTopology(w)
	w.keepSnapshots(w.t.TempDir())
	export.do(w, "")
	w.await("the cluster is backed up", clusterHas(v1alpha1.TypeBackedUp))
}

// rebuilding is a new topology with the exported keys of a cluster that has a snapshot. The keys are encrypted with ageKey.
func rebuilding(change func(w *world, keys map[string][]byte)) func(w *world) {
	return func(w *world) {
		w.keepSnapshots(w.t.TempDir())
		w.storeSnapshot("last")
		file, err := w.bundle.Export()
		w.must(err)
		file, err = agefile.Encrypt(file, []string{ageKey.Recipient().String()})
		w.must(err)
		keys := map[string][]byte{connect.PKISecretKey: file, "age.key": []byte(ageKey.String())}
		change(w, keys)
		w.createSecret("keys", keys)
		w.declareTopology(1, "cp-1")
		w.topology.Spec.SecretsRef = &v1alpha1.SecretsBundleReference{Name: "keys"}
	}
}

func isRestored(want string) func(w *world) bool {
	return func(w *world) bool {
		return ready("prod-cp-1", "prod-w-1")(w) && w.cluster().GetAnnotations()[v1alpha1.AnnotationRestored] == want
	}
}

func restoreFromNewest(w *world, _ string) {
	w.topology.Spec.RestoreFrom = &v1alpha1.SnapshotReference{}
}

// repairSnapshots repairs the cause that the latest automatic snapshot reports.
func repairSnapshots(w *world, _ string) {
	l := &v1alpha1.TalosOperationList{}
	w.await("an operation reports the cause", func(w *world) bool {
		w.must(w.List(w.t.Context(), l))
		return slices.ContainsFunc(l.Items, func(o v1alpha1.TalosOperation) bool { return strings.Contains(o.Status.Message, "not authorized") })
	})
	w.box("cp-1").Denies = ""
}

var backupStories = []story{
	{
		name: "NoSnapshotStore", told: saysOf(topologyv1.TypeBackedUp), ends: clusterHas(v1alpha1.TypeBackedUp),
		begin: func(w *world) { smallTopology(w); export.do(w, "") },
		ways:  []follow{{words: "set spec.snapshots of the ProviderConfig", do: func(w *world, _ string) { w.keepSnapshots(w.t.TempDir()) }}},
	},
	{
		name: "SnapshotsWithoutPKI", told: saysOf(topologyv1.TypeBackedUp), ends: clusterHas(v1alpha1.TypeBackedUp),
		begin: func(w *world) { smallTopology(w); w.keepSnapshots(w.t.TempDir()) },
		ways:  []follow{export},
	},
	{
		name: "StoreWasEmptied", told: saysOf(topologyv1.TypeBackedUp), ends: clusterHas(v1alpha1.TypeBackedUp),
		begin: func(w *world) {
			backedUp(w)
			w.box("cp-1").Denies = "Snapshot"
			w.keepSnapshots(w.t.TempDir())
		},
		ways: []follow{{words: "check the latest TalosOperation of kind EtcdSnapshot", do: repairSnapshots}},
	},
	{
		name: "SnapshotIsLate", told: saysOf(topologyv1.TypeBackedUp), ends: clusterHas(v1alpha1.TypeBackedUp),
		begin: func(w *world) {
			backedUp(w)
			w.box("cp-1").Denies = "Snapshot"
			w.clock.Step(8 * time.Hour)
		},
		ways: []follow{{words: "Check the latest TalosOperation of kind EtcdSnapshot", do: repairSnapshots}},
	},
	{
		name: "RebuildWithSnapshots", begin: rebuilding(func(*world, map[string][]byte) {}), told: saysOf(topologyv1.TypeClusterReady),
		ways: []follow{
			{words: "set restoreFrom: {} in the spec", do: restoreFromNewest, ends: isRestored("last")},
			{words: "set skipRestoreOf: last", do: func(w *world, _ string) { w.topology.Spec.SkipRestoreOf = "last" }, ends: isRestored("")},
		},
	},
	{
		name: "RebuildWithUnreadableStore", told: saysOf(topologyv1.TypeClusterReady), ends: isRestored("last"),
		begin: rebuilding(func(w *world, _ map[string][]byte) {
			w.editStore(func(s *v1alpha1.SnapshotStore) {
				w.must(os.WriteFile(filepath.Join(s.Directory, "file"), nil, 0o600))
				s.Directory = filepath.Join(s.Directory, "file")
			})
		}),
		ways: []follow{{words: "Correct spec.snapshots of the provider config", do: func(w *world, told string) {
			w.editStore(func(s *v1alpha1.SnapshotStore) { s.Directory = filepath.Dir(s.Directory) })
			restoreFromNewest(w, told)
		}}},
	},
	{
		name: "RebuildWithoutAgeKey", told: ofCluster(xpv2.TypeSynced), ends: isRestored("last"),
		begin: rebuilding(func(_ *world, keys map[string][]byte) { delete(keys, "age.key") }),
		ways: []follow{{words: "Add the identity to that Secret with the key age.key", do: func(w *world, told string) {
			s := &corev1.Secret{}
			w.get(s, "keys")
			s.Data["age.key"] = []byte(ageKey.String())
			w.must(w.Update(w.t.Context(), s))
			restoreFromNewest(w, told)
		}}},
	},
}

// TestFailingJobsDoNotStopSnapshots makes both the manifests and the limited credentials fail.
func TestFailingJobsDoNotStopSnapshots(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	carrying(corefile(nil), corefile(map[string]any{"immutable": true}))(w)
	w.createSecret(cluster+"-team-credentials", nil)
	w.editCluster(func(c *v1alpha1.TalosCluster) {
		c.Spec.ForProvider.Credentials = []v1alpha1.LimitedCredentials{{Name: "team", TalosRoles: []string{"os:reader"}}}
	})
	w.keepSnapshots(t.TempDir())
	for want := 1; want <= 3; want++ {
		w.await("a snapshot is stored", func(w *world) bool { return len(w.storedSnapshots()) == want })
		w.wait(2)
		w.clock.Step(6 * time.Hour)
	}
	if clusterHas(v1alpha1.TypeManifestsApplied)(w) || clusterHas(v1alpha1.TypeCredentialsPublished)(w) || !synced(w) {
		t.Errorf("want two failing jobs and a synced cluster:\n%s", w.state())
	}
	if s := w.storedSnapshots()[0]; !s.Encrypted {
		t.Errorf("snapshot %s is not encrypted", s.Name)
	}
}

// TestLostMachinesAreWiped lets two lost control planes return together, so that they form a quorum with the old data.
func TestLostMachinesAreWiped(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.snapshotted(3, three...)
	old, lost := w.MemberList(), []*box{w.box("cp-2"), w.box("cp-3")}
	for _, b := range lost {
		b.Down = "no route to host"
	}
	w.box("cp-1").Etcd = talos.Service{State: "Failed"}
	w.restore("restore", func(r *v1alpha1.RestoreParameters) { r.Lost = []string{"cp-2", "cp-3"} })
	w.await("the restore has succeeded", succeeded("restore"))
	for _, b := range lost {
		b.Down, b.OldCluster = "", old
	}
	w.await("all machines have joined", func(w *world) bool { return len(w.MemberList()) == 3 && ready(three...)(w) })
	if got := []int{w.box("cp-1").Boots, lost[0].Boots, lost[1].Boots}; !slices.Equal(got, []int{1, 1, 1}) {
		t.Errorf("the machines were wiped %v times, want once each", got)
	}
}
