package ui

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"testing"
	"time"
)

// A browser is a real Chromium that a test drives by its own protocol, over a pipe: JSON with a zero byte behind each message.
type browser struct {
	t       *testing.T
	in      io.Writer
	out     *bufio.Reader
	calls   int
	session string
}

// browse starts one. Without Chromium it skips the test, unless ICHOR_BROWSER=required says that there has to be one.
func browse(t *testing.T) *browser {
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
		t.Skip("there is no program chromium, so nobody looks at the page. Install the package chromium")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	theirIn, in := pipe(t)
	out, theirOut := pipe(t)
	cmd := exec.CommandContext(ctx, program, "--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run",
		"--disable-background-networking", "--remote-debugging-pipe", "--user-data-dir="+profile(t), "about:blank")
	cmd.ExtraFiles = []*os.File{theirIn, theirOut} // These are 3 and 4 there, where it reads and writes.
	cmd.Env = append(os.Environ(), "TZ=UTC", "LANG=en_US.UTF-8")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	theirIn.Close()
	theirOut.Close()
	b := &browser{t: t, in: in, out: bufio.NewReader(out)}
	t.Cleanup(func() {
		defer cancel()
		b.session = ""
		if _, err := b.send("Browser.close", nil); err == nil {
			_, _ = io.Copy(io.Discard, b.out) // Until all its processes are gone, which write into the directory that is removed.
		}
		_ = cmd.Wait()
	})
	return b
}

// profile is a directory for what a browser keeps. Some of its processes write there for a moment after it has ended.
func profile(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "ichor-browser-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		err := os.RemoveAll(dir)
		for end := time.Now().Add(10 * time.Second); err != nil && time.Now().Before(end); {
			err = os.RemoveAll(dir)
		}
		if err != nil {
			t.Error(err)
		}
	})
	return dir
}

// tab opens one for a test.
func (b *browser) tab(t *testing.T) *browser {
	t.Helper()
	b.t, b.session = t, ""
	var target struct {
		TargetID string `json:"targetId"`
	}
	b.call("Target.createTarget", map[string]any{"url": "about:blank"}, &target)
	var attached struct {
		SessionID string `json:"sessionId"`
	}
	b.call("Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &attached)
	b.session = attached.SessionID
	return b
}

func pipe(t *testing.T) (r, w *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close(); w.Close() })
	return r, w
}

func (b *browser) send(method string, params map[string]any) (int, error) {
	b.calls++
	message := map[string]any{"id": b.calls, "method": method, "params": params}
	if params == nil {
		message["params"] = map[string]any{}
	}
	if b.session != "" {
		message["sessionId"] = b.session
	}
	data, err := json.Marshal(message)
	if err != nil {
		return 0, err
	}
	_, err = b.in.Write(append(data, 0))
	return b.calls, err
}

// call a method, and wait for its answer. What else happens is passed over.
func (b *browser) call(method string, params map[string]any, into any) {
	b.t.Helper()
	id, err := b.send(method, params)
	for err == nil {
		var data []byte
		if data, err = b.out.ReadBytes(0); err != nil {
			break
		}
		var answer struct {
			ID     int             `json:"id"`
			Result json.RawMessage `json:"result"`
			Error  json.RawMessage `json:"error"`
		}
		if err = json.Unmarshal(data[:len(data)-1], &answer); err != nil || answer.ID != id {
			continue
		}
		if answer.Error != nil {
			err = fmt.Errorf("it says %s", answer.Error)
			break
		}
		if into != nil {
			err = json.Unmarshal(answer.Result, into)
		}
		if err == nil {
			return
		}
	}
	b.t.Fatalf("cannot call %s in the browser: %v", method, err)
}

// eval returns what an expression is in the page, as text.
func (b *browser) eval(expression string) string {
	b.t.Helper()
	var answer struct {
		Result struct {
			Value any `json:"value"`
		} `json:"result"`
		Exception *struct {
			Exception struct {
				Description string `json:"description"`
			} `json:"exception"`
		} `json:"exceptionDetails"`
	}
	b.call("Runtime.evaluate", map[string]any{"expression": expression, "awaitPromise": true, "returnByValue": true}, &answer)
	if answer.Exception != nil {
		b.t.Fatalf("%s: %s", expression, answer.Exception.Exception.Description)
	}
	return fmt.Sprint(answer.Result.Value)
}

// await until an expression is true in the page, for 20 seconds.
func (b *browser) await(expression string) {
	b.t.Helper()
	const until = `new Promise((done) => {
		const end = Date.now() + 20000;
		const look = () => { let is = false; try { is = %s } catch {} ; is || Date.now() > end ? done(Boolean(is)) : setTimeout(look, 20) };
		look();
	})`
	if b.eval(fmt.Sprintf(until, expression)) != "true" {
		b.t.Fatalf("this never became true: %s\nThe page says:\n%s", expression, b.eval("document.body.innerText"))
	}
}

// press a key as a person does.
func (b *browser) press(key string) {
	b.t.Helper()
	codes := map[string]int{"Tab": 9, "Enter": 13, "Escape": 27, "ArrowRight": 39, "ArrowDown": 40, "End": 35}
	event := map[string]any{"type": "keyDown", "key": key, "code": key, "windowsVirtualKeyCode": codes[key]}
	if key == "Enter" {
		event["text"] = "\r"
	}
	b.call("Input.dispatchKeyEvent", event, nil)
	b.call("Input.dispatchKeyEvent", map[string]any{"type": "keyUp", "key": key, "code": key, "windowsVirtualKeyCode": codes[key]}, nil)
}

// size of the window, and whether its user likes it dark.
func (b *browser) size(width, height int, scheme string) {
	b.t.Helper()
	b.call("Emulation.setDeviceMetricsOverride", map[string]any{
		"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600,
	}, nil)
	b.call("Emulation.setEmulatedMedia", map[string]any{"features": []map[string]string{{"name": "prefers-color-scheme", "value": scheme}}},
		nil)
}

// picture of the whole page, as PNG.
func (b *browser) picture(file string) {
	b.t.Helper()
	var shot struct {
		Data string `json:"data"`
	}
	b.call("Page.captureScreenshot", map[string]any{"captureBeyondViewport": true}, &shot)
	data, err := base64.StdEncoding.DecodeString(shot.Data)
	if err == nil {
		err = os.WriteFile(file, data, 0o600)
	}
	if err != nil {
		b.t.Fatal(err)
	}
}
