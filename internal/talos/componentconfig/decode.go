package componentconfig

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// A strictness specifies whether an unknown field is an error.
type strictness bool

const (
	strict  strictness = true
	lenient strictness = false
)

// maxProblems limits the result for one file, because admission compares the results of every machine.
const maxProblems = 32

// quantityFields are the only fields of the decoded files that contain quantities. Both belong to the kubelet.
var quantityFields = []string{"logging", "reservedMemory"}

// plainField matches an error whose field is safe to display. Without a space after the colon, YAML reads a value as a part of its key.
var plainField = regexp.MustCompile(`^unknown field "([A-Za-z]+(\[\d+\])?\.){0,8}[A-Za-z_-]{1,48}\d?"$`)

// decode returns the fields of a file that Talos cannot convert to T. It converts each field separately, because a type error names no
// field and may quote the value.
func decode[T any](file string, fields map[string]any, s strictness) (found problems) {
	const invalid = "%s in %s has a value of the wrong type or format"
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if len(found) == maxProblems {
			break
		}
		if slices.Contains(quantityFields, name) && hasExtremeNumber(fields[name]) {
			found.addf(invalid, name, file)
			continue
		}
		err := runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(map[string]any{name: fields[name]}, new(T), s == strict)
		switch unknown, isUnknown := runtime.AsStrictDecodingError(err); {
		case isUnknown && plainField.MatchString(unknown.Errors()[0].Error()):
			found.addf("%s has the %s", file, unknown.Errors()[0])
		case isUnknown:
			found.addf("%s has an unknown field, which may lack a space after its colon", file)
		case err != nil:
			found.addf(invalid, name, file)
		}
	}
	return found
}

// parseResources returns the requests and limits that are not quantities.
func parseResources(component string, r config.Resources) (found problems) {
	for _, f := range []struct{ name, value string }{
		{"requests.cpu", r.CPURequests()},
		{"requests.memory", r.MemoryRequests()},
		{"limits.cpu", r.CPULimits()},
		{"limits.memory", r.MemoryLimits()},
	} {
		if f.value != "" && !isQuantity(f.value) {
			found.addf("resources.%s of %s is not a quantity such as 500m or 2Gi", f.name, component)
		}
	}
	return found
}

func isQuantity(text string) bool {
	if hasExtremeNumber(text) {
		return false
	}
	_, err := resource.ParseQuantity(text)
	return err == nil
}

var extremeNumber = regexp.MustCompile(`[eE][+-]?\d{4}|\d{100}`)

// hasExtremeNumber reports whether a value contains a number such as 1e-999999999, whose parsing as a quantity would block the provider.
func hasExtremeNumber(value any) bool { return extremeNumber.MatchString(fmt.Sprint(value)) }

// validate is like decode, and then applies the validation of Kubernetes. That may quote values, so only its fields are reported.
func validate[T any](file string, fields map[string]any, s strictness, check func(*T) field.ErrorList) problems {
	found, typed := decode[T](file, fields, s), new(T)
	if len(found) > 0 || runtime.DefaultUnstructuredConverter.FromUnstructured(fields, typed) != nil {
		return found
	}
	all := check(typed)
	for _, e := range all[:min(len(all), maxProblems)] {
		found.addf("%s in %s %s", e.Field, file, cmp.Or(errorTexts[e.Type], "is invalid"))
	}
	return found
}

var errorTexts = map[field.ErrorType]string{
	field.ErrorTypeRequired:  "is missing",
	field.ErrorTypeDuplicate: "is a duplicate (patches add to the default list)",
}
