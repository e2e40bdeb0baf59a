package address

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestRange(t *testing.T) {
	for list, want := range map[string][]string{
		"192.0.2.1":                           {"192.0.2.1"},
		"192.0.2.254-192.0.3.1, cp-1.example": {"192.0.2.254", "192.0.2.255", "192.0.3.0", "192.0.3.1", "cp-1.example"},
		"192.0.2.9-11,":                       {"192.0.2.9", "192.0.2.10", "192.0.2.11"},
		"2001:db8::1-2001:db8::2":             {"2001:db8::1", "2001:db8::2"},
		"192.0.2.9/30":                        {"192.0.2.9", "192.0.2.10"},
		"192.0.2.9/32":                        {"192.0.2.9"},
		"2001:db8::/127":                      {"2001:db8::", "2001:db8::1"},
		"192.0.2.11:50001":                    {"192.0.2.11:50001"},
	} {
		got, err := Range(list)
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("Range(%q), error %v: -want, +got:\n%s", list, err, diff)
		}
	}
	for list, want := range map[string]string{
		"": "no addresses specified", "192.0.2.5-192.0.2.1": "cannot use the range", "192.0.2.1-x": "cannot use the range",
		"192.0.2.1-2001:db8::1": "cannot use the range", "10.0.0.0-10.255.255.255": "more than 1024", "10.0.0.0/8": "more than 1024",
		"a b": "cannot use \"a b\"", "::-1": "cannot use the range",
	} {
		if _, err := Range(list); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Range(%q): error %v, want %q", list, err, want)
		}
	}
}
