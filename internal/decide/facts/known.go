package facts

// A Known holds a value that may be unknown. The zero Known is unknown. An unknown value is never treated as the zero value of T: it
// causes a refusal and carries the reason why it is unknown.
type Known[T any] struct {
	value T
	known bool
	// skipped is true if the survey did not query the value.
	skipped bool
	why     string
}

// Of returns a known value.
func Of[T any](v T) Known[T] { return Known[T]{value: v, known: true} }

// Unknown returns an unknown value with the given reason.
func Unknown[T any](why string) Known[T] { return Known[T]{why: why} }

// NotQueried returns a value that is unknown because the survey did not query the machine.
func NotQueried[T any]() Known[T] { return Known[T]{skipped: true, why: "the machine was not queried"} }

// WasNotQueried reports whether the value is unknown because it was not queried, as opposed to a query that failed.
func (k Known[T]) WasNotQueried() bool { return k.skipped }

// Get returns the value and whether it is known.
func (k Known[T]) Get() (T, bool) { return k.value, k.known }

// IsKnown reports whether the value is known.
func (k Known[T]) IsKnown() bool { return k.known }

// Why returns the reason why the value is unknown. It is empty if the value is known.
func (k Known[T]) Why() string {
	if !k.known && k.why == "" {
		return "not observed yet"
	}
	return k.why
}

// Is reports whether k is known and equal to v.
func Is[T comparable](k Known[T], v T) bool { return k.known && k.value == v }
