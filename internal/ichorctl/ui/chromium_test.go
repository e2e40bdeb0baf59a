package ui

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

// startChromium returns the context of a running browser. Without Chromium it skips the test, unless ICHOR_BROWSER is "required".
func startChromium(t *testing.T) context.Context {
	t.Helper()
	if testing.Short() {
		t.Skip("needs Chromium")
	}
	program, err := exec.LookPath("chromium")
	switch {
	case err == nil:
	case os.Getenv("ICHOR_BROWSER") == "required":
		t.Fatalf("ICHOR_BROWSER=required, and there is no browser: %v. Install the package chromium", err)
	default:
		t.Skip("there is no browser. Install the package chromium")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	ctx, stop := chromedp.NewContext(ctx, chromedp.WithAllocatorOptions(
		chromedp.ExecPath(program), chromedp.DisableGPU, chromedp.Env("TZ=UTC", "LANG=en_US.UTF-8")))
	t.Cleanup(func() { stop(); cancel() })
	if err := chromedp.Do(ctx); err != nil {
		t.Fatalf("cannot start Chromium: %v", err)
	}
	return ctx
}

// A browser is the tab of one test.
type browser struct {
	t   *testing.T
	ctx context.Context //nolint:containedctx // chromedp identifies a tab by its context.
}

func newTab(chromium context.Context, t *testing.T) *browser {
	ctx, cancel := chromedp.NewContext(chromium)
	t.Cleanup(cancel)
	return &browser{t, ctx}
}

func (b *browser) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// eval returns the value of an expression as text.
func (b *browser) eval(expression string) string {
	b.t.Helper()
	value, err := chromedp.Run(b.ctx, chromedp.Evaluate[any](expression, chromedp.EvalAwaitPromise))
	if err != nil {
		b.t.Fatalf("%s: %v", expression, err)
	}
	return fmt.Sprint(value)
}

// await waits up to 20 seconds for an expression to be true. chromedp.Poll compiles code in the page, which its security policy forbids.
func (b *browser) await(expression string) {
	b.t.Helper()
	const until = `new Promise((done) => {
		const end = Date.now() + 20000;
		const look = () => { let is = false; try { is = %s } catch {} ; is || Date.now() > end ? done(Boolean(is)) : setTimeout(look, 20) };
		look();
	})`
	if b.eval(fmt.Sprintf(until, expression)) != "true" {
		b.t.Fatalf("this never became true: %s\nThe page shows:\n%s", expression, b.eval("document.body.innerText"))
	}
}

func (b *browser) press(key string) {
	b.t.Helper()
	b.must(chromedp.Do(b.ctx, chromedp.KeyEvent(key)))
}

// size sets the window size and the preferred color scheme.
func (b *browser) size(width, height int, scheme string) {
	b.t.Helper()
	isMobile := func(p *emulation.SetDeviceMetricsOverrideParams, _ *emulation.SetTouchEmulationEnabledParams) {
		p.Mobile = width < 600
	}
	b.must(chromedp.Do(b.ctx, chromedp.EmulateViewport(int64(width), int64(height), isMobile)))
	_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
	})
	b.must(err)
}

// picture saves the whole page as PNG.
func (b *browser) picture(file string) {
	b.t.Helper()
	data, err := chromedp.Run(b.ctx, chromedp.FullScreenshot(100))
	b.must(err)
	b.must(os.WriteFile(file, data, 0o600))
}
