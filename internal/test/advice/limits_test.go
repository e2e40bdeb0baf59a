package advice

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	admissionv1 "k8s.io/api/admission/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/act"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// submitPool asks the webhook about a topology with 500 workers that share one patch.
func (w *world) submitPool(patch v1alpha1.ConfigPatch) {
	w.t.Helper()
	pool := topologyv1.Pool{Name: "pool", Settings: settings(), From: &topologyv1.Source{Inventory: "rack"}, Replicas: new(500)}
	pool.ConfigPatches = []v1alpha1.ConfigPatch{patch}
	w.submitTopology(pool)
}

// submitTopology asks the webhook about a topology with one pool.
func (w *world) submitTopology(pool topologyv1.Pool) {
	w.t.Helper()
	w.submitSpec(topologyv1.TalosTopologySpec{
		Endpoint: "https://192.0.2.100:6443", Versions: v1alpha1.ClusterVersions{Talos: talosVersion, Kubernetes: kubernetesVersion},
		Pools: []topologyv1.Pool{pool},
	})
}

func (w *world) submitSpec(spec topologyv1.TalosTopologySpec) {
	w.t.Helper()
	data, err := json.Marshal(topologyv1.TalosTopology{Namespace: namespace, Name: cluster, Spec: spec})
	w.must(err)
	w.refused = ""
	request := &admissionv1.AdmissionRequest{UID: "request", Operation: admissionv1.Create, Object: runtime.RawExtension{Raw: data}}
	if err := w.review("/validate-topology", request); err != nil {
		w.refused = err.Error()
	}
}

// serveS3 returns the URL of a loopback server that rejects every request with this S3 error code.
func (w *world) serveS3(code string) string {
	server := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
		rw.Header().Set("X-Minio-Error-Code", code)
		rw.WriteHeader(http.StatusForbidden)
	}))
	w.t.Cleanup(server.Close)
	return server.URL
}

// memoryStory occupies the pool for large configurations, which all worlds share. No other story may use such a configuration.
func memoryStory() story {
	var release func()
	return story{
		name: "NoMemory",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			copies := "[" + strings.Repeat(`{"op":"copy","from":"/version","path":"/version"},`, 7) +
				`{"op":"add","path":"/machine/sysctls","value":{"vm.swappiness":"7"}}]`
			w.editMachine("w-1", func(m *v1alpha1.TalosMachine) {
				m.Spec.ForProvider.ConfigPatches = []v1alpha1.ConfigPatch{{Inline: copies}}
			})
			const largest = machineconfig.Cost(math.MaxInt64)
			release, _ = largest.Pool().Reserve(w.t.Context(), "other", int64(largest))
		},
		told: condition("w-1", v1alpha1.TypeConfigApplied), ends: applied("w-1"),
		ways: []follow{{words: "Resumes automatically", do: func(w *world, _ string) {
			defer release()
			if compared := w.machine("w-1").Status.AtProvider.Config.ClusterGeneration; compared != 0 {
				w.t.Errorf("a machine that waits for memory counts as compared with generation %d", compared)
			}
		}}},
	}
}

var limitStories = []story{
	memoryStory(),
	{
		name: "LeaveWithoutCapacity",
		begin: func(w *world) {
			w.grown(3, "cp-1", "cp-2", "cp-3")
			block := func(ctx context.Context) error { <-ctx.Done(); return nil }
			for _, b := range w.backgrounds {
				w.t.Cleanup(b.Stop)
				for key := "slow"; b.Go(act.Owner{Namespace: namespace, Operation: "slow"}, key, act.Call{With: key}, block); {
					key += "er"
				}
			}
			w.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.ControlPlane.Count = 1 })
			w.remove("cp-3")
		},
		told: removalOf("cp-3"), ends: gone("cp-3"),
		ways: []follow{{words: "Resumes automatically when one of these calls ends", do: func(w *world, _ string) {
			if m := w.machine("cp-3"); m.Status.AtProvider.Removal.Irreversible || m.GetCondition(xpv2.TypeSynced).Status == corev1.ConditionFalse {
				w.t.Errorf("a wait for capacity is irreversible or an error: %+v", m.Status.Conditions)
			}
			for _, b := range w.backgrounds {
				b.CancelOperation(namespace, "slow")
			}
		}}},
	},
	{
		name: "TopologyTooLarge",
		begin: func(w *world) {
			w.submitPool(v1alpha1.ConfigPatch{Inline: fmt.Sprintf("machine: {env: {A: %s}}", strings.Repeat("x", 8<<10))})
		},
		told: refusal, ends: func(w *world) bool { return w.refused == "" },
		ways: []follow{{words: "Put large patches into a ConfigMap or a Secret, and use configMapKeyRef", do: func(w *world, _ string) {
			w.submitPool(v1alpha1.ConfigPatch{ConfigMapKeyRef: &v1alpha1.ConfigMapKeySelector{Name: "patches", Key: "pool"}})
		}}, {words: "or secretKeyRef", do: func(w *world, _ string) {
			w.submitPool(v1alpha1.ConfigPatch{SecretKeyRef: &xpv2.LocalSecretKeySelector{
				Name: "patches", Key: "pool",
			}})
		}}},
	},
	{
		name: "SnapshotEndpointNotAllowed",
		begin: func(w *world) {
			w.grown(1, "cp-1", "w-1")
			own := metav1.ObjectMeta{Namespace: namespace, Name: "own"}
			w.must(w.Create(w.t.Context(), &corev1.Secret{ObjectMeta: own, Data: map[string][]byte{"accesskey": {'a'}, "secretkey": {'s'}}}))
			w.must(w.Create(w.t.Context(), &v1alpha1.ProviderConfig{ObjectMeta: own, Spec: v1alpha1.ProviderConfigSpec{
				Credentials: v1alpha1.ProviderCredentials{Source: xpv2.CredentialsSourceNone},
				Snapshots: &v1alpha1.SnapshotStore{S3: &v1alpha1.SnapshotBucket{
					Endpoint: w.serveS3("OtherService"), Bucket: "etcd", SecretRef: xpv2.SecretReference{Name: own.Name},
				}},
			}}))
			w.must(w.Create(w.t.Context(), &v1alpha1.ClusterProviderConfig{
				Name: "policy",
				Spec: v1alpha1.ClusterProviderConfigSpec{
					SnapshotPolicy: &v1alpha1.SnapshotPolicy{Endpoints: []string{w.serveS3("AllowedService")}},
				},
			}))
			w.editCluster(func(c *v1alpha1.TalosCluster) {
				c.SetProviderConfigReference(&xpv2.ProviderConfigReference{Kind: v1alpha1.ProviderConfigKind, Name: own.Name})
			})
			w.operate("nightly", v1alpha1.OperationSnapshot, func(s *v1alpha1.TalosOperationSpec) { s.Targets = v1alpha1.OperationTargets{} })
		},
		told: saidBy("nightly"),
		// The step has helped once the provider talks to the allowed service.
		ends: func(w *world) bool { return strings.Contains(saidBy("nightly")(w), "AllowedService") },
		ways: []follow{{words: "Set spec.snapshots.s3.endpoint to one of", do: func(w *world, told string) {
			config := &v1alpha1.ProviderConfig{}
			w.get(config, "own")
			config.Spec.Snapshots.S3.Endpoint = regexp.MustCompile(`\["(.*?)"`).FindStringSubmatch(told)[1]
			config.Generation++
			w.must(w.Update(w.t.Context(), config))
		}}},
	},
}
