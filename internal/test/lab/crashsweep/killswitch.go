package crashsweep

import (
	"slices"
	"sync"
)

// A write is a change that the provider made.
type write struct {
	// target is management, workload, store or the name of a machine.
	target string
	// action is a Talos method, or an HTTP method with a path.
	action string
	// isCall marks a mutating Talos call.
	isCall bool
}

func (w write) String() string { return w.target + ": " + w.action }

// A killPoint selects the n-th write that matches. If matches is nil, every write counts. The zero value selects none.
type killPoint struct {
	n       int
	matches func(write) bool
}

// A killSwitch kills the provider after a write has taken effect, and before the provider receives the response. It is safe for concurrent
// use.
type killSwitch struct {
	kill func() error

	mu     sync.Mutex
	at     killPoint
	writes []write
	fired  bool
	err    error
}

// arm starts a new count for a running provider.
func (k *killSwitch) arm(at killPoint) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.at, k.writes, k.fired, k.err = at, nil, false, nil
}

// wrote counts a write, and returns false if its response must be dropped. Concurrent writes wait for the kill, so none gets further.
func (k *killSwitch) wrote(w write) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.fired {
		return false
	}
	k.writes = append(k.writes, w)
	if k.at.matches == nil || k.at.matches(w) {
		if k.at.n--; k.at.n == 0 {
			k.fired, k.err = true, k.kill()
		}
	}
	return !k.fired
}

// alive reports whether the provider has not been killed.
func (k *killSwitch) alive() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return !k.fired
}

// disarm prevents a later kill. It returns the writes, whether the last one caused a kill, and the error of that kill.
func (k *killSwitch) disarm() (writes []write, fired bool, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.at = killPoint{}
	return slices.Clone(k.writes), k.fired, k.err
}
