package guest

import (
	"encoding/binary"
	"net"
	"time"
)

const sntpPacketSize = 48

// serveSNTP reports the host's clock until conn closes.
func serveSNTP(conn net.PacketConn) {
	request := make([]byte, sntpPacketSize)
	for {
		size, client, err := conn.ReadFrom(request)
		if err != nil {
			return
		}
		if size == sntpPacketSize {
			_, _ = conn.WriteTo(sntpReply(request, time.Now()), client) // The client retries after a lost reply.
		}
	}
}

// sntpReply builds the reply of a stratum 1 server (RFC 4330).
func sntpReply(request []byte, now time.Time) []byte {
	const (
		version4Server  = 4<<3 | 4
		precision       = 0xec // The value is -20, about one microsecond.
		secondsFrom1900 = 2208988800
	)
	timestamp := uint64(now.Unix()+secondsFrom1900)<<32 | uint64(now.Nanosecond())<<32/uint64(time.Second)
	reply := []byte{version4Server, 1, request[2], precision, 0, 0, 0, 0, 0, 0, 0, 0, 'L', 'O', 'C', 'L'}
	reply = binary.BigEndian.AppendUint64(reply, timestamp) // reference
	reply = append(reply, request[40:]...)                  // origin
	reply = binary.BigEndian.AppendUint64(reply, timestamp) // receive
	return binary.BigEndian.AppendUint64(reply, timestamp)  // transmit
}
