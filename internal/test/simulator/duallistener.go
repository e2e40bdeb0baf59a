package simulator

import (
	"errors"
	"net"
	"net/netip"
	"sync"

	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// A dualListener accepts connections at the static and the DHCP address of a machine. A connection to an address that the machine does
// not currently have is closed immediately, in place of a "no route to host" error.
type dualListener struct {
	sockets  []net.Listener
	accepted chan net.Conn
	closed   chan struct{}
	once     sync.Once
}

func listenAtBoth(m *Machine) (net.Listener, error) {
	l := &dualListener{accepted: make(chan net.Conn), closed: make(chan struct{})}
	for _, address := range []netip.Addr{m.spec.Address, m.spec.DHCPAddress} {
		socket, err := net.Listen("tcp", netip.AddrPortFrom(address, constants.ApidPort).String()) //nolint:noctx // needs no name lookup
		if err != nil {
			return nil, errors.Join(err, l.Close())
		}
		l.sockets = append(l.sockets, socket)
		go l.serve(m, socket)
	}
	return l, nil
}

func (l *dualListener) serve(m *Machine, socket net.Listener) {
	for {
		c, err := socket.Accept()
		if err != nil {
			return // The socket was closed.
		}
		if m.lacks(localAddress(c)) {
			_ = c.Close()
			continue
		}
		select {
		case l.accepted <- c:
		case <-l.closed:
			_ = c.Close()
		}
	}
}

// Accept returns the next connection to either address.
func (l *dualListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close closes both sockets.
func (l *dualListener) Close() (err error) {
	l.once.Do(func() {
		close(l.closed)
		for _, socket := range l.sockets {
			err = errors.Join(err, socket.Close())
		}
	})
	return err
}

// Addr returns the static address with the port.
func (l *dualListener) Addr() net.Addr { return l.sockets[0].Addr() }

// localAddress returns the address that the client dialed.
func localAddress(c net.Conn) netip.Addr {
	if at, ok := c.LocalAddr().(*net.TCPAddr); ok {
		return at.AddrPort().Addr().Unmap()
	}
	return netip.Addr{}
}
