package compat

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/compatibility"
)

func TestCheckTalosStep(t *testing.T) {
	const back = " is already running, and changing the spec does not downgrade machines. Set the version to "
	rollBack := func(to string) string {
		return " or newer. To roll back instead, pause the rollout, create a TalosOperation of kind Rollback with " +
			"spec.rollback.talosVersion: " + to + ", and set that version in the spec when all machines run it"
	}
	for _, tc := range []struct {
		reason   string
		runs     []string
		declared string
		want     string
	}{
		{"nothing runs", nil, "v1.14.1", ""},
		{"what runs is not known", []string{"", "x"}, "v1.14.1", ""},
		{"what is declared is judged elsewhere", []string{"v1.13.9"}, "x", ""},
		{"nothing changes", []string{"v1.13.9"}, "v1.13.9", ""},
		{"a newer patch", []string{"v1.13.2", "v1.13.9"}, "v1.13.9", ""},
		{"the next minor", []string{"v1.13.9"}, "v1.14.1", ""},
		{"the next minor from half way", []string{"v1.13.9", "v1.14.1"}, "v1.14.1", ""},
		{"the next minor from a version that is only adopted", []string{"v1.11.6"}, "v1.12.11", ""},
		{"a minor too far", []string{"v1.12.4"}, "v1.14.0", "Talos v1.12.4 is running and can only be upgraded by one minor version at a time. " +
			"Set a 1.13 version next, such as v1.13.9, and continue when all machines run it"},
		{"a minor too far for one that is behind", []string{"v1.12.4", "v1.13.9"}, "v1.14.0", "Talos v1.12.4 is running and can only be " +
			"upgraded by " +
			"one minor version at a time. Set a 1.13 version next, such as v1.13.9, and continue when all machines run it"},
		{"from what does not work here", []string{"v1.10.4"}, "v1.12.0", "Talos v1.10.4 is running and can only be upgraded by one minor " +
			"version at a " +
			"time. Upgrade all machines to Talos 1.11 manually first, with talosctl upgrade: this provider version does not support that release"},
		{"another major", []string{"v1.14.1"}, "v2.14.1", "Talos v1.14.1 is running and can only be upgraded by one minor version at a time. " +
			"Upgrade " +
			"all machines to Talos 1.15 manually first, with talosctl upgrade: this provider version does not support that release"},
		{"back within a minor", []string{"v1.13.9"}, "v1.13.8", "Talos v1.13.9" + back + "v1.13.9" + rollBack("v1.13.8")},
		{"back to the minor before", []string{"v1.12.4", "v1.13.9"}, "v1.12.4", "Talos v1.13.9" + back + "v1.13.9" + rollBack("v1.12.4")},
		{"back to an older etcd", []string{"v1.14.1"}, "v1.13.9", "Talos v1.14.1" + back + "v1.14.1" + rollBack("v1.13.9") +
			". Before you roll back the first control plane node, take an etcd snapshot, and downgrade etcd: talosctl etcd downgrade enable 3.6. " +
			"Wait until talosctl etcd status " +
			"shows that storage version for all members, or etcd will not start after the rollback"},
	} {
		if diff := cmp.Diff(tc.want, text(CheckTalosStep(tc.runs, tc.declared))); diff != "" {
			t.Errorf("%s: -want +got:\n%s", tc.reason, diff)
		}
	}
}

func TestCheckEtcdStep(t *testing.T) {
	for _, tc := range []struct {
		runs      []string
		desired   string
		isRefused bool
	}{
		{[]string{"v1.13.0", "v1.13.9"}, "v1.14.1", true},
		{[]string{"v1.13.1"}, "v1.14.1", false},
		{[]string{"v1.13.0"}, "v1.13.9", false},
		{[]string{"v1.13.0", "v1.14.1"}, "v1.14.1", false},
		{[]string{"v1.12.11", "v1.13.9"}, "v1.14.1", false},
		{nil, "v1.14.1", false},
	} {
		if err := CheckEtcdStep(tc.runs, tc.desired); (err != nil) != tc.isRefused {
			t.Errorf("CheckEtcdStep(%q, %s) = %v", tc.runs, tc.desired, err)
		}
	}
}

// TestInstallersAcceptEachStep: what is admitted here is not refused by the installer of the new version, when the first machine has its
// turn.
func TestInstallersAcceptEachStep(t *testing.T) {
	parse := func(text string) *compatibility.TalosVersion {
		v, err := compatibility.ParseTalosVersion(&machine.VersionInfo{Tag: text})
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	hosts := []string{"v1.10.9", "v1.11.0", "v1.11.6", "v1.12.0", "v1.13.0", "v1.15.0"}
	for _, r := range releases {
		hosts = append(hosts, r.patch)
	}
	accepted := 0
	for _, host := range hosts {
		for _, r := range releases {
			if CheckTalosStep([]string{host}, r.patch) != nil {
				continue
			}
			accepted++
			if err := parse(r.patch).UpgradeableFrom(parse(host)); err != nil {
				t.Errorf("from %s to %s: %v", host, r.patch, err)
			}
		}
	}
	if accepted < 2*len(releases) {
		t.Errorf("only %d steps were accepted: this test shows nothing", accepted)
	}
}

func TestChangesEtcd(t *testing.T) {
	for _, tc := range []struct {
		from, to string
		want     bool
	}{
		{from: "v1.13.9", to: "v1.13.10"},
		{from: "v1.12.4", to: "v1.13.9"},
		{from: "v1.13.9", to: "v1.14.1", want: true},
		{from: "v1.14.1", to: "v1.13.9", want: true},
		{from: "", to: "v1.14.1", want: true},
		{from: "v1.13.9", to: "v1.99.0", want: true},
		{from: "v1.99.0", to: "v1.99.1"},
	} {
		if got := ChangesEtcd(tc.from, tc.to); got != tc.want {
			t.Errorf("ChangesEtcd(%q, %q) = %v, want %v", tc.from, tc.to, got, tc.want)
		}
	}
}

func TestCheckTalosUnder(t *testing.T) {
	for _, tc := range []struct {
		reason     string
		kubernetes []string
		talos      string
		want       string
	}{
		{"nothing runs", nil, "v1.14.1", ""},
		{"a Talos that does not work is judged elsewhere", []string{"v1.31.0"}, "v1.99.0", ""},
		{"the oldest that it runs", []string{"v1.32.0", "v1.33.1"}, "v1.14.1", ""},
		{"one that is too old", []string{"v1.32.0", "v1.31.7"}, "v1.14.1", "Kubernetes v1.31.7 is running, but Talos 1.14 supports Kubernetes " +
			"1.32 to 1.37. " +
			"Set a Kubernetes 1.32 version with the current Talos version first, and continue when all machines run it"},
		{"one that is too new", []string{"v1.37.0"}, "v1.13.9", "Kubernetes v1.37.0 is running, but Talos 1.13 supports Kubernetes 1.31 to " +
			"1.36. " +
			"Set a newer Talos version"},
	} {
		if diff := cmp.Diff(tc.want, text(CheckTalosUnder(tc.kubernetes, tc.talos))); diff != "" {
			t.Errorf("%s: -want +got:\n%s", tc.reason, diff)
		}
	}
}

func TestCheckKubernetesOn(t *testing.T) {
	for _, tc := range []struct {
		reason     string
		talos      []string
		kubernetes string
		want       string
	}{
		{"nothing runs", nil, "v1.37.0", ""},
		{"what is no version is judged elsewhere", []string{"v1.13.9"}, "x", ""},
		{"a Talos that is not known", []string{"v1.99.0"}, "v1.37.0", ""},
		{"all run it", []string{"v1.14.1"}, "v1.37.0", ""},
		{"one machine is behind", []string{"v1.14.1", "v1.13.9"}, "v1.37.0", "Talos v1.13.9 is still running and supports Kubernetes 1.31 to " +
			"1.36. " +
			"Set a 1.36 version for now, and continue when all machines run a newer Talos version"},
		{"one that is too old", []string{"v1.14.1"}, "v1.31.7", "Talos v1.14.1 is still running and supports Kubernetes 1.32 to 1.37. Set a " +
			"1.32 " +
			"version for now, and continue when all machines run a newer Talos version"},
	} {
		if diff := cmp.Diff(tc.want, text(CheckKubernetesOn(tc.talos, tc.kubernetes))); diff != "" {
			t.Errorf("%s: -want +got:\n%s", tc.reason, diff)
		}
	}
}
