// Package crd validates objects with the embedded CRDs and XRDs, as the API server does. It must never have a rule of its own.
package crd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/crossplane/crossplane-runtime/v2/pkg/xcrd"
	xpv1 "github.com/crossplane/crossplane/apis/v2/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	extv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	structural "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/defaulting"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/listtype"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/objectmeta"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/pruning"
	openapi "k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	"sigs.k8s.io/yaml"

	definitions "github.com/maesh/provider-ichor/package"
)

// A Schema validates objects of one kind with the libraries of the API server.
type Schema struct {
	structure *structural.Structural
	values    openapi.SchemaValidator
	// rules compiles the CEL rules on first use, because most kinds do not appear in a given input.
	rules func() *cel.Validator
}

// loadSchemas returns the schema of each kind that the packages define.
var loadSchemas = sync.OnceValues(func() (map[schema.GroupVersionKind]*Schema, error) {
	crds, err := readDefinitions[extv1.CustomResourceDefinition](definitions.CRDs, "crds/*.yaml")
	if err != nil {
		return nil, err
	}
	xrds, err := readDefinitions[xpv1.CompositeResourceDefinition](definitions.XRDs, "configuration/*/definition.yaml")
	if err != nil {
		return nil, err
	}
	for _, xrd := range xrds {
		derive := xcrd.ForCompositeResource
		if xrd.OffersClaim() { // Users write the claim, and Crossplane creates its XR.
			derive = xcrd.ForCompositeResourceClaim
		}
		crd, err := derive(xrd)
		if err != nil {
			return nil, fmt.Errorf("cannot derive the CRD of %s: %w", xrd.GetName(), err)
		}
		crds = append(crds, crd)
	}
	all := map[schema.GroupVersionKind]*Schema{}
	for _, crd := range crds {
		for _, v := range crd.Spec.Versions {
			gvk := schema.GroupVersionKind{Group: crd.Spec.Group, Version: v.Name, Kind: crd.Spec.Names.Kind}
			if all[gvk], err = newSchema(v.Schema.OpenAPIV3Schema); err != nil {
				return nil, fmt.Errorf("cannot load the schema of %s: %w", gvk.Kind, err)
			}
		}
	}
	return all, nil
})

func readDefinitions[T any](files fs.FS, pattern string) ([]*T, error) {
	names, err := fs.Glob(files, pattern)
	var all []*T
	for _, name := range names {
		data, readErr := fs.ReadFile(files, name)
		all = append(all, new(T))
		err = errors.Join(err, readErr, yaml.Unmarshal(data, all[len(all)-1]))
	}
	return all, err
}

func newSchema(v1 *extv1.JSONSchemaProps) (*Schema, error) {
	props := &apiextensions.JSONSchemaProps{}
	if err := extv1.Convert_v1_JSONSchemaProps_To_apiextensions_JSONSchemaProps(v1, props, nil); err != nil {
		return nil, err
	}
	structure, err := structural.NewStructural(props)
	if err != nil {
		return nil, err
	}
	values, _, err := openapi.NewSchemaValidator(props)
	rules := sync.OnceValue(func() *cel.Validator { return cel.NewValidator(structure, true, celconfig.PerCallLimit) })
	return &Schema{structure: structure, values: values, rules: rules}, err
}

// For returns the schema of a kind. The error lists the kinds that exist.
func For(gvk schema.GroupVersionKind) (*Schema, error) {
	all, err := loadSchemas()
	if err != nil || all[gvk] != nil {
		return all[gvk], err
	}
	var kinds []string
	for known := range maps.Keys(all) {
		if strings.EqualFold(known.Kind, gvk.Kind) {
			return nil, fmt.Errorf("use apiVersion %s and kind %s", known.GroupVersion(), known.Kind)
		}
		kinds = append(kinds, known.Kind)
	}
	slices.Sort(kinds)
	return nil, fmt.Errorf("the kind must be one of %s", strings.Join(kinds, ", "))
}

// SetDefaults prepares an object as the API server does before validation. It returns the paths of the unknown fields that it removed.
func (s *Schema) SetDefaults(object map[string]any) (unknown []string) {
	unknown = pruning.PruneWithOptions(object, s.structure, true, structural.UnknownFieldPathOptions{TrackUnknownFieldPaths: true})
	defaulting.PruneNonNullableNullsWithoutDefaults(object, s.structure)
	delete(object, "status") // The API server ignores the status in a write.
	defaulting.Default(object, s.structure)
	return unknown
}

// Admit sets the defaults of a new object, and returns the errors that kubectl apply would report for its schema.
func (s *Schema) Admit(ctx context.Context, object map[string]any) error {
	meta, _, unknown, err := objectmeta.GetObjectMetaWithOptions(object, objectmeta.ObjectMetaOptions{ReturnUnknownFieldPaths: true})
	if err != nil {
		return fmt.Errorf("invalid metadata: %w", err)
	}
	if unknown = append(unknown, s.SetDefaults(object)...); len(unknown) > 0 {
		if patch, _, isMapping := strings.Cut(unknown[0], ".inline."); isMapping {
			return fmt.Errorf("%s.inline must be a string. Write inline: | before the patch", patch)
		}
		return fmt.Errorf("unknown field %s", strings.Join(unknown, ", "))
	}
	if meta == nil {
		meta = &metav1.ObjectMeta{}
	}
	meta.Namespace, meta.Name = metav1.NamespaceDefault, meta.Name+strings.TrimSuffix(meta.GenerateName, "-")
	problems := apivalidation.ValidateObjectMeta(meta, true, apivalidation.NameIsDNSSubdomain, field.NewPath("metadata"))
	problems = append(problems, openapi.ValidateCustomResource(nil, object, s.values)...)
	problems = append(problems, listtype.ValidateListSetsAndMaps(nil, s.structure, object)...)
	for _, p := range problems {
		if p.Type == field.ErrorTypeTypeInvalid && strings.Contains(p.Field, ".vars.") {
			p.Detail = "it must be a string. Quote the value; a patch can still use it as a number or a boolean"
		}
	}
	if len(problems) == 0 { // CEL rules assume valid types and lengths.
		problems, _ = s.rules().Validate(ctx, nil, s.structure, object, nil, celconfig.RuntimeCELCostBudget)
	}
	return problems.ToAggregate()
}

// CheckTransition returns an error if an update violates a rule of the schema, such as an immutable field. It ignores violations that
// do not depend on the previous object.
func CheckTransition(ctx context.Context, gvk schema.GroupVersionKind, before, after any) error {
	s, err := For(gvk)
	if err != nil {
		return err
	}
	from, fromErr := runtime.DefaultUnstructuredConverter.ToUnstructured(before)
	to, toErr := runtime.DefaultUnstructuredConverter.ToUnstructured(after)
	if err := errors.Join(fromErr, toErr); err != nil {
		return err
	}
	s.SetDefaults(from)
	s.SetDefaults(to)
	problems, _ := s.rules().Validate(ctx, nil, s.structure, to, from, celconfig.RuntimeCELCostBudget)
	if len(problems) == 0 {
		return nil
	}
	own, _ := s.rules().Validate(ctx, nil, s.structure, to, to, celconfig.RuntimeCELCostBudget)
	return slices.DeleteFunc(problems, func(p *field.Error) bool {
		return slices.ContainsFunc(own, func(o *field.Error) bool { return o.Error() == p.Error() })
	}).ToAggregate()
}

// machineParameters loads only the schema of spec.forProvider of a TalosMachine, because the provider needs no other.
var machineParameters = sync.OnceValues(func() (*Schema, error) {
	crds, err := readDefinitions[extv1.CustomResourceDefinition](definitions.CRDs, "crds/*_talosmachines.yaml")
	if err != nil {
		return nil, err
	}
	return newSchema(new(crds[0].Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["spec"].Properties["forProvider"]))
})

// CheckMachine returns the CEL rules that spec.forProvider of a TalosMachine violates. The paths are relative to that field.
func CheckMachine(ctx context.Context, parameters any) (field.ErrorList, error) {
	s, err := machineParameters()
	object, convertErr := runtime.DefaultUnstructuredConverter.ToUnstructured(parameters)
	if err = errors.Join(err, convertErr); err != nil {
		return nil, err
	}
	problems, _ := s.rules().Validate(ctx, nil, s.structure, object, nil, celconfig.RuntimeCELCostBudget)
	return problems, nil
}
