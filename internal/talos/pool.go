package talos

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	cosiv1alpha1 "github.com/cosi-project/runtime/api/v1alpha1"
	"github.com/cosi-project/runtime/pkg/state"
	cosiclient "github.com/cosi-project/runtime/pkg/state/protobuf/client"
	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/stats"

	"github.com/maesh/provider-ichor/internal/route"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

// These are the defaults for Options.
const (
	DefaultRequestTimeout = 10 * time.Second
	DefaultDialTimeout    = 5 * time.Second
	// DefaultIdleTimeout keeps a connection open across several one-minute poll intervals.
	DefaultIdleTimeout = 5 * time.Minute
)

// Options configures a Pool. A zero value selects the default.
type Options struct {
	// RequestTimeout is the deadline of each call. Slow calls, such as Bootstrap and LeaveEtcd, have a longer minimum.
	RequestTimeout time.Duration
	// DialTimeout is the deadline for a connection, TLS included.
	DialTimeout time.Duration
	// IdleTimeout is how long an unused connection stays open.
	IdleTimeout time.Duration
	// Now returns the current time. It is used for IdleTimeout.
	Now func() time.Time
	// OnCall is called at the start of every RPC, from the calling goroutine. It must not block.
	OnCall func(address, method string)
}

// A Pool holds one shared connection per machine, PKI and mode, and one connection per Session. It is safe for concurrent use.
type Pool struct {
	options Options

	mu     sync.Mutex
	conns  map[connKey]*conn
	closed bool
	// keys caches parsed credentials by client identity while a connection uses them.
	keys map[string]weak.Pointer[parsedCredentials]
	// swept is the time of the last scan for idle connections.
	swept time.Time
}

// sweepsPerIdleTimeout is the number of scans for idle connections within one idle timeout.
const sweepsPerIdleTimeout = 4

// A connKey identifies a connection. It excludes the client certificate, so that a connection with a renewed certificate replaces the old
// connection.
type connKey struct {
	via         route.Route
	address     address.Address
	maintenance bool
	// trust identifies how the server is authenticated: by the digest of a CA, or by the pinned fingerprint.
	trust string
	// session is nil for a shared connection.
	session *sessionState
}

// NewPool returns an empty pool.
func NewPool(o Options) *Pool {
	o.RequestTimeout = cmp.Or(max(o.RequestTimeout, 0), DefaultRequestTimeout)
	o.DialTimeout = cmp.Or(max(o.DialTimeout, 0), DefaultDialTimeout)
	o.IdleTimeout = cmp.Or(max(o.IdleTimeout, 0), DefaultIdleTimeout)
	if o.Now == nil {
		o.Now = time.Now //nolint:forbidigo // This is the default of an option, and it only measures how long a socket is idle.
	}
	return &Pool{options: o, conns: map[connKey]*conn{}, keys: map[string]weak.Pointer[parsedCredentials]{}}
}

// Machine returns a client for a configured machine in the cluster that issued the credentials. The client connects on its first call.
func (p *Pool) Machine(address string, c Credentials) *Client {
	return p.newClient(address, c, connKey{trust: digest(c.CA)}, c.fingerprint())
}

// Maintenance returns a client for a machine in maintenance mode. The fingerprint pins the machine's certificate. An empty fingerprint
// accepts any certificate.
func (p *Pool) Maintenance(address, fingerprint string) *Client {
	return p.newClient(address, Credentials{}, connKey{maintenance: true, trust: fingerprint}, fingerprint)
}

func (p *Pool) newClient(to string, c Credentials, k connKey, identity string) *Client {
	d := &Client{
		pool:        p,
		address:     to,
		request:     p.options.RequestTimeout,
		dial:        p.options.DialTimeout,
		key:         k,
		credentials: c,
		identity:    identity,
	}
	d.key.address, d.addressErr = address.Parse(to)
	return d
}

// Close closes all connections and cancels the calls in progress. Later calls fail.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for k, c := range p.conns {
		delete(p.conns, k)
		c.cancelLife()
		_ = c.grpc.Close()
	}
}

// A conn is one pooled connection. Its counters are guarded by the pool's lock.
type conn struct {
	grpc    *grpc.ClientConn
	machine machineapi.MachineServiceClient
	images  machineapi.ImageServiceClient
	cosi    state.CoreState

	// identity identifies the credentials that the connection was opened with.
	identity string
	// isTalos is true once a peer in maintenance mode has returned a valid Talos API response.
	isTalos atomic.Bool
	// users is the number of calls in progress. The connection is closed only after it has left the pool and users is zero, so a failed read
	// never interrupts a write.
	users    int
	dropped  bool
	lastUsed time.Time

	// life is canceled when the connection leaves the pool. Calls run to completion, but watches never complete and must be canceled.
	life       context.Context //nolint:containedctx // The context represents the lifetime of the connection.
	cancelLife context.CancelFunc
}

var errClosed = errors.New("the connection pool is closed")

// acquire returns the connection for a client, and opens one if none matches. The caller must release it.
func (p *Pool) acquire(c *Client) (*conn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, errClosed
	}
	now := p.options.Now()
	p.dropIdle(now)
	if c.key.session.hasEnded() {
		return nil, errSessionEnded
	}
	found := p.conns[c.key]
	if found != nil && found.identity != c.identity {
		p.drop(c.key, found)
		found = nil
	}
	if found == nil {
		made, err := p.open(c)
		if err != nil {
			return nil, err
		}
		p.conns[c.key], found = made, made
		if c.key.session != nil {
			c.key.session.conn = made
		}
	}
	found.users++
	return found, nil
}

// dropIdle drops connections that have exceeded the idle timeout. It scans the whole pool and is therefore rate limited: thousands of
// machines cause thousands of calls per minute.
func (p *Pool) dropIdle(now time.Time) {
	if now.Sub(p.swept) < p.options.IdleTimeout/sweepsPerIdleTimeout {
		return
	}
	p.swept = now
	for k, old := range p.conns {
		if old.users == 0 && now.Sub(old.lastUsed) > p.options.IdleTimeout {
			p.drop(k, old)
		}
	}
	maps.DeleteFunc(p.keys, func(_ string, k weak.Pointer[parsedCredentials]) bool { return k.Value() == nil })
}

// release returns a connection to the pool. A broken connection is dropped, so that the next call dials again instead of receiving the
// cached error of the last attempt.
func (p *Pool) release(c *Client, used *conn, broken bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	used.users--
	used.lastUsed = p.options.Now()
	switch {
	case used.dropped && used.users == 0:
		_ = used.grpc.Close()
	case broken && !used.dropped:
		p.drop(c.key, used)
	}
}

// drop removes a connection from the pool. The connection is closed once it has no users.
func (p *Pool) drop(k connKey, c *conn) {
	if p.conns[k] == c {
		delete(p.conns, k)
	}
	c.dropped = true
	c.cancelLife()
	if c.users == 0 {
		_ = c.grpc.Close()
	}
}

func (p *Pool) tlsConfig(c *Client) (*tls.Config, error) {
	if c.key.maintenance {
		return maintenanceTLS(c.key.trust)
	}
	k := p.keys[c.identity].Value()
	if k == nil {
		var err error
		if k, err = parseCredentials(c.credentials); err != nil {
			return nil, err
		}
		p.keys[c.identity] = weak.Make(k)
	}
	return mutualTLS(k, c.key.address.Host()), nil
}

func (p *Pool) open(c *Client) (*conn, error) {
	tlsConfig, err := p.tlsConfig(c)
	if err != nil {
		return nil, err
	}
	dial := c.dialer()
	if c.key.session != nil {
		dial = dial.once()
	}
	cc, err := grpc.NewClient("passthrough:///"+c.key.address.Endpoint(),
		grpc.WithTransportCredentials(newPromptTLS(tlsConfig)),
		grpc.WithContextDialer(dial),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(constants.GRPCMaxMessageSize)),
		grpc.WithIdleTimeout(p.options.IdleTimeout),
		// Thousands of connections are idle most of the time, and each would hold a 32 KiB read buffer.
		grpc.WithReadBufferSize(0),
		// Never retry a call here. Only the caller can observe the effect of a call and decide whether a retry is safe.
		grpc.WithDisableRetry(),
		grpc.WithDisableServiceConfig(),
		grpc.WithStatsHandler(&tracer{address: c.address, onCall: p.options.OnCall}),
	)
	if err != nil {
		return nil, fmt.Errorf("invalid address: %w", err)
	}
	life, die := context.WithCancel(context.Background())
	return &conn{
		life: life, cancelLife: die,
		grpc:     cc,
		machine:  machineapi.NewMachineServiceClient(cc),
		images:   machineapi.NewImageServiceClient(cc),
		cosi:     cosiclient.NewAdapter(cosiv1alpha1.NewStateClient(cc), cosiclient.WithDisableWatchRetry()),
		identity: c.identity,
	}, nil
}

// connect waits until the connection is ready or has failed. After a failure, the next RPC returns the cause.
func (c *conn) connect(ctx context.Context) error {
	for {
		s := c.grpc.GetState()
		switch s {
		case connectivity.Ready, connectivity.TransientFailure, connectivity.Shutdown:
			return nil
		case connectivity.Idle:
			c.grpc.Connect()
		case connectivity.Connecting:
		}
		if !c.grpc.WaitForStateChange(ctx, s) {
			return ctx.Err()
		}
	}
}

// A tracer records when a request is written to a connection. From that point on, the outcome of a failed request may be unknown.
type tracer struct {
	address string
	onCall  func(address, method string)
}

type attemptKey struct{}

// TagRPC reports the start of a call to the OnCall hook.
func (t *tracer) TagRPC(ctx context.Context, info *stats.RPCTagInfo) context.Context {
	if t.onCall != nil {
		t.onCall(t.address, info.FullMethodName)
	}
	return ctx
}

// HandleRPC marks a call as sent.
func (t *tracer) HandleRPC(ctx context.Context, s stats.RPCStats) {
	if _, ok := s.(*stats.OutHeader); !ok {
		return
	}
	if sent, ok := ctx.Value(attemptKey{}).(*sentFlag); ok {
		sent.Store(true)
	}
}

// TagConn does nothing.
func (*tracer) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }

// HandleConn does nothing.
func (*tracer) HandleConn(context.Context, stats.ConnStats) {}
