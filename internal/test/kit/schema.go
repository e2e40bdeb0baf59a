package kit

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"github.com/crossplane/crossplane-runtime/v2/pkg/xcrd"
	xpv1 "github.com/crossplane/crossplane/apis/v2/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	extv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/defaulting"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	"k8s.io/apimachinery/pkg/util/json" // It keeps integers.
	"sigs.k8s.io/yaml"
)

// What an API server lets one rule cost, and all rules of an object.
const (
	ruleCost   = 1_000_000
	objectCost = 10_000_000
)

// definitions of the kinds that people write, by kind.
var definitions = map[string][]string{
	"ClusterProviderConfig": {"package", "crds", "ichor.maesh.dev_clusterproviderconfigs.yaml"},
	"ProviderConfig":        {"package", "crds", "ichor.maesh.dev_providerconfigs.yaml"},
	"TalosInventory":        {"package", "crds", "ichor.maesh.dev_talosinventories.yaml"},
	"TalosMachineClass":     {"package", "crds", "ichor.maesh.dev_talosmachineclasses.yaml"},
	"TalosOperation":        {"package", "crds", "ichor.maesh.dev_talosoperations.yaml"},
	"TalosTopologyClaim":    {"package", "configuration", "xtalostopology", "definition.yaml"},
	"TalosCluster":          {"package", "crds", "ichor.maesh.dev_talosclusters.yaml"},
	"TalosMachine":          {"package", "crds", "ichor.maesh.dev_talosmachines.yaml"},
	"TalosTopology":         {"package", "configuration", "talostopology", "definition.yaml"},
}

// CheckSchemas holds YAML documents of our kinds against their schemas and rules, as an API server does, but without one.
func CheckSchemas(t *testing.T, documents []byte) {
	t.Helper()
	for document := range bytes.SplitSeq(documents, []byte("\n---\n")) {
		object := map[string]any{}
		data, err := yaml.YAMLToJSON(document)
		if err := errors.Join(err, json.Unmarshal(data, &object)); err != nil {
			t.Fatal(err)
		}
		kind, _ := object["kind"].(string)
		crd, err := definition(kind)
		if err != nil {
			t.Fatalf("cannot read the definition of %q: %v", kind, err)
		}
		of := &apiextensions.CustomResourceValidation{}
		if err := extv1.Convert_v1_CustomResourceValidation_To_apiextensions_CustomResourceValidation(
			crd.Spec.Versions[0].Schema,
			of,
			nil,
		); err != nil {
			t.Fatal(err)
		}
		structural, err := schema.NewStructural(of.OpenAPIV3Schema)
		if err != nil {
			t.Fatal(err)
		}
		validator, _, err := validation.NewSchemaValidator(of.OpenAPIV3Schema)
		if err != nil {
			t.Fatal(err)
		}
		defaulting.Default(object, structural)
		problems := validation.ValidateCustomResource(nil, object, validator)
		rules, _ := cel.NewValidator(structural, true, ruleCost).
			Validate(t.Context(), nil, structural, object, nil, objectCost)
		for _, p := range append(problems, rules...) {
			t.Errorf("%s is refused: %v", kind, p)
		}
	}
}

// definition of a kind. Crossplane makes that of a topology from its XRD.
func definition(kind string) (*extv1.CustomResourceDefinition, error) {
	at := definitions[kind]
	data, err := os.ReadFile(Path(at...))
	if err != nil {
		return nil, err
	}
	crd, xrd := &extv1.CustomResourceDefinition{}, &xpv1.CompositeResourceDefinition{}
	if err := errors.Join(yaml.Unmarshal(data, crd), yaml.Unmarshal(data, xrd)); err != nil {
		return nil, err
	}
	if crd.Kind == "CustomResourceDefinition" {
		return crd, nil
	}
	if xrd.OffersClaim() {
		return xcrd.ForCompositeResourceClaim(xrd)
	}
	return xcrd.ForCompositeResource(xrd)
}
