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
	// heartbeatInterval is the interval between heartbeats. They show the browser that its data is current and keep proxies from closing the
	// stream.
	heartbeatInterval = 3 * time.Second
	// writeTimeout limits the time to send one event, because a client that lost its connection would block indefinitely.
	writeTimeout = 30 * time.Second
)

// A stream sends server-sent events to one browser: "beat" with the server time, "fleet" with all clusters, and "trouble" with the error
// of the last read.
type stream struct {
	w    http.ResponseWriter
	page Page
	sent feedState
}

// stream sends changes until the client disconnects.
func (p Page) stream(w http.ResponseWriter, r *http.Request, f *feed) {
	defer f.addViewer()()
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // Prevent nginx from buffering the events.
	s := &stream{w: w, page: p}
	beat := p.Clock.NewTicker(heartbeatInterval)
	defer beat.Stop()
	for s.sendHeartbeat() == nil {
		now, changed := f.state()
		if s.sendChanges(now) != nil {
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

// sendHeartbeat sends the server time. The browser computes ages from it, because the client clock may be wrong.
func (s *stream) sendHeartbeat() error {
	return s.send("beat", []byte(s.page.Clock.Now().UTC().Format(time.RFC3339)))
}

func (s *stream) sendChanges(now feedState) error {
	if now.fleet != nil && !bytes.Equal(now.fleet, s.sent.fleet) {
		if err := s.send("fleet", now.fleet); err != nil {
			return err
		}
	}
	if now.readError != s.sent.readError {
		text, _ := json.Marshal(now.readError) // A string always encodes, and JSON keeps a multi-line error on one line.
		if err := s.send("trouble", text); err != nil {
			return err
		}
	}
	s.sent = now
	return nil
}

func (s *stream) send(event string, data []byte) error {
	c := http.NewResponseController(s.w)
	if err := c.SetWriteDeadline(s.page.Clock.Now().Add(writeTimeout)); err != nil {
		return err
	}
	// Text from users and machines must not reorder the text around it. The escapes are inside JSON strings, so the backslash is doubled.
	if _, err := fmt.Fprintf(s.w, "event: %s\ndata: %s\n\n", event, view.EscapeControls(string(data), `\\u`)); err != nil {
		return err
	}
	return c.Flush()
}
