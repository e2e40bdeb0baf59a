package main

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/xcrd"
	xpv1 "github.com/crossplane/crossplane/apis/v2/apiextensions/v1"
	extv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/yaml"
)

// writeSchemas writes one JSON schema for each kind and version, named like taloscluster_v1alpha1.json.
func writeSchemas(root, dir string) error {
	crds, err := readObjects[extv1.CustomResourceDefinition](root, "package/crds/*.yaml")
	if err != nil {
		return err
	}
	composites, err := readCompositeCRDs(root)
	if err != nil {
		return err
	}
	for _, crd := range append(crds, composites...) {
		for _, v := range crd.Spec.Versions {
			schema := toDocumentSchema(*v.Schema.OpenAPIV3Schema, crd.Spec.Group+"/"+v.Name, crd.Spec.Names.Kind)
			text, err := json.MarshalIndent(schema, "", "  ")
			if err != nil {
				return fmt.Errorf("cannot encode the schema of %s: %w", crd.Spec.Names.Kind, err)
			}
			name := strings.ToLower(crd.Spec.Names.Kind) + "_" + v.Name + ".json"
			if err := os.WriteFile(filepath.Join(dir, name), append(text, '\n'), 0o644); err != nil {
				return fmt.Errorf("cannot write a schema: %w", err)
			}
		}
	}
	return nil
}

// readCompositeCRDs returns the CRDs that Crossplane generates from the XRDs. They include the fields that Crossplane adds.
func readCompositeCRDs(root string) ([]*extv1.CustomResourceDefinition, error) {
	// Crossplane also reads v2 XRDs with the v1 type.
	xrds, err := readObjects[xpv1.CompositeResourceDefinition](root, "package/configuration/*/definition.yaml")
	if err != nil {
		return nil, err
	}
	var crds []*extv1.CustomResourceDefinition
	for _, xrd := range xrds {
		crd, err := xcrd.ForCompositeResource(xrd)
		if err != nil {
			return nil, fmt.Errorf("cannot generate the CRD of %s: %w", xrd.Name, err)
		}
		crds = append(crds, crd)
		if xrd.Spec.ClaimNames == nil {
			continue
		}
		if crd, err = xcrd.ForCompositeResourceClaim(xrd); err != nil {
			return nil, fmt.Errorf("cannot generate the claim CRD of %s: %w", xrd.Name, err)
		}
		crds = append(crds, crd)
	}
	return crds, nil
}

func readObjects[T any](root, pattern string) ([]*T, error) {
	source := os.DirFS(root)
	files, err := fs.Glob(source, pattern)
	if err != nil || len(files) == 0 {
		return nil, fmt.Errorf("cannot find the definitions %s", pattern)
	}
	objects := make([]*T, len(files))
	for i, file := range files {
		text, err := fs.ReadFile(source, file)
		if err != nil {
			return nil, fmt.Errorf("cannot read a definition: %w", err)
		}
		if err := yaml.Unmarshal(text, &objects[i]); err != nil {
			return nil, fmt.Errorf("cannot parse %s: %w", file, err)
		}
	}
	return objects, nil
}

// toDocumentSchema returns the JSON schema of a whole manifest. CRD schemas are based on JSON Schema draft 4.
func toDocumentSchema(s extv1.JSONSchemaProps, apiVersion, kind string) extv1.JSONSchemaProps {
	s = toJSONSchema(s)
	s.Schema, s.Title = "http://json-schema.org/draft-04/schema#", kind
	for field, value := range map[string]string{"apiVersion": apiVersion, "kind": kind} {
		s.Properties[field] = extv1.JSONSchemaProps{Type: "string", Enum: []extv1.JSON{{Raw: []byte(`"` + value + `"`)}}}
	}
	// A CRD lists only the metadata fields that it restricts.
	metadata := s.Properties["metadata"]
	metadata.AdditionalProperties = nil
	s.Properties["metadata"] = metadata
	s.Required = append([]string{"apiVersion", "kind", "metadata"}, s.Required...)
	return s
}

// toJSONSchema makes a JSON schema validator behave like the API server: unknown fields are errors, and fields with a default are
// optional. It removes the CEL rules, which editors cannot evaluate.
func toJSONSchema(s extv1.JSONSchemaProps) extv1.JSONSchemaProps {
	s.XValidations = nil
	s.Required = slices.DeleteFunc(slices.Clone(s.Required), func(field string) bool { return s.Properties[field].Default != nil })
	if s.Items != nil && s.Items.Schema != nil {
		s.Items = &extv1.JSONSchemaPropsOrArray{Schema: new(toJSONSchema(*s.Items.Schema))}
	}
	if s.AdditionalProperties != nil && s.AdditionalProperties.Schema != nil {
		s.AdditionalProperties = &extv1.JSONSchemaPropsOrBool{Allows: true, Schema: new(toJSONSchema(*s.AdditionalProperties.Schema))}
	}
	if len(s.Properties) == 0 {
		return s
	}
	properties := make(map[string]extv1.JSONSchemaProps, len(s.Properties))
	for field, property := range s.Properties {
		properties[field] = toJSONSchema(property)
	}
	s.Properties = properties
	if !ptr.Deref(s.XPreserveUnknownFields, false) {
		s.AdditionalProperties = &extv1.JSONSchemaPropsOrBool{Allows: false}
	}
	return s
}
