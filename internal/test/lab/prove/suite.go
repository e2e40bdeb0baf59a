package prove

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// A suite holds the results that `go test -json` reported.
type suite struct {
	// passed and failed list the leaf tests, which have no subtests. Skipped tests are in neither list.
	passed, failed []string
	// last is the output of the failed tests.
	last []string
}

// An event is one line of `go test -json`.
type event struct {
	Action, Package, Test, Output string
}

// readSuite reads all events, in any order.
func readSuite(r io.Reader) (suite, error) {
	ended := map[string]string{} // result by test name
	printed := map[string][]string{}
	for d := json.NewDecoder(r); ; {
		var e event
		if err := d.Decode(&e); errors.Is(err, io.EOF) {
			return summarize(ended, printed), nil
		} else if err != nil {
			return suite{}, fmt.Errorf("cannot parse the output of go test: %w", err)
		}
		name := e.Package + " " + e.Test
		switch e.Action {
		case "output", "build-output":
			printed[name] = append(printed[name], e.Output)
		case "pass", "fail":
			ended[name] = e.Action
		}
	}
}

// summarize collects the results of the leaf tests. It also keeps the output of failed parent tests and packages, because they can fail
// outside their subtests.
func summarize(ended map[string]string, printed map[string][]string) suite {
	parents := map[string]bool{}
	for name := range ended {
		pkg, test, _ := strings.Cut(name, " ")
		for i, r := range test {
			if r == '/' {
				parents[pkg+" "+test[:i]] = true
			}
		}
	}
	var s suite
	for _, name := range slices.Sorted(maps.Keys(ended)) {
		_, test, _ := strings.Cut(name, " ")
		failed := ended[name] == "fail"
		if failed {
			s.last = append(s.last, printed[name]...)
		}
		switch {
		case test == "" || parents[name]:
		case failed:
			s.failed = append(s.failed, test)
		default:
			s.passed = append(s.passed, test)
		}
	}
	return s
}

// countByParent counts the passed leaf tests by the name of their parent test.
func (s suite) countByParent() map[string]int {
	out := map[string]int{}
	for _, test := range s.passed {
		out[test[:max(strings.LastIndexByte(test, '/'), 0)]]++
	}
	return out
}
