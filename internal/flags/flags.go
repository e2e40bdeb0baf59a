// Package flags adds the flag name to command-line parse errors. It must never depend on the meaning of a flag.
package flags

import (
	"fmt"

	"github.com/alecthomas/kingpin/v2"
)

// A group is a kingpin application or command, both of which have flags and subcommands.
type group interface {
	GetFlag(name string) *kingpin.FlagClause
	GetCommand(name string) *kingpin.CmdClause
}

// NameFlags adds the flag name and the value to each invalid-value error, because kingpin omits them. This applies to values from both
// the command line and the environment. Call it after all flags are defined and before Parse.
func NameFlags(app *kingpin.Application) {
	m := app.Model()
	nameFlags(app, m.Flags, m.Commands)
}

func nameFlags(g group, flags []*kingpin.FlagModel, commands []*kingpin.CmdModel) {
	for _, f := range flags {
		g.GetFlag(f.Name).SetValue(namedValue{Value: f.Value, flag: f.Name})
	}
	for _, c := range commands {
		nameFlags(g.GetCommand(c.Name), c.Flags, c.Commands)
	}
}

// namedValue is a flag value that includes its flag name in errors.
type namedValue struct {
	kingpin.Value

	flag string
}

func (n namedValue) Set(text string) error {
	if err := n.Value.Set(text); err != nil {
		return fmt.Errorf("cannot read --%s=%q: %w", n.flag, text, err)
	}
	return nil
}

// IsBoolFlag reports whether the flag takes no value. Kingpin detects this optional method by type assertion, so the wrapper must forward
// it.
func (n namedValue) IsBoolFlag() bool {
	v, ok := n.Value.(interface{ IsBoolFlag() bool })
	return ok && v.IsBoolFlag()
}

// IsCumulative reports whether the flag may be repeated. See IsBoolFlag.
func (n namedValue) IsCumulative() bool {
	v, ok := n.Value.(interface{ IsCumulative() bool })
	return ok && v.IsCumulative()
}
