package ichorctl

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strings"
)

// errUnchanged ends a command that made no change, for example because the user declined.
var errUnchanged = errors.New("no changes were made")

// errNoInput ends a command whose prompt reached the end of the input.
var errNoInput = fmt.Errorf("no input was received, so %w. See --help for the flag that skips the prompt", errUnchanged)

// prompt prints a question and returns the line that the user enters. It returns errUnchanged after Ctrl-C.
func (c *Call) prompt(ctx context.Context, question string) (string, error) {
	fmt.Fprint(c.Out, question)
	typed, tooLong := make(chan string, 1), make(chan error, 1)
	go func() { // A read from a terminal cannot be canceled.
		line, err := readLine(bufio.NewReaderSize(c.In, maxInputLine))
		if errors.Is(err, errLineTooLong) {
			tooLong <- err
			return
		}
		typed <- line
	}()
	select {
	case line := <-typed:
		if _, terminal := terminalFD(c.Out); !terminal || !strings.HasSuffix(line, "\n") {
			fmt.Fprintln(c.Out) // No line feed was echoed to the output.
		}
		if line == "" {
			return "", errNoInput
		}
		return strings.TrimSpace(line), nil
	case err := <-tooLong:
		fmt.Fprintln(c.Out)
		return "", fmt.Errorf("cannot read the input: %w", err)
	case <-ctx.Done():
		fmt.Fprintln(c.Out)
		return "", errUnchanged
	}
}

// confirm prompts for yes or no, and returns an error unless the user enters yes.
func (c *Call) confirm(ctx context.Context, question string) error {
	answer, err := c.prompt(ctx, question+" [y/N] ")
	if err != nil {
		return err
	}
	if answer = strings.ToLower(answer); answer != "y" && answer != "yes" {
		return errUnchanged
	}
	return nil
}

// confirmName requires the user to type a name, unless a flag already provided it.
func (c *Call) confirmName(ctx context.Context, name, given, question string) error {
	if given == "" {
		var err error
		if given, err = c.prompt(ctx, question); err != nil {
			return err
		}
	}
	if given != name {
		return fmt.Errorf("%q does not match %q; %w", given, name, errUnchanged)
	}
	return nil
}
