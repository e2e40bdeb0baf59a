package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/maesh/provider-ichor/internal/test/lab"
)

// maxRuns ends a command that makes no progress between its kills.
const maxRuns = 150

// stepOfLine matches the subject and the first words of a line of progress.
var stepOfLine = regexp.MustCompile(`^\d\d:\d\d:\d\d +(\S+(?: +[A-Za-z]+){1,4})`)

// killAfterEachStep runs a command until a run ends without a kill, and returns all output. It kills the command when that prints a step
// for the first time, and when a machine has responded to a new kind of mutating call.
func (e *E2E) killAfterEachStep(ctx context.Context, command string) (string, error) {
	var output strings.Builder
	seen := map[string]bool{}
	from, err := e.lab.Fleet.LastCall(ctx)
	if err != nil {
		return "", err
	}
	e.sayf("      $ %s\n", command)
	for run := 1; run <= maxRuns; run++ {
		wasKilled, err := e.runUntilStep(ctx, command, from, func(line string) bool {
			output.WriteString(line + "\n")
			step := stepOfLine.FindStringSubmatch(line)
			if step != nil && seen[step[1]] {
				return false
			}
			if e.sayf("        run %d: %s\n", run, line); step != nil {
				seen[step[1]] = true
			}
			return step != nil
		})
		if !wasKilled {
			return output.String(), err
		}
	}
	return "", fmt.Errorf("the command has not finished in %d runs", maxRuns)
}

func (e *E2E) runUntilStep(ctx context.Context, command string, from uint64, isNewStep func(line string) bool) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	cmd := e.command(ctx, e.workDir(), "bash", "-c", "exec "+command+" 2>&1")
	earlier, callErr := e.lab.Fleet.Changes(ctx, "", from)
	isNew := func(c lab.RPC) bool {
		return c.Done && !slices.ContainsFunc(earlier, func(o lab.RPC) bool { return o.Machine == c.Machine && o.Method == c.Method })
	}
	lines, err := cmd.StdoutPipe()
	if err = errors.Join(callErr, err); err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return false, err
	}
	var isKilled atomic.Bool
	kill := func() {
		isKilled.Store(true)
		_ = cmd.Process.Kill() // The command may have ended.
	}
	go func() {
		for lab.Pause(ctx, 50*time.Millisecond) == nil {
			if calls, _ := e.lab.Fleet.Changes(ctx, "", from); slices.ContainsFunc(calls, isNew) {
				kill()
			}
		}
	}()
	for s := bufio.NewScanner(lines); s.Scan(); {
		if isNewStep(s.Text()) {
			kill()
		}
	}
	err = cmd.Wait()
	return isKilled.Load() && !cmd.ProcessState.Exited(), err
}
