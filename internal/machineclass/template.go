package machineclass

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/maesh/provider-ichor/internal/sandbox"
)

// render decodes a template and replaces the expressions in its string values. Results are not scanned for further expressions.
func render(template runtime.RawExtension, s *sandbox.Env, variables map[string]any) (map[string]any, error) {
	object, err := decodeTemplate(template)
	if err != nil {
		return nil, err
	}

	_, err = replaceStrings(object, "", func(text string) (any, error) {
		return substitute(text, func(expression string) (any, error) { return evaluate(expression, s, variables) })
	})
	if err != nil {
		return nil, err
	}

	for _, field := range []string{"labels", "annotations"} {
		if _, _, err := unstructured.NestedStringMap(object, "metadata", field); err != nil {
			return nil, fmt.Errorf("metadata.%s must contain only strings: use string() to convert a number", field)
		}
	}

	return object, nil
}

// decodeTemplate decodes a template, and checks that it leaves the identity and the status of the object to Crossplane.
func decodeTemplate(template runtime.RawExtension) (map[string]any, error) {
	var object map[string]any
	if err := json.Unmarshal(template.Raw, &object); err != nil {
		return nil, fmt.Errorf("it must be an object: %w", err)
	}

	u := unstructured.Unstructured{Object: object}
	if u.GetAPIVersion() == "" || u.GetKind() == "" || strings.Contains(u.GetAPIVersion()+u.GetKind(), "${") {
		return nil, errors.New("apiVersion and kind must be set, and cannot contain expressions")
	}

	if _, has := object["status"]; has {
		return nil, errors.New("status must not be set")
	}

	metadata, _, err := unstructured.NestedMap(object, "metadata")
	if err != nil {
		return nil, errors.New("metadata must be an object")
	}

	for _, field := range slices.Sorted(maps.Keys(metadata)) {
		if field != "labels" && field != "annotations" {
			return nil, fmt.Errorf("metadata.%s must not be set: only labels and annotations are allowed", field)
		}
	}

	return object, nil
}

// replaceStrings replaces each string in a JSON value, in place. It visits fields in sorted order, so that errors are stable.
func replaceStrings(value any, path string, replace func(string) (any, error)) (any, error) {
	var err error

	switch v := value.(type) {
	case string:
		if value, err = replace(v); err != nil {
			return nil, fmt.Errorf("%s: %w", strings.TrimPrefix(path, "."), err)
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			if v[key], err = replaceStrings(v[key], path+"."+key, replace); err != nil {
				return nil, err
			}
		}
	case []any:
		for i := range v {
			if v[i], err = replaceStrings(v[i], fmt.Sprintf("%s[%d]", path, i), replace); err != nil {
				return nil, err
			}
		}
	}

	return value, nil
}

// substitute replaces each ${expression} in a string. If the string is a single expression, the result keeps its type.
func substitute(text string, eval func(string) (any, error)) (any, error) {
	var out strings.Builder

	for rest := text; ; {
		before, after, found := strings.Cut(rest, "${")
		if !found {
			return out.String() + rest, nil
		}

		if literal, escaped := strings.CutSuffix(before, "$"); escaped {
			out.WriteString(literal + "${")

			rest = after

			continue
		}

		end := closingBrace(after)
		if end < 0 {
			return nil, errors.New("${ has no closing brace: write $${ for a literal ${")
		}

		value, err := eval(after[:end])
		if err != nil || len(after[:end])+len("${}") == len(text) {
			return value, err
		}

		part, err := formatScalar(value)
		if err != nil {
			return nil, fmt.Errorf("%q %w", after[:end], err)
		}

		out.WriteString(before + part)

		rest = after[end+1:]
	}
}

func formatScalar(value any) (string, error) {
	switch v := value.(type) {
	case string:
		return v, nil
	case bool:
		return strconv.FormatBool(v), nil
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64), nil
	}

	return "", errors.New("is part of a string, so it must return a string, a number or a boolean")
}

// closingBrace returns the index of the brace that ends an expression, or -1. It skips string literals and map literals.
func closingBrace(text string) int {
	var quote byte

	for i, depth := 0, 0; i < len(text); i++ {
		switch c := text[i]; {
		case quote != 0 && c == '\\':
			i++
		case quote != 0:
			if c == quote {
				quote = 0
			}
		case c == '"' || c == '\'':
			quote = c
		case c == '{':
			depth++
		case c == '}' && depth == 0:
			return i
		case c == '}':
			depth--
		}
	}

	return -1
}
