package lab

import (
	"crypto/tls"
	"net"
	"testing"
	"time"
)

// TestDialEtcdKeepsReconnecting refuses ten connections. With the default backoff of gRPC, they take almost two minutes.
func TestDialEtcdKeepsReconnecting(t *testing.T) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	c, err := DialEtcd(t.Context(), "https://"+listener.Addr().String(), &tls.Config{MinVersion: tls.VersionTLS12})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if err := listener.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	for attempts := range 10 {
		conn, err := listener.Accept()
		if err != nil {
			t.Fatalf("the client made only %d attempts: %v", attempts, err)
		}
		_ = conn.Close()
	}
}
