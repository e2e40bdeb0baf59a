package lab

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
)

// stackLines is the number of log lines that the report of a panic includes.
const stackLines = 30

// findPanics returns the first panic in each log of the provider and the function. Other checks can miss a panic, because
// controller-runtime recovers from panics, and the lab restarts packages as a kubelet would.
func (l *Lab) findPanics() error {
	packageLogs, err := fs.Glob(os.DirFS(l.Dir), "crossplane/*-ichor-*.log")
	errs := []error{err, findPanic(l.ProviderLog())}
	for _, name := range packageLogs {
		errs = append(errs, findPanic(filepath.Join(l.Dir, name)))
	}
	return errors.Join(errs...)
}

func findPanic(path string) (err error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // The program has not run.
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, math.MaxInt)
	var stack []string
	for len(stack) < stackLines && lines.Scan() {
		if line := lines.Text(); len(stack) > 0 || isPanic(line) {
			stack = append(stack, line)
		}
	}
	if len(stack) == 0 {
		return lines.Err()
	}
	return fmt.Errorf("%s reports a panic:\n%s", filepath.Base(path), strings.Join(stack, "\n"))
}

// isPanic recognizes the messages of the Go runtime, apimachinery, net/http and package consistent.
func isPanic(line string) bool {
	return strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") ||
		strings.Contains(line, "Observed a panic") || strings.Contains(line, ": panic serving ") || strings.Contains(line, "shared read: panic: ")
}
