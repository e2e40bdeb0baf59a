package talos

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
)

// errSessionEnded is the cause of every call after the connection of a session has ended.
var errSessionEnded = errors.New("the connection to the machine has ended, and another machine may have its address now")

// A Session is a client whose calls all use one transport connection. The connection is new, it is not shared, and it is never opened
// again. A call therefore reaches the machine that responded to the earlier calls, or no machine.
type Session struct{ *Client }

// sessionState is the connection of a session. The pool's lock guards it.
type sessionState struct {
	conn   *conn
	closed bool
}

// Session returns a session with the address, credentials and timeouts of the client. It connects on its first call, and must be closed.
func (c *Client) Session() Session {
	d := *c
	d.key.session = &sessionState{}
	return Session{&d}
}

// Close ends the session. Calls in progress run to completion, and later calls fail.
func (s Session) Close() {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	state := s.key.session
	if state.closed = true; state.conn != nil && !state.conn.dropped {
		s.pool.drop(s.key, state.conn)
	}
}

// hasEnded reports whether a session is closed, or its connection has left the pool. It is false for a client without a session.
func (s *sessionState) hasEnded() bool {
	return s != nil && (s.closed || (s.conn != nil && s.conn.dropped))
}

// once returns a dialer that connects only once. gRPC otherwise replaces a broken transport without notice, even within one call.
func (dial dialer) once() dialer {
	var dialed atomic.Bool
	return func(ctx context.Context, endpoint string) (net.Conn, error) {
		if dialed.Swap(true) {
			return nil, errSessionEnded
		}
		return dial(ctx, endpoint)
	}
}
