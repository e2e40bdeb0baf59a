package delegation

import (
	"io"
	"net"
)

// Relay accepts connections until the listener closes, and connects each of them to the result of dial.
func Relay(listener net.Listener, dial func() (net.Conn, error)) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		go func() {
			server, err := dial()
			if err != nil {
				_ = client.Close()
				return
			}
			go pipe(server, client)
			pipe(client, server)
		}()
	}
}

// pipe copies until either side fails. Closing the destination also ends the copy in the other direction.
func pipe(to, from net.Conn) {
	_, _ = io.Copy(to, from)
	_ = to.Close()
}
