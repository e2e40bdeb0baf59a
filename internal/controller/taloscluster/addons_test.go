package taloscluster

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	testclock "k8s.io/utils/clock/testing"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/addon"
	"github.com/maesh/provider-ichor/internal/controller/wiring"
	"github.com/maesh/provider-ichor/internal/kube/requeue"
)

// workloadClients reach a cluster that serves no custom kind.
type workloadClients struct {
	wiring.Clients

	kube *fake.Clientset
}

func (c workloadClients) Kubernetes() (kubernetes.Interface, error) { return c.kube, nil }
func (workloadClients) Objects() (dynamic.Interface, error) {
	return struct{ dynamic.Interface }{}, nil
}

// TestAddonsJob follows one cluster. Its only add-on has a kind that the cluster lacks, so it finishes only through the record.
func TestAddonsJob(t *testing.T) {
	c, clock, workload := importedCluster(), testclock.NewFakeClock(testNow), fake.NewClientset()
	c.Spec.ForProvider.Addons = []v1alpha1.Addon{{Name: "cni", SecretRef: &v1alpha1.AddonSource{Name: "cni"}}}
	api, isDown := newAPI(t), true
	workload.Resources = []*metav1.APIResourceList{{GroupVersion: "v1", APIResources: []metav1.APIResource{{Name: "pods", Kind: "Pod"}}}}
	workload.PrependReactor("*", "*", func(clienttesting.Action) (bool, runtime.Object, error) {
		return isDown, nil, errors.New("connection refused")
	})
	job := newAddonsJob(external{uncached: api, clock: clock, record: &events{}, hints: requeue.NewHints(15 * time.Second)},
		func(context.Context, *v1alpha1.TalosCluster, bool) (wiring.Clients, error) {
			return workloadClients{kube: workload}, nil
		})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	source := secret("cni", "a.yaml", []byte("{apiVersion: example.org/v1, kind: Widget, metadata: {name: a}}"))
	record := &corev1.ConfigMap{Namespace: metav1.NamespaceSystem, Name: addon.RecordName, Data: map[string]string{"cni": "Finished"}}
	for _, step := range []struct {
		name string
		do   func()
		want string
	}{
		{"a new cluster", func() {}, "AddonPending [Pending] 0s"},
		{"the bootstrap", func() { annotated(v1alpha1.AnnotationBootstrapped, "uuid")(c) }, "AddonPending [Pending] 250ms"},
		{"a slow start", func() { clock.Step(startupWindow) }, "AddonPending [Pending] 0s"},
		{"an observed cluster", func() {
			isDown, c.Spec.ManagementPolicies = false, xpv2.ManagementPolicies{xpv2.ManagementActionObserve}
		}, "AddonPending [Pending] 0s"},
		{"a managed cluster", func() {
			c.Spec.ManagementPolicies = xpv2.ManagementPolicies{xpv2.ManagementActionAll}
		}, "AddonSourceMissing [Installing] 1s"},
		{"a source", func() { clock.Step(time.Hour); must(api.Create(t.Context(), source)) }, "AddonInstalling [Installing] 1s"},
		{"a long wait", func() { clock.Step(addonPatience) }, "AddonNotReady [Installing] 15s"},
		{"a record without a source", func() {
			must(errors.Join(workload.Tracker().Add(record), api.Delete(t.Context(), source)))
		}, "AddonsFinished [Finished] 0s"},
		{"an outage", func() { isDown = true }, "AddonsFinished [Finished] 0s"},
		{"a restore of older data", func() {
			isDown = false
			must(workload.CoreV1().ConfigMaps(record.Namespace).Delete(t.Context(), record.Name, metav1.DeleteOptions{}))
		}, "AddonSourceMissing [Installing] 1s"},
		{"the removal of the entry", func() { isDown, c.Spec.ForProvider.Addons = true, nil }, "AddonsFinished [] 0s"},
	} {
		step.do()
		after, err := job.run(t.Context(), c)
		var states []v1alpha1.AddonState
		for _, o := range c.Status.AtProvider.Addons {
			states = append(states, o.State)
		}
		condition := c.GetCondition(v1alpha1.TypeAddonsReady)
		if got := fmt.Sprint(condition.Reason, " ", states, " ", after); got != step.want || err != nil {
			t.Fatalf("after %s: got %s (%s, error %v), want %s", step.name, got, condition.Message, err, step.want)
		}
	}
}
