package talos

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// A Client is the client of one machine, at its address. It holds no connection of its own, so it needs no closing and may
// be made anew for every use. It is safe for concurrent use.
type Client struct {
	pool    *Pool
	address string
	// unusable says why nothing can be at the address. It was declared before such addresses were refused.
	unusable    error
	key         connKey
	credentials Credentials
	identity    string
	request     time.Duration
	dial        time.Duration
}

// Address of the machine, as it was given.
func (c *Client) Address() string { return c.address }

// WithTimeouts returns the same client with other deadlines, of a call and of a connection. Zero leaves one as it is.
func (c *Client) WithTimeouts(request, dial time.Duration) *Client {
	d := *c
	if request > 0 {
		d.request = request
	}
	if dial > 0 {
		d.dial = dial
	}
	return &d
}

// Timeouts returns the deadlines of a call and of a connection.
func (c *Client) Timeouts() (request, dial time.Duration) { return c.request, c.dial }

type sentFlag = atomic.Bool

// read makes a call that changes nothing.
func (c *Client) read(ctx context.Context, op string, f func(context.Context, *conn) error) error {
	return c.call(ctx, op, attempt{timeout: c.request}, func(ctx context.Context, n *conn) error {
		return f(privateDeadline{ctx}, n) //nolint:contextcheck // It ends with ctx.
	})
}

// A privateDeadline ends a call in time without telling the machine when. gRPC would send that as a header with a new value each time, and
// HTTP/2 remembers headers: after some polls they fill the table of each connection. A write does tell it, so that it is not begun late.
type privateDeadline struct {
	context.Context //nolint:containedctx // It is one.
}

func (privateDeadline) Deadline() (time.Time, bool) { return time.Time{}, false }

// write makes a call that changes something, and is never repeated.
func (c *Client) write(ctx context.Context, op string, f func(context.Context, *conn) error) error {
	return c.call(ctx, op, attempt{timeout: c.request, write: true}, f)
}

// slowWrite is write with a deadline of at least the given duration.
func (c *Client) slowWrite(ctx context.Context, op string, atLeast time.Duration, f func(context.Context, *conn) error) error {
	return c.call(ctx, op, attempt{timeout: max(atLeast, c.request), write: true}, f)
}

// call is the one way out of this package: it sets the deadline, finds the connection, and gives the error its class.
func (c *Client) call(ctx context.Context, op string, a attempt, f func(context.Context, *conn) error) error {
	if c.unusable != nil {
		return c.fail(op, Rejected, fmt.Errorf("that is no address of a machine: %w", c.unusable))
	}
	used, err := c.pool.acquire(c)
	if errors.Is(err, errClosed) {
		return c.fail(op, Canceled, err)
	}
	if err != nil {
		return c.fail(op, BadCredentials, err)
	}
	var sent sentFlag
	caller := ctx
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, attemptKey{}, &sent), a.timeout)
	defer cancel()

	err = c.reach(ctx, used)
	if err == nil {
		err = f(ctx, used)
	} else {
		a.timeout = min(a.timeout, c.dial)
	}
	if err == nil {
		c.pool.release(c, used, false)
		return nil
	}
	if e := (*Error)(nil); errors.As(err, &e) { // An answer that f itself could not accept.
		c.pool.release(c, used, false)
		return c.fail(op, e.Class, e.Err)
	}
	a.sent, a.maintenance, a.cut = sent.Load(), c.key.maintenance, caller.Err() != nil
	a.proven = !a.maintenance || used.proven.Load()
	class, cause := classify(err, a)
	c.pool.release(c, used, broken(class))
	return c.fail(op, class, cause)
}

func (c *Client) reach(ctx context.Context, used *conn) error {
	ctx, cancel := context.WithTimeout(ctx, c.dial)
	defer cancel()
	return used.connect(ctx)
}

func (c *Client) fail(op string, class Class, cause error) error {
	return &Error{Op: op, Address: c.address, Class: class, Err: cause}
}

// broken reports whether an error of this class says that the connection is of no more use. A call that timed out may have
// met a machine that went away without a word.
func broken(c Class) bool {
	switch c {
	case Unreachable, Timeout, WrongCluster, CertificateRequired, ClockSkew, NameMismatch, FingerprintMismatch, BadCredentials, Ambiguous:
		return true
	default:
		return false
	}
}

// answer is the error of a call whose answer cannot be accepted.
func answer(class Class, text string) error { return &Error{Class: class, Err: errors.New(text)} }

// A reply is a reply of the machine service: one message for each machine that answered.
type reply[M any] interface{ GetMessages() []M }

// only returns the one message of a direct call's reply.
func only[M any](r reply[M], err error) (M, error) {
	var zero M
	if err != nil {
		return zero, err
	}
	if n := len(r.GetMessages()); n != 1 {
		return zero, answer(Other, "the reply does not hold exactly one message")
	}
	return r.GetMessages()[0], nil
}
