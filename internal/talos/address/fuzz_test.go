package address

import (
	"testing"

	"github.com/maesh/provider-ichor/internal/test/fuzz"
)

// FuzzNormal checks that the normal form of a valid address is valid and does not change again. Duplicate detection depends on that.
func FuzzNormal(f *testing.F) {
	fuzz.Seed(f, 1000, "192.0.2.1", "192.0.2.1:50001", "2001:db8::1", "[2001:DB8::1]:50000", "::ffff:192.0.2.1", "Node-1.example.org.")
	f.Fuzz(func(t *testing.T, data []byte) {
		normal := Normalize(string(data))
		if _, err := Parse(string(data)); err != nil {
			return
		}
		if _, err := Parse(normal); err != nil || Normalize(normal) != normal {
			t.Errorf("%q becomes %q, and then %q: %v", data, normal, Normalize(normal), err)
		}
	})
}

// FuzzRange checks that a list expands only to valid addresses.
func FuzzRange(f *testing.F) {
	fuzz.Seed(f, 500, "192.0.2.1-5", "192.0.2.250-192.0.3.2, node-1", "2001:db8::1-a,192.0.2.1:50001")
	f.Fuzz(func(t *testing.T, data []byte) {
		all, _ := Range(string(data))
		for _, a := range all {
			if _, err := Parse(a); err != nil {
				t.Fatalf("%q contains %q: %v", data, a, err)
			}
		}
	})
}
