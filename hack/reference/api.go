package main

import (
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	extv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"
)

// A definition contains the fields that CRDs and XRDs have in common.
type definition struct {
	Spec extv1.CustomResourceDefinitionSpec `json:"spec"`
}

// writeAPI documents every field of the CRDs and of the TalosTopology XRD.
func writeAPI(w io.Writer) error {
	crds, err := filepath.Glob("package/crds/*.yaml")
	if err != nil {
		return err
	}
	var kinds []extv1.CustomResourceDefinitionSpec
	for _, name := range append([]string{"package/configuration/talostopology/definition.yaml"}, crds...) {
		data, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		var d definition
		if err := yaml.Unmarshal(data, &d); err != nil {
			return fmt.Errorf("cannot parse %s: %w", name, err)
		}
		kinds = append(kinds, d.Spec)
	}
	fmt.Fprint(w, "# API reference\n\n`kubectl explain` shows the same descriptions. "+
		"XTalosTopology and TalosTopologyClaim have the same fields as TalosTopology.\n\n")
	for _, k := range kinds {
		fmt.Fprintf(w, "- [%s](#%s)\n", k.Names.Kind, strings.ToLower(k.Names.Kind))
	}
	for _, k := range kinds {
		fmt.Fprintf(w, "\n## %s\n", k.Names.Kind)
		for _, v := range k.Versions {
			schema := *v.Schema.OpenAPIV3Schema
			fmt.Fprintf(w, "\nAPI version: `%s/%s`. Scope: %s.\n\n%s\n\n", k.Group, v.Name, k.Scope, tableCell(schema.Description))
			fmt.Fprint(w, "| Field | Type | Constraints | Description |\n|---|---|---|---|\n")
			for _, common := range []string{"apiVersion", "kind", "metadata"} {
				delete(schema.Properties, common)
			}
			writeFields(w, "", schema)
		}
	}
	return nil
}

// writeFields writes one table row for each field of an object, followed by the rows of its nested fields.
func writeFields(w io.Writer, prefix string, object extv1.JSONSchemaProps) {
	for _, name := range slices.Sorted(maps.Keys(object.Properties)) {
		field := object.Properties[name]
		fmt.Fprintf(w, "| `%s%s` | %s | %s | %s |\n", prefix, name, typeName(field),
			tableCell(constraints(field, slices.Contains(object.Required, name))), tableCell(field.Description))
		switch {
		case name == "conditions": // conditions.md documents these.
		case field.Items != nil:
			writeFields(w, prefix+name+"[].", *field.Items.Schema)
		case isMap(field):
			writeFields(w, prefix+name+".<key>.", *field.AdditionalProperties.Schema)
		default:
			writeFields(w, prefix+name+".", field)
		}
	}
}

func isMap(field extv1.JSONSchemaProps) bool {
	return field.AdditionalProperties != nil && field.AdditionalProperties.Schema != nil
}

func typeName(field extv1.JSONSchemaProps) string {
	switch {
	case field.XIntOrString:
		return "integer or string"
	case field.Items != nil:
		return "list of " + typeName(*field.Items.Schema)
	case isMap(field):
		return "map of " + typeName(*field.AdditionalProperties.Schema)
	}
	return field.Type
}

func constraints(field extv1.JSONSchemaProps, required bool) string {
	var out []string
	if required {
		out = append(out, "Required.")
	}
	var values []string
	for _, v := range field.Enum {
		values = append(values, "`"+strings.Trim(string(v.Raw), `"`)+"`")
	}
	if len(values) > 0 {
		out = append(out, "One of "+strings.Join(values, ", ")+".")
	}
	if field.Minimum != nil {
		out = append(out, fmt.Sprintf("Minimum: %g.", *field.Minimum))
	}
	if field.Maximum != nil {
		out = append(out, fmt.Sprintf("Maximum: %g.", *field.Maximum))
	}
	if field.Default != nil {
		out = append(out, "Default: `"+strings.Trim(string(field.Default.Raw), `"`)+"`.")
	}
	return strings.Join(out, " ")
}
