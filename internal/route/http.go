package route

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"
)

// maxResponse limits the response of a proxy.
const maxResponse = 64 << 10

// connectHTTP asks an HTTP proxy for a connection. The deadline covers only TLS, because the proxy responds after it has tried the target.
// The callers send first, so no data of the target follows the response.
func (r Route) connectHTTP(ctx context.Context, conn net.Conn, address string, deadline time.Time) (net.Conn, error) {
	if r.scheme == "https" {
		secure := tls.Client(conn, &tls.Config{ServerName: r.URL().Hostname(), MinVersion: tls.VersionTLS12})
		err := errors.Join(conn.SetDeadline(deadline), secure.HandshakeContext(ctx), conn.SetDeadline(time.Time{}))
		if err != nil {
			return nil, &ProxyError{r, err}
		}
		conn = secure
	}
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address, Header: http.Header{}}
	if r.user != "" {
		request.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(r.user+":"+r.password)))
	}
	if err := request.Write(conn); err != nil {
		return nil, &ProxyError{r, err}
	}
	//nolint:bodyclose // The body is the tunnel.
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxResponse)), request)
	if err != nil {
		return nil, &ProxyError{r, errors.New("it has sent no HTTP response")}
	}
	status := fmt.Errorf("status %d %s", response.StatusCode, http.StatusText(response.StatusCode))
	switch code := response.StatusCode; {
	case code/100 == 2:
		return conn, nil
	case code == http.StatusForbidden:
		return nil, errors.New(DenialPrefix + address)
	case code/100 == 5:
		return nil, fmt.Errorf("the proxy cannot reach %s: %w", address, status)
	}
	return nil, &ProxyError{r, status}
}
