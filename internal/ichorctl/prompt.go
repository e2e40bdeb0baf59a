package ichorctl

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strings"
)

// errUnchanged ends a command to which somebody said no.
var errUnchanged = errors.New("nothing was changed")

// errUnanswered ends a command that has asked in vain.
var errUnanswered = fmt.Errorf("nobody has answered, so %w. The flags say how to be asked nothing", errUnchanged)

// ask a person, and return what is typed. Whoever presses Ctrl-C has not answered.
func (c *Call) ask(ctx context.Context, question string) (string, error) {
	fmt.Fprint(c.Out, question)
	typed, tooLong := make(chan string, 1), make(chan error, 1)
	go func() { // Nothing else ends a read from a terminal.
		line, err := readAnswer(bufio.NewReaderSize(c.In, maxAnswer))
		if errors.Is(err, errLongAnswer) {
			tooLong <- err
			return
		}
		typed <- line
	}()
	select {
	case line := <-typed:
		if _, terminal := terminalOf(c.Out); !terminal || !strings.HasSuffix(line, "\n") {
			fmt.Fprintln(c.Out) // Nobody has pressed Enter where this is read.
		}
		if line == "" {
			return "", errUnanswered
		}
		return strings.TrimSpace(line), nil
	case err := <-tooLong:
		fmt.Fprintln(c.Out)
		return "", fmt.Errorf("cannot read the answer: %w", err)
	case <-ctx.Done():
		fmt.Fprintln(c.Out)
		return "", errUnchanged
	}
}

// agreed asks for a yes.
func (c *Call) agreed(ctx context.Context, question string) error {
	answer, err := c.ask(ctx, question+" [y/N] ")
	if err != nil {
		return err
	}
	if answer = strings.ToLower(answer); answer != "y" && answer != "yes" {
		return errUnchanged
	}
	return nil
}

// confirmed asks for a name, unless it was given already: whoever types it has read it.
func (c *Call) confirmed(ctx context.Context, name, given, question string) error {
	if given == "" {
		var err error
		if given, err = c.ask(ctx, question); err != nil {
			return err
		}
	}
	if given != name {
		return fmt.Errorf("%q is not %q: %w", given, name, errUnchanged)
	}
	return nil
}
