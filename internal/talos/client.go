package talos

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc"

	"github.com/maesh/provider-ichor/internal/route"
)

// A Client calls the Talos API of one machine at its address. It does not own a connection, so it does not need to be closed and is cheap
// to create for each use. It is safe for concurrent use.
type Client struct {
	pool    *Pool
	address string
	// addressErr is set if the address is invalid. Objects that were created before addresses were validated can still have such an address.
	addressErr  error
	key         connKey
	credentials Credentials
	identity    string
	request     time.Duration
	dial        time.Duration
}

// WithTimeouts returns a copy of the client with different request and dial timeouts. A zero value keeps the current timeout.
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

// Via returns a copy of the client that connects over a route.
func (c *Client) Via(r route.Route) *Client {
	d := *c
	d.key.via = r
	return &d
}

// Timeouts returns the request and dial timeouts.
func (c *Client) Timeouts() (request, dial time.Duration) { return c.request, c.dial }

type sentFlag = atomic.Bool

// read makes a read-only call.
func read[T any](ctx context.Context, c *Client, op string, f func(context.Context, *conn) (T, error)) (out T, err error) {
	err = c.call(ctx, op, attempt{timeout: c.request}, func(ctx context.Context, n *conn) (err error) {
		out, err = f(privateDeadline{ctx}, n) //nolint:contextcheck // The wrapper is canceled together with ctx.
		return err
	})
	return out, err
}

// A privateDeadline enforces a deadline without sending it to the machine. gRPC sends deadlines in a header whose value differs for each
// call, and HTTP/2 caches headers, so polling would fill the header table of every connection. Writes do send their deadline, so that the
// machine does not start them late.
type privateDeadline struct {
	context.Context //nolint:containedctx // This type is a context wrapper.
}

func (privateDeadline) Deadline() (time.Time, bool) { return time.Time{}, false }

type service = machineapi.MachineServiceClient

// write makes a mutating call with a timeout of at least the given duration. The call is never retried.
func write[Q, R any](
	ctx context.Context, c *Client, op string, atLeast time.Duration,
	rpc func(service, context.Context, Q, ...grpc.CallOption) (R, error), request Q,
) error {
	return c.call(ctx, op, attempt{timeout: max(atLeast, c.request), write: true}, func(ctx context.Context, n *conn) error {
		_, err := rpc(n.machine, ctx, request)
		return err
	})
}

// call runs a request: it sets the deadline, acquires the connection and classifies the error. All reads and writes use it.
func (c *Client) call(ctx context.Context, op string, a attempt, f func(context.Context, *conn) error) error {
	if c.addressErr != nil {
		return c.newError(op, Rejected, fmt.Errorf("invalid machine address: %w", c.addressErr))
	}
	used, err := c.pool.acquire(c)
	switch {
	case errors.Is(err, errClosed):
		return c.newError(op, Canceled, err)
	case errors.Is(err, errSessionEnded):
		return c.newError(op, Unreachable, err)
	case err != nil:
		return c.newError(op, BadCredentials, err)
	}
	var sent sentFlag
	caller := ctx
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, attemptKey{}, &sent), a.timeout)
	defer cancel()

	err = c.waitForConnection(ctx, used)
	if err == nil {
		err = f(ctx, used)
	} else {
		a.timeout = min(a.timeout, c.dial)
	}
	if err == nil {
		c.pool.release(c, used, false)
		return nil
	}
	if e := (*Error)(nil); errors.As(err, &e) { // f rejected the response and has already classified the error.
		c.pool.release(c, used, false)
		return c.newError(op, e.Class, e.Err)
	}
	a.sent, a.maintenance, a.callerExpired = sent.Load(), c.key.maintenance, caller.Err() != nil
	a.isTalos = !a.maintenance || used.isTalos.Load()
	class, cause := classify(err, a)
	c.pool.release(c, used, breaksConnection(class))
	return c.newError(op, class, cause)
}

func (c *Client) waitForConnection(ctx context.Context, used *conn) error {
	ctx, cancel := context.WithTimeout(ctx, c.dial)
	defer cancel()
	return used.connect(ctx)
}

func (c *Client) newError(op string, class Class, cause error) error {
	return &Error{Op: op, Address: c.address, Class: class, Err: cause}
}

// breaksConnection reports whether an error of this class makes the connection unusable. A timeout counts, because the machine may have
// gone down without closing the connection.
func breaksConnection(c Class) bool {
	switch c {
	case Unreachable, Timeout, WrongCluster, CertificateRequired, ClockSkew, NameMismatch, FingerprintMismatch, BadCredentials, Ambiguous,
		ProxyFailed:
		return true
	default:
		return false
	}
}

// responseError returns the error for a response that the client cannot accept.
func responseError(class Class, text string) error {
	return &Error{Class: class, Err: errors.New(text)}
}

// A reply is a response of the machine service. It has one message for each machine that responded.
type reply[M any] interface{ GetMessages() []M }

// singleMessage returns the only message in the response to a direct call.
func singleMessage[M any](r reply[M], err error) (M, error) {
	var zero M
	if err != nil {
		return zero, err
	}
	if n := len(r.GetMessages()); n != 1 {
		return zero, responseError(Other, "the response does not contain exactly one message")
	}
	return r.GetMessages()[0], nil
}
