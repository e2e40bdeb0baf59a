// Package route opens TCP connections to the machines of a site, directly or through a SOCKS5 or HTTP CONNECT proxy. It must never end
// TLS for its caller, connect directly in the place of a proxy, or put credentials or text from a proxy into an error.
package route

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"time"
)

// FailurePrefix starts the text of each failure of a proxy. gRPC keeps only the text of an error.
const FailurePrefix = "cannot use the proxy "

// DenialPrefix starts the text of the error for a target that the rules of a proxy forbid. Such a rule has the effect of a firewall.
const DenialPrefix = "the proxy does not allow "

// maxDial limits a connection attempt whose context has no deadline.
const maxDial = 30 * time.Second

// A Route is the way to a network. The zero value connects directly. Equal routes lead to the same network.
type Route struct {
	scheme, host, user, password string
}

// Parse returns the route through the proxy at a URL, which may have credentials.
func Parse(proxyURL string) (Route, error) {
	u, err := url.Parse(proxyURL) // Its error would quote the password.
	if err != nil || !slices.Contains([]string{"socks5", "http", "https"}, u.Scheme) || u.Hostname() == "" || u.Port() == "" ||
		(u.Path != "" && u.Path != "/") {
		return Route{}, errors.New("a proxy must be a socks5, http or https URL with a port, such as socks5://192.0.2.1:1080")
	}
	password, _ := u.User.Password()
	return Route{scheme: u.Scheme, host: u.Host, user: u.User.Username(), password: password}, nil
}

// As returns the route with other credentials.
func (r Route) As(user, password string) Route {
	r.user, r.password = user, password
	return r
}

// IsDirect reports whether the route has no proxy.
func (r Route) IsDirect() bool { return r == Route{} }

// String returns the URL of the proxy without its credentials.
func (r Route) String() string { return r.scheme + "://" + r.host }

// URL returns the URL of the proxy with its credentials, or nil for a direct route.
func (r Route) URL() *url.URL {
	if r.IsDirect() {
		return nil
	}
	u := &url.URL{Scheme: r.scheme, Host: r.host}
	if r.user != "" {
		u.User = url.UserPassword(r.user, r.password)
	}
	return u
}

// A ProxyError means that the proxy has not tried to reach the target, so it says nothing about the target.
type ProxyError struct {
	route Route
	cause error
}

func (e *ProxyError) Error() string { return fmt.Sprintf("%s%s: %v", FailurePrefix, e.route, e.cause) }

// Dial connects to an address. A proxy that does not connect or greet within patience has failed. A refusal by the target
// is syscall.ECONNREFUSED, if the proxy reports it.
//
// TCP keepalives detect a dead peer; they are sent after 10 s of inactivity and then every 5 s.
func (r Route) Dial(ctx context.Context, address string, patience time.Duration) (net.Conn, error) {
	d := net.Dialer{KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 10 * time.Second, Interval: 5 * time.Second, Count: 3}}
	if r.IsDirect() {
		return d.DialContext(ctx, "tcp", address)
	}
	ctx, cancel := context.WithTimeout(ctx, maxDial)
	defer cancel()
	d.Deadline = time.Now().Add(patience) //nolint:forbidigo // A socket has no other clock.
	conn, err := d.DialContext(ctx, "tcp", r.host)
	if err != nil {
		return nil, &ProxyError{r, err}
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	var tunnel net.Conn
	if r.scheme == "socks5" {
		tunnel, err = r.connectSOCKS(conn, address, d.Deadline)
	} else {
		tunnel, err = r.connectHTTP(ctx, conn, address, d.Deadline)
	}
	if !stop() {
		err = fmt.Errorf("the proxy has not reached %s: %w", address, ctx.Err())
	}
	if err != nil {
		_ = conn.Close() // Nothing was sent to the target.
		return nil, err
	}
	return tunnel, nil
}
