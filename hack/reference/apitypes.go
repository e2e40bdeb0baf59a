package main

import (
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"strings"

	extv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
)

// A value is the schema of a field with its Go type. A schema has no type names, so the reference uses those of Go.
type value struct {
	schema extv1.JSONSchemaProps
	goType reflect.Type
}

// fields returns the fields of an object, sorted by name.
func (v value) fields() iter.Seq2[string, value] {
	return func(yield func(string, value) bool) {
		for _, name := range slices.Sorted(maps.Keys(v.schema.Properties)) {
			field := value{v.schema.Properties[name], findFieldType(v.goType, name)}
			if name == "conditions" && field.schema.Items != nil { // conditions.md documents their fields.
				field.schema.Items = &extv1.JSONSchemaPropsOrArray{Schema: &extv1.JSONSchemaProps{Type: "object"}}
			}
			if !yield(name, field) {
				return
			}
		}
	}
}

// element returns the element of a list or a map, and its suffix in a field path. It returns any other value unchanged.
func (v value) element() (value, string) {
	switch {
	case v.schema.Items != nil:
		return value{*v.schema.Items.Schema, v.goType}, "[]"
	case isMap(v.schema):
		return value{*v.schema.AdditionalProperties.Schema, v.goType}, ".<key>"
	}
	return v, ""
}

// findFieldType returns the type of the struct field with a JSON name, without its pointers, slices and maps. It returns nil for a field
// that only the schema has.
func findFieldType(object reflect.Type, name string) reflect.Type {
	if object == nil || object.Kind() != reflect.Struct {
		return nil
	}
	for _, field := range reflect.VisibleFields(object) {
		if tag, _, _ := strings.Cut(field.Tag.Get("json"), ","); tag == name {
			t := field.Type
			for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
				t = t.Elem()
			}
			return t
		}
	}
	return nil
}

// sharedTypes has the object types that more than one field uses, by name.
type sharedTypes map[string]value

func (s sharedTypes) has(v value) bool {
	return v.goType != nil && s[v.goType.Name()].goType == v.goType
}

// findSharedTypes fails if one table cannot describe all uses of a type name.
func findSharedTypes(kinds []kind) (sharedTypes, error) {
	shared, first := sharedTypes{}, map[reflect.Type]value{}
	var pending []value
	for _, k := range kinds {
		pending = append(pending, k.value)
	}
	for ; len(pending) > 0; pending = pending[1:] {
		for _, field := range pending[0].fields() {
			v, _ := field.element()
			if v.goType == nil || len(v.schema.Properties) == 0 {
				continue
			}
			other, isRepeated := first[v.goType]
			if !isRepeated {
				first[v.goType], pending = v, append(pending, v)
				continue
			}
			if named, ok := shared[v.goType.Name()]; ok && named.goType != v.goType || describe(other) != describe(v) {
				return nil, fmt.Errorf("the fields with the type name %s have different schemas", v.goType.Name())
			}
			shared[v.goType.Name()] = v
		}
	}
	return shared, nil
}

// describe returns the rows of all nested fields.
func describe(v value) string {
	var rows strings.Builder
	sharedTypes{}.writeFields(&rows, "", v)
	return rows.String()
}
