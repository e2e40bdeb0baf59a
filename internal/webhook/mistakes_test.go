package webhook

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	admissionv1 "k8s.io/api/admission/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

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
		running, reader := before.Previous(key), fake.NewClientBuilder().WithScheme(api.Scheme())
		if running.Cluster != nil {
			reader.WithObjects(running.Cluster.DeepCopy())
		}
		response := (&topologyValidator{configs: validation.New(nil), reader: reader.Build()}).Handle(t.Context(), request)
		diff, err := after.Compare(t.Context(), key, running)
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
