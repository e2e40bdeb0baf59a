package compat

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/compatibility"
	"k8s.io/apimachinery/pkg/util/version"
)

// supported returns three patch versions of each supported pair of minor versions: before, at and after the built-in one.
func supported() (all []Versions) {
	for _, r := range releases {
		for k := r.oldest; k <= r.newest; k++ {
			for _, talos := range []string{fmt.Sprintf("v1.%d.0", r.talos), r.patch, fmt.Sprintf("v1.%d.99", r.talos)} {
				for _, kubernetes := range []string{"v1.%d.0", "v1.%d.50"} {
					all = append(all, Versions{talos, fmt.Sprintf(kubernetes, k)})
				}
			}
		}
	}
	return all
}

// checkStep applies the rules of Talos and Kubernetes without the functions under test.
func checkStep(from, to Versions) error {
	talos := func(tag string) *compatibility.TalosVersion {
		v, _ := compatibility.ParseTalosVersion(&machine.VersionInfo{Tag: tag})
		return v
	}
	// During a step, either Kubernetes version can meet either Talos version.
	for _, k := range []string{from.Kubernetes, to.Kubernetes} {
		for _, host := range []string{from.Talos, to.Talos} {
			v, _ := compatibility.ParseKubernetesVersion(strings.TrimPrefix(k, "v"))
			if err := v.SupportedWith(talos(host)); err != nil {
				return err
			}
		}
	}
	minors := func(a, b string) int { return int(version.MustParse(b).Minor()) - int(version.MustParse(a).Minor()) } //nolint:gosec // Small.
	switch {
	case !slices.Contains([]int{0, 1}, minors(from.Kubernetes, to.Kubernetes)), minors(from.Talos, to.Talos) > 1, Newer(from.Talos, to.Talos):
		return errors.New("it skips or lowers a version")
	case from.Talos == "v1.13.0" && Minor(to.Talos) == "1.14":
		return errors.New("etcd is too old")
	case from.Talos != to.Talos:
		return talos(to.Talos).UpgradeableFrom(talos(from.Talos))
	}
	return nil
}

// TestEveryPath enumerates all pairs of a start and a target.
func TestEveryPath(t *testing.T) {
	for _, start := range supported() {
		for _, target := range supported() {
			steps, err := Path(Running{Talos: []string{start.Talos}, Kubernetes: []string{start.Kubernetes}}, target, Waypoints{})
			if isDowngrade := Newer(start.Talos, target.Talos) || HasNewerMinor(start.Kubernetes, target.Kubernetes); isDowngrade != (err != nil) {
				t.Fatalf("from %v to %v: the path is %v, and the error is %v", start, target, steps, err)
			} else if isDowngrade {
				continue
			}
			if steps == nil {
				steps = []Versions{start, target}
			}
			if steps[0] != start.AtMost(target) && steps[0] != start || steps[len(steps)-1] != target {
				t.Fatalf("from %v to %v: the path is %v", start, target, steps)
			}
			for i, step := range steps[1:] {
				if err := checkStep(steps[i], step); err != nil {
					t.Fatalf("step %d of %v: %v", i+1, steps, err)
				}
				if rest := StepsFrom(step, target, Waypoints{}); !slices.Equal(rest, steps[i+1:]) {
					t.Fatalf("after step %d of %v, the rest is %v", i+1, steps, rest)
				}
			}
		}
	}
}

func TestPath(t *testing.T) {
	for name, tc := range map[string]struct {
		talos, pinned, kubernetes, target string
		waypoints                         Waypoints
		want                              string
	}{
		"Longest": {
			talos: "v1.12.4", kubernetes: "v1.33.1", target: "v1.14.0 v1.37.1",
			want: "[{v1.12.4 v1.33.1} {v1.13.9 v1.33.1} {v1.14.0 v1.33.1} {v1.14.0 v1.34.5} {v1.14.0 v1.35.12} {v1.14.0 v1.36.8} {v1.14.0 v1.37.1}]",
		},
		"Direct": {talos: "v1.13.9", kubernetes: "v1.35.4", target: "v1.14.1 v1.36.1", want: "[]"},
		"Waypoints": {
			talos: "v1.12.4", kubernetes: "v1.33.1", target: "v1.14.1 v1.35.0", waypoints: Waypoints{[]string{"1.13.10"}, []string{"v1.34.2"}},
			want: "[{v1.12.4 v1.33.1} {v1.13.10 v1.33.1} {v1.14.1 v1.33.1} {v1.14.1 v1.34.2} {v1.14.1 v1.35.0}]",
		},
		"WaypointWithOldEtcd": {
			talos: "v1.12.4", kubernetes: "v1.33.1", target: "v1.14.1 v1.33.1", waypoints: Waypoints{Talos: []string{"v1.13.0"}},
			want: "[{v1.12.4 v1.33.1} {v1.13.0 v1.33.1} {v1.13.9 v1.33.1} {v1.14.1 v1.33.1}]",
		},
		"HalfWay": {talos: "v1.12.4 v1.13.5", kubernetes: "v1.35.4", target: "v1.14.1 v1.35.4", want: "[{v1.13.5 v1.35.4} {v1.14.1 v1.35.4}]"},
		"PinFits": {talos: "v1.14.1", pinned: "v1.13.9", kubernetes: "v1.35.4", target: "v1.14.2 v1.36.1", want: "[]"},
		"PinTooOld": {
			talos: "v1.14.1", pinned: "v1.13.9", kubernetes: "v1.36.1", target: "v1.14.1 v1.37.1", want: "[{v1.14.1 v1.36.1} {v1.14.1 v1.37.1}]",
		},
		"UnsupportedStart":  {talos: "v1.11.5", kubernetes: "v1.33.1", target: "v1.13.9 v1.33.1", want: "Set a 1.12 version next"},
		"UnsupportedTarget": {talos: "v1.13.9", kubernetes: "v1.35.4", target: "v1.15.0 v1.35.4", want: "does not support Talos 1.15"},
		"IncompatiblePair":  {talos: "v1.13.9", kubernetes: "v1.35.4", target: "v1.13.9 v1.37.1", want: "supports Kubernetes 1.31 to 1.36"},
	} {
		talos, kubernetes, _ := strings.Cut(tc.target, " ")
		running := Running{strings.Fields(tc.talos), strings.Fields(tc.pinned), strings.Fields(tc.kubernetes)}
		steps, err := Path(running, Versions{talos, kubernetes}, tc.waypoints)
		if got := fmt.Sprint(steps); (err == nil && got != tc.want) || (err != nil && !strings.Contains(err.Error(), tc.want)) {
			t.Errorf("%s: got %s and the error %v, want %s", name, got, err, tc.want)
		}
	}
}

func TestRemovedSettings(t *testing.T) {
	args := []string{
		"--feature-gates=SidecarContainers=true, DeclarativeValidationTakeover=true,MemoryManager=true", "--containerd=/run/a",
		"--housekeeping-interval=1m", "--enable-admission-plugins=NodeRestriction,JobValidation",
		"--runtime-config=api/alpha=false,scheduling.k8s.io/v1alpha2/workloads=true",
	}
	want := []string{
		"the API scheduling.k8s.io/v1alpha2", "the admission plugin JobValidation", "the feature gate SidecarContainers", "the flag --containerd",
	}
	if diff := cmp.Diff(want, RemovedSettings("v1.36.1", "v1.37.0", Kubelet, args)); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	if got := RemovedSettings("v1.37.0", "v1.37.4", Kubelet, args); got != nil {
		t.Errorf("a patch upgrade removes %q", got)
	}
}

// TestTablesCoverEveryMinor fails when the Talos library supports a Kubernetes version that a table lacks.
func TestTablesCoverEveryMinor(t *testing.T) {
	for k := releases[0].oldest; k <= releases[len(releases)-1].newest; k++ {
		minor := fmt.Sprintf("1.%d", k)
		if _, hasRemovals := removals[minor]; withMinor(minor, kubernetesPatches) == "" || (!hasRemovals && k != releases[0].oldest) {
			t.Errorf("Kubernetes %s needs an entry in kubernetesPatches and in removals", minor)
		}
	}
}
