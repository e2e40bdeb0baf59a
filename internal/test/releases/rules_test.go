package releases

import (
	"maps"
	"slices"
	"strings"
	"testing"

	extv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/utils/ptr"

	"github.com/maesh/provider-ichor/internal/test/kit"
)

// checkRules fails for each validation rule that can refuse a value that a release accepts, unless testdata/rules.txt lists it. A program
// cannot compare two patterns or CEL rules, so every new one needs a review.
func checkRules(t *testing.T, old string) {
	before, now := loadSchemas(t, old), loadSchemas(t, kit.Path())
	var found, known []string
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if now[name] != nil { // checkSchemas reports a missing kind.
			found = append(found, stricterRules(name, before[name], now[name])...)
		}
	}
	for line := range strings.Lines(string(readFile(t, "testdata", "rules.txt"))) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			known = append(known, line)
		}
	}
	checkBreaks(t, found, known)
}

func stricterRules(path string, old, now *extv1.JSONSchemaProps) (found []string) {
	if old == nil || now == nil {
		return nil
	}
	for rule, isStricter := range map[string]bool{
		"pattern " + now.Pattern: now.Pattern != "" && now.Pattern != old.Pattern,
		"format " + now.Format:   now.Format != "" && now.Format != old.Format,
		"enum":                   len(now.Enum) > 0 && !containsValues(now.Enum, old.Enum),
		"list type":              ptr.Deref(now.XListType, "atomic") != ptr.Deref(old.XListType, "atomic") || !slices.Equal(now.XListMapKeys, old.XListMapKeys),
		"maximum":                isTighter(old.Maximum, now.Maximum, -1) || now.ExclusiveMaximum && !old.ExclusiveMaximum,
		"minimum":                isTighter(old.Minimum, now.Minimum, 1) || now.ExclusiveMinimum && !old.ExclusiveMinimum,
		"maxLength":              isTighter(old.MaxLength, now.MaxLength, -1),
		"minLength":              isTighter(old.MinLength, now.MinLength, 1),
		"maxItems":               isTighter(old.MaxItems, now.MaxItems, -1),
		"minItems":               isTighter(old.MinItems, now.MinItems, 1),
		"maxProperties":          isTighter(old.MaxProperties, now.MaxProperties, -1),
		"minProperties":          isTighter(old.MinProperties, now.MinProperties, 1),
	} {
		if isStricter {
			found = append(found, path+": "+rule)
		}
	}
	for _, v := range now.XValidations {
		if !slices.ContainsFunc(old.XValidations, func(o extv1.ValidationRule) bool { return o.Rule == v.Rule }) {
			found = append(found, path+": rule "+strings.Join(strings.Fields(v.Rule), " "))
		}
	}
	for _, name := range now.Required {
		if !slices.Contains(old.Required, name) {
			found = append(found, path+": requires "+name)
		}
	}
	nested := children(now)
	for suffix, child := range children(old) {
		found = append(found, stricterRules(path+suffix, child, nested[suffix])...)
	}
	slices.Sort(found)
	return found
}

// isTighter reports whether a bound is new, or has moved in the given direction.
func isTighter[T int64 | float64](old, now *T, direction T) bool {
	return now != nil && (old == nil || (*now-*old)*direction > 0)
}

// containsValues reports whether an enum allows every value of another one. An empty enum allows any value.
func containsValues(enum, other []extv1.JSON) bool {
	return len(other) > 0 && !slices.ContainsFunc(other, func(o extv1.JSON) bool {
		return !slices.ContainsFunc(enum, func(e extv1.JSON) bool { return string(e.Raw) == string(o.Raw) })
	})
}

// children returns the schemas of the fields, items or values, by the suffix of their path.
func children(s *extv1.JSONSchemaProps) map[string]*extv1.JSONSchemaProps {
	all := map[string]*extv1.JSONSchemaProps{}
	for name, field := range s.Properties {
		all["."+name] = &field
	}
	if s.Items != nil {
		all["[]"] = s.Items.Schema
	}
	if more := s.AdditionalProperties; more != nil && more.Schema != nil {
		all["{}"] = more.Schema
	}
	return all
}
