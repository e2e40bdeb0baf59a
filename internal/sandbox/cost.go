package sandbox

import (
	"fmt"
	"regexp/syntax"
	"strings"
	"time"

	"github.com/google/cel-go/cel"
	celast "github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/functions"
	"github.com/google/cel-go/common/operators"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"
	"github.com/google/cel-go/common/types/traits"
	"github.com/google/cel-go/interpreter"
)

// These limits apply to one evaluation. docs/reference/limits.md lists them.
const (
	// maxSteps limits the evaluation steps, as cel-go counts them.
	maxSteps = 1_000_000
	// maxBytes limits the data that function calls read and produce.
	maxBytes = 32 << 20
	// maxTime stops long loops. The cost tracker of cel-go itself needs quadratic time for them.
	maxTime = 500 * time.Millisecond
	// maxComputedMaps limits the map literals that can double the size of a type during type checking.
	maxComputedMaps = 8
	// maxPattern limits the length of a regular expression.
	maxPattern = 4096

	// valueBytes is charged for each value, in addition to its text.
	valueBytes = 16
	// formatGrowth bounds the output per byte of a format string, such as %.100f.
	formatGrowth = 100
	// instructionBytes is charged for compiling one instruction of a regular expression.
	instructionBytes = 64
)

var errCost = fmt.Errorf("it exceeds the cost limit of %d steps, %d MiB of data or %s", maxSteps, maxBytes>>20, maxTime)

// checkMapLiterals rejects an expression whose types can grow exponentially, as in x.map(a, {a: a}).map(a, {a: a}).
func checkMapLiterals(parsed *cel.Ast) error {
	computed := 0
	celast.PreOrderVisit(parsed.NativeRep().Expr(), celast.NewExprVisitor(func(e celast.Expr) {
		if e.Kind() != celast.MapKind {
			return
		}
		// A literal key fixes the key type. The key type of an empty map is inferred from its use.
		if entries := e.AsMap().Entries(); len(entries) == 0 || entries[0].AsMapEntry().Key().Kind() != celast.LiteralKind {
			computed++
		}
	}))
	if computed > maxComputedMaps {
		return fmt.Errorf("it has more than %d map literals that are empty or have a computed key", maxComputedMaps)
	}
	return nil
}

// A budget charges each function call before the call runs. The cost limit of cel-go alone does not bound memory: it charges a call
// afterwards, charges one step for a call on dynamically typed values, and ignores the size of nested values.
type budget struct{ left int64 }

// decorator replaces each function call of a program with a call that is charged first.
func (b *budget) decorator(env *cel.Env) interpreter.InterpretableDecoratorV2 {
	declarations := env.Functions()
	return func(i interpreter.InterpretableV2) (interpreter.InterpretableV2, error) {
		call, ok := i.(interpreter.InterpretableCall)
		if !ok || len(call.Args()) == 0 {
			return i, nil
		}
		name := call.Function()
		bindings, err := declarations[name].Bindings()
		if err != nil {
			return nil, err
		}
		run := implementation(call, bindings)
		if run == nil {
			return i, nil
		}
		return interpreter.NewCall(call.ID(), name, call.OverloadID(), call.Args(), func(args ...ref.Val) ref.Val {
			if b.left >= 0 {
				b.left -= callCost(name, args)
			}
			if b.left < 0 {
				return types.WrapErr(errCost)
			}
			return run(args...)
		}), nil
	}
}

// implementation returns the function that a call runs. It returns nil for calls that accept errors as arguments, which are all cheap.
func implementation(call interpreter.InterpretableCall, bindings []*functions.Overload) functions.FunctionOp {
	if name := call.Function(); name == operators.Equals || name == operators.NotEquals {
		return func(args ...ref.Val) ref.Val {
			return types.Bool((types.Equal(args[0], args[1]) == types.True) == (name == operators.Equals))
		}
	}
	for _, name := range []string{call.OverloadID(), call.Function()} {
		for _, o := range bindings {
			if o.Operator == name && !o.NonStrict {
				return func(args ...ref.Val) ref.Val { return invoke(call.Function(), o, args) }
			}
		}
	}
	return nil
}

func invoke(name string, o *functions.Overload, args []ref.Val) ref.Val {
	switch {
	case o.OperandTrait != 0 && !args[0].Type().HasTrait(o.OperandTrait):
	case len(args) == 1 && o.Unary != nil:
		return o.Unary(args[0])
	case len(args) == 2 && o.Binary != nil:
		return o.Binary(args[0], args[1])
	case o.Function != nil:
		return o.Function(args...)
	}
	return types.NewErr("no such overload: %s", name)
}

// callCost estimates the bytes that a call reads and produces. A function that is not listed is charged for all of its arguments.
func callCost(name string, args []ref.Val) int64 {
	first, last := args[0], args[len(args)-1]
	switch name {
	case "size", "type", "dyn", "first", "last", "hasValue", "value", "optional.of", "optional.ofNonZeroValue":
		return int64(len(textOf(first)))
	case operators.Add:
		if _, ok := first.(traits.MutableLister); ok {
			return valueBytes * lengthOf(last) // A macro appends to its result.
		}
		if _, ok := first.(traits.Lister); ok {
			return valueBytes * (lengthOf(first) + lengthOf(last))
		}
	case operators.In:
		if _, ok := last.(traits.Mapper); ok {
			return weigh(first, maxBytes)
		}
	}
	var all int64
	for _, a := range args {
		all += weigh(a, maxBytes-all)
	}
	if all > maxBytes {
		return all
	}
	return all + extraCost(name, args, all)
}

// extraCost estimates the cost of the functions that are not linear in the weight of their arguments.
func extraCost(name string, args []ref.Val, weight int64) int64 {
	text, last := textOf(args[0]), args[len(args)-1]
	length := int64(len(text))
	switch name {
	case "replace":
		return int64(strings.Count(text, textOf(args[1]))) * int64(len(textOf(args[2])))
	case "split":
		return valueBytes * int64(strings.Count(text, textOf(args[1])))
	case "join":
		return lengthOf(args[0]) * int64(len(textOf(last)))
	case "format":
		return formatGrowth*length + 4*weight
	case "indexOf", "lastIndexOf":
		return length * int64(len(textOf(args[1])))
	case "matches":
		return patternSize(textOf(last)) * (instructionBytes + length)
	case "distinct", "sets.contains", "sets.equivalent", "sets.intersects":
		return min(lengthOf(args[0]), lengthOf(last)) * weight
	case "lists.range":
		n, _ := last.(types.Int)
		return valueBytes * min(max(int64(n), 0), maxBytes)
	}
	return 0
}

func textOf(v ref.Val) string {
	s, _ := v.(types.String)
	return string(s)
}

// lengthOf returns the number of elements in a list, and zero for other values.
func lengthOf(v ref.Val) int64 {
	list, ok := v.(traits.Lister)
	if !ok {
		return 0
	}
	n, _ := list.Size().(types.Int)
	return int64(n)
}

// weigh returns the size of a value with all nested values. It stops above the limit, because a value can contain another one many times.
func weigh(v ref.Val, limit int64) int64 {
	weight := int64(valueBytes)
	switch v := v.(type) {
	case types.String:
		weight += int64(len(v))
	case types.Bytes:
		weight += int64(len(v))
	case *types.Optional:
		if v.HasValue() {
			weight += weigh(v.GetValue(), limit-weight)
		}
	case traits.Iterable:
		fields, isMap := v.(traits.Mapper)
		for it := v.Iterator(); weight <= limit && it.HasNext() == types.True; {
			next := it.Next()
			if weight += weigh(next, limit-weight); isMap {
				weight += weigh(fields.Get(next), limit-weight)
			}
		}
	}
	return weight
}

// patternSize estimates the instructions of a regular expression without compiling it.
func patternSize(pattern string) int64 {
	if len(pattern) > maxPattern {
		return maxBytes
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return int64(len(pattern)) // The call reports the error.
	}
	return regexpSize(parsed)
}

func regexpSize(re *syntax.Regexp) int64 {
	size := 1 + int64(len(re.Rune))
	for _, sub := range re.Sub {
		size += regexpSize(sub)
	}
	return min(size*int64(max(re.Min, re.Max, 1)), maxBytes)
}
