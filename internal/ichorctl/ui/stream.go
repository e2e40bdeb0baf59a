package ui

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

const (
	// beatEvery is how often a page is told the time, so that it knows that what it shows is not old, and proxies keep the stream.
	beatEvery = 10 * time.Second
	// writeTime is how long somebody may take to read one event. A phone that is out of reach takes forever.
	writeTime = 30 * time.Second
)

// A stream is the events of one page that is open: "beat" with the time, "fleet" with all clusters, and "trouble" with why they are not
// read anew.
type stream struct {
	w    http.ResponseWriter
	page Page
	sent shown
}

// stream what changes until the page is closed.
func (p Page) stream(w http.ResponseWriter, r *http.Request, f *feed) {
	defer f.enter()()
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // Else nginx keeps events until there are many.
	s := &stream{w: w, page: p}
	beat := p.Clock.NewTicker(beatEvery)
	defer beat.Stop()
	for s.beat() == nil {
		now, changed := f.look()
		if s.show(now) != nil {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-changed:
		case <-beat.C():
		}
	}
}

// beat tells the time by which all others are to be read: the clock of who looks may be wrong.
func (s *stream) beat() error {
	return s.send("beat", []byte(s.page.Clock.Now().UTC().Format(time.RFC3339)))
}

func (s *stream) show(now shown) error {
	if now.fleet != nil && !bytes.Equal(now.fleet, s.sent.fleet) {
		if err := s.send("fleet", now.fleet); err != nil {
			return err
		}
	}
	if now.trouble != s.sent.trouble {
		text, err := json.Marshal(now.trouble) // It may have more than one line, and an event has one.
		if err != nil {
			return err
		}
		if err := s.send("trouble", text); err != nil {
			return err
		}
	}
	s.sent = now
	return nil
}

func (s *stream) send(event string, data []byte) error {
	c := http.NewResponseController(s.w)
	if err := c.SetWriteDeadline(s.page.Clock.Now().Add(writeTime)); err != nil {
		return err
	}
	// Text from users and machines must not reorder the text around it. The escapes are inside JSON strings, so the backslash is doubled.
	if _, err := fmt.Fprintf(s.w, "event: %s\ndata: %s\n\n", event, view.EscapeControls(string(data), `\\u`)); err != nil {
		return err
	}
	return c.Flush()
}
