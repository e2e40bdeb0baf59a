package prove

import (
	"fmt"
	"strings"
)

// readOutcomes counts the faults by expected outcome. It parses the golden file of the fault suite, in which each fault has a heading
// that is followed by the condition and its reason.
func readOutcomes(text string) (map[string]int, error) {
	out := map[string]int{}
	fault := ""
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		name, heading := strings.CutPrefix(line, "## ")
		switch {
		case heading && fault != "":
			return nil, fmt.Errorf("fault %q has no outcome", fault)
		case heading:
			fault = name
		case fault != "" && line != "":
			out[line]++
			fault = ""
		}
	}
	if fault != "" {
		return nil, fmt.Errorf("fault %q has no outcome", fault)
	}
	return out, nil
}
