package crashsweep

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// A fixedPoint is a kill point that depends only on the writes of a job, and not on the speed of the host.
type fixedPoint string

const (
	firstCall   fixedPoint = "first-call"
	middleWrite fixedPoint = "middle-write"
	lastCall    fixedPoint = "last-call"
)

// killAttempts limits the runs for one fixed point. Two runs of a job differ slightly, so a run can end before its kill point.
const killAttempts = 3

// mutatingCalls returns the mutating Talos calls of a run. For a job that makes none, it returns the writes of snapshots and Secrets.
// It omits a leadership transfer, which changes nothing permanent, so that the first call of a removal is the etcd leave.
func mutatingCalls(writes []write) []write {
	calls := slices.DeleteFunc(slices.Clone(writes), func(w write) bool { return !w.isCall || w.action == path.Base(probe.CallForfeit) })
	if len(calls) > 0 {
		return calls
	}
	return slices.DeleteFunc(slices.Clone(writes), func(w write) bool { return w.kind() == "" })
}

// kind groups the mutating calls that have the same meaning in every run. It is empty for other writes.
func (w write) kind() string {
	switch {
	case w.isCall:
		return w.action
	case w.target == "store":
		return "upload"
	case strings.Contains(w.action, " secrets"):
		return "secret"
	}
	return ""
}

// fixedPoints returns the distinct fixed points of a job, given the writes of a run without a kill.
func fixedPoints(reference []write) []fixedPoint {
	if len(mutatingCalls(reference)) == 1 {
		return []fixedPoint{firstCall, middleWrite}
	}
	return []fixedPoint{firstCall, middleWrite, lastCall}
}

func (f fixedPoint) locate(reference []write) (killPoint, error) {
	calls := mutatingCalls(reference)
	if len(calls) == 0 {
		return killPoint{}, fmt.Errorf("the job made no mutating call in %d writes", len(reference))
	}
	switch f {
	case middleWrite:
		return killPoint{n: (len(reference) + 1) / 2}, nil
	case firstCall:
		calls = calls[:1]
	case lastCall:
	}
	kind := calls[len(calls)-1].kind()
	matches := func(w write) bool { return w.kind() == kind }
	return killPoint{n: len(slices.DeleteFunc(calls, func(w write) bool { return !matches(w) })), matches: matches}, nil
}

// killAt runs a job with a kill at a fixed point. It returns an error if no run reaches that point.
func (s *sweep) killAt(ctx context.Context, v variant, j *jobProgress, f fixedPoint, reference []write) error {
	for range killAttempts {
		at, err := f.locate(reference)
		if err != nil {
			return err
		}
		r, err := s.runJob(ctx, v, j, at)
		if err != nil || r.killed || len(r.violations) > 0 {
			return err
		}
		reference = r.writes
	}
	return fmt.Errorf("the job %s ended %d times before the kill point %s", j.Name, killAttempts, f)
}

// killAtFixedPoints runs a job once for each of its fixed points, until a run has a violation.
func (s *sweep) killAtFixedPoints(ctx context.Context, v variant, j *jobProgress, reference []write) error {
	for _, f := range fixedPoints(reference) {
		if err := s.killAt(ctx, v, j, f, reference); err != nil || len(j.Violations) > 0 {
			return err
		}
	}
	return nil
}
