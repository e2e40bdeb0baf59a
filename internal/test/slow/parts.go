// Package slow runs the checks that take too long for CI, and records when each one last passed. Each check is a part: one go test
// command that depends on no other part. The package must never evaluate the product itself.
package slow

import (
	"fmt"
	"slices"
	"strings"
)

// A Part is one go test command with the build tag slow. After you change what a part runs, delete its line in the record.
type Part struct {
	Name string
	// Prove adds the part to the group prove.
	Prove bool
	// IsLong doubles the timeout.
	IsLong   bool
	Packages []string
	// Tests are the full names of the tests or subtests to run. Each one must pass. If Tests is empty, the part runs the ordinary tests of
	// Packages with the race detector.
	Tests []string
	// Commands are the packages of the programs that the tests start. Paths are other files and directories that the tests read.
	Commands, Paths []string
	// Prepare has the commands that run before the timeout starts.
	Prepare [][]string
}

// Parts returns all parts in the order in which a group runs them.
func Parts() []Part {
	return []Part{
		{Name: "model-removal", Prove: true, Packages: []string{"./internal/test/model"}, Tests: []string{"TestFullRemoval"}},
		{Name: "model-workflows", Prove: true, Packages: []string{"./internal/test/model"}, Tests: []string{"TestFullWorkflows"}},
		{
			Name: "faults", Prove: true, Packages: []string{"./internal/test/faults"}, Paths: environment,
			Tests: []string{"TestAllFaults", "TestPathWaitsForAllMachines"},
		},
		{Name: "kubernetes-minor", Packages: []string{"./internal/test/faults"}, Tests: []string{"TestKubernetesMinor"}, Paths: environment},
		{
			Name: "kubernetes-path", IsLong: true, Packages: []string{"./internal/test/faults"}, Tests: []string{"TestKubernetesPath"},
			Paths: environment,
		},
		{Name: "procedures", Packages: []string{"./internal/test/faults"}, Tests: []string{"TestProcedures"}, Paths: environment},
		{Name: "installation", Packages: []string{"./internal/test/faults"}, Tests: []string{"TestInstallation"}, Paths: environment},
		{Name: "promotion", Packages: []string{"./internal/test/faults"}, Tests: []string{"TestPromotion"}, Paths: environment},
		{Name: "sites", Packages: []string{"./internal/test/faults"}, Tests: []string{"TestSites"}, Paths: environment},
		{Name: "discovery", Packages: []string{"./internal/test/faults"}, Tests: []string{"TestDiscovery"}, Paths: environment},
		{Name: "restore", Packages: []string{"./internal/test/faults"}, Tests: []string{"TestRestore"}, Paths: environment},
		race("controllers", "./internal/webhook",
			"./internal/controller/talosmachine", "./internal/controller/taloscluster", "./internal/controller/talosoperation",
			"./internal/controller/talosinventory", "./internal/ichorctl/...", "./cmd/provider"),
		race("simulator", "./internal/test/simulator/..."),
		race("labs", "./internal/test/lab/..."),
		race("misuse", "./internal/test/misuse"),
		inProve(kill("removal", "removal", "worker")),
		kill("rollout", "rollout", "reboot", "operation", "shutdown"),
		kill("upgrade", "upgrade", "kubernetes"),
		long(kill("path", "path")),
		kill("rollback", "rollback"),
		kill("etcd", "defragment", "snapshot", "lost-disk"),
		kill("restore", "restore"),
		kill("talos-ca", "credentials", "talos-ca"),
		kill("kubernetes-ca", "kubernetes-ca"),
		kill("lifecycle", "bringup", "teardown", "reset", "reinstall"),
		e2e("short"), e2e("recovery"), e2e("whole"), e2e("class"), e2e("domains"), e2e("volumes"), e2e("platform"),
		e2e("addons"), e2e("upgrade"), e2e("upgrade-class"),
		lab("demo", "TestDemo"), long(withRelease(lab("self-managed", "TestSelfManaged"))),
		lab("soak", "TestSoak"), long(withRelease(lab("soak-topology", "TestTopologySoak"))),
		{Name: "talosctl", Packages: []string{"./internal/test/simulator"}, Tests: []string{"TestTalosctl"}, Paths: environment},
		{Name: "arch", Packages: []string{"./internal/test/arch"}, Tests: []string{"TestEachCheckDetectsViolations"}, Paths: environment},
		{Name: "sign", Packages: []string{"./hack/release"}, Tests: []string{"TestSign"}, Paths: append([]string{"Makefile"}, environment...)},
		long(talos("install")), talos("reboot"), long(talos("rotate-ca")), talos("restore"), talos("removal"), long(talos("patch-upgrades")),
		long(talos("talos-upgrade")), talos("import"), long(withRecipes(talos("encryption"))), long(talos("contract")),
		long(talos("getting-started")), withRecipes(long(talos("replace-failed"))), withRecipes(long(talos("restore-survivor"))),
		long(withRelease(talos("self-managed"))), talos("addons"),
	}
}

// environment holds the CRDs, roles, examples and pinned programs that a test on an API server uses.
var environment = []string{"package", "cluster", "examples", "hack/tools"}

// build runs before each part that starts programs from bin, because the source can change between two parts of a group.
var build = []string{"make", "--no-print-directory", "build"}

func inProve(p Part) Part {
	p.Prove = true
	return p
}

func race(name string, packages ...string) Part {
	return Part{Name: "race-" + name, Prove: true, Packages: packages, Paths: append([]string{"docs/recipes.md"}, environment...)}
}

func lab(name string, tests ...string) Part {
	return Part{
		Name: name, Packages: []string{"./cmd/lab"}, Tests: tests,
		Commands: []string{"./cmd/provider", "./cmd/talossim", "./cmd/ichorctl"}, Paths: environment, Prepare: [][]string{build},
	}
}

func kill(name string, jobs ...string) Part {
	p := Part{
		Name: "kill-" + name, Packages: []string{"./internal/test/lab/crashsweep"},
		Commands: []string{"./cmd/provider", "./cmd/talossim"}, Paths: environment, Prepare: [][]string{build},
	}
	for _, job := range jobs {
		p.Tests = append(p.Tests, "TestKill/"+job)
	}
	return p
}

func e2e(name string) Part { return withRelease(lab("e2e-"+name, "TestE2E/"+name)) }

// withRelease returns a part that builds a release and runs commands from the manual.
func withRelease(p Part) Part {
	p.Commands = []string{"./cmd/...", "./hack/release"}
	p.Paths = append([]string{
		"Makefile", "LICENSE", "docs/install.md", "docs/getting-started.md", "docs/recovery.md", "docs/self-managed.md",
	}, environment...)
	return p
}

func talos(scenario string) Part {
	p := lab("talos-"+scenario, "TestTalos/"+scenario)
	p.Commands = append(p.Commands, "./internal/test/lab/guest/agent", "./internal/test/lab/guest/workload")
	p.Prepare = [][]string{build, {"bin/lab", "tools", "--talos", "--scenario=" + scenario}}
	return p
}

func long(p Part) Part {
	p.IsLong = true
	return p
}

// withRecipes returns a part that reads a recipe from the manual.
func withRecipes(p Part) Part {
	p.Paths = append(slices.Clone(p.Paths), "docs/recipes.md")
	return p
}

// HasPart reports whether a part runs a test.
func HasPart(test string) bool {
	return slices.ContainsFunc(Parts(), func(p Part) bool { return slices.Contains(p.Tests, test) })
}

// isIn reports whether the part belongs to a group. The groups are all, prove, and the first word of each name.
func (p Part) isIn(group string) bool {
	first, _, _ := strings.Cut(p.Name, "-")
	return group == "all" || group == "prove" && p.Prove || group == first
}

// selectParts returns the parts that the names of parts or groups select.
func selectParts(all []Part, names []string) ([]Part, error) {
	matches := func(p Part, name string) bool { return p.Name == name || p.isIn(name) }
	for _, name := range names {
		if !slices.ContainsFunc(all, func(p Part) bool { return matches(p, name) }) {
			return nil, fmt.Errorf("there is no part or group %q; make slow-status lists the parts", name)
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(p Part) bool {
		return !slices.ContainsFunc(names, func(name string) bool { return matches(p, name) })
	}), nil
}
