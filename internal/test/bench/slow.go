package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"k8s.io/client-go/rest"
)

// slowBy is how much longer each request takes while the management API is slow.
const slowBy = 250 * time.Millisecond

// slow is how soon the provider acts meanwhile.
type slow struct {
	machines int
	seen     seen
	act      time.Duration
}

func (b *bench) measureSlow(ctx context.Context) (err error) {
	if b.link == nil {
		return errors.New("the provider does not use the benchmark's proxy for the management API")
	}
	b.link.slow.Store(true)
	defer b.link.slow.Store(false)
	s := &slow{machines: controlPlanes + len(b.workers)}
	b.progressf("delaying each provider request by %s; changing machine states and deleting one machine", slowBy)
	if s.seen, s.act, err = b.measureUnderLoad(ctx); err == nil {
		b.slow = s
	}
	return err
}

func (s *slow) print(out io.Writer) {
	fmt.Fprintf(out, "\nWith %d machines and %s of added management API latency:\n%s; a delete reached its first step after %s\n",
		s.machines, slowBy, s.seen, short(s.act))
}

// A Link carries the provider's connections to the management API, and can hold back what it sends. It only passes bytes on, so that TLS
// and HTTP/2 are as without it.
type Link struct{ slow atomic.Bool }

// Open the link until ctx ends, and return how the management API is reached through it.
func (l *Link) Open(ctx context.Context, to *rest.Config) (*rest.Config, error) {
	server, err := url.Parse(to.Host)
	if err != nil {
		return nil, fmt.Errorf("cannot read the address of the management API: %w", err)
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(server.Hostname(), "0"))
	if err != nil {
		return nil, fmt.Errorf("cannot start the proxy for the management API: %w", err)
	}
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go l.carry(ctx, client, server.Host)
		}
	}()
	through := rest.CopyConfig(to)
	through.Host = "https://" + listener.Addr().String()
	return through, nil
}

// carry one connection until either side closes it.
func (l *Link) carry(ctx context.Context, client net.Conn, to string) {
	defer func() { _ = client.Close() }()
	server, err := new(net.Dialer).DialContext(ctx, "tcp", to)
	if err != nil {
		return
	}
	sent := make(chan packet, 1<<12)
	go l.take(client, sent)
	go func() {
		for p := range sent {
			<-time.After(time.Until(p.arrives))
			_, _ = server.Write(p.data) // If it is gone, reading from it fails too.
		}
		_ = server.Close()
	}()
	_, _ = io.Copy(client, server)
}

// A packet is on its way to the server. It holds up none that follows: the link is long, and not narrow.
type packet struct {
	data    []byte
	arrives time.Time
}

func (l *Link) take(client net.Conn, sent chan<- packet) {
	defer close(sent)
	buf := make([]byte, 32<<10)
	for n, err := client.Read(buf); err == nil; n, err = client.Read(buf) {
		p := packet{data: slices.Clone(buf[:n]), arrives: time.Now()}
		if l.slow.Load() {
			p.arrives = p.arrives.Add(slowBy)
		}
		sent <- p
	}
}
