package ichorctl

import (
	"context"
	"fmt"
	"strings"
)

// redraw refreshes the output in place until the context ends, and then returns nil. It displays errors from draw and retries.
func (c *Call) redraw(ctx context.Context, draw func(context.Context) (string, error)) error {
	_, terminal := terminalFD(c.Out)
	last, seen, tick := "", "", c.Clock.NewTicker(redrawInterval)
	defer tick.Stop()
	for {
		text, err := draw(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			text = seen + "\n" + formatError(err) + ". Retrying\n"
		default:
			seen = text
		}
		switch {
		case text == last:
		case terminal: // Overwrite each line, because clearing the screen causes flicker.
			fmt.Fprint(c.Out, controlMark+"H"+strings.ReplaceAll(text, "\n", controlMark+"K\n")+controlMark+"J")
		default:
			fmt.Fprint(c.Out, text)
		}
		last = text
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C():
		}
	}
}
