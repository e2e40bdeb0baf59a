package webhook

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	admissionv1 "k8s.io/api/admission/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/preview"
	"github.com/maesh/provider-ichor/internal/validation"
)

const plainTopology = `apiVersion: topology.ichor.maesh.dev/v1alpha1
kind: TalosTopology
metadata: {name: edge, namespace: metal}
spec:
  endpoint: https://198.51.100.5:6443
  versions: {talos: v1.13.9, kubernetes: v1.35.4}
  controlPlanes: {count: 1, install: {disk: /dev/vda}, machines: [{name: a, address: 198.51.100.6, approved: true}]}
  pools: [{name: apps, install: {disk: /dev/vda}, machines: [{name: b, address: 198.51.100.7, approved: true}]}]
`

// TestAdmissionAgreesWithDiff checks that both give the result in testdata/mistakes.txt. The input is merged into the spec of
// plainTopology. With the command change, the part before a line === describes the running cluster.
func TestAdmissionAgreesWithDiff(t *testing.T) {
	key := client.ObjectKey{Namespace: "metal", Name: "edge"}
	datadriven.RunTest(t, "testdata/mistakes.txt", func(t *testing.T, d *datadriven.TestData) string {
		parts := strings.Split("{}\n===\n"+d.Input, "\n===\n")
		request, before, after := admission.Request{}, &preview.Files{}, &preview.Files{}
		request.Operation, request.Object.Raw = admissionv1.Create, topologyWith(t, parts[len(parts)-1])
		err := after.Load(t.Context(), "edge.yaml", bytes.NewReader(request.Object.Raw))
		if d.Cmd == "change" {
			request.Operation, request.OldObject.Raw = admissionv1.Update, topologyWith(t, parts[len(parts)-2])
			err = errors.Join(err, before.Load(t.Context(), "before.yaml", bytes.NewReader(request.OldObject.Raw)))
		}
		if err != nil {
			t.Fatalf("%s: %v", d.Pos, err)
		}
		running, reader := before.Previous(key), fake.NewClientBuilder().WithScheme(api.Scheme()).WithObjects(&corev1.Secret{
			Namespace: key.Namespace, Name: "keys", Data: map[string][]byte{"patch": nil},
		})
		if running.Cluster != nil {
			reader.WithObjects(running.Cluster.DeepCopy())
		}
		response := (&topologyValidator{configs: validation.New(nil), reader: reader.Build()}).Handle(t.Context(), request)
		diff, err := after.Compare(t.Context(), key, running)
		comparePlainObjects(t, d.Pos, before.Previous(key), after.Previous(key))
		switch {
		case response.Allowed != (err == nil), err != nil && !strings.HasSuffix(err.Error(), response.Result.Message):
			t.Errorf("%s: admission reports %q, and diff reports %v", d.Pos, response.Result.Message, err)
		case !slices.Equal(response.Warnings, diff.Warnings):
			t.Errorf("%s: admission warns of %q, and diff of %q", d.Pos, response.Warnings, diff.Warnings)
		case err != nil:
			return err.Error()
		}
		return strings.Join(append([]string{"admitted"}, diff.Warnings...), "\nwarning: ")
	})
}

func topologyWith(t *testing.T, changes string) []byte {
	t.Helper()
	data, err := json.Marshal(merged(runtime.DeepCopyJSON(expand(t, plainTopology)), map[string]any{"spec": expand(t, changes)}))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// comparePlainObjects applies the objects that a topology composes as if a user had written them, first the TalosCluster. Admission and
// diff must agree on whether they are refused, and diff must have no rule that admission has not named.
func comparePlainObjects(t *testing.T, pos string, before, after preview.ClusterObjects) {
	t.Helper()
	server, files := fake.NewClientBuilder().WithScheme(api.Scheme()).Build(), &preview.Files{}
	for _, o := range plainObjects(before) {
		if err := server.Create(t.Context(), o); err != nil {
			t.Fatalf("%s: %v", pos, err)
		}
	}
	configs := validation.New(nil)
	var warnings []string
	var refusal error
	if after.Cluster.Status = (v1alpha1.TalosClusterStatus{}); before.Cluster != nil {
		after.Cluster.Status = before.Cluster.Status
	}
	for _, o := range plainObjects(after) {
		data, err := json.Marshal(o)
		if err = cmp.Or(err, files.Load(t.Context(), o.GetName(), bytes.NewReader(data))); err != nil {
			t.Fatalf("%s: %v", pos, err)
		}
		found, err := applyPlain(t.Context(), configs, server, before, o)
		warnings, refusal = append(warnings, found...), cmp.Or(refusal, err)
	}
	diff, err := files.Compare(t.Context(), client.ObjectKeyFromObject(after.Cluster), before)
	if (err == nil) != (refusal == nil) {
		t.Errorf("%s: without a topology, admission reports %v, and diff reports %v", pos, refusal, err)
	}
	for _, w := range diff.Warnings {
		rule, _, _ := strings.Cut(w, ":")
		if refusal == nil && !slices.ContainsFunc(warnings, func(o string) bool { return strings.HasPrefix(o, rule) }) {
			t.Errorf("%s: without a topology, only diff warns of %q", pos, w)
		}
	}
}

// plainObjects returns the TalosCluster and its TalosMachines, and removes the labels of their topology.
func plainObjects(d preview.ClusterObjects) []client.Object {
	if d.Cluster == nil {
		return nil
	}
	d.Cluster.SetGroupVersionKind(v1alpha1.SchemeGroupVersion.WithKind(v1alpha1.TalosClusterKind))
	d.Cluster.SetLabels(nil)
	all := []client.Object{d.Cluster}
	for _, name := range slices.Sorted(maps.Keys(d.Machines)) {
		d.Machines[name].SetGroupVersionKind(v1alpha1.SchemeGroupVersion.WithKind(v1alpha1.TalosMachineKind))
		d.Machines[name].SetLabels(nil)
		all = append(all, d.Machines[name])
	}
	return all
}

// applyPlain validates an object and stores it.
func applyPlain(
	ctx context.Context, configs *validation.Validator, server client.Client, before preview.ClusterObjects, o client.Object,
) (warnings []string, err error) {
	switch o := o.(type) {
	case *v1alpha1.TalosCluster:
		warnings, err = (&clusterValidator{configs: configs, reader: server}).validate(ctx, before.Cluster, o)
	case *v1alpha1.TalosMachine:
		v := &machineValidator{configs: configs, reader: server}
		warnings, err = v.validateConfig(ctx, before.Machines[o.GetName()], o)
	}
	return warnings, errors.Join(err, client.IgnoreNotFound(server.Delete(ctx, o)), server.Create(ctx, o))
}
