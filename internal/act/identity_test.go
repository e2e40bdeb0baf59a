package act

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestVerifyIdentityWithHardwareAddress(t *testing.T) {
	const own, other = "00:00:5e:00:53:01", "00:00:5e:00:53:02"
	for _, pinned := range []string{uuid, uuid + "+" + own} {
		for address, isRefused := range map[string]bool{own: false, other: true} {
			m := newMachine(t, &ledger{}, nil)
			m.state.HardwareAddresses = []string{address}
			err := verifyIdentity(t.Context(), Target{UUID: pinned, HardwareAddress: own}, m)
			if errors.As(err, new(*IdentityError)) != isRefused {
				t.Errorf("pinned %s, machine with %s: got %v, want refusal %t", pinned, address, err, isRefused)
			}
		}
	}
}

func TestVerifyNodeByMachineID(t *testing.T) {
	for id, isRefused := range map[string]bool{"own": false, "other": true, "": true} {
		n := &corev1.Node{Status: corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{SystemUUID: uuid, MachineID: id}}}
		if err := verifyNode(Target{UUID: uuid, NodeMachineID: "own"}, n); (err != nil) != isRefused {
			t.Errorf("machine ID %q: got %v, want refusal %t", id, err, isRefused)
		}
	}
}
