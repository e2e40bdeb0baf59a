package compat

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

const works = "supports Talos 1.12 (with Kubernetes 1.30 to 1.35), 1.13 (with Kubernetes 1.31 to 1.36) and 1.14 (with Kubernetes " +
	"1.32 to 1.37)"

func TestCheckTalos(t *testing.T) {
	for version, want := range map[string]string{
		"v1.12.0":          "",
		"v1.13.9":          "",
		"1.13.9":           "",
		"v1.13.0-alpha.2":  "",
		"v1.2.0":           "this provider version does not support Talos 1.2. It " + works,
		"v1.11.5":          "this provider version does not support Talos 1.11. It " + works,
		"v1.14.0":          "",
		"v1.15.0":          "this provider version does not support Talos 1.15. It " + works,
		"v1.99.0":          "this provider version does not support Talos 1.99. It " + works,
		"v2.13.0":          "this provider version does not support Talos 2.13. It " + works,
		"v1.13":            "it is not a Talos version such as v1.14.1. This provider version " + works,
		"v1.13.9 ":         "it is not a Talos version such as v1.14.1. This provider version " + works,
		"v1.13.9\n":        "it is not a Talos version such as v1.14.1. This provider version " + works,
		"v1.13.9+metadata": "it is not a Talos version such as v1.14.1. This provider version " + works,
		"latest":           "it is not a Talos version such as v1.14.1. This provider version " + works,
		"":                 "it is not a Talos version such as v1.14.1. This provider version " + works,
	} {
		if diff := cmp.Diff(want, text(CheckTalos(version))); diff != "" {
			t.Errorf("%q: -want +got:\n%s", version, diff)
		}
	}
}

func TestCheckKubernetes(t *testing.T) {
	for _, tc := range []struct{ talos, kubernetes, want string }{
		{"v1.13.9", "v1.31.0", ""},
		{"v1.13.9", "v1.36.7", ""},
		{"v1.13.9", "v1.30.9", "Talos 1.13 supports Kubernetes 1.31 to 1.36"},
		{"v1.13.9", "v1.37.0", "Talos 1.13 supports Kubernetes 1.31 to 1.36"},
		{"v1.13.9", "v2.35.0", "Talos 1.13 supports Kubernetes 1.31 to 1.36"},
		{"v1.12.0", "v1.30.9", ""},
		{"v1.12.0", "v1.35.99", ""},
		{"v1.12.0", "v1.36.0", "Talos 1.12 supports Kubernetes 1.30 to 1.35"},
		{"v1.13.9", "1.35", "it is not a Kubernetes version such as v1.35.4"},
		{"v1.14.1", "v1.32.0", ""},
		{"v1.14.1", "v1.37.3", ""},
		{"v1.14.1", "v1.31.9", "Talos 1.14 supports Kubernetes 1.32 to 1.37"},
		{"v1.15.0", "v1.99.0", ""}, // The version of Talos is what is wrong.
	} {
		if diff := cmp.Diff(tc.want, text(CheckKubernetes(tc.talos, tc.kubernetes))); diff != "" {
			t.Errorf("Talos %s with Kubernetes %s: -want +got:\n%s", tc.talos, tc.kubernetes, diff)
		}
	}
}

func TestCheckStep(t *testing.T) {
	for _, tc := range []struct {
		reason   string
		runs     []string
		declared string
		want     string
	}{
		{"nothing runs", nil, "v1.99.0", ""},
		{"what runs is not known", []string{"", "x"}, "v1.99.0", ""},
		{"what is declared is judged elsewhere", []string{"v1.35.4"}, "x", ""},
		{"nothing changes", []string{"v1.35.4"}, "v1.35.4", ""},
		{"the next minor", []string{"v1.35.4"}, "v1.36.0", ""},
		{"the next minor from half way", []string{"v1.35.4", "v1.36.0"}, "v1.36.0", ""},
		{"a minor too far", []string{"v1.33.1"}, "v1.35.4", "Kubernetes v1.33.1 is running and can only be upgraded by one minor version at " +
			"a time. Set a 1.34 version next, and continue when all machines run it"},
		{"a minor too far for those that are behind", []string{"v1.34.0", "v1.33.1"}, "v1.35.4", "Kubernetes v1.33.1 is running and can only " +
			"be upgraded by one minor version at a time. Set a 1.34 version next, and continue when all machines run it"},
		{"another major", []string{"v1.35.4"}, "v2.35.4", "Kubernetes v1.35.4 is running and can only be upgraded by one minor version at a " +
			"time. " +
			"Set a 1.36 version next, and continue when all machines run it"},
		{"back", []string{"v1.35.4", "v1.36.1"}, "v1.35.4", "Kubernetes v1.36.1 is already running and cannot be downgraded. Set the version " +
			"to v1.36.1 or newer"},
		{"back within a minor, which ends an upgrade", []string{"v1.35.4"}, "v1.35.3", ""},
		{"the newest minor version", []string{"v1.36.1"}, "v1.37.0", ""},
	} {
		if diff := cmp.Diff(tc.want, text(CheckStep(tc.runs, tc.declared))); diff != "" {
			t.Errorf("%s: -want +got:\n%s", tc.reason, diff)
		}
	}
}

func TestNewer(t *testing.T) {
	for _, tc := range []struct {
		a, b string
		want bool
	}{
		{"v1.36.0", "v1.35.4", true},
		{"v1.36.0", "1.36.0", false},
		{"v1.9.0", "v1.10.0", false},
		{"v1.36.0", "v1.36.0-rc.1", true},
		{"x", "v1.36.0", false},
		{"v1.36.0", "x", false},
	} {
		if got := Newer(tc.a, tc.b); got != tc.want {
			t.Errorf("Newer(%q, %q) = %t", tc.a, tc.b, got)
		}
	}
}

func TestOldest(t *testing.T) {
	if got := Oldest([]string{"v1.14.1", "x", "v1.13.9", "v1.13.10"}); got != "v1.13.9" {
		t.Errorf("Oldest(...) = %q", got)
	}
	if got := Oldest([]string{"x"}); got != "" {
		t.Errorf("Oldest of none = %q", got)
	}
}

// TestDefaultVersionsAreSupported: what is assumed where nothing is declared must be something that works.
func TestDefaultVersionsAreSupported(t *testing.T) {
	talos, kubernetes := Newest()
	if err := CheckTalos(talos); err != nil {
		t.Error(err)
	}
	if err := CheckKubernetes(talos, kubernetes); err != nil {
		t.Error(err)
	}
}

func text(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
