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
var errNoInput = fmt.Errorf("no input was received, so %w", errUnchanged)

// prompt prints a question and returns the line that the user enters. It returns errUnchanged after Ctrl-C.
func (c *Call) prompt(ctx context.Context, question string) (string, error) {
	fmt.Fprint(c.Out, question)
	line, err := readLine(bufio.NewReaderSize(c.input(ctx), maxInputLine))
	if _, terminal := terminalFD(c.Out); !terminal || !strings.HasSuffix(line, "\n") {
		fmt.Fprintln(c.Out) // No line feed was echoed to the output.
	}
	switch {
	case ctx.Err() != nil:
		return "", errUnchanged
	case errors.Is(err, errLineTooLong):
		return "", fmt.Errorf("cannot read the input: %w", err)
	case line == "":
		return "", errNoInput
	}
	return strings.TrimSpace(line), nil
}

// confirm prompts for yes or no, and returns an error unless the user enters yes.
func (c *Call) confirm(ctx context.Context, question string) error {
	answer, err := c.prompt(ctx, question+" [y/N] ")
	if errors.Is(err, errNoInput) {
		return fmt.Errorf("%w. To skip the prompt, add --yes", err)
	} else if err != nil {
		return err
	}
	if answer = strings.ToLower(answer); answer != "y" && answer != "yes" {
		return errUnchanged
	}
	return nil
}

// confirmPlan prints the steps of a command, and asks for them unless yes is true.
func (c *Call) confirmPlan(ctx context.Context, cluster string, plan []string, yes bool, question string) error {
	fmt.Fprintf(c.Out, "Plan for %s:\n", cluster)
	for _, line := range plan {
		fmt.Fprintln(c.Out, "  "+singleLine(line))
	}
	if yes {
		return nil
	}
	return c.confirm(ctx, question)
}

// confirmName requires the user to type a name, unless a flag already provided it.
func (c *Call) confirmName(ctx context.Context, name, given, question string) error {
	if given == "" {
		var err error
		if given, err = c.prompt(ctx, question); errors.Is(err, errNoInput) {
			return fmt.Errorf("%w. To skip the prompt, add --confirm=%s", err, name)
		} else if err != nil {
			return err
		}
	}
	if given != name {
		return fmt.Errorf("%q does not match %q; %w", given, name, errUnchanged)
	}
	return nil
}
