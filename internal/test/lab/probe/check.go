// Package probe contains the code that lab scenarios share: a runner for sequences of checks, and functions that inspect machines, Nodes
// and objects independently of the provider. It must never request a change.
package probe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
)

// A Check is one step of a scenario. Name states the expected result, and Run returns an error if it does not hold.
type Check struct {
	Name string
	Run  func(context.Context) error
}

// RunChecks runs checks in order until one fails, and prints each result and a total. After an interrupt, it returns the error of ctx.
func RunChecks(ctx context.Context, name string, checks []Check, out io.Writer) error {
	passed, start := 0, time.Now()
	var failed error
	for _, c := range checks {
		from := time.Now()
		if err := c.Run(ctx); err != nil {
			failed = errors.New("a check failed")
			if ctx.Err() != nil {
				failed = ctx.Err()
				break
			}
			Printf(out, "FAIL  %s: %s\n", c.Name, strings.ReplaceAll(err.Error(), "\n", "; "))
			break
		}
		passed++
		Printf(out, "ok    %s (%s)\n", c.Name, since(from))
	}
	Printf(out, "%s: %d of %d checks passed in %s\n", name, passed, len(checks), since(start))
	return failed
}

func since(t time.Time) time.Duration { return time.Since(t).Round(100 * time.Millisecond) }

// Printf writes progress output and ignores write errors.
func Printf(out io.Writer, format string, args ...any) { _, _ = fmt.Fprintf(out, format, args...) }
