package slow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/maesh/provider-ichor/internal/test/lab/limits"
)

// DefaultTimeout leaves a margin above the 20 minutes that a part may take on two cores.
const DefaultTimeout = 30 * time.Minute

// A Runner runs parts in the current directory, which must be the root of the source tree.
type Runner struct {
	Parts []Part
	// Timeout limits each part.
	Timeout time.Duration
	// Force also runs the parts of a group that are current.
	Force bool
	Out   io.Writer
}

// Run runs the named parts, and the parts of the named groups that are not current. It records each success immediately, and
// continues after a failure.
func (r Runner) Run(ctx context.Context, names ...string) error {
	ctx, stop := limits.Watch(ctx, 0)
	defer stop()
	parts, err := selectParts(r.Parts, names)
	if err != nil {
		return err
	}
	var errs []error
	for _, p := range parts {
		if err := r.runPart(ctx, p, r.Force || slices.Contains(names, p.Name)); err != nil {
			fmt.Fprintf(r.Out, "%s: FAILED\n", p.Name)
			errs = append(errs, fmt.Errorf("%s: %w", p.Name, err))
		}
		if ctx.Err() != nil {
			return errors.Join(append(errs, fmt.Errorf("the run stopped early: %w", context.Cause(ctx)))...)
		}
	}
	return errors.Join(errs...)
}

func (r Runner) runPart(ctx context.Context, p Part, force bool) error {
	last, problem, err := status(ctx, p)
	if err != nil {
		return err
	}
	if problem == "" && !force {
		fmt.Fprintf(r.Out, "%s: skipped, because its inputs are unchanged since it passed at %s; FORCE=1 runs it\n", p.Name, last.commit)
		return nil
	}
	head, err := output(ctx, "git", "rev-parse", "--short=10", "HEAD")
	if err != nil {
		return err
	}
	head = strings.TrimSpace(head)
	before, err := changedInputs(ctx, p, head)
	if err != nil {
		return err
	}
	timeout := r.Timeout
	if p.IsLong {
		timeout *= 2
	}
	fmt.Fprintf(r.Out, "%s: running, with a timeout of %s\n", p.Name, timeout)
	if err := p.prepare(ctx, r.Out); err != nil {
		return err
	}
	start := time.Now()
	if err := p.test(ctx, r.Out, timeout); err != nil {
		if ctx.Err() == nil { // An earlier success must not hide the failure.
			return errors.Join(err, updateRecord(r.Parts, p.Name, nil))
		}
		return err
	}
	return r.recordSuccess(ctx, p, success{commit: head, duration: time.Since(start).Round(time.Second).String()}, before)
}

// recordSuccess records a success, unless the inputs differed from its commit before or after the run.
func (r Runner) recordSuccess(ctx context.Context, p Part, result success, before []string) error {
	after, err := changedInputs(ctx, p, result.commit)
	if err != nil {
		return err
	}
	if changed := append(before, after...); len(changed) > 0 {
		fmt.Fprintf(r.Out, "%s: passed in %s, but is not recorded, because %s differs from commit %s\n",
			p.Name, result.duration, changed[0], result.commit)
		return nil
	}
	fmt.Fprintf(r.Out, "%s: passed in %s; commit %s\n", p.Name, result.duration, recordFile)
	return updateRecord(r.Parts, p.Name, &result)
}

// PrintStatus prints one line for each part.
func (r Runner) PrintStatus(ctx context.Context) error {
	const format = "%-26s %-10s %8s  %s\n"
	fmt.Fprintf(r.Out, format, "PART", "PASSED AT", "DURATION", "STATUS")
	for _, p := range r.Parts {
		last, problem, err := status(ctx, p)
		if err != nil {
			return err
		}
		fmt.Fprintf(r.Out, format, p.Name, last.commit, last.duration, cmp.Or(problem, "current"))
	}
	return nil
}

// status returns the last success of a part, and the reason why it is not current. The reason is empty for a current part.
func status(ctx context.Context, p Part) (last success, problem string, err error) {
	record, err := readRecord()
	last, ok := record[p.Name]
	if !ok {
		return last, "no recorded success", err
	}
	if exec.CommandContext(ctx, "git", "cat-file", "-e", last.commit+"^{commit}").Run() != nil {
		return last, "unknown: this clone does not have the commit", ctx.Err()
	}
	switch changed, err := changedInputs(ctx, p, last.commit); len(changed) {
	case 0:
		return last, "", err
	case 1:
		return last, "stale: " + changed[0] + " changed", nil
	default:
		return last, fmt.Sprintf("stale: %d files changed, such as %s", len(changed), changed[0]), nil
	}
}
