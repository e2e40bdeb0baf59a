package route

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"
)

const target, password = "192.0.2.11:50000", "p@ss/word"

// serve starts a proxy that expects and sends the parts of a script in turn. It then stays silent, unless the last part is "close".
func serve(t *testing.T, script ...string) string {
	t.Helper()
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		in := bufio.NewReader(conn)
		for ; len(script) > 0; script = script[2:] {
			for seen := ""; !strings.HasSuffix(seen, script[0]); {
				b, err := in.ReadByte()
				if err != nil {
					return
				}
				seen += string([]byte{b})
			}
			if script[1] == "close" {
				return
			}
			_, _ = io.WriteString(conn, script[1])
		}
		_, _ = io.Copy(io.Discard, in)
	}()
	return l.Addr().String()
}

func TestDial(t *testing.T) {
	const (
		methods, login, request = "\x05\x02\x00\x02", "\x01\x04user\x09" + password, "\x05\x01\x00\x01\xc0\x00\x02\x0b\xc3\x50"
		connect                 = "Proxy-Authorization: Basic dXNlcjpwQHNzL3dvcmQ=\r\n\r\n"
	)
	socks := func(code string) []string {
		return []string{methods, "\x05\x02", login, "\x01\x00", request, "\x05" + code + "\x00\x01\x00\x00\x00\x00\x00\x00", "ping", "pong"}
	}
	http := func(status string) []string {
		return []string{connect, "HTTP/1.1 " + status + " secret\r\n\r\n", "ping", "pong"}
	}
	for name, tc := range map[string]struct {
		scheme, want string
		script       []string
	}{
		"SOCKS":             {"socks5", "open", socks("\x00")},
		"SOCKSRefused":      {"socks5", "refused", socks("\x05")},
		"SOCKSNoRoute":      {"socks5", "unreachable", socks("\x04")},
		"SOCKSDenied":       {"socks5", "denied", socks("\x02")},
		"SOCKSPassword":     {"socks5", "proxy", []string{methods, "\x05\x02", login, "\x01\x01"}},
		"SOCKSSilentProxy":  {"socks5", "proxy", nil},
		"SOCKSClosesFirst":  {"socks5", "proxy", []string{methods, "close"}},
		"SOCKSClosesLater":  {"socks5", "unreachable", []string{methods, "\x05\x00", request, "close"}},
		"SOCKSSilentTarget": {"socks5", "unreachable", []string{methods, "\x05\x00"}},
		"HTTP":              {"http", "open", http("200")},
		"HTTPNoRoute":       {"http", "unreachable", http("503")},
		"HTTPDenied":        {"http", "denied", http("403")},
		"HTTPPassword":      {"http", "proxy", http("407")},
		"HTTPOtherProtocol": {"http", "proxy", []string{connect, "SSH-2.0-secret\r\n"}},
		"HTTPSilentTarget":  {"http", "unreachable", nil},
		"HTTPSWithoutTLS":   {"https", "proxy", nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, err := Parse(tc.scheme + "://" + serve(t, tc.script...))
			if err != nil {
				t.Fatal(err)
			}
			limit, patience := time.Minute, time.Minute
			if strings.HasSuffix(name, "SilentTarget") {
				limit = time.Second
			} else if tc.script == nil {
				patience = 100 * time.Millisecond
			}
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			conn, err := r.As("user", password).Dial(ctx, target, patience)
			if got := classify(t, conn, err); got != tc.want {
				t.Errorf("got %s (%v), want %s", got, err, tc.want)
			}
			if err != nil && (strings.Contains(err.Error(), "secret") || strings.Contains(err.Error(), password)) {
				t.Errorf("the error reveals too much: %v", err)
			}
		})
	}
}

func classify(t *testing.T, conn net.Conn, err error) string {
	t.Helper()
	switch {
	case errors.As(err, new(*ProxyError)):
		return "proxy"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "refused"
	case err != nil && strings.HasPrefix(err.Error(), DenialPrefix):
		return "denied"
	case err != nil:
		return "unreachable"
	}
	defer conn.Close()
	reply := make([]byte, len("pong"))
	_, _ = io.WriteString(conn, "ping")
	if _, err := io.ReadFull(conn, reply); err != nil || string(reply) != "pong" {
		t.Errorf("the tunnel has returned %q: %v", reply, err)
	}
	return "open"
}

func TestParse(t *testing.T) {
	for _, text := range []string{"", "192.0.2.1:1080", "socks4://a:1", "http://a", "http://a:1/b", "http://user:sec ret%@a:1"} {
		if _, err := Parse(text); err == nil || strings.Contains(err.Error(), "ret%") {
			t.Errorf("Parse(%q) returns %v", text, err)
		}
	}
	const text = "socks5://user:p%40ss@[2001:db8::1]:1080"
	if r, err := Parse(text); err != nil || r.URL().String() != text || r.String() != "socks5://[2001:db8::1]:1080" {
		t.Errorf("Parse(%q) returns %v, %v", text, r, err)
	}
}
