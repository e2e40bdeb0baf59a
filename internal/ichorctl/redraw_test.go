package ichorctl

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/internal/test/kit"
)

// TestRedrawDuringAPIOutage: what was seen last stays, with one line below it, however long the API server is away.
func TestRedrawDuringAPIOutage(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	clk, out, drawn := kit.FakeClock(), &bytes.Buffer{}, 0
	c := &Call{Out: out, Clock: clk}
	err := c.redraw(ctx, func(context.Context) (string, error) {
		if drawn++; drawn == 1 {
			go func() {
				for ctx.Err() == nil {
					clk.Step(redrawInterval)
				}
			}()
			return "all is well\n", nil
		}
		if drawn == 5 {
			cancel()
		}
		return "", errors.New("connection refused")
	})
	if n := strings.Count(out.String(), "connection refused"); err != nil || n != 1 {
		t.Errorf("got %v, and %d times that it is away:\n%s", err, n, out)
	}
}
