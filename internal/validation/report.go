package validation

import (
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/decide/rules"
)

// maxWarnings limits the warnings of one report, and maxNames limits the machines that one of them lists.
const maxWarnings, maxNames = 20, 3

// A Report holds the findings of the validation rules.
type Report []rules.Finding

// Refusal returns the first refusal, and reports whether there is one.
func (r Report) Refusal() (rules.Finding, bool) {
	if i := slices.IndexFunc(r, func(f rules.Finding) bool { return f.Result == rules.Refused }); i >= 0 {
		return r[i], true
	}
	return rules.Finding{}, false
}

// Err returns the first refusal as an error, or nil.
func (r Report) Err() error {
	if f, isRefused := r.Refusal(); isRefused {
		return fmt.Errorf("%s: %s: %s", f.Rule, f.Machine, f.Message)
	}
	return nil
}

// Warnings returns the findings that are not refusals. Machines with the same message share one warning.
func (r Report) Warnings() []string {
	var distinct []rules.Finding
	machines := map[string][]string{}
	for _, f := range r {
		if f.Result == rules.Refused {
			continue
		}
		if machines[f.Message] == nil {
			distinct = append(distinct, f)
		}
		machines[f.Message] = append(machines[f.Message], f.Machine)
	}
	var all []string
	for _, f := range distinct[:min(len(distinct), maxWarnings)] {
		names := machines[f.Message]
		list := strings.Join(names[:min(len(names), maxNames)], ", ")
		if len(names) > maxNames {
			list += fmt.Sprintf(" and %d more", len(names)-maxNames)
		}
		all = append(all, fmt.Sprintf("%s: %s: %s", f.Rule, list, f.Message))
	}
	if len(distinct) > maxWarnings {
		all = append(all, fmt.Sprintf("%d more warnings are not shown", len(distinct)-maxWarnings))
	}
	return all
}

// Blocks reports whether an installed machine would not get its change.
func (r Report) Blocks(machine string) bool {
	return slices.ContainsFunc(r, func(f rules.Finding) bool { return f.Result == rules.Blocked && f.Machine == machine })
}
