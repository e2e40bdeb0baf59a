package vm

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// A balancer forwards TCP connections to the targets of a LoadBalancer, in round-robin order.
type balancer struct {
	p       *Provider
	due     time.Time
	address string
	targets atomic.Pointer[[]string]
	stop    context.CancelFunc
	open    sync.WaitGroup
}

func (b *balancer) sync(ctx context.Context, o *unstructured.Unstructured) (status, error) {
	targets, _, _ := unstructured.NestedStringSlice(o.Object, "spec", "targets")
	b.targets.Store(&targets)
	if b.address != "" || time.Now().Before(b.due) {
		return status{address: b.address}, nil
	}
	address := b.p.allocateAddress()
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", netip.AddrPortFrom(address, Port).String())
	if err != nil {
		return status{}, fmt.Errorf("cannot start the load balancer: %w", err)
	}
	ctx, b.stop = context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	b.open.Go(func() {
		for n := 0; ; n++ {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			b.open.Go(func() { b.forward(ctx, client, n) })
		}
	})
	b.address = address.String()
	return status{address: b.address}, nil
}

// forward connects a client to the first target that accepts the connection, starting at the given index. It dials only loopback addresses.
func (b *balancer) forward(ctx context.Context, client net.Conn, first int) {
	defer client.Close() //nolint:errcheck // The client observes the closed connection.
	targets := *b.targets.Load()
	for i := range targets {
		address, err := netip.ParseAddr(targets[(first+i)%len(targets)])
		if err != nil || !address.IsLoopback() {
			continue
		}
		target, err := (&net.Dialer{}).DialContext(ctx, "tcp", netip.AddrPortFrom(address, Port).String())
		if err != nil {
			continue
		}
		connected, disconnect := context.WithCancel(ctx)
		b.open.Go(func() { _, _ = io.Copy(target, client); disconnect() })
		b.open.Go(func() { _, _ = io.Copy(client, target); disconnect() })
		<-connected.Done()
		_ = target.Close()
		return
	}
}

func (b *balancer) destroy(ctx context.Context, o *unstructured.Unstructured) error {
	b.p.o.Monitor.checkBalancerEnd(ctx, o)
	b.close()
	return nil
}

func (b *balancer) close() {
	if b.stop != nil {
		b.stop()
	}
	b.open.Wait()
}
