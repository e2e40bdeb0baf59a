package ui

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/maesh/provider-ichor/internal/ichorctl/view"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// An answer of a page, whose body is closed after the test.
type answer struct {
	status int
	header http.Header
	body   io.Reader
}

// ask for a path of a page, with some headers.
func ask(t *testing.T, address string, headers map[string]string) answer {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second) // A stream that says nothing has no end.
	t.Cleanup(cancel)
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, value := range headers {
		r.Header.Set(name, value)
	}
	r.Host = headers["Host"]
	got, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { got.Body.Close() })
	return answer{status: got.StatusCode, header: got.Header, body: got.Body}
}

func TestRequestsRequireAuthentication(t *testing.T) {
	address := open(t, &stored{})
	host := strings.TrimPrefix(address, "http://")
	cookie := cookieName(host) + "=secret"
	cases := map[string]struct {
		reason  string
		path    string
		headers map[string]string
		want    int
	}{
		"Token": {reason: "The address that was printed has it.", path: "/?token=secret", want: http.StatusOK},
		"Cookie": {
			reason:  "From then on the browser has it.",
			path:    "/app.js",
			headers: map[string]string{"Cookie": cookie},
			want:    http.StatusOK,
		},
		"Nothing":    {reason: "Other users of the machine reach the port, too.", path: "/", want: http.StatusUnauthorized},
		"WrongToken": {reason: "Guessing does not help.", path: "/events?token=secreu", want: http.StatusUnauthorized},
		"WrongCookie": {
			reason:  "It may be from the page before.",
			path:    "/events",
			headers: map[string]string{"Cookie": cookie + "x"},
			want:    http.StatusUnauthorized,
		},
		"Host": {
			reason: "A page of somebody else leads its own name to this address, and its browser would take it for the same page.",
			path:   "/?token=secret", headers: map[string]string{"Host": "rebound.example.org"}, want: http.StatusMisdirectedRequest,
		},
		"Origin": {
			reason: "A page of somebody else asks, and the browser may send the cookie along.",
			path:   "/events", headers: map[string]string{"Cookie": cookie, "Origin": "http://other.example.org"}, want: http.StatusForbidden,
		},
		"NoOrigin": {
			reason: "A page in a frame without an origin is not this one.",
			path:   "/events", headers: map[string]string{"Cookie": cookie, "Origin": "null"}, want: http.StatusForbidden,
		},
		"OwnOrigin": {
			reason:  "Some browsers name it always.",
			path:    "/app.js",
			headers: map[string]string{"Cookie": cookie, "Origin": address},
			want:    http.StatusOK,
		},
		"Health": {
			reason:  "Probes have neither a name nor a token.",
			path:    "/healthz",
			headers: map[string]string{"Host": "192.0.2.1"},
			want:    http.StatusOK,
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			if got := ask(t, address+tc.path, tc.headers); got.status != tc.want {
				t.Errorf("%s\nGET %s: %d, want %d", tc.reason, tc.path, got.status, tc.want)
			}
		})
	}
}

func TestOnlyTheProxyIsServed(t *testing.T) {
	handler := Page{Hosts: []string{"example.org"}, ProxySecret: "secret", Clock: storyClock{}}.handler(t.Context())
	for given, want := range map[string]int{"secret": http.StatusOK, "": http.StatusForbidden, "secreu": http.StatusForbidden} {
		r, w := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://example.org/", nil), httptest.NewRecorder()
		r.Header.Set(ProxyHeader, given)
		if handler.ServeHTTP(w, r); w.Code != want {
			t.Errorf("got %d with the secret %q, want %d", w.Code, given, want)
		}
	}
}

func TestSecurityHeaders(t *testing.T) {
	got := ask(t, open(t, &stored{})+"/?token=secret", nil)
	policy := got.header.Get("Content-Security-Policy")
	for _, want := range []string{"default-src 'none'", "script-src 'self';", "style-src 'self';", "frame-ancestors 'none'"} {
		if !strings.Contains(policy, want) {
			t.Errorf("the policy has no %q: %s", want, policy)
		}
	}
	cookie, err := http.ParseSetCookie(got.header.Get("Set-Cookie"))
	if err != nil || !cookie.HttpOnly || cookie.SameSite != http.SameSiteLaxMode {
		t.Errorf("cookie %v (%v), want one that no script reads, and that other sites send only with a link", cookie, err)
	}
}

// next event of a stream, but for those that tell the time.
func next(t *testing.T, stream *bufio.Reader) string {
	t.Helper()
	for {
		lines := ""
		for !strings.HasSuffix(lines, "\n\n") {
			line, err := stream.ReadString('\n')
			if err != nil {
				t.Fatalf("the stream ended: %v", err)
			}
			lines += line
		}
		if !strings.HasPrefix(lines, "event: beat\n") {
			return lines
		}
	}
}

func TestChangesAreSentOnce(t *testing.T) {
	s := &stored{fleet: view.Fleet{Clusters: []view.Cluster{{Name: "prod"}}}}
	stream := bufio.NewReader(ask(t, open(t, s)+"/events?token=secret", nil).body)
	if got := next(t, stream); !strings.HasPrefix(got, "event: fleet\n") || !strings.Contains(got, `"name":"prod"`) {
		t.Errorf("first %s", got)
	}
	s.change(func(s *stored) { s.fleet.TakenAt, s.reads = time.Unix(1, 0), 0 }) // The time alone is no news.
	kit.Eventually(t, "the time is read", func() (err error) {
		s.change(func(s *stored) {
			if s.reads < 2 {
				err = errors.New("not read yet")
			}
		})
		return err
	})
	s.change(func(s *stored) { s.err = errors.New("the API server\nis gone") })
	if got := next(t, stream); got != "event: trouble\ndata: \"the API server\\nis gone\"\n\n" {
		t.Errorf("then %s", got)
	}
	s.change(func(s *stored) { s.err = nil })
	if got := next(t, stream); got != "event: trouble\ndata: \"\"\n\n" {
		t.Errorf("then %s", got)
	}
	s.change(func(s *stored) { s.fleet.Clusters = []view.Cluster{{Name: "staging"}} })
	if got := next(t, stream); !strings.Contains(got, `"name":"staging"`) {
		t.Errorf("at last %s", got)
	}
}

// TestNoReadsWithoutViewers has somebody come, look for a minute without taking anything, and go.
func TestNoReadsWithoutViewers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		s := &stored{}
		f := newFeed(Page{Read: s.read, Interval: 2 * time.Second, Clock: clock.RealClock{}})
		go f.run(ctx)
		reads := func(d time.Duration) int {
			s.change(func(s *stored) { s.reads = 0 })
			time.Sleep(d)
			synctest.Wait()
			return s.reads
		}
		if n := reads(time.Minute); n != 0 {
			t.Errorf("%d reads while nobody looks", n)
		}
		leave := f.addViewer()
		if n := reads(time.Minute + time.Second); n != 31 {
			t.Errorf("%d reads in a minute, want one every two seconds", n)
		}
		leave()
		if n := reads(time.Minute); n > 1 {
			t.Errorf("%d reads after the last one left", n)
		}
		cancel()
		synctest.Wait()
	})
}

// TestShutdownWithOpenStream has a stream open, which has no end of its own.
func TestShutdownWithOpenStream(t *testing.T) {
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, end := context.WithCancel(t.Context())
	page := Page{Read: (&stored{}).read, Interval: time.Second, Hosts: []string{l.Addr().String()}, Clock: clock.RealClock{}}
	ended := make(chan error, 1)
	go func() { ended <- page.Serve(ctx, l) }()
	stream := ask(t, "http://"+l.Addr().String()+"/events", nil).body
	end()
	if _, err := io.ReadAll(stream); err != nil {
		t.Errorf("the stream was cut off: %v", err)
	}
	if err := <-ended; err != nil {
		t.Errorf("the page ended with %v", err)
	}
}

func TestTextCannotReorderThePage(t *testing.T) {
	s := &stored{fleet: view.Fleet{Clusters: []view.Cluster{{Name: "a\u202eb"}}}}
	stream := bufio.NewReader(ask(t, open(t, s)+"/events?token=secret", nil).body)
	if got := next(t, stream); !strings.Contains(got, `"name":"a\\u202eb"`) {
		t.Errorf("the clusters are sent as %q", got)
	}
	s.change(func(s *stored) { s.err = errors.New("a\u2066b") })
	if got := next(t, stream); !strings.Contains(got, `"a\\u2066b"`) {
		t.Errorf("the error is sent as %q", got)
	}
}
