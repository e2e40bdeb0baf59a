package componentconfig

import (
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"
)

// A strictness specifies whether an unknown field is an error.
type strictness bool

const (
	strict  strictness = true
	lenient strictness = false
)

// decode describes why Talos cannot convert the fields of a file to T, or returns an empty string. It converts each field separately,
// because a type error names no field and may quote the value.
func decode[T any](file string, fields map[string]any, s strictness) string {
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		err := runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(map[string]any{name: fields[name]}, new(T), s == strict)
		if unknown, ok := runtime.AsStrictDecodingError(err); ok {
			return fmt.Sprintf("%s has the %.120s", file, unknown.Errors()[0])
		}
		if err != nil {
			return invalidValue(file, name)
		}
	}
	return ""
}

func invalidValue(file, field string) string {
	return fmt.Sprintf("%s in %s has a value of the wrong type or format", field, file)
}

// parseResources describes the first request or limit that is not a quantity, or returns an empty string.
func parseResources(component string, r config.Resources) string {
	for _, f := range []struct{ name, value string }{
		{"requests.cpu", r.CPURequests()},
		{"requests.memory", r.MemoryRequests()},
		{"limits.cpu", r.CPULimits()},
		{"limits.memory", r.MemoryLimits()},
	} {
		if f.value != "" && !isQuantity(f.value) {
			return fmt.Sprintf("resources.%s of %s is not a quantity such as 500m or 2Gi", f.name, component)
		}
	}
	return ""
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
