package talos

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"google.golang.org/grpc/credentials"
)

// A dialer opens the transport of a connection.
type dialer func(ctx context.Context, endpoint string) (net.Conn, error)

// dialer ignores proxy environment variables, because such a proxy usually cannot reach machines on a private network. The wait for
// a proxy ends before the dial timeout, so that it is not mistaken for a silent machine.
//
// HTTP/2 pings are not used to detect dead peers: the Talos API closes the connection after more than two pings in five minutes, which
// would interrupt long calls such as leaving etcd.
func (c *Client) dialer() dialer {
	via, patience := c.key.via, c.dial*4/5
	return func(ctx context.Context, endpoint string) (net.Conn, error) { return via.Dial(ctx, endpoint, patience) }
}

// promptTLS completes the TLS handshake only after the server has sent its first byte.
//
// In TLS 1.3, the client finishes its handshake before the server verifies the client certificate. A rejection then races with the
// client's next write, and often appears only as "connection reset by peer". That makes maintenance mode, a foreign cluster and a network
// failure indistinguishable. A gRPC server always sends first, so waiting for its first byte exposes the actual error.
type promptTLS struct {
	credentials.TransportCredentials
}

func newPromptTLS(c *tls.Config) credentials.TransportCredentials {
	return promptTLS{TransportCredentials: credentials.NewTLS(c)}
}

// Clone returns a copy of the credentials.
func (p promptTLS) Clone() credentials.TransportCredentials {
	return promptTLS{TransportCredentials: p.TransportCredentials.Clone()}
}

// ClientHandshake performs the TLS handshake and waits for the first byte from the server.
func (p promptTLS) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := p.TransportCredentials.ClientHandshake(ctx, authority, raw)
	if err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Unix(1, 0)) })
	first := make([]byte, 1)
	_, err = conn.Read(first)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		return nil, nil, errors.Join(err, conn.Close())
	}
	return &startedConn{Conn: conn, first: first}, info, nil
}

// A startedConn is a connection whose first byte has already been read. Only one goroutine reads from it.
type startedConn struct {
	net.Conn
	first []byte
}

// Read returns the buffered first byte before it reads from the connection.
func (c *startedConn) Read(p []byte) (int, error) {
	if len(c.first) > 0 && len(p) > 0 {
		n := copy(p, c.first)
		c.first = c.first[n:]
		return n, nil
	}
	return c.Conn.Read(p)
}
