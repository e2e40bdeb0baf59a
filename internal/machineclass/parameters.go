package machineclass

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// defaultPattern excludes quotes, spaces and line breaks, so that a value cannot change the meaning of a string that contains it.
const defaultPattern = `[A-Za-z0-9._-]{0,63}`

// resolveParameters returns the value of every declared parameter.
func resolveParameters(declared []v1alpha1.ClassParameter, set map[string]intstr.IntOrString) (map[string]any, error) {
	names := make([]string, 0, len(declared))
	for _, p := range declared {
		names = append(names, p.Name)
	}

	for _, name := range slices.Sorted(maps.Keys(set)) {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("the parameter %q is not declared (declared: %s)", name, cmp.Or(strings.Join(names, ", "), "none"))
		}
	}

	values := map[string]any{}

	for _, p := range declared {
		given, isSet := set[p.Name]
		if !isSet && p.Default == nil {
			return nil, fmt.Errorf("the parameter %q is required", p.Name)
		}

		if !isSet {
			given = *p.Default
		}

		value, err := parameterValue(p, given)
		if err != nil {
			return nil, fmt.Errorf("the parameter %q %w", p.Name, err)
		}

		values[p.Name] = value
	}

	return values, nil
}

// parameterValue checks a value and converts it to a string or an int64. The error completes a sentence about the parameter.
func parameterValue(p v1alpha1.ClassParameter, given intstr.IntOrString) (any, error) {
	if p.Type == v1alpha1.ParameterInteger {
		return integerValue(p, given)
	}

	text := given.String()
	if len(p.Enum) > 0 {
		if !slices.Contains(p.Enum, text) {
			return nil, fmt.Errorf("is %q, but must be one of %s", text, strings.Join(p.Enum, ", "))
		}

		return text, nil
	}

	pattern, err := compilePattern(p)
	if err != nil {
		return nil, err
	}

	if !pattern.MatchString(text) {
		return nil, fmt.Errorf("is %q, but must match %s", text, cmp.Or(p.Pattern, defaultPattern))
	}

	return text, nil
}

func integerValue(p v1alpha1.ClassParameter, given intstr.IntOrString) (any, error) {
	switch n := given.IntVal; {
	case given.Type != intstr.Int:
		return nil, fmt.Errorf("is the string %q, but must be an integer", given.StrVal)
	case p.Minimum != nil && n < *p.Minimum:
		return nil, fmt.Errorf("is %d, but must be at least %d", n, *p.Minimum)
	case p.Maximum != nil && n > *p.Maximum:
		return nil, fmt.Errorf("is %d, but must be at most %d", n, *p.Maximum)
	default:
		return int64(n), nil
	}
}

// compilePattern returns an expression that matches whole strings. The pattern must also compile alone, or an unbalanced parenthesis
// could escape the anchors.
func compilePattern(p v1alpha1.ClassParameter) (*regexp.Regexp, error) {
	if _, err := regexp.Compile(p.Pattern); err != nil {
		return nil, fmt.Errorf("has an invalid pattern: %w", err)
	}

	return regexp.Compile(`^(?:` + cmp.Or(p.Pattern, defaultPattern) + `)$`)
}
