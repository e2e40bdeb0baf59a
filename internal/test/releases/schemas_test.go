package releases

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	extv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// describeSchemas returns one line for each promise that the schemas make to a client.
func describeSchemas(t *testing.T, dir string) []string {
	t.Helper()
	var lines []string
	for name, s := range loadSchemas(t, dir) {
		lines = append(append(lines, name+": "+s.Title), describeField(name, s)...)
	}
	return lines
}

// loadSchemas returns the schema of each version of each CRD and XRD. The title of a schema has its kind and scope.
func loadSchemas(t *testing.T, dir string) map[string]*extv1.JSONSchemaProps {
	t.Helper()
	all := map[string]*extv1.JSONSchemaProps{}
	for _, file := range glob(t, dir, "package/crds/*.yaml", "package/configuration/*/definition.yaml") {
		crd := &extv1.CustomResourceDefinition{} // An XRD has the same fields for names, versions and schemas.
		must(t, yaml.Unmarshal(readFile(t, file), crd))
		for _, v := range crd.Spec.Versions {
			s := v.Schema.OpenAPIV3Schema
			s.Title = fmt.Sprintf("group %s, kind %s, scope %s, served %t", crd.Spec.Group, crd.Spec.Names.Kind, crd.Spec.Scope, v.Served)
			delete(s.Properties, "metadata") // Kubernetes defines it.
			all[crd.Spec.Names.Plural+"/"+v.Name] = s
		}
	}
	return all
}

func describeField(path string, s *extv1.JSONSchemaProps) []string {
	lines := []string{path + ": type " + s.Type}
	if s.XIntOrString {
		lines = []string{path + ": type integer", path + ": type string"}
	}
	if s.Default != nil {
		lines = append(lines, path+": default "+string(s.Default.Raw))
	}
	for suffix, child := range children(s) {
		if name, isField := strings.CutPrefix(suffix, "."); isField && !slices.Contains(s.Required, name) {
			lines = append(lines, path+suffix+": optional")
		}
		lines = append(lines, describeField(path+suffix, child)...)
	}
	return lines
}

// checkExamples validates the examples of the release with the current schemas.
func checkExamples(t *testing.T, old string) {
	checked := 0
	for _, file := range glob(t, old, "examples/*/*.yaml") {
		for document := range bytes.SplitSeq(readFile(t, file), []byte("\n---\n")) {
			kind := metav1.TypeMeta{}
			must(t, yaml.Unmarshal(document, &kind))
			if group := kind.GroupVersionKind().Group; group == v1alpha1.Group || group == "topology."+v1alpha1.Group {
				kit.CheckSchemas(t, document)
				checked++
			}
		}
	}
	if checked == 0 {
		t.Error("the release has no examples")
	}
}
