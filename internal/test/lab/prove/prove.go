// Package prove runs the long test suites and prints one summary table. The suites are the model check, the in-process crash sweeps, the
// fault suite, the slow tests with the race detector, and the crash sweep with real processes. It must never evaluate the product itself:
// it only reports the results of those tests.
package prove

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/maesh/provider-ichor/internal/test/lab/crashsweep"
	"github.com/maesh/provider-ichor/internal/test/model"
)

const (
	// limit is the timeout of each suite.
	limit = "20m"
	// outcomesFile is the golden file of the fault suite.
	outcomesFile = "internal/test/faults/testdata/told.txt"
)

// racePackages contain concurrent code, but are too slow for make test when the race detector is enabled.
var racePackages = []string{
	"./internal/test/misuse", "./internal/controller/talosmachine", "./internal/controller/taloscluster",
	"./internal/controller/talosoperation", "./internal/controller/talosinventory", "./internal/test/simulator/...",
	"./internal/ichorctl/...", "./cmd/provider",
}

// Options configures Run.
type Options struct {
	// Root is the root of the source tree. Depth is the depth of the model check: short or full.
	Root, Depth string
	// Sweep runs the crash sweep with real processes.
	Sweep func(context.Context) (crashsweep.Report, error)
	// Out receives progress messages and the table.
	Out io.Writer
}

// A proof holds the results of all suites.
type proof struct {
	model           model.Result
	crashes, faults suite
	races           suite
	real            crashsweep.Report
	outcomes        map[string]int
	took            map[string]time.Duration
}

// Run runs all suites and returns an error unless all of them pass. It always prints the results collected so far.
func Run(ctx context.Context, o Options) error {
	p := proof{took: map[string]time.Duration{}}
	err := p.run(ctx, o)
	fmt.Fprint(o.Out, p.table())
	return errors.Join(err, p.verdict())
}

func (p *proof) run(ctx context.Context, o Options) error {
	text, err := os.ReadFile(filepath.Join(o.Root, filepath.FromSlash(outcomesFile)))
	if err != nil {
		return fmt.Errorf("cannot read the expected fault outcomes: %w", err)
	}
	if p.outcomes, err = readOutcomes(string(text)); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "ichor-prove-")
	if err != nil {
		return fmt.Errorf("cannot create a directory: %w", err)
	}
	defer os.RemoveAll(dir) //nolint:errcheck // Cleanup is best effort.
	out := filepath.Join(dir, "model.json")
	model, err := p.test(ctx, o, "model check", "./internal/test/model", "-run=^TestModel$", "-model.depth="+o.Depth, "-model.out="+out)
	if err != nil {
		return err
	}
	if p.model, err = readModel(out); err != nil {
		return errors.Join(err, model.problem("the model check"))
	}
	if p.crashes, err = p.test(ctx, o, "crash sweep", "./internal/controller/...", "-run=Crash"); err != nil {
		return err
	}
	if p.faults, err = p.test(ctx, o, "faults", "./internal/test/faults", "-run=^Test(Faults|ThreeMinors)$", "-faults.all"); err != nil {
		return err
	}
	if p.races, err = p.test(ctx, o, "race detector", append([]string{"-race", "-p=2", "-skip=Crash"}, racePackages...)...); err != nil {
		return err
	}
	fmt.Fprintf(o.Out, "running the crash sweep with real processes\n")
	start := time.Now()
	p.real, err = o.Sweep(ctx)
	p.took["real"] = time.Since(start)
	return err
}

func readModel(path string) (model.Result, error) {
	var r model.Result
	text, err := os.ReadFile(path)
	if err != nil {
		return r, fmt.Errorf("cannot read the result of the model check: %w", err)
	}
	if err := json.Unmarshal(text, &r); err != nil {
		return r, fmt.Errorf("cannot read the result of the model check: %w", err)
	}
	return r, nil
}

// test runs go test. Failed tests are reported in the suite. An error means that the results could not be determined.
func (p *proof) test(ctx context.Context, o Options, name string, args ...string) (suite, error) {
	fmt.Fprintf(o.Out, "running the %s\n", name)
	start := time.Now()
	defer func() { p.took[name] = time.Since(start) }()
	cmd := testCommand(ctx, args)
	cmd.Dir = o.Root
	var errs bytes.Buffer
	cmd.Stderr = &errs
	text, failed := cmd.Output()
	if ctx.Err() != nil {
		return suite{}, ctx.Err()
	}
	s, err := readSuite(bytes.NewReader(text))
	if err != nil || failed != nil && len(s.failed) == 0 { // The build failed, or a parent test failed outside its subtests.
		return s, fmt.Errorf(
			"the %s did not run: %w",
			name,
			errors.Join(err, failed, errors.New(errs.String()), errors.New(strings.Join(s.last, ""))),
		)
	}
	return s, nil
}

// testCommand returns a go test command that uses one of the two build configurations of make test, so that the build cache is shared.
func testCommand(ctx context.Context, args []string) *exec.Cmd {
	flags, env := []string{"test", "-json", "-count=1", "-vet=off", "-timeout=" + limit}, os.Environ()
	if !slices.Contains(args, "-race") {
		flags, env = append(flags, "-trimpath"), append(env, "CGO_ENABLED=0")
	}
	cmd := exec.CommandContext(ctx, "go", append(flags, args...)...)
	cmd.Env = env
	return cmd
}

// problem returns an error if a test failed or no test passed.
func (s suite) problem(what string) error {
	switch {
	case len(s.failed) > 0:
		return fmt.Errorf("%s: %s failed:\n%s", what, strings.Join(s.failed, ", "), strings.Join(s.last, ""))
	case len(s.passed) == 0:
		return fmt.Errorf("%s: no tests ran", what)
	}
	return nil
}

// verdict returns an error unless every suite ran and passed.
func (p *proof) verdict() error {
	errs := []error{p.crashes.problem("the crash sweep"), p.faults.problem("the fault suite"), p.races.problem("the race detector")}
	for _, r := range p.model.Rows {
		if r.Violation != "" {
			errs = append(errs, fmt.Errorf("the model check: %s: %s", r.Config, r.Violation))
		}
	}
	if n := len(p.model.Mutants) - p.model.Found(); n > 0 || len(p.model.Mutants) == 0 || len(p.model.Rows) == 0 {
		errs = append(
			errs,
			fmt.Errorf("the model check: %d of %d mutants were not detected in %d configurations", n, len(p.model.Mutants), len(p.model.Rows)),
		)
	}
	for _, v := range p.real.Violations() {
		errs = append(errs, fmt.Errorf("the crash sweep with real processes: %s", v))
	}
	if p.real.Points() == 0 {
		errs = append(errs, errors.New("the crash sweep with real processes: no crash point was tested"))
	}
	return errors.Join(errs...)
}

// table formats the results.
func (p *proof) table() string {
	var b strings.Builder
	line := func(what string, n int, of string) { fmt.Fprintf(&b, "%-58s %12d  %s\n", what, n, of) }
	fmt.Fprintf(&b, "\n%s\n", p.model.Table())
	fmt.Fprintf(&b, "crash points: the process exits after its k-th write, for every k\n")
	by := p.crashes.countByParent()
	for _, test := range slices.Sorted(maps.Keys(by)) {
		line("  "+test, by[test], "")
	}
	fmt.Fprintf(&b, "crash points with real processes: kill -9 after the k-th write, for as many k as the time limit allows\n")
	for _, j := range p.real.Jobs {
		line("  "+j.Name+", "+j.Variant, j.Points, fmt.Sprintf("of %d writes", j.Writes))
	}
	fmt.Fprintf(&b, "faults, by reported condition\n")
	for _, outcome := range slices.Sorted(maps.Keys(p.outcomes)) {
		line("  "+outcome, p.outcomes[outcome], "")
	}
	states, transitions := 0, 0
	for _, r := range p.model.Rows {
		states, transitions = states+r.States, transitions+r.Transitions
	}
	total := 0
	for _, n := range p.outcomes {
		total += n
	}
	fmt.Fprintf(&b, "\n")
	line("states explored", states, fmt.Sprintf("and %d transitions, in %s", transitions, p.since("model check")))
	line("mutants detected", p.model.Found(), fmt.Sprintf("of %d", len(p.model.Mutants)))
	line("crash points", len(p.crashes.passed), fmt.Sprintf("in %s", p.since("crash sweep")))
	line("crash points with real processes", p.real.Points(), fmt.Sprintf("in %s; %d etcd samples", p.since("real"), p.real.Looks))
	line("faults", total, fmt.Sprintf("in %s", p.since("faults")))
	line("tests with the race detector", len(p.races.passed), fmt.Sprintf("in %s", p.since("race detector")))
	line("violations", p.model.Violations()+len(p.crashes.failed)+len(p.faults.failed)+len(p.races.failed)+len(p.real.Violations()), "")
	return b.String()
}

func (p *proof) since(part string) time.Duration { return p.took[part].Round(time.Second) }
