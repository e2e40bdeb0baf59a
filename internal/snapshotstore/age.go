package snapshotstore

import (
	"bytes"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// The numbers of the protobuf fields that lead from an etcd entry to the renewal time of a Kubernetes Lease.
const (
	entryKey, entryValue = 1, 5
	objectBytes          = 2
	leaseSpec            = 2
	renewTime            = 4
	seconds              = 1
)

// renewalOf returns when the Lease of an API server was renewed, or zero for any other entry. etcd stores no times, but each API server
// renews its Lease every ten seconds.
func renewalOf(entry []byte) time.Time {
	object, isProtobuf := bytes.CutPrefix(field(entry, entryValue), []byte("k8s\x00"))
	if !isProtobuf || !bytes.HasPrefix(field(entry, entryKey), []byte("/registry/leases/kube-system/apiserver-")) {
		return time.Time{}
	}
	unix, _ := protowire.ConsumeVarint(field(field(field(field(object, objectBytes), leaseSpec), renewTime), seconds))
	if unix == 0 || unix >= 1<<37 { // JSON cannot encode a year after 9999.
		return time.Time{}
	}
	return time.Unix(int64(unix), 0).UTC()
}

// field returns the value of a protobuf field without its length, or nil if the message does not have it.
func field(message []byte, want protowire.Number) []byte {
	for len(message) > 0 {
		number, kind, tagLength := protowire.ConsumeTag(message)
		_, _, length := protowire.ConsumeField(message)
		switch {
		case length < 0:
			return nil
		case number == want && kind == protowire.BytesType:
			value, _ := protowire.ConsumeBytes(message[tagLength:])
			return value
		case number == want:
			return message[tagLength:length]
		}
		message = message[length:]
	}
	return nil
}
