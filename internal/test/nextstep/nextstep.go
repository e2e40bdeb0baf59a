// Package nextstep finds the actions that a message suggests. It must never be imported outside tests.
package nextstep

import (
	"regexp"
	"strings"
)

// commands lists the imperative verbs that start a suggested action. A verb that is also a common noun includes the next word.
var commands = []string{
	"accept", "allow", "annotate", "approve", "boot it", "bring", "cancel", "change", "check", "choose", "compact",
	"configure", "correct", "create", "defragment", "delete", "disarm", "finish", "fix the problem", "give", "have a user",
	"have an administrator", "import", "keep its", "keep that", "list", "lower", "move the cluster", "omit", "pin", "power-cycle",
	"put", "re-create", "reboot the", "reduce", "reinstall", "rejoin", "remove", "rename", "repair", "replace", "reset", "restore",
	"resume the", "retry", "roll it back", "run", "save", "see", "set", "shorten", "shut it", "specify", "take", "try again",
	"uncordon", "undo", "use", "wait", "wipe it",
}

// Begins matches the start of an action. Group 1 is a command at the start of a clause. Group 2 is a phrase that describes a wait, or that
// suggests an action without an imperative. The command "add" needs a space after it, because "add-on" is a noun.
var Begins = regexp.MustCompile(
	`(?i)(?:^|[.;:,] |\(|\bor |\band |\bthen )(?:(?:or|and|then|else) )*((?:` + strings.Join(commands, "|") + `)\b|add )` +
		`|(waiting until|resumes automatically|can be taken|before spec|evicts them|is reset when|must (?:add the|correct|set its))`,
)
