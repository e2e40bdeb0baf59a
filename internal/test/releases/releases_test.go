package releases

import (
	"bytes"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/maesh/provider-ichor/internal/test/kit"
)

var enabled = flag.Bool("compat", false, "build the released commits and compare them with the source tree")

// A release is a commit that users may run.
type release struct {
	commit string
	// commands are the programs that the release ships.
	commands []string
	// writers are the files in testdata/writer that compile against the release.
	writers []string
	// renames are pairs of old and new text that adapt the writers to the internal names of the release.
	renames []string
	// apiBreaks are the incompatible Go API changes that a later release made and depends on. CHANGELOG.md has the upgrade steps.
	apiBreaks []string
}

var releases = []release{
	{
		commit:   "d2cdbfd",
		commands: []string{"provider", "function-ichor-topology"},
		writers:  []string{"main.go"},
		apiBreaks: []string{
			// ClusterProviderConfig.Spec changed from ProviderConfigSpec to ClusterProviderConfigSpec. apidiff takes that for a rename and reports
			// these six lines. The comparison with the next release covers ProviderConfigSpec.
			"ProviderConfig.Spec: changed from ProviderConfigSpec to ProviderConfigSpec",
			"ProviderConfigSpec: changed from ProviderConfigSpec to ProviderConfigSpec",
			"ProviderConfigSpec.Credentials: removed",
			"ProviderConfigSpec.Drain: removed",
			"ProviderConfigSpec.ImageFactory: removed",
			"ProviderConfigSpec.Timeouts: removed",

			"ControlPlaneCounts.HealthyVoters: changed from int to k8s.io/apimachinery/pkg/util/intstr.IntOrString",
			"ControlPlaneCounts.Voters: changed from int to k8s.io/apimachinery/pkg/util/intstr.IntOrString",
		},
	},
	{
		commit:   "5c5281e",
		commands: []string{"provider", "function-ichor-topology", "ichorctl"},
		writers:  []string{"main.go", "operations.go"},
	},
	{
		commit:   "e0aac477",
		commands: []string{"provider", "function-ichor-topology", "ichorctl"},
		writers:  []string{"main.go", "operations.go", "classes.go"},
		renames: []string{
			"internal/clusterlock", "internal/kube/clusterlock", "internal/machineconfig", "internal/talos/machineconfig",
			"internal/snapshot", "internal/snapshotstore", "snapshot.NewKeeper", "snapshotstore.NewRepository", "snapshot.", "snapshotstore.",
		},
	},
}

func TestReleases(t *testing.T) {
	if !*enabled {
		t.Skip("run make compat")
	}
	for i, r := range releases {
		t.Run(r.commit, func(t *testing.T) {
			old := checkout(t, r.commit)
			t.Run("GoAPI", func(t *testing.T) { checkGoAPI(t, r, old) })
			t.Run("Schemas", func(t *testing.T) { checkSchemas(t, old) })
			if i == len(releases)-1 {
				t.Run("Rules", func(t *testing.T) { checkRules(t, old) })
			}
			t.Run("Examples", func(t *testing.T) { checkExamples(t, old) })
			t.Run("Commands", func(t *testing.T) { checkCommands(t, r, old) })
			t.Run("MakeTargets", func(t *testing.T) { checkKept(t, makeTargets(t, old), makeTargets(t, kit.Path())) })
			data := writeData(t, r, old)
			t.Run("Metrics", func(t *testing.T) { checkMetrics(t, data) })
			t.Run("Objects", func(t *testing.T) { checkObjects(t, data) })
			t.Run("Records", func(t *testing.T) { checkRecords(t, data) })
			t.Run("Leases", func(t *testing.T) { checkLeases(t, data) })
			t.Run("PKI", func(t *testing.T) { checkPKI(t, data) })
			if slices.Contains(r.writers, "operations.go") {
				t.Run("Snapshots", func(t *testing.T) { checkSnapshots(t, data) })
			}
			if slices.Contains(r.writers, "classes.go") {
				t.Run("HardwarePins", func(t *testing.T) { checkHardwarePins(t, data) })
				t.Run("VMRecords", func(t *testing.T) { checkVMRecords(t, data) })
			}
		})
	}
}

// checkout extracts a commit into a temporary directory.
func checkout(t *testing.T, commit string) string {
	t.Helper()
	if err := exec.Command("git", "cat-file", "-e", commit).Run(); err != nil {
		t.Fatalf("cannot find commit %s: %v. Use a Git clone with the full history: git fetch --unshallow", commit, err)
	}
	dir, archive := t.TempDir(), filepath.Join(t.TempDir(), "release.tar")
	run(t, kit.Path(), "git", "archive", "--output", archive, commit)
	run(t, dir, "tar", "-xf", archive)
	return dir
}

// buildEnv returns an environment in which Go shares its build cache with make build.
func buildEnv() []string {
	return append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-trimpath -buildvcs=false")
}

// run returns the output of a command that must succeed.
func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Env = dir, buildEnv()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s failed: %v\n%s", cmd, err, bytes.TrimSpace(out))
	}
	return string(out)
}

// checkKept fails for each name of the release that is missing now.
func checkKept(t *testing.T, old, current []string) {
	t.Helper()
	if len(old) == 0 {
		t.Fatal("nothing was found in the release")
	}
	checkBreaks(t, slices.DeleteFunc(slices.Clone(old), func(name string) bool { return slices.Contains(current, name) }), nil)
}

// checkBreaks fails for each break that is not known, and for each known break that no longer exists.
func checkBreaks(t *testing.T, found, known []string) {
	t.Helper()
	for _, b := range found {
		if !slices.Contains(known, b) {
			t.Errorf("removed, changed or stricter: %s", b)
		}
	}
	for _, b := range known {
		if !slices.Contains(found, b) {
			t.Errorf("this known break no longer exists: %s", b)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path ...string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(path...))
	must(t, err)
	return data
}

// glob returns the files below dir that match the patterns. Each pattern must match.
func glob(t *testing.T, dir string, patterns ...string) []string {
	t.Helper()
	var all []string
	for _, pattern := range patterns {
		files, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil || len(files) == 0 {
			t.Fatalf("no file matches %s: %v", pattern, err)
		}
		all = append(all, files...)
	}
	return all
}
