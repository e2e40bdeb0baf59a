package advice

import (
	"maps"
	"sync"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// pki is the Secret of the cluster.
func (w *world) pki() *corev1.Secret {
	w.t.Helper()
	s := &corev1.Secret{}
	if !w.get(s, connect.PKISecretName(cluster)) {
		w.t.Fatal("the cluster has no PKI Secret")
	}
	return s
}

// damaged is a cluster to whose PKI Secret something has happened, of which there is a backup.
func damaged(harm func(w *world, s *corev1.Secret)) func(w *world) {
	return func(w *world) {
		w.grown(1, "cp-1")
		s := w.pki()
		w.backup = s.DeepCopy()
		harm(w, s)
		w.must(w.Update(w.t.Context(), s))
	}
}

// newOther makes the PKI of a cluster elsewhere, once.
var newOther = sync.OnceValues(func() (*pki.Bundle, error) { return pki.NewBundle(ecdsaVersion) })

func (w *world) otherPKI() []byte {
	w.t.Helper()
	b, err := newOther()
	w.must(err)
	data, err := b.Marshal()
	w.must(err)
	return data
}

// restoreSecret from the backup, as it was.
func (w *world) restoreSecret() {
	s := w.pki()
	s.Data = w.backup.(*corev1.Secret).Data
	w.must(w.Update(w.t.Context(), s))
}

// well reports whether nothing is wrong with the cluster.
func well(w *world) bool {
	c := w.cluster()
	return c != nil && c.GetCondition(xpv2.TypeSynced).Status == corev1.ConditionTrue &&
		c.GetCondition(xpv2.TypeReady).Reason == xpv2.ReasonAvailable
}

// synced reports whether the cluster gets on, be it without machines.
func synced(w *world) bool {
	c := w.cluster()
	return c != nil && c.GetCondition(xpv2.TypeSynced).Status == corev1.ConditionTrue && c.Status.AtProvider.ClusterID != ""
}

// pkiStories follow what is said of the PKI of a cluster.
var pkiStories = []story{
	{
		name: "PKICorruptInTeardown",
		begin: func(w *world) {
			going(w)
			s := w.pki()
			w.backup = s.DeepCopy()
			s.Data[connect.PKISecretKey] = []byte("x")
			w.must(w.Update(w.t.Context(), s))
			w.letGo("w-1")
		},
		told: ofCluster(xpv2.TypeSynced), ends: clusterGone,
		ways: []follow{{words: "the Secret was not modified; restore it from a backup", do: func(w *world, _ string) { w.restoreSecret() }}},
	},
	{
		name: "PKIOfAnotherInTeardown",
		begin: func(w *world) {
			going(w)
			s := w.pki()
			w.backup = s.DeepCopy()
			s.Data[connect.PKISecretKey] = w.otherPKI()
			w.must(w.Update(w.t.Context(), s))
			w.letGo("w-1")
		},
		told: ofCluster(xpv2.TypeSynced), ends: clusterGone,
		ways: []follow{{words: "Restore the correct Secret from a backup", do: func(w *world, _ string) { w.restoreSecret() }}},
	},
	{
		name:  "PKICorrupt",
		begin: damaged(func(_ *world, s *corev1.Secret) { s.Data[connect.PKISecretKey] = []byte("x") }),
		told:  ofCluster(xpv2.TypeSynced), ends: well,
		ways: []follow{{words: "restore it from a backup", do: func(w *world, _ string) { w.restoreSecret() }}},
	},
	{
		name:  "PKIOfAnother",
		begin: damaged(func(w *world, s *corev1.Secret) { s.Data[connect.PKISecretKey] = w.otherPKI() }),
		told:  ofCluster(xpv2.TypeSynced), ends: well,
		ways: []follow{{words: "restore the correct PKI Secret from a backup", do: func(w *world, _ string) { w.restoreSecret() }}},
	},
	{
		name:  "PKIUnlabelled",
		begin: damaged(func(_ *world, s *corev1.Secret) { s.Labels = nil }),
		told:  ofCluster(xpv2.TypeSynced), ends: well,
		ways: []follow{
			{words: "If it is the PKI of this cluster, set the label", do: func(w *world, _ string) {
				s := w.pki()
				s.Labels = map[string]string{v1alpha1.LabelCluster: cluster}
				w.must(w.Update(w.t.Context(), s))
			}},
			{words: "Otherwise, rename the TalosCluster", do: func(w *world, _ string) {
				c := w.cluster()
				w.takeDown()
				w.create(&v1alpha1.TalosCluster{Namespace: namespace, Name: "prod-2", Spec: c.Spec})
			}, ends: func(w *world) bool {
				c := &v1alpha1.TalosCluster{}
				return w.get(c, "prod-2") && c.Status.AtProvider.ClusterID != ""
			}},
		},
	},
	{
		name: "PKIOfAnEarlierOne",
		begin: func(w *world) {
			w.grown(1, "cp-1")
			c := w.cluster()
			c.SetAnnotations(nil)
			w.restored(c)
		},
		told: ofCluster(xpv2.TypeSynced), ends: well,
		ways: []follow{
			{words: "To resume managing that cluster, set annotation", do: func(w *world, told string) { w.annotateAsTold(w.cluster(), told) }},
			{words: "To start a new cluster, delete the Secret and its finalizer",
				do: func(w *world, _ string) { w.lost(w.pki()) }, ends: synced},
		},
	},
	{
		name: "PKIGone",
		begin: func(w *world) {
			w.grown(1, "cp-1")
			w.backup = w.pki()
			w.lost(w.pki())
		},
		told: ofCluster(xpv2.TypeReady), ends: well,
		ways: []follow{
			{words: "Restore the Secret", do: func(w *world, _ string) { w.restored(w.backup) }},
			{words: "If this cluster never had a machine, delete this TalosCluster and create it again", do: func(w *world, _ string) {
				w.lost(w.machine("cp-1")) // It never had one.
				c := w.cluster()
				w.takeDown()
				w.await("the cluster is gone", clusterGone)
				w.create(&v1alpha1.TalosCluster{Namespace: namespace, Name: cluster, Spec: c.Spec})
			}, ends: synced},
		},
	},
	{
		name: "PKIGoneForMachines",
		begin: func(w *world) {
			w.grown(1, "cp-1")
			w.backup = w.pki()
			w.lost(w.pki())
		},
		told: syncedOf("cp-1"), ends: well,
		ways: []follow{{words: "if it was deleted, restore it from a backup", do: func(w *world, _ string) { w.restored(w.backup) }}},
	},
	{
		name: "PKIDeleted",
		begin: func(w *world) {
			w.grown(1, "cp-1")
			w.must(w.Delete(w.t.Context(), w.pki()))
		},
		told: ofCluster(xpv2.TypeReady), ends: func(w *world) bool { return well(w) && ofCluster(xpv2.TypeReady)(w) == "" },
		ways: []follow{{words: "Save its contents now. Then remove its finalizer, and create the Secret again with its labels",
			do: func(w *world, _ string) {
				s := w.pki()
				w.lost(s)
				w.must(w.Create(w.t.Context(), &corev1.Secret{
					Namespace: namespace, Name: s.GetName(), UID: "saved", Labels: s.GetLabels(), Data: s.Data,
				}))
			}}},
	},
}

// imported is a cluster whose PKI was imported.
func imported(then func(c *v1alpha1.TalosCluster, source *corev1.Secret)) func(w *world) {
	return func(w *world) {
		w.declareCluster(1)
		source := &corev1.Secret{
			Namespace: namespace, Name: "import", UID: "import",
			Data: maps.Clone(w.pki().Data),
		}
		w.lost(w.pki())
		w.must(w.Create(w.t.Context(), source))
		c := w.cluster()
		meta.RemoveAnnotations(c, meta.AnnotationKeyExternalName)
		c.Spec.ForProvider.SecretsRef = &v1alpha1.SecretsBundleReference{Name: "import"}
		w.must(w.Update(w.t.Context(), c))
		w.await("the PKI is imported", synced)
		w.backup = source.DeepCopy()
		c = w.cluster()
		then(c, source)
		w.must(w.Update(w.t.Context(), c))
		w.must(w.Update(w.t.Context(), source))
	}
}

// importStories follow what is said of where a PKI was imported from.
var importStories = []story{
	{
		name:  "SourceVanished",
		begin: imported(func(c *v1alpha1.TalosCluster, _ *corev1.Secret) { c.Spec.ForProvider.SecretsRef = nil }),
		told:  ofCluster(xpv2.TypeSynced), ends: synced,
		ways: []follow{{words: "Set secretsRef again", do: func(w *world, _ string) {
			w.editCluster(func(c *v1alpha1.TalosCluster) {
				c.Spec.ForProvider.SecretsRef = &v1alpha1.SecretsBundleReference{Name: "import"}
			})
		}}},
	},
	{
		name: "CredentialsSecretExists",
		begin: func(w *world) {
			w.grown(1, "cp-1")
			w.must(w.Create(w.t.Context(), &corev1.Secret{Namespace: namespace, Name: cluster + "-team-credentials"}))
			w.editCluster(func(c *v1alpha1.TalosCluster) {
				c.Spec.ForProvider.Credentials = []v1alpha1.LimitedCredentials{{Name: "team", TalosRoles: []string{"os:reader"}}}
			})
		},
		told: ofCluster(v1alpha1.TypeCredentialsPublished), ends: clusterHas(v1alpha1.TypeCredentialsPublished),
		ways: []follow{{words: "Use another name", do: func(w *world, _ string) {
			w.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Credentials[0].Name = "other" })
		}}},
	},
	{
		name:  "SourceChanged",
		begin: imported(func(_ *v1alpha1.TalosCluster, s *corev1.Secret) { s.Data[connect.PKISecretKey] = []byte("another") }),
		told:  ofCluster(xpv2.TypeSynced), ends: synced,
		ways: []follow{{words: "Restore the original bundle", do: func(w *world, _ string) {
			s := &corev1.Secret{}
			w.get(s, "import")
			s.Data = w.backup.(*corev1.Secret).Data
			w.must(w.Update(w.t.Context(), s))
		}}},
	},
}

// somebodyElses is a cluster that the provider knows by a talosconfig only.
func somebodyElses(w *world) {
	w.grown(1, "cp-1", "w-1")
	talosconfig, err := w.bundle.Talosconfig(cluster, []string{w.box("cp-1").Address}, time.Hour, w.clock.Now())
	w.must(err)
	w.must(w.Create(w.t.Context(), &corev1.Secret{
		Namespace: namespace, Name: "import", UID: "import",
		Data: map[string][]byte{"talosconfig": talosconfig, connect.PKISecretKey: w.pki().Data[connect.PKISecretKey]},
	}))
	config := &v1alpha1.ClusterProviderConfig{}
	w.must(w.Get(w.t.Context(), types.NamespacedName{Name: "default"}, config))
	config.Spec.Credentials.Source = xpv2.CredentialsSourceSecret
	config.Spec.Credentials.SecretRef = &xpv2.SecretKeySelector{
		Namespace: namespace, Name: "import", Key: "talosconfig",
	}
	w.must(w.Update(w.t.Context(), config))
	w.lost(w.pki())
	c := w.cluster()
	c.SetAnnotations(nil)
	w.restored(c)
	w.remove("w-1")
}

// somebodyElsesStories follow what is said where the provider has a talosconfig and no PKI.
var somebodyElsesStories = []story{{
	name: "NoPKI", begin: somebodyElses, told: removalOf("w-1"), ends: gone("w-1"),
	ways: []follow{{words: "import it with spec.forProvider.secretsRef", do: func(w *world, _ string) {
		w.editCluster(func(c *v1alpha1.TalosCluster) {
			c.Spec.ForProvider.SecretsRef = &v1alpha1.SecretsBundleReference{Name: "import"}
		})
	}}},
}}

const holding = v1alpha1.AnnotationHoldPrefix + "storage"

func (w *world) letGo(name string) {
	w.editMachine(name, func(m *v1alpha1.TalosMachine) { delete(m.Annotations, holding) })
}

// going is a cluster that is being taken down, and whose worker somebody holds.
func going(w *world) {
	w.grown(1, "cp-1", "w-1")
	w.annotate("w-1", holding, "copying data")
	w.takeDown()
}

// teardownStories follow what is said while a whole cluster goes.
var teardownStories = []story{
	{
		name:  "ClusterWaits",
		begin: going,
		told:  ofCluster(v1alpha1.TypeRemoval), ends: clusterGone,
		ways: []follow{
			{words: "Waiting until these machines are torn down", do: func(w *world, _ string) { w.letGo("w-1") }},
			{words: "To orphan a machine, remove Delete from its spec.managementPolicies and delete it",
				do: func(w *world, _ string) { w.orphan("w-1") }},
		},
	},
	{
		name:  "WorkersFirst",
		begin: going,
		told:  removalOf("cp-1"), ends: clusterGone,
		ways: []follow{{words: "Waiting until the workers are removed: w-1", do: func(w *world, _ string) { w.letGo("w-1") }}},
	},
	{
		name: "TeardownWithoutPKI",
		begin: func(w *world) {
			going(w)
			w.backup = w.pki()
			w.lost(w.pki())
		},
		told: ofCluster(v1alpha1.TypeRemoval), ends: clusterGone,
		ways: []follow{
			{words: "Restore the PKI Secret from a backup", do: func(w *world, _ string) { w.restored(w.backup); w.letGo("w-1") }},
			{words: "to orphan these machines, remove Delete from spec.managementPolicies of TalosCluster prod",
				do: func(w *world, _ string) {
					w.editCluster(func(c *v1alpha1.TalosCluster) { leaveAlone(c) })
				}},
		},
	},
	{
		name: "TeardownWithLearner",
		begin: func(w *world) {
			w.grown(1, "cp-1")
			w.add("cp-2")
			w.box("cp-2").NeverPromoted = true
			w.await("cp-2 is a learner", func(w *world) bool { return len(w.Members) == 2 })
			w.annotate("cp-2", holding, "copying data")
			w.takeDown()
		},
		told: removalOf("cp-1"), ends: clusterGone,
		ways: []follow{
			{words: "Resumes automatically when no other control plane is an etcd member",
				do: func(w *world, _ string) { w.letGo("cp-2") }},
			{words: "If a machine remains a learner, remove its member: talosctl etcd remove-member",
				do: func(w *world, _ string) {
					w.etcdRemoveMember(w.memberOf("cp-2"))
					w.letGo("cp-2")
				}},
		},
	},
	{
		name:  "NamespaceGoes",
		begin: worker(func(w *world) { w.terminating = true }),
		told:  removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{{words: "Save the Secret with the cluster PKI first. Then remove Delete from spec.managementPolicies",
			do: func(w *world, _ string) {
				w.orphan("w-1")
			}}},
	},
	{
		name: "NamespaceGoesLate",
		begin: func(w *world) {
			worker(func(w *world) { w.box("w-1").SurvivesReset = true })(w)
			w.await("w-1 is being reset", func(w *world) bool { return w.box("w-1").Boots > 0 })
			w.terminating = true
			w.must(w.Delete(w.t.Context(), w.lease()))
		},
		told: removalOf("w-1"), ends: gone("w-1"),
		ways: []follow{{words: "If its removal was past the point of no return, also accept that the disk is not wiped: set the annotation",
			do: func(w *world, told string) {
				w.orphan("w-1")
				w.accept(told)
			}}},
	},
}

// etcdStories follow what a cluster says of the members of its etcd.
var etcdStories = []story{{
	name: "NeverStarted",
	begin: func(w *world) {
		w.grown(3, three...)
		w.AddLearner("", "192.0.2.77")
	},
	told: ofCluster(v1alpha1.TypeEtcdHealthy), ends: func(w *world) bool {
		return w.cluster().GetCondition(v1alpha1.TypeEtcdHealthy).Status == corev1.ConditionTrue
	},
	ways: []follow{{words: "If this lasts longer than ten minutes, remove it with: talosctl -n", do: func(w *world, told string) {
		w.etcdRemoveMember(toldMember.FindStringSubmatch(told)[1])
	}}},
}}
