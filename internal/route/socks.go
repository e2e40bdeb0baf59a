package route

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"time"

	"golang.org/x/net/proxy"
)

// connectSOCKS asks a SOCKS5 proxy for a connection. The proxy must send its greeting before the deadline.
func (r Route) connectSOCKS(conn net.Conn, address string, deadline time.Time) (net.Conn, error) {
	var auth *proxy.Auth
	if r.user != "" {
		auth = &proxy.Auth{User: r.user, Password: r.password}
	}
	greeting := &greetedConn{Conn: conn}
	socks, err := proxy.SOCKS5("tcp", r.host, auth, greeting)
	if err = errors.Join(err, conn.SetDeadline(deadline)); err == nil {
		_, err = socks.Dial("tcp", address)
	}
	if err == nil {
		return conn, nil
	}
	if e, ok := errors.AsType[*net.OpError](err); ok {
		err = e.Err
	}
	switch reply, isReply := strings.CutPrefix(err.Error(), "unknown error "); {
	case reply == "connection refused":
		err = syscall.ECONNREFUSED
	case reply == "connection not allowed by ruleset":
		return nil, errors.New(DenialPrefix + address)
	case isReply:
		err = errors.New(reply)
	case !greeting.hasResponded || !errors.Is(err, io.EOF): // Some proxies report an unreachable target by closing the connection.
		return nil, &ProxyError{r, err}
	}
	return nil, fmt.Errorf("the proxy cannot reach %s: %w", address, err)
}

// A greetedConn ends the deadline at the first response, because the last one takes as long as the target does.
type greetedConn struct {
	net.Conn

	hasResponded bool
}

// Dial gives the SOCKS client the existing connection.
func (c *greetedConn) Dial(_, _ string) (net.Conn, error) { return c, nil }

func (c *greetedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && err == nil && !c.hasResponded {
		c.hasResponded, err = true, c.SetDeadline(time.Time{})
	}
	return n, err
}
