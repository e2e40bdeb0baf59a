package spec

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/ext"
	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/fuzz"
)

func checkedObject() map[string]any {
	return map[string]any{
		"name": "ceph-a", "replicas": int64(3), "time": "2126-01-02T03:04:05Z", "labels": map[string]any{"app": "ceph"},
		"items": []any{map[string]any{"type": "Ready", "status": "True"}, map[string]any{"type": "Degraded", "status": "False"}},
	}
}

var checkedObjects = []unstructured.Unstructured{{Object: checkedObject()}}

// usualChecks are true of checkedObject.
var usualChecks = []string{
	"object.items.exists(c, c.type == 'Ready' && c.status != 'False') && object.replicas + 1 > 3",
	"object.items.filter(c, c.status in ['True']).map(c, c.type).join(',') == 'Ready'",
	"object.name.replace('-', '_').split('_')[1].upperAscii() == 'A' && object.name.indexOf('-') == 4",
	"object.name.matches('^[a-z]{1,63}-a$') && object.name.startsWith('ceph') && size(object.name) == 6",
	"'app' in object.labels && object.labels == {'app': 'ceph'} && !has(object.status)",
	"object.?status.orValue({}).size() == 0 && object.?name.hasValue() && object.items[?5].or(optional.of(1)).value() == 1",
	"sets.contains(object.items.map(c, c.type), ['Ready']) && [[2], [1, 2]].flatten().distinct().sort() == [1, 2]",
	"object.items.sortBy(c, c.type).first().value().type == 'Degraded' && lists.range(3).slice(1, 3).reverse() == [2, 1]",
	"timestamp(object.time).getHours() == 3 && '%s/%d'.format([object.name, object.replicas]) == 'ceph-a/3'",
	"object.missing == 1 || object.items.all(c, type(c.type) == string)",
}

func TestUsualChecksAreWithinTheLimits(t *testing.T) {
	for _, expression := range usualChecks {
		if why := EvaluateCheck(t.Context(), v1alpha1.RolloutCheck{Expression: expression}, checkedObjects); why != "" {
			t.Error(why)
		}
	}
}

func TestCheckCost(t *testing.T) {
	// grown applies a step n times to a value, and then evaluates a condition on the result. The variable is a.
	grown := func(value, step string, n int, condition string) string {
		return "[" + value + "]" + strings.Repeat(".map(a, "+step+")", n) + ".all(a, " + condition + ")"
	}
	for name, expression := range map[string]string{
		"Replace":       grown("'0123456789'", "a + a", 10, "a.replace('', a) != ''"),
		"Join":          grown("'0123456789'", "a + a", 10, "a.split('').join(a) != ''"),
		"DynamicAdd":    grown("object.name", "dyn(a + a)", 23, "size(a) > 0"),
		"Format":        grown("'"+strings.Repeat("x", 1000)+"'", "[a, a]", 15, "'%s'.format([a]) != ''"),
		"Flatten":       grown("[1]", "a + a", 22, "[a].flatten().size() > 0"),
		"NestedEquals":  grown("dyn(1)", "dyn([a, a])", 22, "a == a"),
		"Distinct":      "dyn(lists.range(5000)).distinct().size() > 0",
		"Pattern":       "!object.name.matches('" + strings.Repeat("(x?y?){1000}", 100) + "z')",
		"AbsorbedError": grown("object.name", "dyn(a + a)", 23, "size(a) > 0") + " || true",
		"LongLoop":      "lists.range(400000).all(a, a >= 0)",
	} {
		t.Run(name, func(t *testing.T) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			why := EvaluateCheck(t.Context(), v1alpha1.RolloutCheck{Kind: "Pod", Expression: expression}, checkedObjects)
			runtime.ReadMemStats(&after)
			_, got, _ := strings.Cut(why, "on Pod: ")
			if diff := cmp.Diff("it exceeds the cost limit of 1000000 steps, 32 MiB of data or 500ms", got); diff != "" {
				t.Errorf("Unmet(): -want, +got:\n%s", diff)
			}
			if allocated := (after.TotalAlloc - before.TotalAlloc) >> 20; allocated > 200 {
				t.Errorf("the check allocated %d MiB", allocated)
			}
		})
	}
}

func TestTypesCannotGrowExponentially(t *testing.T) {
	for n, want := range map[int]bool{8: false, 9: true} {
		err := CheckExpressions([]v1alpha1.RolloutCheck{{Expression: "[1]" + strings.Repeat(".map(a, {a: a})", n) + ".size() > 0"}})
		if got := strings.Contains(fmt.Sprint(err), "more than 8 map literals"); got != want || (err != nil) != want {
			t.Errorf("%d map literals: %v", n, err)
		}
	}
}

// FuzzCheck checks that an expression passes under the budget only if it also passes in plain cel-go, and fails only for a reason.
func FuzzCheck(f *testing.F) {
	fuzz.Seed(f, 500, usualChecks...)
	f.Fuzz(func(t *testing.T, data []byte) {
		c := v1alpha1.RolloutCheck{Expression: string(data)}
		why := EvaluateCheck(t.Context(), c, checkedObjects)
		if CheckExpressions([]v1alpha1.RolloutCheck{c}) != nil || strings.Contains(why, "cost limit") {
			return
		}
		env, _ := cel.NewEnv(cel.Variable("object", cel.DynType), cel.OptionalTypes(), ext.Strings(), ext.Lists(), ext.Sets(), ext.Encoders())
		ast, _ := env.Compile(c.Expression)
		program, err := env.Program(ast, cel.CostLimit(1_000_000))
		if err != nil {
			t.Fatal(err)
		}
		result, _, err := program.Eval(map[string]any{"object": checkedObject()})
		if want := err == nil && result.Value() == true; want != (why == "") {
			t.Errorf("%q: cel-go returns %v, %v; Unmet returns %q", data, result, err, why)
		}
	})
}
