package simulator

import "testing"

func TestLogKeepsMutatingCalls(t *testing.T) {
	l := newRPCLog()
	l.begin(RPC{Mutating: true})
	for range rpcLogLimit {
		l.begin(RPC{})
	}
	if all := l.Since(0); len(all) > rpcLogLimit || !all[0].Mutating {
		t.Errorf("got %d calls, and the first is %+v", len(all), all[0])
	}
}
