package contract

import (
	"fmt"
	"slices"
	"strings"
)

// Prefixes of the observation names that show which RPCs and resource types the suite covers.
const (
	RPCPrefix      = "rpc "
	ResourcePrefix = "resource "
)

// coverageSection is the last section. It lists the RPCs of all steps, sorted by name.
const coverageSection = "coverage"

const header = "# Observations of real Talos. Do not edit; see docs/development/real-talos.md.\n"

// A Key identifies an observation.
type Key struct {
	// Section is the state that the suite observed last before the call.
	Section string
	// Name describes the call.
	Name string
}

// An Observation is the normalized result of one call.
type Observation struct {
	Key

	Value string
}

// A Recording lists observations in the order in which they were made.
type Recording []Observation

// Parse reads the format that String writes.
func Parse(text string) (Recording, error) {
	var r Recording
	section := ""
	for i, line := range strings.Split(text, "\n") {
		name, value, isObservation := strings.Cut(line, " = ")
		switch {
		case line == "" || strings.HasPrefix(line, "#"):
		case strings.HasPrefix(line, "[") && strings.HasSuffix(line, "]"):
			section = line[1 : len(line)-1]
		case !isObservation || section == "":
			return nil, fmt.Errorf("cannot parse line %d of the recording: want [section] or, below one, name = value", i+1)
		default:
			key := Key{Section: section, Name: name}
			if _, exists := r.lookup(key); exists {
				return nil, fmt.Errorf("cannot parse line %d of the recording: [%s] already has %s", i+1, section, name)
			}
			r = append(r, Observation{Key: key, Value: value})
		}
	}
	return r, nil
}

// String formats the recording with one line per observation.
func (r Recording) String() string {
	var b strings.Builder
	b.WriteString(header)
	for i, o := range r {
		if i == 0 || o.Section != r[i-1].Section {
			fmt.Fprintf(&b, "\n[%s]\n", o.Section)
		}
		fmt.Fprintf(&b, "%s = %s\n", o.Name, o.Value)
	}
	return b.String()
}

// Differences describes each observation that is missing from r, is missing from want, or has another value.
func (r Recording) Differences(want Recording) []string {
	var found []string
	for _, w := range want {
		if got, ok := r.lookup(w.Key); !ok {
			found = append(found, fmt.Sprintf("[%s] %s was not observed", w.Section, w.Name))
		} else if got != w.Value {
			found = append(found, fmt.Sprintf("[%s] %s\n\t got: %s\n\twant: %s", w.Section, w.Name, got, w.Value))
		}
	}
	for _, o := range r {
		if _, ok := want.lookup(o.Key); !ok {
			found = append(found, fmt.Sprintf("[%s] %s = %s is not in the recording", o.Section, o.Name, o.Value))
		}
	}
	return found
}

// Within returns the observations that a partial run also made, so that the run can be compared with a complete recording.
func (r Recording) Within(partial Recording) Recording {
	return slices.DeleteFunc(slices.Clone(r), func(o Observation) bool {
		_, ok := partial.lookup(o.Key)
		return !ok
	})
}

func (r Recording) lookup(key Key) (value string, ok bool) {
	i := slices.IndexFunc(r, func(o Observation) bool { return o.Key == key })
	if i < 0 {
		return "", false
	}
	return r[i].Value, true
}

func (r Recording) containsAll(other Recording) bool {
	return !slices.ContainsFunc(other, func(o Observation) bool { return !slices.Contains(r, o) })
}
